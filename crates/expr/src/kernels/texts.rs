//! Functions of texts. A part of a text is a span of the same bytes; other results are written behind
//! the batch's texts.

pub(crate) mod letters;
pub(crate) mod quotes;
pub(crate) mod template;

use cortado_types::batch::{Column, Span};
use cortado_types::{Type, steps};
use memchr::memmem;

use super::{characters, checked, count, fail_where};
use crate::arena::{Built, StringArena};
use crate::arguments::Arguments;
use crate::case::{lower_char, upper_char};
use crate::function::Side;

/// Most bytes that a function builds for one row if it can repeat its arguments. No row may be longer.
pub(super) const RESULT_BYTES: usize = 32 << 20;

/// Upper case, or lower case.
pub(crate) fn change_case(upper: bool, args: &Arguments<'_>, arena: &mut StringArena<'_>) -> Built {
    let operand = args.one();
    args.spans(|row| {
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
pub(crate) fn length(args: &Arguments<'_>) -> Column {
    let operand = args.one();
    checked(operand.states().to_vec(), args.rows, Type::Int, |row| {
        Some(count(args.texts.get(operand.span(row))) as i128)
    })
}

pub(crate) fn concat(args: &Arguments<'_>, arena: &mut StringArena<'_>) -> Built {
    args.spans(|row| {
        for operand in &args.operands {
            arena.push(arena.get(operand.span(row)))?;
        }
        Ok(arena.close())
    })
}

/// Replaces each place of the second text by the third; an empty one has no place.
pub(crate) fn replace(args: &Arguments<'_>, arena: &mut StringArena<'_>) -> Built {
    let [text, from, to] = args.take();
    args.spans(|row| {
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
    let (start, end) = if text[..to.min(text.len())].is_ascii() {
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
pub(crate) fn substring(args: &Arguments<'_>) -> Built {
    let ([text, from], length) = (args.take(), args.operands.get(2).copied());
    let column = args.spans(|row| {
        let span = text.span(row);
        let bytes = args.texts.get(span);
        let from = match from.narrow(row) {
            from if from < 0 => from.saturating_add(count(bytes) as i64),
            from => from - 1,
        };
        let length = length.map_or(i64::MAX, |length| length.narrow(row));
        Ok(slice(bytes, span, from, from.saturating_add(length)))
    })?;
    Ok(fail_where(column, args.rows, |row| length.is_some_and(|length| length.narrow(row) < 0)))
}

/// So many characters at the start or the end; all but so many at the other one if the number is
/// negative.
pub(crate) fn end_of_text(side: Side, args: &Arguments<'_>) -> Built {
    let [text, number] = args.take();
    args.spans(|row| {
        let span = text.span(row);
        let (bytes, number) = (args.texts.get(span), number.narrow(row));
        let all = count(bytes) as i64;
        let taken = if number < 0 { all.saturating_add(number) } else { number }.clamp(0, all);
        Ok(match side {
            Side::End => slice(bytes, span, all - taken, all),
            Side::Start | Side::Both => slice(bytes, span, 0, taken),
        })
    })
}

/// Leaves out the characters of the second text at the ends of the first.
pub(crate) fn trim(side: Side, args: &Arguments<'_>) -> Built {
    let [text, removed] = args.take();
    args.spans(|row| {
        let span = text.span(row);
        let text = characters(args.texts.get(span));
        let removed = characters(args.texts.get(removed.span(row)));
        let is_removed = |one: char| steps::take(removed.len()).is_ok() && removed.contains(one);
        let rest = if side == Side::End { text } else { text.trim_start_matches(is_removed) };
        let start = span.0 + (text.len() - rest.len()) as u32;
        let rest = if side == Side::Start { rest } else { rest.trim_end_matches(is_removed) };
        Ok((start, start + rest.len() as u32))
    })
}

/// Fills a text at one end to so many characters, or cuts a longer one. An empty filling adds nothing.
pub(crate) fn pad(side: Side, args: &Arguments<'_>, arena: &mut StringArena<'_>) -> Built {
    let [text, length, filling] = args.take();
    args.spans(|row| {
        let (span, length) = (text.span(row), length.narrow(row));
        let (text, filling) = (arena.get(span), arena.get(filling.span(row)));
        let missing = length.saturating_sub(count(text) as i64);
        if missing <= 0 || filling.is_empty() {
            return Ok(slice(text, span, 0, length));
        }
        let (before, after) = if side == Side::End { (text, &[][..]) } else { (&[][..], text) };
        arena.push(before)?;
        for character in characters(filling).chars().cycle().take(missing as usize) {
            arena.push(character.encode_utf8(&mut [0; 4]).as_bytes())?;
        }
        arena.push(after)?;
        Ok(arena.close())
    })
}

pub(crate) fn repeat(args: &Arguments<'_>, arena: &mut StringArena<'_>) -> Built {
    let [text, times] = args.take();
    args.spans(|row| {
        let text = arena.get(text.span(row));
        let times = if text.is_empty() { 0 } else { times.narrow(row) };
        (0..times).try_for_each(|_| arena.push(text))?;
        Ok(arena.close())
    })
}

pub(crate) fn reverse(args: &Arguments<'_>, arena: &mut StringArena<'_>) -> Built {
    let text = args.one();
    args.spans(|row| {
        for character in characters(arena.get(text.span(row))).chars().rev() {
            arena.push(character.encode_utf8(&mut [0; 4]).as_bytes())?;
        }
        Ok(arena.close())
    })
}
