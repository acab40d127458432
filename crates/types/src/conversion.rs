//! The texts of single values in casts and arrays, and their keys in comparisons.

use crate::column_type::{Element, Type};
use crate::interval::Interval;
use crate::item::Item;
use crate::json::{self, Json};
use crate::number::Spelling;
use crate::numeric::Numeric;
use crate::wire::{Cell, check_text};
use crate::zoned::{self, TimeZone};
use crate::{array, decimal, float, instant, ordered, postgres};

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

    /// Whether PostgreSQL reads a text as the same value, given that this type reads it at all. It refuses an integer with a
    /// fraction or an exponent, and the year 0. It takes the second 60 for the next minute, which may be in the next day.
    pub fn is_strictly(self, text: &[u8]) -> bool {
        let text = text.trim_ascii();
        let is_leap = || {
            let mut parts = text.split(|byte| *byte == b':').skip(2);
            parts.next().is_some_and(|seconds| seconds.starts_with(b"60"))
        };
        match self {
            Self::Int => !text.iter().any(|byte| matches!(byte, b'.' | b'e' | b'E')),
            Self::Date => !text.starts_with(b"0000"),
            Self::Timestamp | Self::LocalTimestamp => !text.starts_with(b"0000") && !is_leap(),
            Self::Uuid => !text.contains(&b':'),
            _ => true,
        }
    }

    /// Appends a value of a result whose instants have their offsets.
    #[inline]
    pub fn write_with_offsets(self, value: Cell<'_>, out: &mut Vec<u8>) {
        match self {
            Self::Timestamp => {
                self.write_cell(value, out);
                out.extend_from_slice(instant::OFFSET);
            }
            Self::Array(Element::Timestamp) => self.write_item(value, Some(&TimeZone::UTC), out),
            _ => self.write_cell(value, out),
        }
    }

    /// Appends a value as an array shows it. With a zone, instants have its offset.
    pub fn write_item(self, value: Cell<'_>, zone: Option<&TimeZone>, out: &mut Vec<u8>) {
        match (self, value, zone) {
            (Self::Bool, Cell::Number(truth), _) => out.push(if truth == 0 { b'f' } else { b't' }),
            (Self::Timestamp, Cell::Number(time), Some(zone)) => {
                zoned::write(time as i64, zone, out)
            }
            (Self::Float, Cell::Number(packed), _) => {
                out.extend(postgres::float_text(float::unpack(packed as i64)).bytes())
            }
            (Self::Array(element), Cell::Text(bytes), _) => {
                array::write(element.into(), bytes, zone, out)
            }
            _ => self.write_cell(value, out),
        }
    }

    /// What a value takes of [`PARTS`](crate::PARTS).
    pub fn parts(self, bytes: &[u8]) -> usize {
        match self {
            Self::Json => json::Stored::of(bytes).map_or(0, json::Stored::parts),
            Self::Array(element) => array::items(bytes)
                .map(|item| 1 + item.map_or(0, |item| Self::from(element).parts(item.bytes())))
                .sum(),
            _ => 0,
        }
    }

    /// About the bytes of a value's text, without making it. They may be sixty times as many: `1e399` has 400 digits.
    pub fn printed_bytes(self, value: Cell<'_>) -> usize {
        /// Most bytes of a number in an array, with its comma.
        const NUMBER: usize = 42;
        match (self, value) {
            (_, Cell::Number(_)) => NUMBER,
            (Self::Json, Cell::Text(bytes)) => {
                json::Stored::of(bytes).map_or(0, json::Stored::printed_bytes)
            }
            (Self::Array(element), Cell::Text(bytes)) => array::items(bytes)
                .map(|item| {
                    3 + item.map_or(2, |item| Self::from(element).printed_bytes(item.cell()))
                })
                .sum(),
            (Self::Numeric(scale) | Self::Quotient(scale), Cell::Text(bytes)) => {
                Numeric::printed_bytes(bytes, scale)
            }
            (Self::Interval, Cell::Text(_)) => NUMBER,
            (_, Cell::Text(bytes)) => bytes.len(),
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

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;
    use crate::column_type::Element;

    #[test]
    fn stored_values_keep_their_bytes() {
        for (ty, text, bytes) in [
            (Type::Array(Element::Int), "{0,-1,128,NULL}", "@?B\x01\0~"),
            (Type::Array(Element::Text), "{a\x01,\"\"}", "ta\x01\x02\0t\0"),
            (Type::Interval, "1 mon -30 days", "@A\x01>b"),
            (Type::Json, r#"{"a": [12.50, true, null]}"#, "6A\x011a\x005A\x0322@\x02125\x0040\x02"),
        ] {
            assert_eq!(ty.read(text.as_bytes(), &TimeZone::UTC), Some(bytes.into()), "{text}");
            let mut written = Vec::new();
            ty.write_cell(Cell::Text(bytes.as_bytes()), &mut written);
            assert_eq!(written, text.as_bytes());
        }
    }

    #[test]
    fn a_text_is_about_as_long_as_was_reckoned() {
        for (ty, text) in [
            (Type::Json, r#"[1e399, -1e-300, {"a": "\u0001\u0002"}, 0e-100, true]"#),
            (Type::Array(Element::Json), r#"{1e399,"[1e200]",NULL}"#),
            (Type::Numeric(2), "-1e399"),
        ] {
            let (value, mut printed) =
                (ty.read(text.as_bytes(), &TimeZone::UTC).unwrap(), Vec::new());
            ty.write_cell(value.cell(), &mut printed);
            let reckoned = ty.printed_bytes(value.cell());
            assert!((printed.len()..printed.len() + 99).contains(&reckoned), "{text}: {reckoned}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(77), ..ProptestConfig::default() })]

        #[test]
        fn arrays_are_in_the_order_of_their_items(
            numbers in prop::array::uniform2(prop::collection::vec((any::<i128>(), 0..128).prop_map(|(n, by)| n >> by), 0..3)),
            texts in prop::array::uniform2(prop::collection::vec("[\0-\x02aé]{0,2}", 0..3)),
        ) {
            let numbers = numbers.map(|all| Vec::from_iter(all.into_iter().map(Item::from)));
            for both in [numbers, texts.map(|all| Vec::from_iter(all.into_iter().map(Item::from)))] {
                let [one, other] = both.clone().map(|all| array::of(all.into_iter().map(Some)));
                prop_assert_eq!(one.cmp(&other), both[0].cmp(&both[1]));
                prop_assert!(array::items(&one).flatten().eq(both[0].clone()) && check_text(&one).is_ok());
            }
        }

        #[test]
        fn an_interval_is_read_from_its_text(months in -99..99_i64, days in -99..99_i64, nanos: i64) {
            let (interval, mut text) = (Interval { months, days, nanos: nanos.into() }, Vec::new());
            interval.write(&mut text);
            prop_assert_eq!(Interval::decode(Type::Interval.read(&text, &TimeZone::UTC).unwrap().bytes()), Some(interval));
        }
    }
}
