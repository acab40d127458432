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
type Read = fn(&[u8]) -> Option<i128>;

pub(crate) struct Definition {
    /// Its name in stored texts.
    pub(crate) name: &'static str,
    /// Its name in `DESCRIBE` and in JSON.
    pub(crate) shown: &'static str,
    /// Its names for the columns of files and streams.
    in_plans: &'static [&'static str],
    /// Its names in casts and for the columns of tables.
    in_sql: &'static [&'static str],
    /// The numbers that stand for its values; `None` if bytes do.
    numbers: Numbers,
    /// Reads a text, and an example of one. The reader of a number depends on its spelling and its rounding.
    literal: Option<(Read, &'static str)>,
    /// Appends a value of this type.
    write: fn(Cell<'_>, Type, &mut Vec<u8>),
}

/// The types that a name without digits can stand for.
const NAMED: [Type; 13] = [
    Type::Int,
    Type::Decimal(2),
    Type::Numeric(0),
    Type::Float,
    Type::Text,
    Type::Date,
    Type::Timestamp,
    Type::LocalTimestamp,
    Type::Time,
    Type::Bool,
    Type::Uuid,
    Type::Interval,
    Type::Json,
];

impl Type {
    #[inline]
    pub(crate) const fn definition(self) -> &'static Definition {
        match self {
            Self::Int | Self::Oid => &INT,
            Self::Decimal(_) => &DECIMAL,
            Self::Numeric(_) => &NUMERIC,
            Self::Quotient(_) => &QUOTIENT,
            Self::Float => &FLOAT,
            Self::Text | Self::Char => &TEXT,
            Self::Date => &DATE,
            Self::Timestamp => &TIMESTAMP,
            Self::LocalTimestamp => &LOCAL_TIMESTAMP,
            Self::Time => &TIME,
            Self::YearMonth => &YEAR_MONTH,
            Self::YearHalf => &YEAR_HALF,
            Self::Bool => &BOOL,
            Self::Uuid => &UUID,
            Self::Interval => &INTERVAL,
            Self::Json => &JSON,
            Self::Array(_) => &ARRAY,
            Self::NamedOid => &NAMED_OID,
            Self::PlacedItem => &PLACED_ITEM,
        }
    }

    pub(crate) fn in_plans(name: &str) -> Option<Self> {
        NAMED.into_iter().find(|ty| ty.definition().in_plans.contains(&name))
    }

    /// Whether every value has room for so many fractional digits: 64 bits have 19 of the 38 digits.
    pub fn always_fits(self, scale: u8) -> bool {
        self == Self::Int && scale <= 19
    }

    /// The type with this name in SQL, which is in lower case and has no digits.
    pub fn named(name: &str) -> Option<Self> {
        NAMED.into_iter().find(|ty| ty.definition().in_sql.contains(&name))
    }

    /// Whether its values are bytes, not numbers.
    #[inline]
    pub const fn is_bytes(self) -> bool {
        self.definition().numbers.is_none()
    }

    /// Whether a number is a value of this type.
    #[inline]
    pub fn has(self, number: i128) -> bool {
        self.definition().numbers.as_ref().is_some_and(|numbers| numbers.contains(&number))
    }

    /// A text literal as a value of this type, and an example of one; `None` for texts and numbers.
    pub fn literal(self, text: &[u8]) -> Option<(Option<i128>, &'static str)> {
        self.definition().literal.map(|(read, example)| (read(text), example))
    }

    /// Appends a value that is a number in the format of results.
    #[inline]
    pub fn write(self, value: i128, out: &mut Vec<u8>) {
        self.write_cell(Cell::Number(value), out);
    }

    /// Appends any value in the format of results.
    #[inline]
    pub fn write_cell(self, value: Cell<'_>, out: &mut Vec<u8>) {
        (self.definition().write)(value, self, out);
    }
}

