//! The types that casts and columns name.

use cortado_types::decimal::MAX_DIGITS;
use cortado_types::{Choice, Settings, Type};
use serde::{Deserialize, Serialize};
use sqlparser::ast::{ArrayElemTypeDef, CharacterLength, DataType, ExactNumberInfo};

use crate::error::CompileError;

/// The names that rules 1 know, beside decimals with their digits and their scale.
const OF_RULES_1: &str = "int,integer,bigint,int8,int64,text,varchar,string,float64,float8,double,double precision,\
                          bool,boolean,date,timestamp,datetime,time";

/// What the user has said about the type of a table's column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
pub enum Declared {
    /// The type is that of the first rows.
    Nothing,
    /// The type itself.
    Type,
    /// A decimal with at most so many digits, or a timestamp with so many fractional ones.
    Digits(u8),
    /// A text with at most so many characters.
    Length(u32),
    /// The same for `char(n)`. It is kept without the blanks at its end, and shown with them.
    Padded(u32),
    /// A `varchar` without a length.
    Varying,
    /// An array or a name of `pg_catalog` whose first item has the subscript 0.
    Vector,
    /// An `integer` or a `smallint`, which has so many bits in PostgreSQL.
    Bits(u8),
}

/// The longest `char(n)`.
const MOST_PADDED: u32 = 10 << 20;
/// Stored lengths from here on stand for the other kinds of texts. Release 0.2.0 can read such a table, and takes any text there.
const VARYING: u32 = 4_000_000_000;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Stored {
    Nothing,
    Type,
    Digits(u8),
    Length(u32),
    Vector,
    Bits(u8),
}

impl From<Declared> for Stored {
    fn from(declared: Declared) -> Self {
        match declared {
            Declared::Nothing => Self::Nothing,
            Declared::Type => Self::Type,
            Declared::Digits(digits) => Self::Digits(digits),
            Declared::Length(length) => Self::Length(length),
            Declared::Padded(length) => Self::Length(VARYING + length),
            Declared::Varying => Self::Length(VARYING),
            Declared::Vector => Self::Vector,
            Declared::Bits(bits) => Self::Bits(bits),
        }
    }
}

impl From<Stored> for Declared {
    fn from(stored: Stored) -> Self {
        match stored {
            Stored::Nothing => Self::Nothing,
            Stored::Type => Self::Type,
            Stored::Digits(digits) => Self::Digits(digits),
            Stored::Length(length) => match length.checked_sub(VARYING) {
                Some(0) => Self::Varying,
                Some(padded @ ..=MOST_PADDED) => Self::Padded(padded),
                _ => Self::Length(length),
            },
            Stored::Vector => Self::Vector,
            Stored::Bits(bits) => Self::Bits(bits),
        }
    }
}

impl Declared {
    /// The type that SQL names, and what else the name says. Whole numbers and floats have 64 bits under any name.
    pub fn of(name: &DataType) -> Option<(Type, Self)> {
        Self::under(name, &Settings::default())
    }

