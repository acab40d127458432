//! All that the engine knows about each type: its names, what stands for its values, and their texts.
//!
//! The order, the hash and the encoding of a value are those of the number or the bytes that stand for it.
//!
//! The bytes of arrays, JSON and intervals are in the order of their types, too. What tells equal values
//! apart comes at their end.

use std::ops::RangeInclusive;

use crate::calendar::{self, NANOS_PER_DAY};
use crate::column_type::Type;
use crate::instant::{self, FIRST_DAY, LAST_DAY};
use crate::interval::Interval;
use crate::json::Json;
use crate::numeric::Numeric;
use crate::wire::Cell;
use crate::{array, bool_uuid, float, number, postgres};

type Numbers = Option<RangeInclusive<i128>>;

const NARROW: Numbers = between(i64::MIN, i64::MAX);
const WIDE: Numbers = Some(i128::MIN..=i128::MAX);
const INSTANTS: Numbers = between(
    instant::from_parts(FIRST_DAY, 0).expect("the first microsecond"),
    instant::from_parts(LAST_DAY, NANOS_PER_DAY - 1_000).expect("the last microsecond"),
);

impl Type {
    /// The numbers that stand for its values; `None` if bytes do.
    #[inline]
    const fn numbers(self) -> &'static Numbers {
        match self {
            // The number itself.
            Self::Int | Self::Oid => &NARROW,
            // The mantissa.
            Self::Decimal(_) => &WIDE,
            // The number that `float::pack` gives.
            Self::Float => &NARROW,
            // Days since 1970-01-01.
            Self::Date => const { &between(FIRST_DAY, LAST_DAY) },
            // The number of an instant. That of a local time is the one at which the clocks of UTC show the same.
            Self::Timestamp | Self::LocalTimestamp => &INSTANTS,
            // Nanoseconds since midnight.
            Self::Time => const { &between(0, NANOS_PER_DAY - 1) },
            // Months or halves since the year 0.
            Self::YearMonth | Self::YearHalf => &NARROW,
            Self::Bool => const { &between(0, 1) },
            // Its bits, with the first one inverted.
            Self::Uuid => &WIDE,
            // The item above 32 bits with its place.
            Self::PlacedItem => &WIDE,
            // UTF-8.
            Self::Text | Self::Char => &None,
            // The bytes of a `Numeric`, an `Interval` or a `Json`.
            Self::Numeric(_) | Self::Quotient(_) | Self::Interval | Self::Json => &None,
            // Its items, one after the other.
            Self::Array(_) => &None,
            // The oid and the name.
            Self::NamedOid => &None,
        }
    }

    /// Its name in stored texts, and that in `DESCRIBE` and in JSON.
    pub(crate) const fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Int | Self::Oid => ("int", "bigint"),
            Self::Decimal(_) => ("decimal", "decimal"),
            Self::Numeric(_) => ("numeric", "numeric"),
            Self::Quotient(_) => ("quotient", "decimal"),
            Self::Float => ("float64", "double"),
            Self::Text | Self::Char => ("text", "text"),
            Self::Date => ("date", "date"),
            Self::Timestamp => ("timestamp", "timestamp"),
            Self::LocalTimestamp => ("local_timestamp", "timestamp"),
            Self::Time => ("time", "time"),
            Self::YearMonth => ("year_month", "year_month"),
            Self::YearHalf => ("year_half", "year_half"),
            Self::Bool => ("bool", "boolean"),
            Self::Uuid => ("uuid", "uuid"),
            Self::Interval => ("interval", "interval"),
            Self::Json => ("jsonb", "jsonb"),
            Self::Array(_) => ("array", "array"),
            Self::NamedOid => ("regclass", "regclass"),
            Self::PlacedItem => ("record", "record"),
        }
    }

    /// The type that the columns of files and streams have by this name, which has no digits.
    pub(crate) fn in_plans(name: &str) -> Option<Self> {
        Some(match name {
            "int" => Self::Int,
            "decimal" => Self::Decimal(2),
            "numeric" => Self::Numeric(0),
            "float64" | "float" | "double" => Self::Float,
            "text" => Self::Text,
            "date" => Self::Date,
            "timestamp" => Self::Timestamp,
            "bool" | "boolean" => Self::Bool,
            "uuid" => Self::Uuid,
            _ => return None,
        })
    }

    /// The type with this name in SQL, which is in lower case and has no digits.
    pub fn named(name: &str) -> Option<Self> {
        Some(match name {
            "bigint" | "int" | "integer" | "smallint" | "tinyint" => Self::Int,
            "int2" | "int4" | "int8" | "int64" => Self::Int,
            "numeric" | "decimal" => Self::Numeric(0),
            "double" | "double precision" | "real" => Self::Float,
            "float" | "float4" | "float8" | "float64" => Self::Float,
            "text" | "varchar" | "character varying" | "string" => Self::Text,
            "date" => Self::Date,
            "timestamp" | "timestamptz" | "timestamp with time zone" | "datetime" => {
                Self::Timestamp
            }
            "timestamp without time zone" => Self::LocalTimestamp,
            "time" | "time without time zone" => Self::Time,
            "bool" | "boolean" => Self::Bool,
            "uuid" => Self::Uuid,
            "interval" => Self::Interval,
            "jsonb" | "json" => Self::Json,
            _ => return None,
        })
    }

    /// Whether every value has room for so many fractional digits: 64 bits have 19 of the 38 digits.
    pub fn always_fits(self, scale: u8) -> bool {
        self == Self::Int && scale <= 19
    }

    /// Whether its values are bytes, not numbers.
    #[inline]
    pub const fn is_bytes(self) -> bool {
        self.numbers().is_none()
    }

    /// Whether a number is a value of this type.
    #[inline]
    pub fn has(self, number: i128) -> bool {
        self.numbers().as_ref().is_some_and(|numbers| numbers.contains(&number))
    }

    /// A text literal as a value of this type, and an example of one; `None` for texts and numbers. The reader of a
    /// number depends on its spelling and its rounding.
    pub fn literal(self, text: &[u8]) -> Option<(Option<i128>, &'static str)> {
        let (value, example) = match self {
            Self::Date => (calendar::parse_date(text), "2024-01-31"),
            Self::Timestamp => (instant::parse(text), "2024-01-31 10:06:50"),
            Self::LocalTimestamp => (instant::parse_local(text), "2024-01-31 10:06:50"),
            Self::Time => (calendar::parse_time(text), "06:00:00"),
            Self::YearMonth => (calendar::parse_year_month(text), "2024-01"),
            Self::YearHalf => (calendar::parse_year_half(text), "2024-H1"),
            Self::Bool => (bool_uuid::parse_bool(text).map(i64::from), "true"),
            Self::Uuid => {
                return Some((bool_uuid::parse_uuid(text), "f81d4fae-7dec-11d0-a765-00a0c91e6bf6"));
            }
            _ => return None,
        };
        Some((value.map(i128::from), example))
    }

    /// Appends a value that is a number in the format of results.
    #[inline]
    pub fn write(self, value: i128, out: &mut Vec<u8>) {
        self.write_cell(Cell::Number(value), out);
    }

    /// Appends any value in the format of results.
    pub fn write_cell(self, value: Cell<'_>, out: &mut Vec<u8>) {
        let (wide, bytes) = match value {
            Cell::Number(number) => (number, &[][..]),
            Cell::Text(bytes) => (0, bytes),
        };
        let narrow = || i64::try_from(wide).unwrap_or(i64::MAX);
        let numeric = || Numeric::decode(bytes).unwrap_or_default();
        match self {
            Self::Int | Self::Oid => number::write_decimal(wide, 0, out),
            Self::Decimal(scale) => number::write_decimal(wide, scale, out),
            Self::Numeric(scale) => numeric().write(scale, out),
            Self::Quotient(scale) => numeric().write_rounded(scale, out),
            Self::Float => float::write(narrow(), out),
            Self::Text | Self::Char => out.extend_from_slice(bytes),
            Self::Date => calendar::write_date(narrow(), out),
            Self::Timestamp | Self::LocalTimestamp => instant::write(narrow(), out),
            Self::Time => calendar::write_time(narrow(), out),
            Self::YearMonth => calendar::write_year_month(narrow(), out),
            Self::YearHalf => calendar::write_year_half(narrow(), out),
            Self::Bool => bool_uuid::write_bool(wide != 0, out),
            Self::Uuid => bool_uuid::write_uuid(wide, out),
            Self::Interval => Interval::decode(bytes).unwrap_or_default().write(out),
            Self::Json => Json::decode(bytes).unwrap_or(Json::Null).write(None, out),
            Self::Array(element) => array::write(element.into(), bytes, None, out),
            Self::NamedOid => out.extend_from_slice(postgres::oid_and_name(bytes).1),
            Self::PlacedItem => out.extend(format!("({},{})", wide >> 32, wide as u32).bytes()),
        }
    }
}

const fn between(least: i64, greatest: i64) -> Numbers {
    Some(least as i128..=greatest as i128)
}