/// The number itself.
const INT: Definition = Definition {
    name: "int",
    shown: "bigint",
    in_plans: &["int"],
    in_sql: &["bigint", "int", "integer", "smallint", "tinyint", "int2", "int4", "int8", "int64"],
    numbers: NARROW,
    literal: None,
    write: |value, ty, out| number::write_decimal(wide(value), scale(ty), out),
};

/// The mantissa.
const DECIMAL: Definition = Definition {
    name: "decimal",
    shown: "decimal",
    in_plans: &["decimal"],
    in_sql: &[],
    numbers: WIDE,
    literal: None,
    write: |value, ty, out| number::write_decimal(wide(value), scale(ty), out),
};

/// The bytes of a [`Numeric`].
const NUMERIC: Definition = Definition {
    name: "numeric",
    shown: "numeric",
    in_plans: &["numeric"],
    in_sql: &["numeric", "decimal"],
    numbers: None,
    literal: None,
    write: |value, ty, out| numeric(value).write(scale(ty), out),
};

/// The bytes of a [`Numeric`].
const QUOTIENT: Definition = Definition {
    name: "quotient",
    shown: "decimal",
    in_plans: &[],
    in_sql: &[],
    numbers: None,
    literal: None,
    write: |value, ty, out| numeric(value).write_rounded(scale(ty), out),
};

/// The number that [`float::pack`] gives.
const FLOAT: Definition = Definition {
    name: "float64",
    shown: "double",
    in_plans: &["float64", "float", "double"],
    in_sql: &["double", "double precision", "float", "float4", "float8", "float64", "real"],
    numbers: NARROW,
    literal: None,
    write: |value, _, out| float::write(narrow(value), out),
};

/// UTF-8.
const TEXT: Definition = Definition {
    name: "text",
    shown: "text",
    in_plans: &["text"],
    in_sql: &["text", "varchar", "character varying", "string"],
    numbers: None,
    literal: None,
    write: |value, _, out| out.extend_from_slice(bytes(value)),
};

/// Days since 1970-01-01.
const DATE: Definition = Definition {
    name: "date",
    shown: "date",
    in_plans: &["date"],
    in_sql: &["date"],
    numbers: between(FIRST_DAY, LAST_DAY),
    literal: Some((|text| calendar::parse_date(text).map(i128::from), "2024-01-31")),
    write: |value, _, out| calendar::write_date(narrow(value), out),
};

/// The number of an [`instant`].
const TIMESTAMP: Definition = Definition {
    name: "timestamp",
    shown: "timestamp",
    in_plans: &["timestamp"],
    in_sql: &["timestamp", "timestamptz", "timestamp with time zone", "datetime"],
    numbers: INSTANTS,
    literal: Some((|text| instant::parse(text).map(i128::from), "2024-01-31 10:06:50")),
    write: |value, _, out| instant::write(narrow(value), out),
};

/// The number of the [`instant`] at which the clocks of UTC show the same.
const LOCAL_TIMESTAMP: Definition = Definition {
    name: "local_timestamp",
    shown: "timestamp",
    in_plans: &[],
    in_sql: &["timestamp without time zone"],
    numbers: INSTANTS,
    literal: Some((|text| instant::parse_local(text).map(i128::from), "2024-01-31 10:06:50")),
    write: |value, _, out| instant::write(narrow(value), out),
};

/// Nanoseconds since midnight.
const TIME: Definition = Definition {
    name: "time",
    shown: "time",
    in_plans: &[],
    in_sql: &["time", "time without time zone"],
    numbers: between(0, NANOS_PER_DAY - 1),
    literal: Some((|text| calendar::parse_time(text).map(i128::from), "06:00:00")),
    write: |value, _, out| calendar::write_time(narrow(value), out),
};

/// Months since the year 0.
const YEAR_MONTH: Definition = Definition {
    name: "year_month",
    shown: "year_month",
    in_plans: &[],
    in_sql: &[],
    numbers: NARROW,
    literal: Some((|text| calendar::parse_year_month(text).map(i128::from), "2024-01")),
    write: |value, _, out| calendar::write_year_month(narrow(value), out),
};