    /// The same in a dialect.
    pub fn under(name: &DataType, settings: &Settings) -> Option<(Type, Self)> {
        let decimal = |digits: u64, scale: i64| {
            let digits =
                u8::try_from(digits).ok().filter(|digits| (1..=MAX_DIGITS).contains(digits))?;
            let scale = u8::try_from(scale).ok().filter(|scale| *scale <= digits)?;
            Some((Type::Decimal(scale), Self::Digits(digits)))
        };
        match name {
            DataType::Decimal(size) | DataType::Numeric(size) => match *size {
                ExactNumberInfo::None => Some((Type::Numeric(0), Self::Type)),
                ExactNumberInfo::Precision(digits) => decimal(digits, 0),
                ExactNumberInfo::PrecisionAndScale(digits, scale) => decimal(digits, scale),
            },
            DataType::Varchar(Some(length))
            | DataType::CharacterVarying(Some(length))
            | DataType::Char(Some(length))
            | DataType::Character(Some(length)) => {
                let CharacterLength::IntegerLength { length, unit: None } = *length else {
                    return None;
                };
                let is_padded = matches!(name, DataType::Char(_) | DataType::Character(_))
                    && (1..=MOST_PADDED.into()).contains(&length)
                    && settings.has(Choice::Revised);
                let declared = if is_padded { Self::Padded } else { Self::Length };
                Some((Type::Text, declared(length.try_into().ok()?)))
            }
            DataType::Varchar(None) | DataType::CharacterVarying(None)
                if settings.has(Choice::Revised) =>
            {
                Some((Type::Text, Self::Varying))
            }
            DataType::Timestamp(Some(digits @ 0..=6), zone) => Some((
                Self::under(&DataType::Timestamp(None, *zone), settings)?.0,
                Self::Digits(*digits as u8),
            )),
            DataType::HugeInt => decimal(MAX_DIGITS.into(), 0),
            DataType::Float(_) => Some((Type::Float, Self::Type)),
            DataType::Array(
                ArrayElemTypeDef::SquareBracket(item, _) | ArrayElemTypeDef::Qualified(item, _),
            ) => {
                let (item, declared) = Self::under(item, settings)?;
                let declared = if declared == Self::Varying { Self::Type } else { declared };
                (declared == Self::Type || item.is_number()).then_some(())?;
                Some((Type::array_of(item)?, declared))
            }
            other => {
                let ty = match &*plain_name(other) {
                    "timestamp" if settings.has(Choice::LocalTimestamp) => Type::LocalTimestamp,
                    "regclass" | "regtype" | "regnamespace" | "regrole" | "regproc"
                    | "regprocedure" => Type::NamedOid,
                    "oid" => Type::Int,
                    "name" | "bpchar" | "\"char\"" => Type::Text,
                    name => Type::named(name)?,
                };
                let bits = Self::bits_of(other).filter(|_| settings.has(Choice::NarrowSums));
                Some((ty, bits.map_or(Self::Type, Self::Bits)))
            }
        }
    }

    /// The bits of a type of integers that has less than 64.
    pub fn bits_of(name: &DataType) -> Option<u8> {
        match &*plain_name(name) {
            "smallint" | "int2" => Some(16),
            "integer" | "int" | "int4" => Some(32),
            _ => None,
        }
    }

    /// Most digits of a decimal.
    pub fn digits(self) -> u8 {
        if let Self::Digits(digits) = self { digits } else { MAX_DIGITS }
    }

    /// Most characters of a text.
    pub const fn length(self) -> Option<u32> {
        if let Self::Length(length) | Self::Padded(length) = self { Some(length) } else { None }
    }

    /// The name of a type, as it was declared.
    pub fn name(self, ty: Type) -> String {
        match (self, ty) {
            (_, Type::Array(item)) => self.name(item.into()) + "[]",
            (Self::Digits(digits), Type::Decimal(scale)) => format!("decimal({digits}, {scale})"),
            (Self::Digits(digits), _) if ty.is_timestamp() => format!("timestamp({digits})"),
            (Self::Length(length), _) => format!("varchar({length})"),
            (Self::Varying, _) => "varchar".to_owned(),
            (Self::Bits(bits), _) => if bits == 16 { "smallint" } else { "integer" }.to_owned(),
            (Self::Padded(length), _) => format!("char({length})"),
            _ => format!("{ty:#}"),
        }
    }
}

/// In lower case, and without its schema.
pub(super) fn plain_name(name: &DataType) -> String {
    name.to_string().to_lowercase().trim_start_matches("pg_catalog.").to_owned()
}

/// Whether rules 2 know the name of a type.
pub(super) fn is_of_rules_2(name: &DataType, ty: Type) -> bool {
    !ty.is_compound()
        && !matches!(
            name,
            DataType::Char(_) | DataType::Character(_) | DataType::Timestamp(Some(_), _)
        )
        && (!matches!(name, DataType::Custom(..))
            || Type::named(&name.to_string().to_lowercase()).is_some())
}

/// Whether rules 1 know a name, which is in lower case.
pub(super) fn is_of_rules_1(name: &str) -> bool {
    name.contains(',') || OF_RULES_1.split(',').any(|known| known == name)
}

/// The type of a stream's column, as plans spell it. The times of events are instants.
pub fn spelling_of(name: &DataType) -> Result<String, CompileError> {
    match Declared::of(name) {
        Some((_, Declared::Length(_))) => {
            Err(format!("the length in {name} is not supported; write text").into())
        }
        Some((ty, digits @ Declared::Digits(_))) => Ok(digits.name(ty)),
        Some((Type::LocalTimestamp, _)) => Ok(Type::Timestamp.to_string()),
        Some((ty, _)) => Ok(ty.to_string()),
        None => Ok(name.to_string().to_lowercase()),
    }
}
