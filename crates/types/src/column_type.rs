//! The types of values. `definition.rs` has their names, their ranges and their texts.

use std::fmt;

use crate::decimal::MAX_DIGITS;

/// The type of a value. Views store it, so variants are only appended.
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
    /// Exact [number whose point floats](crate::Numeric). It is written with all its digits, and at least so many
    /// fractional ones.
    Numeric(u8),
    /// A numeric that a division has rounded to 38 significant digits. It is written with so many fractional digits.
    Quotient(u8),
    /// What the clocks of some place show. It has the numbers of a timestamp.
    LocalTimestamp,
    /// [Months, days and nanoseconds](crate::interval).
    Interval,
    /// [`jsonb`](crate::json).
    Json,
    /// An [array](crate::array) of one dimension.
    Array(Element),
    /// An oid of `pg_catalog` that is written as its name: `regclass`, `regtype` and their kin.
    NamedOid,
    /// The record `(x, n)` of `information_schema._pg_expandarray`: an integer and its place in an array.
    PlacedItem,
    /// A whole number that clients take as an `oid`. Expressions compute with its [plain](Type::plain) type.
    Oid,
    /// The same for a text of one byte, PostgreSQL's `"char"`.
    Char,
}

macro_rules! elements {
    ($($name:ident $(($scale:ident: $ty:ty))?),*) => {
        /// The type of an array's items: any but an array. Variants are only appended.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum Element {
            $($name $(($ty))?),*
        }

        impl From<Element> for Type {
            fn from(element: Element) -> Self {
                match element {
                    $(Element::$name $(($scale))? => Self::$name $(($scale))?),*
                }
            }
        }

        impl Type {
            /// The type of arrays with such items; `None` for an array.
            pub const fn array_of(item: Self) -> Option<Self> {
                match item {
                    $(Self::$name $(($scale))? => Some(Self::Array(Element::$name $(($scale))?)),)*
                    Self::Array(_) => None,
                }
            }
        }
    };
}

elements! {
    Int, Decimal(scale: u8), Float, Text, Date, Timestamp, Time, YearMonth, YearHalf, Bool, Uuid, Numeric(scale: u8),
    Quotient(scale: u8), LocalTimestamp, Interval, Json, NamedOid, PlacedItem, Oid, Char
}

/// Most fractional digits of a decimal.
pub const MAX_SCALE: u8 = MAX_DIGITS;

/// A type, and whether values may be null.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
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
        let (name, shown) = self.names();
        match (self, f.alternate()) {
            (Self::Array(element), _) => {
                Self::from(*element).fmt(f).and_then(|()| f.write_str("[]"))
            }
            (Self::Decimal(scale) | Self::Quotient(scale), true) => {
                write!(f, "decimal({MAX_DIGITS}, {scale})")
            }
            (_, true) => f.write_str(shown),
            (Self::Decimal(scale) | Self::Quotient(scale) | Self::Numeric(scale @ 1..), false) => {
                write!(f, "{name}({scale})")
            }
            (_, false) => f.write_str(name),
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
        let typed = |ty, digits| Some((Self { ty, nullable }, digits));
        let Some((name, inner)) = name.strip_suffix(')').and_then(|name| name.split_once('('))
        else {
            return typed(Type::in_plans(name)?, None);
        };
        let (digits, scale) = match inner.split_once(',') {
            Some((digits, scale)) => (Some(digits.trim().parse().ok()?), scale),
            None => (None, inner),
        };
        let (most, scale) = (digits.unwrap_or(MAX_DIGITS), scale.trim().parse().ok()?);
        match (name, digits) {
            _ if most == 0 || most > MAX_DIGITS || scale > most => None,
            ("decimal", _) => typed(Type::Decimal(scale), digits),
            ("numeric", None) => typed(Type::Numeric(scale), None),
            ("quotient", None) => typed(Type::Quotient(scale), None),
            _ => None,
        }
    }
}

impl Type {
    /// The type of an array's items.
    pub fn element(self) -> Option<Self> {
        if let Self::Array(element) = self { Some(element.into()) } else { None }
    }

    /// The type with the same values that expressions know.
    pub const fn plain(self) -> Self {
        match self {
            Self::Oid => Self::Int,
            Self::Char => Self::Text,
            Self::Array(Element::Oid) => Self::Array(Element::Int),
            Self::Array(Element::Char) => Self::Array(Element::Text),
            _ => self,
        }
    }

    /// Whether its values have several parts. Their texts may have any characters, and no file has such columns.
    pub const fn is_compound(self) -> bool {
        matches!(
            self,
            Self::Interval | Self::Json | Self::Array(_) | Self::NamedOid | Self::PlacedItem
        )
    }

    /// Whether it can be calculated with.
    pub const fn is_number(self) -> bool {
        matches!(self, Self::Float) || self.shown_scale().is_some()
    }

    /// Whether its values are [numerics](crate::Numeric).
    #[inline]
    pub const fn is_numeric(self) -> bool {
        matches!(self, Self::Numeric(_) | Self::Quotient(_))
    }

    /// Whether it has a day and a time of day.
    pub const fn is_timestamp(self) -> bool {
        matches!(self, Self::Timestamp | Self::LocalTimestamp)
    }

    /// The fractional digits of numbers with a fixed point.
    #[inline]
    pub const fn scale(self) -> Option<u8> {
        match self {
            Self::Int => Some(0),
            Self::Decimal(scale) => Some(scale),
            _ => None,
        }
    }

    /// The fractional digits that results show at least, for all numbers but floats.
    #[inline]
    pub const fn shown_scale(self) -> Option<u8> {
        match self {
            Self::Numeric(scale) | Self::Quotient(scale) => Some(scale),
            _ => self.scale(),
        }
    }

    /// The type that has the same values, and writes all their digits.
    pub const fn unrounded(self) -> Self {
        match self {
            Self::Quotient(scale) => Self::Numeric(scale),
            Self::Array(Element::Quotient(scale)) => Self::Array(Element::Numeric(scale)),
            _ => self,
        }
    }
}
