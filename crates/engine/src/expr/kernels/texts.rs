//! Functions of texts. A part of a text is a span of the same bytes; other results are written behind
//! the batch's texts.

use memchr::memmem;

use super::{Operand, checked};
use crate::batch::{Column, ERROR, Span, Texts, VALUE, Values};
use crate::expr::arena::{Full, StringArena};
use crate::expr::case::{lower_char, upper_char};
use crate::expr::function::Side;
use crate::expr::pattern::Pattern;
use crate::types::Type;

/// The characters of a text. Columns have texts that were checked to be UTF-8.
fn characters(text: &[u8]) -> &str {
    simdutf8::basic::from_utf8(text).unwrap_or_default()
}

/// The worst state of all operands, for each row.
fn worst(operands: &[Operand<'_>]) -> Vec<u8> {
    let mut states = Vec::new();
    for operand in operands {
        if states.is_empty() {
            states = operand.states().to_vec();
        } else if !operand.states().is_empty() {
            states.iter_mut().zip(operand.states()).for_each(|(to, from)| *to = *from.max(to));
        }
    }
    states
}

/// The spans that `f` gives for the rows whose operands all have a value.
fn spans(
    operands: &[Operand<'_>],
    rows: usize,
    mut f: impl FnMut(usize) -> Result<Span, Full>,
) -> Result<Column, Full> {
    let states = worst(operands);
    let mut spans = vec![(0, 0); rows];
    for (row, span) in spans.iter_mut().enumerate() {
        if states.get(row).is_none_or(|state| *state == VALUE) {
            *span = f(row)?;
        }
    }
    Ok(Column { values: Values::Texts(spans), states })
}

/// Upper case, or lower case.
pub(in crate::expr) fn change_case(
    upper: bool,
    operand: Operand<'_>,
    rows: usize,
    arena: &mut StringArena<'_>,
) -> Result<Column, Full> {
    spans(&[operand], rows, |row| {
        let span = operand.span(row);
        let text = arena.get(span);
        let changes = |byte: &u8| {
            !byte.is_ascii()
                || if upper { byte.is_ascii_lowercase() } else { byte.is_ascii_uppercase() }
        };
        if !text.iter().any(changes) {
            return Ok(span);
        }
        let change = if upper { upper_char } else { lower_char };
        let mut bytes = [0; 4];
        for character in characters(text).chars() {
            arena.push(change(character).encode_utf8(&mut bytes).as_bytes())?;
        }
        Ok(arena.close())
    })
}

/// The number of characters.
pub(in crate::expr) fn length(operand: Operand<'_>, rows: usize, texts: Texts<'_>) -> Column {
    checked(operand.states().to_vec(), rows, Type::Int, |row| {
        Some(count(texts.get(operand.span(row))) as i128)
    })
}

/// Counts the bytes that begin a character.
fn count(text: &[u8]) -> usize {
    text.iter().filter(|byte| **byte & 0xc0 != 0x80).count()
}

pub(in crate::expr) fn concat(
    operands: &[Operand<'_>],
    rows: usize,
    arena: &mut StringArena<'_>,
) -> Result<Column, Full> {
    spans(operands, rows, |row| {
        for operand in operands {
            arena.push(arena.get(operand.span(row)))?;
        }
        Ok(arena.close())
    })
}

/// Replaces each place of the second text by the third; an empty one has no place.
pub(in crate::expr) fn replace(
    operands: [Operand<'_>; 3],
    rows: usize,
    arena: &mut StringArena<'_>,
) -> Result<Column, Full> {
    let [text, from, to] = operands;
    spans(&operands, rows, |row| {
        let span = text.span(row);
        let (text, from, to) =
            (arena.get(span), arena.get(from.span(row)), arena.get(to.span(row)));
        let mut places = memmem::find_iter(text, from).peekable();
        if from.is_empty() || places.peek().is_none() {
            return Ok(span);
        }
        let mut at = 0;
        for place in places {
            arena.push(&text[at..place])?;
            arena.push(to)?;
            at = place + from.len();
        }
        arena.push(&text[at..])?;
        Ok(arena.close())
    })
}

/// The characters of a text whose numbers, counted from 0, are in this range.
fn slice(text: &[u8], span: Span, from: i64, to: i64) -> Span {
    let (from, to) = (from.max(0) as usize, to.max(0) as usize);
    let begins = |(_, byte): &(usize, &u8)| **byte & 0xc0 != 0x80;
    let (start, end) = if text.is_ascii() {
        (from.min(text.len()), to.min(text.len()))
    } else {
        let mut places = text.iter().enumerate().filter(begins).map(|(at, _)| at);
        let start = places.nth(from).unwrap_or(text.len());
        let between = to.saturating_sub(from);
        let end = if between == 0 { Some(start) } else { places.nth(between - 1) };
        (start, end.unwrap_or(text.len()))
    };
    (span.0 + start as u32, span.0 + end.max(start) as u32)
}

/// Characters from a position on, which counts from 1, or from the end if it is negative. A negative
/// length is an error.
pub(in crate::expr) fn substring(
    [text, from]: [Operand<'_>; 2],
    length: Option<Operand<'_>>,
    rows: usize,
    texts: Texts<'_>,
) -> Result<Column, Full> {
    let mut column = spans(&[text, from, length.unwrap_or(from)], rows, |row| {
        let span = text.span(row);
        let bytes = texts.get(span);
        let from = match from.narrow(row) {
            from if from < 0 => from.saturating_add(count(bytes) as i64),
            from => from - 1,
        };
        let length = length.map_or(i64::MAX, |length| length.narrow(row));
        Ok(slice(bytes, span, from, from.saturating_add(length)))
    })?;
    if let Some(length) = length {
        for row in 0..rows {
            if length.narrow(row) < 0 && column.state(row) == VALUE {
                column.states.resize(rows, VALUE);
                column.states[row] = ERROR;
            }
        }
    }
    Ok(column)
}

/// So many characters at the start or the end; all but so many at the other one if the number is
/// negative.
pub(in crate::expr) fn end_of_text(
    side: Side,
    operands: [Operand<'_>; 2],
    rows: usize,
    texts: Texts<'_>,
) -> Result<Column, Full> {
    let [text, number] = operands;
    spans(&operands, rows, |row| {
        let span = text.span(row);
        let (bytes, number) = (texts.get(span), number.narrow(row));
        let all = count(bytes) as i64;
        let taken = if number < 0 { all.saturating_add(number) } else { number }.clamp(0, all);
        Ok(match side {
            Side::End => slice(bytes, span, all - taken, all),
            Side::Start | Side::Both => slice(bytes, span, 0, taken),
        })
    })
}

/// Leaves out the characters of the second text at the ends of the first.
pub(in crate::expr) fn trim(
    side: Side,
    operands: [Operand<'_>; 2],
    rows: usize,
    texts: Texts<'_>,
) -> Result<Column, Full> {
    let [text, removed] = operands;
    spans(&operands, rows, |row| {
        let span = text.span(row);
        let text = characters(texts.get(span));
        let removed = characters(texts.get(removed.span(row)));
        let is_removed = |character: char| removed.contains(character);
        let rest = if side == Side::End { text } else { text.trim_start_matches(is_removed) };
        let start = span.0 + (text.len() - rest.len()) as u32;
        let rest = if side == Side::Start { rest } else { rest.trim_end_matches(is_removed) };
        Ok((start, start + rest.len() as u32))
    })
}

/// Whether a text is like a pattern, which is a literal that the compiler has checked.
pub(in crate::expr) fn like(
    [text, pattern]: [Operand<'_>; 2],
    escape: Option<char>,
    rows: usize,
    texts: Texts<'_>,
) -> Column {
    let pattern = Pattern::new(characters(texts.get(pattern.span(0))), escape);
    checked(text.states().to_vec(), rows, Type::Bool, |row| {
        Some(i128::from(pattern.as_ref().ok()?.matches(texts.get(text.span(row)))))
    })
}
