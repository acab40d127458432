//! Parses the pattern of a number.

use crate::error::CompileError;
use crate::pattern::picture::{self, Case, Piece};

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Field {
    Nine,
    Zero,
    Point,
    Comma,
    Currency,
    /// No blanks for digits, and no needless zeros at the end.
    Compact,
    /// A plus or minus right beside the digits.
    Anchored,
    Brackets,
    Minus,
    Plus,
    Sign,
    Ordinal,
    Roman,
    Unsupported,
}

/// Each name stands before those that it begins with.
const FIELDS: [(&str, Field); 20] = [
    ("9", Field::Nine),
    ("0", Field::Zero),
    (".", Field::Point),
    ("D", Field::Point),
    (",", Field::Comma),
    ("G", Field::Comma),
    ("L", Field::Currency),
    ("FM", Field::Compact),
    ("MI", Field::Minus),
    ("PL", Field::Plus),
    ("PR", Field::Brackets),
    ("SG", Field::Sign),
    ("SP", Field::Unsupported),
    ("S", Field::Anchored),
    ("TH", Field::Ordinal),
    ("RN", Field::Roman),
    ("B", Field::Unsupported),
    ("C", Field::Unsupported),
    ("V", Field::Unsupported),
    ("EEEE", Field::Unsupported),
];

/// A checked pattern.
pub(crate) struct Layout {
    pub(super) pieces: Vec<Piece<(Field, Case)>>,
    fields: Vec<Field>,
    /// The digits and the point.
    pub(super) places: Vec<Field>,
    /// The number of places before the point.
    pub(super) whole: usize,
}

impl Field {
    pub(super) fn is_place(self) -> bool {
        matches!(self, Self::Nine | Self::Zero | Self::Point)
    }
}

impl Layout {
    pub(crate) fn parse(pattern: &str) -> Result<Self, CompileError> {
        let pieces = picture::split(pattern, |rest| {
            FIELDS.iter().find_map(|(name, field)| Some((*field, picture::take_name(rest, name)?)))
        })?;
        let fields = Vec::from_iter(pieces.iter().filter_map(|piece| match piece {
            Piece::Field((field, _)) => Some(*field),
            _ => None,
        }));
        let places = Vec::from_iter(fields.iter().copied().filter(|field| field.is_place()));
        let whole = places.iter().take_while(|place| **place != Field::Point).count();
        let layout = Self { pieces, fields, places, whole };
        match layout.defect() {
            None => Ok(layout),
            Some(defect) => Err(format!(
                "the pattern '{pattern}' {defect}; expected for example 'FM9,990.00 \"USD\"', with \
                 words in double quotes"
            )
            .into()),
        }
    }

    pub(crate) fn parse_for_reading(pattern: &str) -> Result<Self, CompileError> {
        let layout = Self::parse(pattern)?;
        if layout.has(Field::Roman) {
            return Err("reading Roman numerals is not supported".into());
        }
        Ok(layout)
    }

    fn defect(&self) -> Option<&'static str> {
        use Field::{Anchored, Brackets, Minus, Plus, Point, Roman, Sign, Unsupported};
        let count =
            |kinds: &[Field]| self.fields.iter().filter(|field| kinds.contains(field)).count();
        let defects = [
            (self.has(Unsupported), "has B, C, EEEE, SP or V, which is not supported"),
            (count(&[Point]) > 1, "has several points"),
            (count(&[Anchored, Brackets, Minus, Plus, Sign]) > 1, "has several signs"),
            (self.places.last() == Some(&Point), "has no digit behind its point"),
            (self.behind(Brackets).any(Field::is_place), "has digits behind PR"),
            (self.has(Roman) != self.places.is_empty(), "needs either digits or RN"),
        ];
        defects.into_iter().find_map(|(is_there, defect)| is_there.then_some(defect))
    }

    fn behind(&self, field: Field) -> impl Iterator<Item = Field> {
        self.fields.iter().copied().skip_while(move |other| *other != field)
    }

    pub(super) fn has(&self, field: Field) -> bool {
        self.fields.contains(&field)
    }

    /// The number of places behind the point.
    pub(super) fn fraction(&self) -> usize {
        self.places.len().saturating_sub(self.whole + 1)
    }

    /// Whether `S` stands before a whole digit.
    pub(super) fn has_leading_sign(&self) -> bool {
        self.behind(Field::Anchored).filter(|field| field.is_place()).count()
            > self.places.len() - self.whole
    }
}
