//! PostgreSQL's functions with regular expressions. Their first arguments are a text and the pattern.

use std::ops::Range;

use cortado_types::array;
use cortado_types::wire::Cell;

use crate::kernels::count;
use crate::kernels::rowwise::{Computed, Row, or_null, value};
use crate::kernels::texts::RESULT_BYTES;
use crate::matcher::{Groups, Matcher, Regex};

fn regex<'a>(row: &Row<'a>) -> Option<&'a Regex> {
    if let Matcher::Regex(regex) = row.matcher()? { Some(regex) } else { None }
}

/// An argument that counts from 1, as an index.
fn index(row: &Row<'_>, at: usize) -> Option<usize> {
    usize::try_from(row.number(at) - 1).ok()
}

/// The matches from the character on that the third argument names.
fn matches<'a>(row: &Row<'a>) -> Option<impl Iterator<Item = Groups<'a>>> {
    let (regex, text) = (regex(row)?, row.text(0));
    let start = text.char_indices().map(|(at, _)| at).chain([text.len()]).nth(index(row, 2)?);
    Some(start.into_iter().flat_map(move |start| regex.all(text, start)))
}

pub(crate) fn how_many<'a>(row: &Row<'a>) -> Computed<'a> {
    value(matches(row)?.count())
}

/// The fourth argument is the number of the match, and the last one that of the group. `None` is an error.
fn chosen(row: &Row<'_>) -> Option<Option<Range<usize>>> {
    let group = usize::try_from(row.number(row.types().len() - 1)).ok()?;
    // In a pattern without groups, the whole match counts as the first one.
    let group = if (group, regex(row)?.groups()) == (1, 1) { 0 } else { group };
    Some(matches(row)?.nth(index(row, 3)?).and_then(|groups| groups.get(group)))
}

pub(crate) fn part<'a>(row: &Row<'a>) -> Computed<'a> {
    or_null(chosen(row)?.map(|found| &row.bytes(0)[found]))
}

/// The fifth argument is 0 for the start of the match, and 1 for the character behind it.
pub(crate) fn place<'a>(row: &Row<'a>) -> Computed<'a> {
    let end = usize::try_from(row.number(4)).ok().filter(|end| *end < 2)?;
    let place = chosen(row)?.map(|found| [found.start, found.end][end]);
    value(place.map_or(0, |place| count(&row.bytes(0)[..place]) + 1))
}

fn cell(text: &str) -> Cell<'_> {
    Cell::Text(text.as_bytes())
}

/// An array of the groups of the first match, or of the match itself if the pattern has none.
pub(crate) fn first<'a>(row: &Row<'a>) -> Computed<'a> {
    let (regex, text) = (regex(row)?, row.text(0));
    let Some(groups) = regex.find(text, 0) else { return Some(None) };
    let wanted = (usize::from(regex.groups() > 1)..regex.groups()).map(|group| groups.get(group));
    if wanted.clone().flatten().map(|group| group.len()).sum::<usize>() > RESULT_BYTES {
        return None;
    }
    value(array::of(wanted.map(|group| group.map(|group| &text[group]))))
}

/// An array of the parts between the matches. An empty match at an end of a part does not count.
pub(crate) fn split<'a>(row: &Row<'a>) -> Computed<'a> {
    let (text, mut start, mut parts) = (row.text(0), 0, Vec::new());
    for found in regex(row)?.apart(text).map(|groups| groups.whole()) {
        if found.start < text.len() && found.end > start {
            array::push(Some(cell(&text[start..found.start])), &mut parts);
            start = found.end;
        }
    }
    array::push(Some(cell(&text[start..])), &mut parts);
    value(parts)
}
