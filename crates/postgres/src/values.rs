//! PostgreSQL's types, and their text and binary forms.

mod arrays;

use std::borrow::Cow;

use cortado_engine::sql::{Parameter, SqlState};
use cortado_engine::zoned::{self, TimeZone};
use cortado_engine::{
    Interval, Numeric, ResultValue, Type, array, float, instant, postgres, respelled,
};
use uuid::Uuid;

use crate::failure::Failure;
use crate::numeric;

/// PostgreSQL counts from 2000-01-01.
const EPOCH_DAY: i64 = 10_957;
const MICROS_PER_DAY: i64 = 86_400_000_000;

/// The version of the binary form of `jsonb`.
const JSONB: u8 = 1;

/// The type in which values travel, its size and its id.
pub(crate) fn carrier(ty: Type) -> (Type, i16, u32) {
    let row = postgres::row_of(ty);
    match ty.element().and(Type::array_of(row.ty)) {
        Some(array) => (array, -1, row.array_oid),
        None => (row.ty, row.len, row.oid),
    }
}

/// The type that a client gives a parameter; `None` if the client leaves it open.
pub(crate) fn declared(id: u32) -> Result<Option<Type>, Failure> {
    match postgres::find(id) {
        Some((row, true)) => Ok(Type::array_of(row.ty)),
        Some((row, false)) => Ok(Some(row.ty)),
        None if [0, 705].contains(&id) => Ok(None),
        None => {
            let message = format!(
                "a parameter has the type with the OID {id}, which is not supported; pass a text"
            );
            Err(Failure::new(SqlState::UNSUPPORTED, message))
        }
    }
}

/// How the values of a column or a parameter travel.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Codec {
    ty: Type,
    pub(crate) is_binary: bool,
    /// Whether intervals are written as in ISO 8601.
    is_iso: bool,
}

impl Codec {
    pub(crate) fn new(ty: Type, is_binary: bool) -> Self {
        Self { ty: carrier(ty).0, is_binary, is_iso: false }
    }

    pub(crate) const fn with_iso_intervals(self, is_iso: bool) -> Self {
        Self { is_iso, ..self }
    }

    /// Whether its texts need no quotes between the usual delimiters.
    pub(crate) const fn is_bare(self) -> bool {
        self.ty.is_number() || !self.ty.is_bytes()
    }

    /// Whether its texts are those of a result file.
    pub(crate) const fn is_verbatim(self) -> bool {
        !self.is_binary && matches!(self.ty, Type::Int | Type::Numeric(_) | Type::Text)
    }

    /// Like [`Codec::write`], for a text of a result file.
    #[inline(always)]
    pub(crate) fn respell(
        self,
        text: &[u8],
        zone: &TimeZone,
        out: &mut Vec<u8>,
    ) -> Result<(), Failure> {
        if !self.is_verbatim() {
            return self.write(ResultValue::Spelled(text), zone, out);
        }
        out.extend_from_slice(text);
        Ok(())
    }

    /// Appends a value of a result. Times lose what is below a microsecond.
    #[inline]
    pub(crate) fn write(
        self,
        value: ResultValue<'_>,
        zone: &TimeZone,
        out: &mut Vec<u8>,
    ) -> Result<(), Failure> {
        let written = if self.is_binary {
            write_binary(self.ty, value, out)
        } else if self.is_verbatim() {
            value.write(out);
            Some(())
        } else {
            write_text((self.ty, self.is_iso), value, zone, out)
        };
        written.ok_or_else(|| {
            Failure::new(SqlState::DAMAGED, format!("a value of the result is no {:#}", self.ty))
        })
    }

    /// The same behind its length.
    pub(crate) fn write_field(
        self,
        value: Option<ResultValue<'_>>,
        zone: &TimeZone,
        out: &mut Vec<u8>,
    ) -> Result<(), Failure> {
        out.extend((-1_i32).to_be_bytes());
        let (start, Some(value)) = (out.len(), value) else { return Ok(()) };
        self.write(value, zone, out)?;
        let length = (out.len() - start) as u32;
        out[start - 4..start].copy_from_slice(&length.to_be_bytes());
        Ok(())
    }

    /// Replaces the zero bytes of the last field, which begins at `start`, by their symbol. Returns whether it had any. A value in
    /// binary keeps them.
    #[inline]
    pub(crate) fn shows_zeros(self, start: usize, out: &mut Vec<u8>) -> bool {
        let has_zeros = !self.is_binary && !self.is_bare() && out[start + 4..].contains(&0);
        if has_zeros {
            let text = String::from_utf8_lossy(&out[start + 4..]).replace('\0', "\u{2400}");
            out.truncate(start);
            out.extend((text.len() as u32).to_be_bytes());
            out.extend_from_slice(text.as_bytes());
        }
        has_zeros
    }

