//! Reads the text of a single value as a column's type.

use jiff::tz::TimeZone;

use crate::column_type::{ColumnType, MAX_SCALE, Type};
use crate::instant::Days;
use crate::number::Spelling;
use crate::numeric::Numeric;
use crate::time_format::{FormatError, TimeFormat};
use crate::value::Value;
use crate::wire::check_text;
use crate::{decimal, float};

/// Reads the values of one column of a stream. It rounds no exact number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValueReader {
    ty: Type,
    /// Most digits of a decimal.
    digits: u8,
    format: TimeFormat,
    zone: Option<TimeZone>,
}

impl ValueReader {
    /// The reader for a type as plans spell it, such as `int` or `decimal(18, 6)`, and for the keys `format` and `zone`.
    ///
    /// # Errors
    /// A sentence that says what is wrong with them.
    pub fn new(
        spelling: &str,
        format: Option<&str>,
        zone: Option<&str>,
    ) -> Result<Self, FormatError> {
        let Some((ColumnType { ty, nullable: false }, digits)) = ColumnType::parse(spelling)
            .filter(|(definition, _)| !definition.ty.is_numeric() || spelling == "numeric")
            .or_else(|| {
                (spelling == "jsonb")
                    .then_some((ColumnType { ty: Type::Json, nullable: false }, None))
            })
        else {
            return Err(FormatError::UnknownType(spelling.to_owned()));
        };
        let format = match (format, ty) {
            (None, _) => TimeFormat::Iso,
            (Some(format), Type::Date | Type::Timestamp) => {
                TimeFormat::parse(format, ty == Type::Date)?
            }
            (Some(_), _) => return Err(FormatError::FormatWithoutTime(ty)),
        };
        if zone.is_some() && ty != Type::Timestamp {
            return Err(FormatError::ZoneWithoutLocalTime);
        }
        let zone = zone.map(|name| format.zone(name)).transpose()?;
        Ok(Self { ty, digits: digits.unwrap_or(MAX_SCALE), format, zone })
    }

    /// The reader for a column of a result file.
    pub const fn of_results(ty: Type) -> Self {
        Self { ty: ty.plain(), digits: MAX_SCALE, format: TimeFormat::Iso, zone: None }
    }

    /// The type of its values.
    #[must_use]
    pub const fn ty(&self) -> Type {
        self.ty
    }

    /// Appends the one spelling that all texts with this value get; `None` if the text does not fit. A timestamp is
    /// written in RFC 3339.
    pub fn write_canonical(&self, text: &[u8], out: &mut Vec<u8>) -> Option<()> {
        let start = out.len();
        match self.read(text)? {
            Value::Number(number) => self.ty.write(number, out),
            _ => out.extend_from_slice(text),
        }
        if self.ty == Type::Timestamp {
            out[start..].iter_mut().filter(|byte| **byte == b' ').for_each(|byte| *byte = b'T');
            out.push(b'Z');
        }
        Some(())
    }

    /// The value of a text; `None` if it does not fit exactly.
    #[must_use]
    pub fn read<'t>(&self, text: &'t [u8]) -> Option<Value<'t>> {
        let exact = |scale| decimal::parse(text, scale, self.digits, Spelling::PLAIN).ok();
        Some(Value::Number(match self.ty {
            Type::Text => return check_text(text).ok().map(|()| Value::Text(text)),
            Type::Numeric(_) | Type::Quotient(_) => {
                return Numeric::parse(text).ok().map(|_| Value::Spelled(self.ty, text));
            }
            ty if ty.is_compound() => {
                return ty.read(text, &TimeZone::UTC).map(|_| Value::Spelled(ty, text));
            }
            Type::Int | Type::Oid => exact(0).filter(|number| Type::Int.has(*number))?,
            Type::Decimal(scale) => exact(scale)?,
            Type::Float => float::parse(text, Spelling::PLAIN).ok()?.into(),
            Type::Date => self.format.date(text)?.into(),
            Type::Timestamp => {
                self.format.timestamp(text, &mut Days::default(), self.zone.as_ref())?.into()
            }
            other => other.literal(text)?.0?,
        }))
    }
}
