//! The values that the mapper has read from an event. A delta carries them, so that folds, scans and compactions parse no line again.
//!
//! They are a cache of the line: no hash of a batch covers them, and a reader with other columns parses the line. Texts are places in
//! the line. An event with a text that is not there, such as one with an escape, carries nothing.

use cortado_engine::Type;
use cortado_engine::view::Value;
use serde::{Deserialize, Serialize};

/// The values of one event.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Carried<'c> {
    /// The [`Columns::layout`](crate::Columns::layout) by which they were read.
    pub(crate) layout: u64,
    /// A [`Cell`] for each column, or nothing.
    pub(crate) cells: &'c [u8],
}

/// One value.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Cell {
    Null,
    Number(i64),
    /// A start and a length.
    Text(u32, u32),
    Spelled(u32, u32),
    /// The distance from the time of the event.
    Time(i64),
}

impl Cell {
    /// The cell of a value of a type, if it has one.
    pub(crate) fn of(value: Value<'_>, ty: Type, at_ms: i64, line: &[u8]) -> Option<Self> {
        let place = |text: &[u8]| {
            let start = if text.is_empty() {
                0
            } else {
                text.as_ptr().addr().checked_sub(line.as_ptr().addr())?
            };
            (start + text.len() <= line.len()).then_some((start as u32, text.len() as u32))
        };
        match value {
            Value::Null => Some(Self::Null),
            Value::Number(time) if ty == Type::Timestamp => {
                (time - base(at_ms)).try_into().ok().map(Self::Time)
            }
            Value::Number(number) => number.try_into().ok().map(Self::Number),
            Value::Text(text) => place(text).map(|(start, len)| Self::Text(start, len)),
            Value::Spelled(own, text) => {
                place(text).filter(|_| own == ty).map(|(start, len)| Self::Spelled(start, len))
            }
        }
    }

    /// Its value; `None` if it is not of this line.
    pub(crate) fn value(self, ty: Type, at_ms: i64, line: &[u8]) -> Option<Value<'_>> {
        let text = |start: u32, len: u32| line.get(start as usize..)?.get(..len as usize);
        Some(match self {
            Self::Null => Value::Null,
            Self::Number(number) => Value::Number(number.into()),
            Self::Time(distance) => Value::Number(base(at_ms) + i128::from(distance)),
            Self::Text(start, len) => Value::Text(text(start, len)?),
            Self::Spelled(start, len) => Value::Spelled(ty, text(start, len)?),
        })
    }

    pub(crate) fn put(self, cells: &mut Vec<u8>) {
        postcard::to_extend(&self, cells).expect("a vector takes all bytes");
    }
}

fn base(at_ms: i64) -> i128 {
    if let Value::Number(time) = Value::of_unix_ms(at_ms) { time } else { 0 }
}

impl Carried<'_> {
    /// Replaces some cells by the first `count` of these; `None` if they are fewer.
    pub(crate) fn decode(self, count: usize, all: &mut Vec<Cell>) -> Option<()> {
        let mut rest = postcard::Deserializer::from_bytes(self.cells);
        all.clear();
        (0..count).try_for_each(|_| Cell::deserialize(&mut rest).ok().map(|cell| all.push(cell)))
    }
}
