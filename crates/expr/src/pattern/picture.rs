//! What the patterns of `to_char` for numbers and for times have in common.

use std::cell::RefCell;

use crate::error::CompileError;

/// Longest pattern, in bytes.
const PATTERN_BYTES: usize = 256;

/// A piece of a pattern.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Piece<F> {
    Field(F),
    Plain(char),
    Quoted(char),
}

/// Splits a pattern. `field` takes a field off the start of a text, if there is one.
pub(super) fn split<F>(
    mut rest: &str,
    field: impl Fn(&mut &str) -> Option<F>,
) -> Result<Vec<Piece<F>>, CompileError> {
    if rest.len() > PATTERN_BYTES {
        return Err(format!("a pattern has at most {PATTERN_BYTES} bytes").into());
    }
    let (mut pieces, mut is_quoted) = (Vec::new(), false);
    loop {
        if !is_quoted && let Some(field) = field(&mut rest) {
            pieces.push(Piece::Field(field));
            continue;
        }
        let piece = if is_quoted { Piece::Quoted } else { Piece::Plain };
        match take_char(&mut rest) {
            None => return Ok(pieces),
            Some('"') => is_quoted = !is_quoted,
            Some('\\') if is_quoted || rest.starts_with('"') => {
                pieces.push(piece(take_char(&mut rest).unwrap_or('\\')));
            }
            Some(other) => pieces.push(piece(other)),
        }
    }
}

pub(super) fn take_char(rest: &mut &str) -> Option<char> {
    take_if(rest, |_| true)
}

pub(super) fn take_if(rest: &mut &str, fits: impl Fn(char) -> bool) -> Option<char> {
    let first = rest.chars().next().filter(|first| fits(*first))?;
    *rest = &rest[first.len_utf8()..];
    Some(first)
}

/// How the name of a field is spelled, and so the word that it writes.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Case {
    Upper,
    Lower,
    /// As in `Month`.
    Kept,
}

impl Case {
    pub(super) fn of(self, word: &str) -> String {
        word.chars().map(|letter| self.letter(letter)).collect()
    }

    fn letter(self, letter: char) -> char {
        match self {
            Self::Upper => letter.to_ascii_uppercase(),
            Self::Lower => letter.to_ascii_lowercase(),
            Self::Kept => letter,
        }
    }
}

/// Takes a name off the start of a text.
pub(super) fn take_name(rest: &mut &str, name: &str) -> Option<Case> {
    let (start, behind) = rest.split_at_checked(name.len())?;
    let fits = |case: &Case| name.chars().map(|letter| case.letter(letter)).eq(start.chars());
    [Case::Upper, Case::Lower, Case::Kept].into_iter().find(fits).inspect(|_| *rest = behind)
}

/// What makes an ordinal number of these digits.
pub(super) fn ordinal_suffix(digits: &str) -> &'static str {
    match digits.as_bytes() {
        [.., b'1', _] => "th",
        [.., b'1'] => "st",
        [.., b'2'] => "nd",
        [.., b'3'] => "rd",
        _ => "th",
    }
}

/// The Roman numeral of a number from 1 to 3999.
pub(super) fn roman(mut number: usize) -> String {
    let values = [1000, 900, 500, 400, 100, 90, 50, 40, 10, 9, 5, 4, 1];
    let mut numeral = String::new();
    for (value, letters) in values.into_iter().zip("M CM D CD C XC L XL X IX V IV I".split(' ')) {
        numeral += &letters.repeat(number / value);
        number %= value;
    }
    numeral
}

/// Parses a text again only if it is not that of the last row.
pub(super) struct Latest<P> {
    parse: fn(&str) -> Result<P, CompileError>,
    last: RefCell<Option<(String, Option<P>)>>,
}

impl<P> Latest<P> {
    pub(super) fn new(parse: fn(&str) -> Result<P, CompileError>) -> Self {
        Self { parse, last: RefCell::new(None) }
    }

    /// `None` also for a text that can't be parsed.
    pub(super) fn with<T>(&self, text: &str, f: impl FnOnce(&P) -> Option<T>) -> Option<T> {
        let mut last = self.last.borrow_mut();
        last.take_if(|(known, _)| *known != text);
        last.get_or_insert_with(|| (text.to_owned(), (self.parse)(text).ok()))
            .1
            .as_ref()
            .and_then(f)
    }
}
