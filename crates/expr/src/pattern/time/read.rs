//! Reads the fields of a time, as leniently as PostgreSQL: blanks around a field do not count, any separator stands for
//! any other, and the text may end early or late.

use super::found::Found;
use super::layout::{Field, Kind, Layout};
use crate::pattern::picture::{Piece, take_char, take_if};

struct Reading<'t> {
    text: &'t str,
    rest: &'t str,
    is_fixed: bool,
    /// How many more characters the text has had since the last field than the pattern.
    surplus: isize,
    found: Found,
}

/// `None` if the text does not fit.
pub(super) fn fields(Layout(pieces): &Layout, text: &str) -> Option<Found> {
    let mut reading =
        Reading { text, rest: text, is_fixed: false, surplus: 0, found: Found::default() };
    for (at, piece) in pieces.iter().enumerate() {
        match *piece {
            _ if reading.rest.is_empty() => break,
            Piece::Field(Field { kind: Kind::Fixed, .. }) => reading.is_fixed = true,
            Piece::Field(field) => {
                reading.skip_blanks();
                reading.field(field, pieces.get(at + 1).is_some_and(is_digits))?;
                reading.surplus = 0;
                reading.skip_blanks();
            }
            other => {
                if at == 0 {
                    reading.skip_blanks();
                }
                reading.skip(matches!(other, Piece::Plain(plain) if is_separator(plain)));
            }
        }
    }
    Some(reading.found)
}

fn is_separator(character: char) -> bool {
    character.is_ascii_punctuation() || character.is_ascii_whitespace()
}

fn is_digits(piece: &Piece<Field>) -> bool {
    match piece {
        Piece::Field(field) => {
            field.words().next().is_none() && !matches!(field.kind, Kind::OffsetHours | Kind::Fixed)
        }
        Piece::Plain(character) | Piece::Quoted(character) => character.is_ascii_digit(),
    }
}

impl Reading<'_> {
    fn skip_blanks(&mut self) {
        while !self.is_fixed && take_if(&mut self.rest, |next| next.is_ascii_whitespace()).is_some()
        {
            self.surplus += 1;
        }
    }

    /// Passes a character of the pattern that is no field.
    fn skip(&mut self, separates: bool) {
        if self.is_fixed || (!separates && self.surplus <= 0) {
            take_char(&mut self.rest);
        } else if !separates || take_if(&mut self.rest, is_separator).is_none() {
            self.surplus -= 1;
        }
    }

    fn field(&mut self, field: Field, digits_follow: bool) -> Option<()> {
        match field.kind {
            Kind::MonthName => return self.word(field, Kind::Month),
            Kind::WeekdayName => return self.word(field, Kind::IsoWeekday),
            Kind::Meridiem => return self.word(field, Kind::Meridiem),
            Kind::OffsetHours => self.offset_sign(),
            _ => {}
        }
        let is_cut = digits_follow && !field.is_compact && field.ordinal.is_none();
        let width = if field.kind == Kind::SecondOfDay { field.name.len() } else { field.width };
        self.rest = self.rest.trim_ascii_start();
        let run = self.rest.bytes().take_while(u8::is_ascii_digit).count();
        let digits = self.rest[..run].get(..if is_cut { width } else { run })?;
        self.rest = &self.rest[digits.len()..];
        if field.ordinal.is_some() {
            (0..2).for_each(|_| _ = take_char(&mut self.rest));
        }
        self.found.set(field.kind, value(field, digits)?)
    }

    /// Words count from 1.
    fn word(&mut self, field: Field, kind: Kind) -> Option<()> {
        let (number, word) = (1..).zip(field.words()).find(|(_, word)| {
            self.rest.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word))
        })?;
        self.rest = &self.rest[word.len()..];
        self.found.set(kind, number)
    }

    /// The minus may have been taken for a separator.
    fn offset_sign(&mut self) {
        let passed = &self.text[..self.text.len() - self.rest.len()];
        self.found.is_west = match take_if(&mut self.rest, |first| "+- ".contains(first)) {
            Some(sign) => sign == '-',
            None => self.surplus > 0 && passed.ends_with('-'),
        };
    }
}

fn value(Field { kind, width, .. }: Field, digits: &str) -> Option<u32> {
    let number: u32 = digits.parse().ok()?;
    Some(match kind {
        // A short year is the one nearest to 2020.
        Kind::Year | Kind::IsoYear if width < 4 && digits.len() < 4 => match number {
            70..100 => 1_900 + number,
            520.. => 1_000 + number,
            _ => 2_000 + number,
        },
        Kind::Fraction if digits.len() > width => return None,
        Kind::Fraction => number * 10_u32.pow(9 - digits.len() as u32),
        _ => number,
    })
}