/// Halves since the year 0.
const YEAR_HALF: Definition = Definition {
    name: "year_half",
    shown: "year_half",
    in_plans: &[],
    in_sql: &[],
    numbers: NARROW,
    literal: Some((|text| calendar::parse_year_half(text).map(i128::from), "2024-H1")),
    write: |value, _, out| calendar::write_year_half(narrow(value), out),
};

/// 0 or 1.
const BOOL: Definition = Definition {
    name: "bool",
    shown: "boolean",
    in_plans: &["bool", "boolean"],
    in_sql: &["bool", "boolean"],
    numbers: between(0, 1),
    literal: Some((|text| bool_uuid::parse_bool(text).map(i128::from), "true")),
    write: |value, _, out| bool_uuid::write_bool(wide(value) != 0, out),
};

/// Its bits, with the first one inverted.
const UUID: Definition = Definition {
    name: "uuid",
    shown: "uuid",
    in_plans: &["uuid"],
    in_sql: &["uuid"],
    numbers: WIDE,
    literal: Some((bool_uuid::parse_uuid, "f81d4fae-7dec-11d0-a765-00a0c91e6bf6")),
    write: |value, _, out| bool_uuid::write_uuid(wide(value), out),
};

/// The bytes of an [`Interval`].
const INTERVAL: Definition = Definition {
    name: "interval",
    shown: "interval",
    in_plans: &[],
    in_sql: &["interval"],
    numbers: None,
    literal: None,
    write: |value, _, out| Interval::decode(bytes(value)).unwrap_or_default().write(out),
};

/// The bytes of a [`Json`].
const JSON: Definition = Definition {
    name: "jsonb",
    shown: "jsonb",
    in_plans: &[],
    in_sql: &["jsonb", "json"],
    numbers: None,
    literal: None,
    write: |value, _, out| Json::decode(bytes(value)).unwrap_or(Json::Null).write(None, out),
};

/// Its items, one after the other.
const ARRAY: Definition = Definition {
    name: "array",
    shown: "array",
    in_plans: &[],
    in_sql: &[],
    numbers: None,
    literal: None,
    write: |value, ty, out| {
        array::write(ty.element().unwrap_or(Type::Text), bytes(value), None, out)
    },
};

/// The oid and the name.
const NAMED_OID: Definition = Definition {
    name: "regclass",
    shown: "regclass",
    in_plans: &[],
    in_sql: &[],
    numbers: None,
    literal: None,
    write: |value, _, out| out.extend_from_slice(postgres::oid_and_name(bytes(value)).1),
};

/// The item above 32 bits with its place.
const PLACED_ITEM: Definition = Definition {
    name: "record",
    shown: "record",
    in_plans: &[],
    in_sql: &[],
    numbers: WIDE,
    literal: None,
    write: |value, _, out| {
        out.extend(format!("({},{})", wide(value) >> 32, wide(value) as u32).bytes())
    },
};

const NARROW: Numbers = between(i64::MIN, i64::MAX);
const WIDE: Numbers = Some(i128::MIN..=i128::MAX);
const INSTANTS: Numbers = between(
    instant::from_parts(FIRST_DAY, 0).expect("the first microsecond"),
    instant::from_parts(LAST_DAY, NANOS_PER_DAY - 1_000).expect("the last microsecond"),
);

const fn between(least: i64, greatest: i64) -> Numbers {
    Some(least as i128..=greatest as i128)
}

fn scale(ty: Type) -> u8 {
    ty.shown_scale().unwrap_or(0)
}

fn wide(value: Cell<'_>) -> i128 {
    if let Cell::Number(number) = value { number } else { 0 }
}

fn narrow(value: Cell<'_>) -> i64 {
    i64::try_from(wide(value)).unwrap_or(i64::MAX)
}

fn bytes(value: Cell<'_>) -> &[u8] {
    if let Cell::Text(bytes) = value { bytes } else { &[] }
}

fn numeric(value: Cell<'_>) -> Numeric {
    Numeric::decode(bytes(value)).unwrap_or_default()
}
