//! JSON as the bytes of a column, which are in PostgreSQL's order. Tables and views store them.
//!
//! A value is the byte of its kind and its content: a text, a numeric, or a count and the children. A key is written
//! like a string. Behind the whole value, each number has one byte with its scale.

use super::tree::{DEPTH, Json, Key};
use crate::item::{Item, OBJECT_PARTS};
use crate::numeric::Numeric;
use crate::ordered::{put_number, put_text, skip_text, take_number, take_text};
use crate::steps;

const NULL: u8 = b'0';
const STRING: u8 = b'1';
const NUMBER: u8 = b'2';
const FALSE: u8 = b'3';
const TRUE: u8 = b'4';
const ARRAY: u8 = b'5';
const OBJECT: u8 = b'6';

impl Json {
    /// `None` if it is too deep.
    pub fn encode(&self) -> Option<Vec<u8>> {
        let (mut bytes, mut scales) = (Vec::new(), Vec::new());
        self.put(DEPTH, &mut bytes, &mut scales)?;
        bytes.append(&mut scales);
        Some(bytes)
    }

    pub fn decode(bytes: &[u8]) -> Option<Self> {
        Stored::of(bytes)?.to_json()
    }

    fn put(&self, depth: usize, out: &mut Vec<u8>, scales: &mut Vec<u8>) -> Option<()> {
        let put = |kind, text: &[u8], out: &mut Vec<u8>| {
            out.push(kind);
            put_text(text, out);
        };
        match self {
            Self::Null => out.push(NULL),
            Self::String(text) => put(STRING, text.as_bytes(), out),
            Self::Number(number, scale) => {
                put(NUMBER, Item::from(*number).bytes(), out);
                scales.push(*scale);
            }
            Self::Bool(truth) => out.push(if *truth { TRUE } else { FALSE }),
            Self::Array(items) => {
                out.push(ARRAY);
                put_number(items.len() as i128, out);
                items.iter().try_for_each(|item| item.put(depth.checked_sub(1)?, out, scales))?;
            }
            Self::Object(members) => {
                out.push(OBJECT);
                put_number(members.len() as i128, out);
                for (key, value) in members {
                    put(STRING, key.0.as_bytes(), out);
                    value.put(depth.checked_sub(1)?, out, scales)?;
                }
            }
        }
        Some(())
    }
}

/// A value in the bytes of a column. It finds its children without decoding them.
#[derive(Clone, Copy, Debug)]
pub struct Stored<'a> {
    value: &'a [u8],
    scales: &'a [u8],
}

impl<'a> Stored<'a> {
    pub fn of(bytes: &'a [u8]) -> Option<Self> {
        let (value, scales) = bytes.split_at(measure(bytes)?.bytes);
        Some(Self { value, scales })
    }

    pub(crate) fn key(self) -> &'a [u8] {
        self.value
    }

    /// What its tree takes of [`PARTS`](crate::PARTS).
    pub fn parts(self) -> usize {
        measure(self.value).map_or(0, |size| size.parts)
    }

    /// About the bytes of its text.
    pub(crate) fn printed_bytes(self) -> usize {
        let (mut rest, mut scales, mut bytes) = (self.value, self.scales.iter(), 0);
        while let Some(kind) = rest.split_off_first() {
            // A control character takes six bytes, and so does `false` with its comma.
            let escaped =
                |text: &[u8]| text.len() + 5 * text.iter().filter(|byte| **byte < b' ').count();
            bytes += 7 + match *kind {
                STRING => take_text(&mut rest).map_or(0, |text| escaped(&text)),
                NUMBER => take_text(&mut rest).map_or(0, |number| {
                    Numeric::printed_bytes(&number, scales.next().copied().unwrap_or(0))
                }),
                ARRAY | OBJECT => take_number(&mut rest).map_or(0, |_| 0),
                _ => 0,
            };
        }
        bytes
    }

    /// What `jsonb_typeof` gives.
    pub fn kind(self) -> &'static str {
        match self.value.first() {
            Some(&STRING) => "string",
            Some(&NUMBER) => "number",
            Some(&(FALSE | TRUE)) => "boolean",
            Some(&ARRAY) => "array",
            Some(&OBJECT) => "object",
            _ => "null",
        }
    }

    pub fn member(mut self, key: &[u8]) -> Option<Self> {
        for _ in 0..self.enter(OBJECT)? {
            self.value.split_off_first();
            let (own, value) = (take_text(&mut self.value)?, self.take()?);
            if own == key {
                return Some(value);
            }
        }
        None
    }

    /// The first item of an array is at 0, and the last at -1.
    pub fn item(mut self, place: i128) -> Option<Self> {
        let count = self.enter(ARRAY)?;
        let place = usize::try_from(if place < 0 { count + place } else { place }).ok()?;
        std::iter::from_fn(|| self.take()).nth(place)
    }

    /// Its bytes as a value of its own.
    pub fn to_bytes(self) -> Vec<u8> {
        [self.value, self.scales].concat()
    }

    pub fn to_json(mut self) -> Option<Json> {
        self.read(DEPTH)
    }

    /// Goes to the first child, and gives their count.
    fn enter(&mut self, kind: u8) -> Option<i128> {
        self.value = self.value.strip_prefix(&[kind])?;
        take_number(&mut self.value)
    }

    fn take(&mut self) -> Option<Self> {
        let Size { bytes, numbers, .. } = measure(self.value)?;
        steps::take(bytes).ok()?;
        Some(Self {
            value: self.value.split_off(..bytes)?,
            scales: self.scales.split_off(..numbers)?,
        })
    }

    fn read(&mut self, depth: usize) -> Option<Json> {
        steps::take(1).ok()?;
        Some(match *self.value.split_off_first()? {
            NULL => Json::Null,
            STRING => {
                Json::String(String::from_utf8(take_text(&mut self.value)?.into_owned()).ok()?)
            }
            NUMBER => Json::Number(
                Numeric::decode(&take_text(&mut self.value)?)?,
                *self.scales.split_off_first()?,
            ),
            kind @ (FALSE | TRUE) => Json::Bool(kind == TRUE),
            ARRAY => Json::Array(
                (0..take_number(&mut self.value)?)
                    .map(|_| self.read(depth.checked_sub(1)?))
                    .collect::<Option<_>>()?,
            ),
            OBJECT => {
                let members = (0..take_number(&mut self.value)?).map(|_| {
                    let below = depth.checked_sub(1)?;
                    let Json::String(key) = self.read(below)? else { return None };
                    Some((Key(key), self.read(below)?))
                });
                Json::Object(members.collect::<Option<_>>()?)
            }
            _ => return None,
        })
    }
}

struct Size {
    bytes: usize,
    numbers: usize,
    parts: usize,
}

/// That of the first value.
fn measure(bytes: &[u8]) -> Option<Size> {
    let (mut rest, mut numbers, mut parts, mut pending) = (bytes, 0, 0, 1_u64);
    while pending > 0 {
        pending -= 1;
        match *rest.split_off_first()? {
            kind @ (STRING | NUMBER) => {
                skip_text(&mut rest)?;
                numbers += usize::from(kind == NUMBER);
            }
            kind @ (ARRAY | OBJECT) => {
                let count = u64::from(u32::try_from(take_number(&mut rest)?).ok()?);
                parts += count as usize + if kind == OBJECT { OBJECT_PARTS } else { 0 };
                pending += if kind == OBJECT { 2 * count } else { count };
            }
            _ => {}
        }
    }
    Some(Size { bytes: bytes.len() - rest.len(), numbers, parts })
}
