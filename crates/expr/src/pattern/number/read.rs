//! Reads a number by a pattern. As in PostgreSQL, each place takes one character, and ignores one that it can't use.

use cortado_types::Numeric;

use super::layout::{Field, Layout};
use crate::pattern::picture::{Piece, take_char, take_if};

struct Reading<'r> {
    layout: &'r Layout,
    rest: &'r str,
    sign: Option<char>,
    whole: String,
    /// `None` before the point.
    fraction: Option<String>,
}

/// `None` if the text has no digit, or more whole ones than the pattern.
pub(super) fn number(layout: &Layout, rest: &str) -> Option<Numeric> {
    let mut reading = Reading { layout, rest, sign: None, whole: String::new(), fraction: None };
    for piece in &layout.pieces {
        match *piece {
            Piece::Field((field, _)) => reading.field(field),
            _ => _ = take_char(&mut reading.rest),
        }
    }
    if !reading.has_digits() || reading.whole.trim_start_matches('0').len() > layout.whole {
        return None;
    }
    let digits = format!("0{}.{}0", reading.whole, reading.fraction.unwrap_or_default());
    let number = Numeric::parse(digits.as_bytes()).ok()?;
    Some(if matches!(reading.sign, Some('-' | '<')) { number.negated() } else { number })
}

impl Reading<'_> {
    fn has_digits(&self) -> bool {
        !self.whole.is_empty() || self.fraction.as_ref().is_some_and(|digits| !digits.is_empty())
    }

    fn take(&mut self, any_of: &str) -> Option<char> {
        take_if(&mut self.rest, |first| any_of.contains(first))
    }

    fn skip_mark(&mut self) {
        take_if(&mut self.rest, |first| !"0123456789.,+-".contains(first));
    }

    fn signed(&mut self, any_of: &str) {
        match self.take(any_of) {
            None => self.skip_mark(),
            sign => self.sign = sign,
        }
    }

    fn field(&mut self, field: Field) {
        match field {
            Field::Nine | Field::Zero | Field::Point => self.place(field),
            Field::Comma if !self.layout.has(Field::Compact) => _ = self.take(","),
            Field::Currency => self.skip_mark(),
            Field::Ordinal if self.layout.fraction() == 0 => (0..2).for_each(|_| self.skip_mark()),
            Field::Minus => self.signed("-"),
            Field::Plus => self.signed("+"),
            Field::Sign => self.signed("+-"),
            _ => {}
        }
    }

    fn place(&mut self, field: Field) {
        let layout = self.layout;
        self.take(" ");
        if self.sign.is_none() && field != Field::Point && !self.has_digits() {
            self.sign = self.take(if layout.has(Field::Brackets) { "+-<" } else { "+-" });
        }
        let may_end = self.has_digits()
            && [Field::Minus, Field::Plus, Field::Sign].into_iter().any(|sign| layout.has(sign));
        match (take_char(&mut self.rest), &mut self.fraction) {
            (Some(digit @ '0'..='9'), None) => self.whole.push(digit),
            (Some(digit @ '0'..='9'), Some(digits)) if digits.len() < layout.fraction() => {
                digits.push(digit);
            }
            (Some('.'), None) if layout.fraction() > 0 => self.fraction = Some(String::new()),
            (sign @ Some('+' | '-'), _) if may_end => self.sign = self.sign.or(sign),
            _ => return,
        }
        if self.sign.is_none() && self.has_digits() && layout.has(Field::Anchored) {
            self.sign = self.take("+-");
        }
    }
}