    /// The text that the engine reads as this value.
    pub(crate) fn read(self, bytes: &[u8]) -> Result<Cow<'_, str>, Failure> {
        let ty = self.ty;
        if self.is_binary && ty.plain() != Type::Text {
            return read_binary(ty, bytes).map(Cow::Owned).ok_or_else(|| {
                let message = format!("these {} bytes are no finite {ty:#}", bytes.len());
                Failure::new(SqlState::INVALID_BINARY, message)
            });
        }
        let text = str::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
        let text = text.ok_or_else(Failure::not_utf8)?;
        let code = if ty.is_timestamp() || matches!(ty, Type::Date | Type::Time | Type::Interval) {
            SqlState::INVALID_TIME
        } else {
            SqlState::INVALID_TEXT
        };
        read_text(ty, text)
            .map(Cow::Borrowed)
            .or_else(|| {
                read_text(ty, &respelled(text).filter(|_| code == SqlState::INVALID_TIME)?)
                    .map(|own| own.to_owned().into())
            })
            .ok_or_else(|| Failure::new(code, format!("'{text:.80}' is no {ty:#}")))
    }

    /// Reads a time that begins like `08/17/2022`, as PostgreSQL's `DateStyle` of `ISO, MDY` does.
    pub(crate) fn read_month_first(self, bytes: &[u8]) -> Option<String> {
        let text = str::from_utf8(bytes)
            .ok()
            .filter(|_| self.ty.is_timestamp() || self.ty == Type::Date)?;
        let (month, rest) = text.trim().split_once('/')?;
        let (day, rest) = rest.split_once('/')?;
        let (year, clock) = rest.split_at_checked(4)?;
        self.read(format!("{year}-{month:0>2}-{day:0>2}{clock}").as_bytes())
            .ok()
            .map(Cow::into_owned)
    }

    pub(crate) fn parameter(self, bytes: Option<&[u8]>) -> Result<Parameter, Failure> {
        let text = bytes.map(|bytes| self.read(bytes)).transpose()?.map(Cow::into_owned);
        Ok(match (self.ty.plain(), text) {
            (Type::Text, text) => text.map_or(Parameter::Null, Parameter::Text),
            (Type::Int, Some(number)) => Parameter::Number(number),
            (ty, text) => Parameter::Typed(ty, text),
        })
    }
}

/// The number that stands for a value of a type with 64 bits.
fn narrow(ty: Type, value: ResultValue<'_>) -> Option<i64> {
    value.number(ty)?.try_into().ok()
}

fn interval(value: ResultValue<'_>) -> Option<Interval> {
    Interval::parse(str::from_utf8(value.text(&mut Vec::new())).ok()?)
}

fn write_text(
    (ty, is_iso): (Type, bool),
    value: ResultValue<'_>,
    zone: &TimeZone,
    out: &mut Vec<u8>,
) -> Option<()> {
    let coarse = |nanos: i64| nanos - nanos % 1_000;
    let coarse_instant = || {
        let (day, nanos) = instant::parts(narrow(ty, value)?);
        instant::from_parts(day, coarse(nanos))
    };
    match (ty, value) {
        (Type::Array(item), _) => {
            let mut items = array::split(value.text(&mut Vec::new()))?;
            for text in items.iter_mut().flatten() {
                write_text(
                    (item.into(), is_iso),
                    ResultValue::Spelled(&std::mem::take(text)),
                    zone,
                    text,
                )?;
            }
            array::join(items, out);
        }
        (Type::Interval, _) => {
            let interval = interval(value)?;
            let coarse = Interval { nanos: interval.nanos / 1_000 * 1_000, ..interval };
            if is_iso { coarse.write_iso(out) } else { coarse.write(out) }
        }
        (Type::Bool, _) => out.push(if value.number(ty)? == 0 { b'f' } else { b't' }),
        (Type::Float, _) => {
            out.extend(postgres::float_text(float::unpack(narrow(ty, value)?)).bytes());
        }
        (Type::Time, _) => zoned::write_clock(coarse(narrow(ty, value)?), out),
        (Type::Timestamp, ResultValue::Spelled(text))
            if text.get("2024-01-31 10:06:50".len()..) == Some(instant::OFFSET)
                && *zone == TimeZone::UTC =>
        {
            out.extend_from_slice(text);
        }
        (Type::Timestamp, _) => zoned::write(coarse_instant()?, zone, out),
        (Type::LocalTimestamp, _) => zoned::write_local(coarse_instant()?, out),
        _ => value.write(out),
    }
    Some(())
}

fn write_binary(ty: Type, value: ResultValue<'_>, out: &mut Vec<u8>) -> Option<()> {
    let (number, buffer) = (|| narrow(ty, value), &mut Vec::new());
    match ty {
        Type::Array(item) => Codec::new(item.into(), true).write_array(value.text(buffer), out)?,
        Type::Json => {
            out.push(JSONB);
            value.write(out);
        }
        Type::Interval => {
            let Interval { months, days, nanos } = interval(value)?;
            out.extend(((nanos / 1_000) as i64).to_be_bytes());
            out.extend([days, months].into_iter().flat_map(|count| (count as i32).to_be_bytes()));
        }
        Type::Bool => out.push(number()? as u8),
        Type::Oid => out.extend(u32::try_from(number()?).ok()?.to_be_bytes()),
        Type::Int => out.extend(number()?.to_be_bytes()),
        Type::Float => out.extend(float::unpack(number()?).to_be_bytes()),
        Type::Numeric(_) => numeric::write(str::from_utf8(value.text(buffer)).ok()?, out)?,
        Type::Date => out.extend(((number()? - EPOCH_DAY) as i32).to_be_bytes()),
        Type::Time => out.extend((number()? / 1_000).to_be_bytes()),
        Type::Timestamp | Type::LocalTimestamp => {
            let (day, nanos) = instant::parts(number()?);
            out.extend(((day - EPOCH_DAY) * MICROS_PER_DAY + nanos / 1_000).to_be_bytes());
        }
        Type::Uuid => out.extend((value.number(ty)? ^ i128::MIN).to_be_bytes()),
        _ => value.write(out),
    }
    Some(())
}

