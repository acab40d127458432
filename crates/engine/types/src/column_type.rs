//! Types of values. While rows are processed, every value except a text is a number of 64 bits (a
//! decimal of 128 if it needs them, and whatever is summed): a decimal is its mantissa, a date is
//! days since 1970-01-01, a timestamp is a number that [`crate::instant`] describes, and a float is one
//! that [`crate::float`] describes.

use std::fmt;

use crate::decimal::MAX_DIGITS;
use crate::{bool_uuid, calendar, float, instant, number};

/// The type of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Type {
    /// Whole number, 64 bits.
    Int,
    /// Exact decimal with this many fractional digits, as a mantissa of at most 38 digits.
    Decimal(u8),
    /// Finite floating-point number (IEEE 754, 64 bits).
    Float,
    /// UTF-8 text.
    Text,
    /// Calendar day.
    Date,
    /// Day and time of day in UTC, to the nanosecond in the years 1700 to 2199.
    Timestamp,
    /// Time of day.
    Time,
    /// Month of a year, written `2024-01`.
    YearMonth,
    /// Half of a year, written `2024-H1`.
    YearHalf,
    /// Truth value.
    Bool,
    /// 128 bits, written as 32 digits with hyphens.
    Uuid,
}

/// Most fractional digits of a decimal.
pub const MAX_SCALE: u8 = MAX_DIGITS;

/// A type, and whether values may be null.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ColumnType {
    /// The type.
    pub ty: Type,
    /// Whether an empty field is read as null.
    pub nullable: bool,
}

/// A column of some rows. Any column may have nulls.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Field {
    /// Its name.
    pub name: String,
    /// Its type.
    pub ty: Type,
}

/// `{}` is the name in TOML plans and stored formats. `{:#}` is the name in SQL, as `DESCRIBE` shows it.
impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Int if f.alternate() => f.write_str("bigint"),
            Self::Decimal(scale) if f.alternate() => write!(f, "decimal({MAX_DIGITS}, {scale})"),
            Self::Float if f.alternate() => f.write_str("double"),
            Self::Bool if f.alternate() => f.write_str("boolean"),
            Self::Int => f.write_str("int"),
            Self::Decimal(scale) => write!(f, "decimal({scale})"),
            Self::Float => f.write_str("float64"),
            Self::Text => f.write_str("text"),
            Self::Date => f.write_str("date"),
            Self::Timestamp => f.write_str("timestamp"),
            Self::Time => f.write_str("time"),
            Self::YearMonth => f.write_str("year_month"),
            Self::YearHalf => f.write_str("year_half"),
            Self::Bool => f.write_str("bool"),
            Self::Uuid => f.write_str("uuid"),
        }
    }
}

impl fmt::Display for ColumnType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.ty, if self.nullable { "?" } else { "" })
    }
}

impl ColumnType {
    /// Parses the spelling in a plan: `int`, `decimal(3)?`, `decimal(38, 18)`; also gives the digits
    /// of a decimal, if they are said.
    pub fn parse(text: &str) -> Option<(Self, Option<u8>)> {
        let (name, nullable) = match text.strip_suffix('?') {
            Some(name) => (name, true),
            None => (text, false),
        };
        let mut digits = None;
        let ty = match name {
            "int" => Type::Int,
            "decimal" => Type::Decimal(2),
            "float64" | "float" | "double" => Type::Float,
            "bool" | "boolean" => Type::Bool,
            "uuid" => Type::Uuid,
            "text" => Type::Text,
            "date" => Type::Date,
            "timestamp" => Type::Timestamp,
            _ => {
                let inner = name.strip_prefix("decimal(")?.strip_suffix(')')?;
                let mut scale = inner;
                if let Some((whole, fraction)) = inner.split_once(',') {
                    digits = Some(whole.trim().parse().ok()?);
                    scale = fraction;
                }
                let (most, scale) = (digits.unwrap_or(MAX_DIGITS), scale.trim().parse().ok()?);
                if most == 0 || most > MAX_DIGITS || scale > most {
                    return None;
                }
                Type::Decimal(scale)
            }
        };
        Some((Self { ty, nullable }, digits))
    }
}

impl Type {
    /// Whether it can be calculated with.
    pub const fn is_number(self) -> bool {
        matches!(self, Self::Int | Self::Decimal(_) | Self::Float)
    }

    /// Fractional digits, for exact numbers.
    #[inline]
    pub const fn scale(self) -> Option<u8> {
        match self {
            Self::Int => Some(0),
            Self::Decimal(scale) => Some(scale),
            _ => None,
        }
    }

    /// Whether values are stored as texts, not as numbers.
    pub const fn is_text(self) -> bool {
        matches!(self, Self::Text)
    }

    /// Whether a number is a value of this type, in which expressions calculate with it.
    #[inline]
    pub fn has(self, number: i128) -> bool {
        let Ok(small) = i64::try_from(number) else {
            return matches!(self, Self::Decimal(_) | Self::Uuid);
        };
        match self {
            Self::Date => instant::is_day(small),
            Self::Timestamp => instant::is_day(instant::parts(small).0),
            Self::Time => (0..calendar::NANOS_PER_DAY).contains(&small),
            Self::Bool => matches!(small, 0 | 1),
            _ => true,
        }
    }

    /// A text literal as a value of this type, and an example of one; `None` if texts are not compared
    /// with this type.
    pub fn literal(self, text: &[u8]) -> Option<(Option<i128>, &'static str)> {
        let (value, example) = match self {
            Self::Date => (calendar::parse_date(text), "2024-01-31"),
            Self::Timestamp => (instant::parse(text), "2024-01-31 10:06:50"),
            Self::Time => (calendar::parse_time(text), "06:00:00"),
            Self::YearMonth => (calendar::parse_year_month(text), "2024-01"),
            Self::YearHalf => (calendar::parse_year_half(text), "2024-H1"),
            Self::Bool => (bool_uuid::parse_bool(text).map(i64::from), "true"),
            Self::Uuid => {
                return Some((bool_uuid::parse_uuid(text), "f81d4fae-7dec-11d0-a765-00a0c91e6bf6"));
            }
            Self::Int | Self::Decimal(_) | Self::Float | Self::Text => return None,
        };
        Some((value.map(i128::from), example))
    }

    /// Appends a value that is not a text in the format of results.
    pub fn write(self, value: i128, out: &mut Vec<u8>) {
        let small = i64::try_from(value).unwrap_or(i64::MAX);
        match self {
            Self::Int | Self::Text => number::write_decimal(value, 0, out),
            Self::Decimal(scale) => number::write_decimal(value, scale, out),
            Self::Float => float::write(small, out),
            Self::Date => calendar::write_date(small, out),
            Self::Timestamp => instant::write(small, out),
            Self::Time => calendar::write_time(small, out),
            Self::YearMonth => calendar::write_year_month(small, out),
            Self::YearHalf => calendar::write_year_half(small, out),
            Self::Bool => bool_uuid::write_bool(value != 0, out),
            Self::Uuid => bool_uuid::write_uuid(value, out),
        }
    }
}
