//! Functions of arrays. The first item is at 1.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use cortado_types::wire::Cell;
use cortado_types::{Item, PARTS, Type, array};

use super::rowwise::{Computed, Row, or_null, value};
use super::texts::RESULT_BYTES;

/// That of the first argument.
fn element(row: &Row<'_>) -> Type {
    row.types()[0].element().unwrap_or(Type::Text)
}

/// Whether an item is not distinct from the second argument.
fn is_wanted(row: &Row<'_>, item: Option<&Item<'_>>) -> bool {
    let ty = element(row);
    item.map(|item| ty.key(item.cell())) == row.cell(1).map(|cell| ty.key(cell))
}

/// `None` unless the array has the dimension in the second argument.
pub(crate) fn length(row: &Row<'_>) -> Option<usize> {
    Some(row.items(0).count()).filter(|count| {
        *count > 0 && row.cell(1).is_none_or(|dimension| dimension == Cell::Number(1))
    })
}

pub(crate) fn slice<'a>(row: &Row<'a>) -> Computed<'a> {
    let places = row.number(1)..=row.number(2);
    value(array::of(
        row.items(0).zip(1..).filter(|(_, at)| places.contains(at)).map(|(item, _)| item),
    ))
}

pub(crate) fn places(row: &Row<'_>) -> impl Iterator<Item = i128> {
    row.items(0)
        .zip(1..)
        .filter(|(item, at)| *at >= row.number(2) && is_wanted(row, item.as_ref()))
        .map(|(_, at)| at)
}

pub(crate) fn remove<'a>(row: &Row<'a>) -> Computed<'a> {
    value(array::of(row.items(0).filter(|item| !is_wanted(row, item.as_ref()))))
}

pub(crate) fn replace<'a>(row: &Row<'a>) -> Computed<'a> {
    (row.items(0).count() * row.bytes(2).len() <= RESULT_BYTES).then_some(())?;
    value(array::of(row.items(0).map(|item| {
        if is_wanted(row, item.as_ref()) { row.cell(2).map(Item::from) } else { item }
    })))
}

/// For each item of the second array, whether the first one has it. A null is in no array.
pub(crate) fn shared(row: &Row<'_>) -> Vec<bool> {
    let (ty, own) = (element(row), Vec::from_iter(row.items(0).flatten()));
    let keys = BTreeSet::from_iter(own.iter().map(|item| ty.key(item.cell())));
    row.items(1).map(|item| item.is_some_and(|item| keys.contains(&ty.key(item.cell())))).collect()
}

/// The bit of an ordering in the third argument of [`any`].
pub(crate) const fn bit(ordering: Ordering) -> i128 {
    1 << (ordering as i8 + 1)
}

/// Whether the second argument has one of these orderings to any item.
pub(crate) fn any<'a>(row: &Row<'a>) -> Computed<'a> {
    let (ty, mut otherwise) = (element(row), Some(false));
    let own = row.cell(1).map(|cell| ty.key(cell));
    for item in row.items(0) {
        match own.as_ref().zip(item) {
            Some((own, item)) if bit(own.cmp(&ty.key(item.cell()))) & row.number(2) != 0 => {
                return value(true);
            }
            Some(_) => {}
            None => otherwise = None,
        }
    }
    or_null(otherwise)
}

/// The arguments are the zone, the array, the separator, and the text for nulls.
pub(crate) fn to_text<'a>(row: &Row<'a>) -> Computed<'a> {
    let (ty, mut text) = (row.types()[1].element()?, Vec::new());
    for (at, item) in
        row.items(1).filter(|item| item.is_some() || row.cell(3).is_some()).enumerate()
    {
        text.extend_from_slice(if at > 0 { row.bytes(2) } else { &[] });
        match item {
            Some(item) => ty.write_item(item.cell(), row.zone(0), &mut text),
            None => text.extend_from_slice(row.bytes(3)),
        }
        (text.len() <= RESULT_BYTES).then_some(())?;
    }
    value(text)
}

/// The arguments are the text, the separator, and the text for nulls.
pub(crate) fn of_text<'a>(row: &Row<'a>) -> Computed<'a> {
    let parts = match (row.text(0), row.text(1)) {
        ("", _) => Vec::new(),
        (text, _) if row.cell(1).is_none() => {
            text.split_inclusive(|_| true).take(PARTS + 1).collect()
        }
        (text, "") => vec![text],
        (text, separator) => text.split(separator).take(PARTS + 1).collect(),
    };
    (parts.len() <= PARTS).then_some(())?;
    let is_null = |part: &str| row.cell(2) == Some(Cell::Text(part.as_bytes()));
    value(array::of(parts.into_iter().map(|part| (!is_null(part)).then_some(part))))
}

/// The parts of a name such as `public."My table"`.
pub(crate) fn identifiers(text: &str) -> Option<Vec<String>> {
    let (mut rest, mut parts) = (text.trim(), Vec::new());
    loop {
        let mut quoted = Vec::new();
        while let Some(inner) = rest.strip_prefix('"') {
            let piece;
            (piece, rest) = inner.split_once('"')?;
            quoted.push(piece);
        }
        let part = if quoted.is_empty() {
            let word;
            let end = rest.find(|c: char| !(c.is_alphanumeric() || "_$".contains(c)));
            (word, rest) = rest.split_at(end.unwrap_or(rest.len()));
            (!word.starts_with(|c: char| c.is_ascii_digit() || c == '$'))
                .then(|| word.to_ascii_lowercase())?
        } else {
            quoted.join("\"")
        };
        parts.push(Some(part).filter(|part| !part.is_empty())?);
        if rest.is_empty() {
            return Some(parts);
        }
        rest = rest.trim_start().strip_prefix('.')?.trim_start();
    }
}
