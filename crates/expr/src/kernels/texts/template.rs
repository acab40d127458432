//! The templates of `format`, whose holes are `%[place$][-][width]kind`.

use super::{RESULT_BYTES, quotes};
use crate::error::CompileError;
use crate::kernels::rowwise::{Computed, Row, value};

enum Piece<'t> {
    Text(&'t str),
    Hole(Hole),
}

struct Hole {
    /// Of its value, from 1.
    place: usize,
    is_left: bool,
    width: usize,
    kind: char,
}

/// What is left of a template.
struct Pieces<'t> {
    rest: &'t str,
    values: usize,
    last_place: usize,
}

impl<'t> Pieces<'t> {
    fn new(rest: &'t str, values: usize) -> Self {
        Self { rest, values, last_place: 0 }
    }

    fn skips(&mut self, start: &str) -> bool {
        self.rest.strip_prefix(start).map(|rest| self.rest = rest).is_some()
    }

    fn number(&mut self) -> Option<usize> {
        let (digits, rest) =
            self.rest.split_at(self.rest.bytes().take_while(u8::is_ascii_digit).count());
        digits.parse().ok().inspect(|_| self.rest = rest)
    }

    fn hole(&mut self) -> Result<Hole, CompileError> {
        let start = self.rest;
        let place = self.number().filter(|_| self.skips("$")).unwrap_or_else(|| {
            self.rest = start;
            self.last_place + 1
        });
        let (is_left, width) = (self.skips("-"), self.number().unwrap_or(0));
        let kind = self.rest.chars().next().filter(|kind| "sIL".contains(*kind)).ok_or(
            "the template of 'format' has a hole that is not known; expected %s, %I, %L or %%, \
             or one such as %2$-10s; for digits use to_char",
        )?;
        if !(1..=self.values).contains(&place) {
            return Err(format!("'format' has no value {place} for its template").into());
        }
        (self.rest, self.last_place) = (&self.rest[1..], place);
        Ok(Hole { place, is_left, width, kind })
    }
}

impl<'t> Iterator for Pieces<'t> {
    type Item = Result<Piece<'t>, CompileError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.skips("%") {
            let is_sign = self.skips("%");
            return Some(if is_sign { Ok(Piece::Text("%")) } else { self.hole().map(Piece::Hole) });
        }
        let (text, rest) = self.rest.split_at(self.rest.find('%').unwrap_or(self.rest.len()));
        self.rest = rest;
        (!text.is_empty()).then_some(Ok(Piece::Text(text)))
    }
}

/// Says what is wrong with a template for so many values.
pub(crate) fn check(template: &str, values: usize) -> Result<(), CompileError> {
    Pieces::new(template, values).try_for_each(|piece| piece.map(drop))
}

/// The arguments are the template and the texts of its values.
pub(crate) fn fill<'a>(row: &Row<'a>) -> Computed<'a> {
    let mut out = String::new();
    for piece in Pieces::new(row.text(0), row.types().len() - 1) {
        match piece.ok()? {
            Piece::Text(text) => out += text,
            Piece::Hole(hole) if out.len().saturating_add(hole.width) > RESULT_BYTES => {
                return None;
            }
            Piece::Hole(hole) => {
                out += &hole.filled(row.cell(hole.place).map(|_| row.text(hole.place)))?
            }
        }
    }
    value(out)
}

impl Hole {
    fn filled(&self, value: Option<&str>) -> Option<String> {
        let text = match self.kind {
            'I' => quotes::name(value?),
            'L' => value.map_or_else(|| "NULL".to_owned(), quotes::literal),
            _ => value.unwrap_or_default().to_owned(),
        };
        let blanks = " ".repeat(self.width.saturating_sub(text.chars().count()));
        Some(if self.is_left { text + &blanks } else { blanks + &text })
    }
}
