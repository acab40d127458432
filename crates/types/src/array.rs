//! Arrays of one dimension. The bytes of an array are those of its items, one after the other.

use crate::column_type::Type;
pub use crate::item::Item;
use crate::item::PARTS;
use crate::ordered;
use crate::wire::Cell;
use crate::zoned::TimeZone;

/// These first bytes of an item are above those of all numbers.
const BYTES: u8 = b't';
const NULL: u8 = b'~';

/// Appends an item to an array.
pub fn push(item: Option<Cell<'_>>, array: &mut Vec<u8>) {
    match item {
        None => array.push(NULL),
        Some(Cell::Number(number)) => ordered::put_number(number, array),
        Some(Cell::Text(text)) => {
            array.push(BYTES);
            ordered::put_text(text, array);
        }
    }
}

/// The array with these items.
pub fn of<'a>(items: impl IntoIterator<Item = Option<impl Into<Item<'a>>>>) -> Vec<u8> {
    let mut array = Vec::new();
    for item in items {
        push(item.map(Into::into).as_ref().map(Item::cell), &mut array);
    }
    array
}

pub fn items(mut array: &[u8]) -> impl Iterator<Item = Option<Item<'_>>> + Clone {
    std::iter::from_fn(move || match *array.first()? {
        NULL => array.split_off_first().map(|_| None),
        BYTES => {
            array.split_off_first();
            ordered::take_text(&mut array).map(|bytes| Some(Item::Bytes(bytes)))
        }
        _ => ordered::take_number(&mut array).map(|number| Some(number.into())),
    })
}

pub(crate) fn parse(element: Type, text: &[u8], zone: &TimeZone) -> Option<Vec<u8>> {
    let mut array = Vec::new();
    for text in split(text)? {
        match text {
            Some(text) => push(Some(element.read(&text, zone)?.cell()), &mut array),
            None => push(None, &mut array),
        }
    }
    Some(array)
}

pub(crate) fn write(element: Type, array: &[u8], zone: Option<&TimeZone>, out: &mut Vec<u8>) {
    let written = |item: Item<'_>| {
        let mut text = Vec::new();
        element.write_item(item.cell(), zone, &mut text);
        text
    };
    join(items(array).map(|item| item.map(written)), out);
}

/// The texts of the items in `{1,"a b",NULL}`.
pub fn split(text: &[u8]) -> Option<Vec<Option<Vec<u8>>>> {
    let (mut rest, mut items) =
        (text.trim_ascii().strip_prefix(b"{")?.trim_ascii_start(), Vec::new());
    while rest != b"}" {
        (items.len() < PARTS).then_some(())?;
        if !items.is_empty() {
            rest = rest.strip_prefix(b",")?.trim_ascii_start();
        }
        items.push(match rest.strip_prefix(b"\"") {
            Some(inner) => {
                rest = inner;
                Some(take_quoted(&mut rest)?)
            }
            None => take_bare(&mut rest)?,
        });
        rest = rest.trim_ascii_start();
    }
    Some(items)
}

fn take_quoted(rest: &mut &[u8]) -> Option<Vec<u8>> {
    let mut text = Vec::new();
    loop {
        match *rest.split_off_first()? {
            b'"' => return Some(text),
            b'\\' => text.push(*rest.split_off_first()?),
            byte => text.push(byte),
        }
    }
}

fn take_bare(rest: &mut &[u8]) -> Option<Option<Vec<u8>>> {
    // What ends with an escaped byte is neither trimmed nor null.
    let (mut text, mut escaped) = (Vec::new(), 0);
    while !matches!(rest.first()?, b',' | b'}') {
        match *rest.split_off_first()? {
            b'"' | b'{' => return None,
            b'\\' => {
                text.push(*rest.split_off_first()?);
                escaped = text.len();
            }
            byte => text.push(byte),
        }
    }
    text.truncate(text.trim_ascii_end().len().max(escaped));
    (!text.is_empty()).then(|| (escaped > 0 || !text.eq_ignore_ascii_case(b"null")).then_some(text))
}

/// Appends what [`split`] reads.
pub fn join(texts: impl IntoIterator<Item = Option<impl AsRef<[u8]>>>, out: &mut Vec<u8>) {
    let is_special =
        |byte: &u8| matches!(byte, b'{' | b'}' | b',' | b'"' | b'\\' | b' ' | b'\t'..=b'\r');
    out.push(b'{');
    for (at, text) in texts.into_iter().enumerate() {
        out.extend((at > 0).then_some(b','));
        match text.as_ref().map(AsRef::as_ref) {
            None => out.extend_from_slice(b"NULL"),
            Some(text)
                if text.is_empty()
                    || text.eq_ignore_ascii_case(b"null")
                    || text.iter().any(is_special) =>
            {
                out.push(b'"');
                for byte in text {
                    out.extend(matches!(byte, b'"' | b'\\').then_some(b'\\'));
                    out.push(*byte);
                }
                out.push(b'"');
            }
            Some(text) => out.extend_from_slice(text),
        }
    }
    out.push(b'}');
}
