//! Writes a number by a pattern.

use cortado_types::Numeric;
use cortado_types::number::Rounding;

use super::layout::{Field, Layout};
use crate::pattern::picture::{self, Piece};

/// The digits of a float that are written, unless it has more whole ones.
const FLOAT_DIGITS: usize = 15;
/// The letters of the longest Roman numeral.
const ROMAN_WIDTH: usize = 15;

pub(super) fn exact(layout: &Layout, number: Numeric) -> Option<String> {
    let (scale, mut text) = (u8::try_from(layout.fraction()).ok()?, Vec::new());
    number.rounded(Rounding::Nearest, scale.into())?.write(scale, &mut text);
    Some(Number::new(layout, str::from_utf8(&text).ok()?).written())
}

pub(super) fn float(layout: &Layout, number: f64) -> String {
    let whole = format!("{:.0}", number.abs()).len();
    let scale = layout.fraction().min(FLOAT_DIGITS.saturating_sub(whole));
    Number::new(layout, &format!("{number:.scale$}")).written()
}

/// A rounded number.
struct Number<'n> {
    layout: &'n Layout,
    is_negative: bool,
    whole: &'n str,
    fraction: &'n str,
    /// What stands for a missing digit, comma or sign.
    blank: &'static str,
}

impl<'n> Number<'n> {
    fn new(layout: &'n Layout, text: &'n str) -> Self {
        let digits = text.trim_start_matches('-');
        let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
        let blank = if layout.has(Field::Compact) { "" } else { " " };
        Self { layout, is_negative: text.starts_with('-'), whole, fraction, blank }
    }

    fn fits(&self) -> bool {
        self.whole.len() <= self.layout.whole
    }

    /// The characters of the places that are not blank, and the first of these places.
    fn shown(&self) -> (String, usize) {
        let (before, behind) = self.layout.places.split_at(self.layout.whole);
        let point = if behind.is_empty() { "" } else { "." };
        if !self.fits() {
            return ("#".repeat(before.len()) + point + &"#".repeat(self.fraction.len()), 0);
        }
        let mut fraction = self.fraction;
        if self.blank.is_empty() {
            let forced = behind.iter().rposition(|place| *place == Field::Zero).unwrap_or(0);
            let needed = fraction.trim_end_matches('0').len();
            fraction = &fraction[..forced.clamp(needed, fraction.len())];
        }
        let whole = if self.whole == "0" && !fraction.is_empty() { "" } else { self.whole };
        let width = before.iter().skip_while(|place| **place != Field::Zero).count();
        (format!("{whole:0>width$}{point}{fraction}"), before.len() - width.max(whole.len()))
    }

    fn by_sign<T>(&self, negative: T, other: T) -> T {
        if self.is_negative { negative } else { other }
    }

    /// What stands right before the digits, and right behind them.
    fn signs(&self) -> [&'static str; 2] {
        match self.layout {
            layout if layout.has(Field::Minus) || layout.has(Field::Sign) => ["", ""],
            layout if layout.has(Field::Brackets) => self.by_sign(["<", ">"], [self.blank; 2]),
            layout if layout.has_leading_sign() => [self.by_sign("-", "+"), ""],
            layout if layout.has(Field::Anchored) => ["", self.by_sign("-", "+")],
            _ => [self.by_sign("-", self.blank), ""],
        }
    }

    fn written(&self) -> String {
        let ((shown, first), [leading, trailing]) = (self.shown(), self.signs());
        let (mut out, mut place, mut follows_digit) = (String::new(), 0_usize, false);
        for piece in &self.layout.pieces {
            match *piece {
                Piece::Plain(character) | Piece::Quoted(character) => out.push(character),
                Piece::Field((field, _)) if field.is_place() => {
                    let own = place.checked_sub(first).and_then(|at| shown.get(at..=at));
                    out.extend((place < first).then_some(self.blank));
                    out.extend((place == first).then_some(leading));
                    out.extend(own);
                    place += 1;
                    out.extend((place == first + shown.len()).then_some(trailing));
                    follows_digit = own.is_some() && field != Field::Point;
                }
                Piece::Field((Field::Comma, _)) if follows_digit => out.push(','),
                Piece::Field((Field::Roman, case)) => out += &case.of(&self.roman()),
                Piece::Field((field, case)) => out += &case.of(self.mark(field)),
            }
        }
        out
    }

    fn mark(&self, field: Field) -> &'static str {
        match field {
            Field::Comma => self.blank,
            Field::Currency => " ",
            Field::Minus => self.by_sign("-", self.blank),
            Field::Plus => self.by_sign(self.blank, "+"),
            Field::Sign => self.by_sign("-", "+"),
            Field::Ordinal if self.fits() && self.layout.fraction() == 0 => {
                self.by_sign("", picture::ordinal_suffix(self.whole))
            }
            _ => "",
        }
    }

    fn roman(&self) -> String {
        let width = ROMAN_WIDTH * self.blank.len();
        match self.whole.parse() {
            Ok(number @ 1..4_000) if !self.is_negative => {
                format!("{:>width$}", picture::roman(number))
            }
            _ => "#".repeat(ROMAN_WIDTH),
        }
    }
}
