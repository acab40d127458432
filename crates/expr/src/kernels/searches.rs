//! Searches in texts and in sets.

pub(crate) mod groups;

use cortado_types::Type;
use cortado_types::batch::{Column, Span, Values};
use memchr::memmem;

use super::{characters, checked, combine, count, fail_where, truths};
use crate::arena::{Built, Full, StringArena};
use crate::arguments::Arguments;
use crate::function::Side;
use crate::matcher::{Groups, Matcher};
use crate::pattern::Pattern;

/// The result of a call whose matcher can't be built, although the compiler has checked it.
fn errors(args: &Arguments<'_>, values: Values) -> Column {
    fail_where(Column { values, states: args.one().states().to_vec() }, args.rows, |_| true)
}

/// Whether each value is in a set, is like a pattern, or has a match of a regular expression.
pub(crate) fn matches(args: &Arguments<'_>) -> Column {
    let (operand, rows) = (args.one(), args.rows);
    let Some(matcher) = args.matcher else { return errors(args, Values::repeated(0, rows)) };
    let states = operand.states().to_vec();
    if operand.is_text() {
        truths(states, rows, |row| matcher.has_text(args.texts.get(operand.span(row))))
    } else {
        truths(states, rows, |row| matcher.has_number(operand.number(row)))
    }
}

/// Whether each text is like the pattern of its row. A bad pattern is an error.
pub(crate) fn like(escape: Option<char>, args: &Arguments<'_>) -> Column {
    let [text, pattern] = args.take();
    checked(combine(text, pattern), args.rows, Type::Bool, |row| {
        let pattern = Pattern::new(characters(args.texts.get(pattern.span(row))), escape).ok()?;
        Some(i128::from(pattern.matches(args.texts.get(text.span(row)))))
    })
}

/// The bytes of a text from one place to another.
fn within(text: Span, start: usize, end: usize) -> Span {
    (text.0 + start as u32, text.0 + end as u32)
}

/// What a group of the first match holds, or the empty text.
pub(crate) fn extract(group: usize, args: &Arguments<'_>) -> Built {
    let Some(Matcher::Regex(regex)) = args.matcher else {
        return Ok(errors(args, Values::Texts(vec![(0, 0); args.rows])));
    };
    let text = args.one();
    args.spans(|row| {
        let span = text.span(row);
        let found = regex.find(characters(args.texts.get(span)), 0);
        let place = found.and_then(|groups| groups.get(group)).unwrap_or_default();
        Ok(within(span, place.start, place.end))
    })
}

/// Replaces the first match of a regular expression, or all matches.
pub(crate) fn replace(all: bool, args: &Arguments<'_>, arena: &mut StringArena<'_>) -> Built {
    let Some(Matcher::Regex(regex)) = args.matcher else {
        return Ok(errors(args, Values::Texts(vec![(0, 0); args.rows])));
    };
    let [text, _, replacement] = args.take();
    args.spans(|row| {
        let span = text.span(row);
        let (text, replacement) = (arena.get(span), arena.get(replacement.span(row)));
        let mut done = None;
        for groups in regex.apart(characters(text)).take(if all { usize::MAX } else { 1 }) {
            let whole = groups.whole();
            arena.push(&text[done.unwrap_or(0)..whole.start])?;
            expand(replacement, (text, &groups), arena)?;
            done = Some(whole.end);
        }
        let Some(done) = done else { return Ok(span) };
        arena.push(&text[done..])?;
        Ok(arena.close())
    })
}

/// Writes a replacement, in which `\1` to `\9` are groups, `\0` and `\&` the match, and `\\` a backslash.
fn expand(
    mut rest: &[u8],
    (text, groups): (&[u8], &Groups<'_>),
    arena: &mut StringArena<'_>,
) -> Result<(), Full> {
    let group = |number: u8| &text[groups.get(number.into()).unwrap_or_default()];
    loop {
        let (written, after) = match rest {
            [] => return Ok(()),
            [b'\\', digit @ b'0'..=b'9', after @ ..] => (group(digit - b'0'), after),
            [b'\\', b'&', after @ ..] => (group(0), after),
            [b'\\', b'\\', after @ ..] | [_, after @ ..] => (&rest[..1], after),
        };
        arena.push(written)?;
        rest = after;
    }
}

/// Whether the first text has the second at an end, or anywhere.
pub(crate) fn has(side: Side, args: &Arguments<'_>) -> Column {
    let [text, part] = args.take();
    truths(combine(text, part), args.rows, |row| {
        let (text, part) = (args.texts.get(text.span(row)), args.texts.get(part.span(row)));
        match side {
            Side::Start => text.starts_with(part),
            Side::End => text.ends_with(part),
            Side::Both => memmem::find(text, part).is_some(),
        }
    })
}

/// The number of the character at which the first text has the second, or 0.
pub(crate) fn position(args: &Arguments<'_>) -> Column {
    let [text, part] = args.take();
    checked(combine(text, part), args.rows, Type::Int, |row| {
        let text = args.texts.get(text.span(row));
        let place = memmem::find(text, args.texts.get(part.span(row)));
        Some(place.map_or(0, |place| count(&text[..place]) as i128 + 1))
    })
}

/// A part between separators, counted from 1, or from the end if the number is negative; 0 is an error. An empty
/// separator has no place.
pub(crate) fn split_part(args: &Arguments<'_>) -> Built {
    let [text, separator, number] = args.take();
    let column = args.spans(|row| {
        let span = text.span(row);
        let (text, separator) = (args.texts.get(span), args.texts.get(separator.span(row)));
        let places = || memmem::find_iter(text, separator).take_while(|_| !separator.is_empty());
        let index = match number.narrow(row) {
            number if number < 0 => places().count() as i64 + 1 + number,
            number => number - 1,
        };
        let mut next = 0;
        let mut parts = places()
            .chain([text.len()])
            .map(|end| within(span, std::mem::replace(&mut next, end + separator.len()), end));
        Ok(usize::try_from(index).ok().and_then(|index| parts.nth(index)).unwrap_or_default())
    })?;
    Ok(fail_where(column, args.rows, |row| number.narrow(row) == 0))
}