/// The part of a text that is its value. A date and a time of day may have an offset, which does not count.
fn read_text(ty: Type, text: &str) -> Option<&str> {
    let own = match (ty, text.trim()) {
        (Type::Text | Type::Char, _) => return Some(text),
        (Type::Date, text) if instant::parse(text.as_bytes()).is_some() => {
            text.get(.."2024-01-31".len())?
        }
        (Type::Date, text) => {
            text.split_once(" +").or(text.split_once(" -")).map_or(text, |(day, _)| day)
        }
        (Type::Time, text) => text.split(['+', '-']).next()?,
        (_, text) => text,
    };
    let is_valid = match ty {
        Type::Oid => own.parse::<u32>().is_ok(),
        Type::Int => own.parse::<i64>().is_ok(),
        Type::Float => own.parse().is_ok_and(f64::is_finite),
        Type::Numeric(_) => is_short_decimal(own) || Numeric::parse(own.as_bytes()).is_ok(),
        _ if ty.is_compound() => ty.read(own.as_bytes(), &TimeZone::UTC).is_some(),
        _ => ty.literal(own.as_bytes())?.0.is_some(),
    };
    is_valid.then_some(own)
}

/// Whether a text is a number on its face. Most are, and need not be computed to know it.
fn is_short_decimal(text: &str) -> bool {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
    let are_digits = |part: &str| {
        (1..=18).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_digit())
    };
    are_digits(whole.strip_prefix('-').unwrap_or(whole)) && are_digits(fraction)
}

fn read_binary(ty: Type, bytes: &[u8]) -> Option<String> {
    let whole =
        || bytes.iter().fold(-i64::from(bytes[0] >> 7), |high, byte| high << 8 | i64::from(*byte));
    let number = match (ty, bytes.len()) {
        (Type::Array(item), _) => return Codec::new(item.into(), true).read_array(bytes),
        (Type::Json, _) => {
            let json = bytes.strip_prefix(&[JSONB]).unwrap_or(bytes);
            return Codec::new(ty, false).read(json).ok().map(Into::into);
        }
        (Type::Interval, 16) => {
            let (all, mut text) = (i128::from_be_bytes(bytes.try_into().ok()?), Vec::new());
            Interval::new((all as i32).into(), ((all >> 32) as i32).into(), (all >> 64) * 1_000)?
                .write(&mut text);
            return String::from_utf8(text).ok();
        }
        (Type::Numeric(_), _) => return numeric::read(bytes),
        (Type::Uuid, _) => return Uuid::from_slice(bytes).ok().map(|uuid| uuid.to_string()),
        (Type::Float, 4) => {
            let float = f32::from_bits(whole() as u32);
            return float.is_finite().then(|| format!("{float:?}"));
        }
        (Type::Float, 8) => {
            let float = f64::from_bits(whole() as u64);
            return float.is_finite().then(|| format!("{float:?}"));
        }
        (Type::Bool, 1) | (Type::Int, 2 | 4 | 8) => whole(),
        (Type::Oid, 4) => (whole() as u32).into(),
        (Type::Date, 4) => whole() + EPOCH_DAY,
        (Type::Time, 8) => whole().checked_mul(1_000)?,
        (Type::Timestamp | Type::LocalTimestamp, 8) => instant::from_nanos(
            i128::from(whole().checked_add(EPOCH_DAY * MICROS_PER_DAY)?) * 1_000,
        )?,
        _ => return None,
    };
    let mut text = Vec::new();
    ty.write(Some(number.into()).filter(|number| ty.has(*number))?, &mut text);
    text.extend((ty == Type::Timestamp).then_some(b'Z'));
    String::from_utf8(text).ok()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::wire::tests::{noise, seeded};

    proptest! {
        #![proptest_config(seeded())]

        #[test]
        fn a_binary_value_that_is_read_is_written_as_the_same_value(bytes in noise()) {
            for codec in postgres::TYPES.iter().flat_map(|row| [Some(row.ty), Type::array_of(row.ty)]).flatten().map(|ty| Codec::new(ty, true)) {
                let (Ok(text), mut again) = (codec.read(&bytes), Vec::new()) else { continue };
                codec.write(ResultValue::Spelled(text.as_bytes()), &TimeZone::UTC, &mut again).unwrap();
                prop_assert_eq!(codec.read(&again), Ok(text));
            }
        }
    }
}
