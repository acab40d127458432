//! A single value that may own its bytes.

use std::borrow::Cow;

use crate::numeric::Numeric;
use crate::wire::Cell;

/// Most items and JSON values that are taken apart at once. Each then takes some 50 bytes.
pub const PARTS: usize = 1 << 21;
/// The map of a JSON object takes as much as so many of them.
pub const OBJECT_PARTS: usize = 16;
/// Most bytes of a value that is printed, as [`Type::printed_bytes`](crate::Type::printed_bytes) reckons them.
pub const PRINTED_BYTES: usize = 96 << 20;

/// A value that is not null.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Item<'a> {
    Number(i128),
    Bytes(Cow<'a, [u8]>),
}

impl Item<'_> {
    pub fn cell(&self) -> Cell<'_> {
        match self {
            Self::Number(number) => Cell::Number(*number),
            Self::Bytes(bytes) => Cell::Text(bytes),
        }
    }

    /// None for a number.
    pub fn bytes(&self) -> &[u8] {
        if let Self::Bytes(bytes) = self { bytes } else { &[] }
    }
}

macro_rules! items_from {
    ($($value:ident: $ty:ty => $item:expr,)*) => {
        $(impl<'a> From<$ty> for Item<'a> {
            fn from($value: $ty) -> Self {
                $item
            }
        })*
    };
}

items_from! {
    number: i128 => Self::Number(number),
    number: i64 => Self::Number(number.into()),
    count: usize => Self::Number(count as i128),
    truth: bool => Self::Number(truth.into()),
    bytes: &'a [u8] => Self::Bytes(bytes.into()),
    bytes: Vec<u8> => Self::Bytes(bytes.into()),
    text: &'a str => text.as_bytes().into(),
    text: String => text.into_bytes().into(),
    cell: Cell<'a> => match cell {
        Cell::Number(number) => number.into(),
        Cell::Text(bytes) => bytes.into(),
    },
    numeric: Numeric => {
        let mut bytes = Vec::new();
        numeric.encode(&mut bytes);
        bytes.into()
    },
}
