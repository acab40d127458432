//! A single value that may own its bytes, and the texts of such values in casts.

use std::borrow::Cow;

use crate::column_type::Type;
use crate::interval::Interval;
use crate::json::{self, Json};
use crate::number::Spelling;
use crate::numeric::Numeric;
use crate::wire::{Cell, check_text};
use crate::zoned::{self, TimeZone};
use crate::{array, decimal, float, ordered, postgres};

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

impl Type {
    /// The value that a text stands for. A decimal is rounded, and an instant without an offset is a time of the zone.
    pub fn read<'t>(self, text: &'t [u8], zone: &TimeZone) -> Option<Item<'t>> {
        let own = text.trim_ascii();
        Some(match self.plain() {
            Self::Text => check_text(text).ok().map(|()| text)?.into(),
            Self::Int => str::from_utf8(own).ok()?.parse::<i64>().ok()?.into(),
            Self::Decimal(scale) => decimal::parse_rounded(own, scale).ok()?.into(),
            Self::Numeric(_) | Self::Quotient(_) => Numeric::parse(own).ok()?.into(),
            Self::Float => float::parse(own, Spelling::PLAIN).ok()?.into(),
            Self::Timestamp => zoned::parse(own, zone)?.into(),
            Self::Interval => Interval::parse(str::from_utf8(own).ok()?)?.encode()?.into(),
            Self::Json => Json::parse(own)?.encode()?.into(),
            Self::Array(element) => array::parse(element.into(), own, zone)?.into(),
            Self::NamedOid => postgres::routine(str::from_utf8(own).ok()?)?.into(),
            _ => self.literal(own)?.0?.into(),
        })
    }

    /// Appends a value as an array shows it. With a zone, instants have its offset.
    pub fn write_item(self, value: Cell<'_>, zone: Option<&TimeZone>, out: &mut Vec<u8>) {
        match (self, value, zone) {
            (Self::Bool, Cell::Number(truth), _) => out.push(if truth == 0 { b'f' } else { b't' }),
            (Self::Timestamp, Cell::Number(time), Some(zone)) => {
                zoned::write(time as i64, zone, out)
            }
            (Self::LocalTimestamp, Cell::Number(time), _) => zoned::write_local(time as i64, out),
            (Self::Time, Cell::Number(nanos), _) => zoned::write_clock(nanos as i64, out),
            (Self::Float, Cell::Number(packed), _) => {
                out.extend(postgres::float_text(float::unpack(packed as i64)).bytes())
            }
            (Self::Array(element), Cell::Text(bytes), _) => {
                array::write(element.into(), bytes, zone, out)
            }
            _ => self.write_cell(value, out),
        }
    }

    /// Whether equal values can have other bytes, as `1 day` and `24 hours`, or `1.0` and `1` in JSON.
    pub fn has_spellings(self) -> bool {
        matches!(self.element().unwrap_or(self), Self::Interval | Self::Json)
    }

    /// What all equal values have in common. Keys are in the order of their values.
    pub fn key(self, value: Cell<'_>) -> Item<'_> {
        match (self, value) {
            (Self::Interval, Cell::Text(bytes)) => {
                let mut rest = bytes;
                ordered::take_number(&mut rest);
                bytes[..bytes.len() - rest.len()].into()
            }
            (Self::Json, Cell::Text(bytes)) => {
                json::Stored::of(bytes).map_or(bytes, json::Stored::key).into()
            }
            (Self::Array(element), Cell::Text(bytes)) => {
                let items = Vec::from_iter(array::items(bytes));
                array::of(
                    items.iter().map(|item| Some(Self::from(element).key(item.as_ref()?.cell()))),
                )
                .into()
            }
            _ => value.into(),
        }
    }
}
