//! PostgreSQL's types, and their text and binary forms. The engine's side of each value is its text.

use cortado_engine::sql::{Parameter, SqlState};
use cortado_engine::zoned::{self, TimeZone};
use cortado_engine::{Numeric, Type, instant, parse_date, parse_time, write_date};
use uuid::Uuid;

use crate::failure::Failure;
use crate::numeric;

/// PostgreSQL counts from 2000-01-01.
const EPOCH_DAY: i64 = 10_957;
const MICROS_PER_DAY: i64 = 86_400_000_000;

/// Each type with its size, and its ids. Results have the first id.
const TYPES: [(Type, i16, &[u32]); 10] = [
    (Type::Text, -1, &[25, 19, 1042, 1043]),
    (Type::Bool, 1, &[16]),
    (Type::Int, 8, &[20, 21, 23]),
    (Type::Float, 8, &[701, 700]),
    (Type::Numeric(0), -1, &[1700]),
    (Type::Date, 4, &[1082]),
    (Type::Time, 8, &[1083]),
    (Type::LocalTimestamp, 8, &[1114]),
    (Type::Timestamp, 8, &[1184]),
    (Type::Uuid, 16, &[2950]),
];

/// The type in which values travel, its size and its id.
pub(crate) fn carrier(ty: Type) -> (Type, i16, u32) {
    let ty = if ty != Type::Int && ty.shown_scale().is_some() { Type::Numeric(0) } else { ty };
    let (ty, size, ids) = TYPES.into_iter().find(|(of, ..)| *of == ty).unwrap_or(TYPES[0]);
    (ty, size, ids[0])
}

/// The type that a client gives a parameter; `None` if the client leaves it open.
pub(crate) fn declared(id: u32) -> Result<Option<Type>, Failure> {
    match TYPES.iter().find(|(.., ids)| ids.contains(&id)) {
        None if ![0, 705].contains(&id) => Err(Failure::new(
            SqlState::UNSUPPORTED,
            format!(
                "a parameter has the type with the OID {id}, which is not supported; pass a text"
            ),
        )),
        found => Ok(found.map(|(ty, ..)| *ty)),
    }
}

/// How the values of a column or a parameter travel.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Codec {
    ty: Type,
    pub(crate) is_binary: bool,
}

impl Codec {
    pub(crate) fn new(ty: Type, is_binary: bool) -> Self {
        Self { ty: carrier(ty).0, is_binary }
    }

    /// Appends a value of a result. Times lose what is below a microsecond.
    pub(crate) fn write(
        self,
        value: &[u8],
        zone: &TimeZone,
        out: &mut Vec<u8>,
    ) -> Result<(), Failure> {
        let written = if self.is_binary {
            write_binary(self.ty, value, out)
        } else {
            write_text(self.ty, value, zone, out)
        };
        written.ok_or_else(|| {
            Failure::new(SqlState::DAMAGED, format!("a value of the result is no {:#}", self.ty))
        })
    }

    /// The same behind its length.
    pub(crate) fn write_field(
        self,
        value: Option<&[u8]>,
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

    /// The text that the engine reads as this value.
    pub(crate) fn read(self, bytes: &[u8]) -> Result<String, Failure> {
        let ty = self.ty;
        if self.is_binary && ty != Type::Text {
            return read_binary(ty, bytes).ok_or_else(|| {
                Failure::new(
                    SqlState::INVALID_BINARY,
                    format!("these {} bytes are no finite {ty:#}", bytes.len()),
                )
            });
        }
        let text = str::from_utf8(bytes)
            .ok()
            .filter(|text| !text.contains('\0'))
            .ok_or_else(Failure::not_utf8)?;
        let code = if ty.is_timestamp() || matches!(ty, Type::Date | Type::Time) {
            SqlState::INVALID_TIME
        } else {
            SqlState::INVALID_TEXT
        };
        read_text(ty, text)
            .map(str::to_owned)
            .ok_or_else(|| Failure::new(code, format!("'{text:.80}' is no {ty:#}")))
    }

    pub(crate) fn parameter(self, bytes: Option<&[u8]>) -> Result<Parameter, Failure> {
        Ok(match (self.ty, bytes.map(|bytes| self.read(bytes)).transpose()?) {
            (Type::Text, text) => text.map_or(Parameter::Null, Parameter::Text),
            (Type::Int, Some(number)) => Parameter::Number(number),
            (ty, text) => Parameter::Typed(ty, text),
        })
    }
}

fn parsed<T: std::str::FromStr>(value: &[u8]) -> Option<T> {
    str::from_utf8(value).ok()?.parse().ok()
}

fn write_text(ty: Type, value: &[u8], zone: &TimeZone, out: &mut Vec<u8>) -> Option<()> {
    let coarse = |nanos: i64| nanos - nanos % 1_000;
    match ty {
        Type::Bool => out.extend(value.first()),
        Type::Float => out.extend(float_text(parsed(value)?)?.bytes()),
        Type::Time => zoned::write_clock(coarse(parse_time(value)?), out),
        Type::Timestamp => {
            let (day, nanos) = instant::parts(instant::parse(value)?);
            zoned::write(instant::from_parts(day, coarse(nanos))?, zone, out);
        }
        Type::LocalTimestamp => {
            let (day, nanos) = instant::parts(instant::parse(value)?);
            write_date(day, out);
            out.push(b' ');
            zoned::write_clock(coarse(nanos), out);
        }
        _ => out.extend_from_slice(value),
    }
    Some(())
}

fn float_text(value: f64) -> Option<String> {
    let scientific = format!("{value:e}");
    let (digits, exponent) = scientific.split_once('e')?;
    Some(match exponent.parse::<i32>().ok()? {
        -4..15 => value.to_string(),
        exponent => format!("{digits}e{exponent:+03}"),
    })
}

fn write_binary(ty: Type, value: &[u8], out: &mut Vec<u8>) -> Option<()> {
    match ty {
        Type::Bool => out.push(u8::from(value == b"true")),
        Type::Int => out.extend(parsed::<i64>(value)?.to_be_bytes()),
        Type::Float => out.extend(parsed::<f64>(value)?.to_be_bytes()),
        Type::Numeric(_) => numeric::write(str::from_utf8(value).ok()?, out)?,
        Type::Date => out.extend(((parse_date(value)? - EPOCH_DAY) as i32).to_be_bytes()),
        Type::Time => out.extend((parse_time(value)? / 1_000).to_be_bytes()),
        Type::Timestamp | Type::LocalTimestamp => {
            let (day, nanos) = instant::parts(instant::parse(value)?);
            out.extend(((day - EPOCH_DAY) * MICROS_PER_DAY + nanos / 1_000).to_be_bytes());
        }
        Type::Uuid => out.extend(Uuid::try_parse_ascii(value).ok()?.as_bytes()),
        _ => out.extend_from_slice(value),
    }
    Some(())
}

/// The part of a text that is its value. A date and a time of day may have an offset, which does not count.
fn read_text(ty: Type, text: &str) -> Option<&str> {
    let own = match (ty, text.trim()) {
        (Type::Text, _) => return Some(text),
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
        Type::Int => own.parse::<i64>().is_ok(),
        Type::Float => own.parse().is_ok_and(f64::is_finite),
        Type::Numeric(_) => Numeric::parse(own.as_bytes()).is_ok(),
        _ => ty.literal(own.as_bytes())?.0.is_some(),
    };
    is_valid.then_some(own)
}

fn read_binary(ty: Type, bytes: &[u8]) -> Option<String> {
    let whole =
        || bytes.iter().fold(-i64::from(bytes[0] >> 7), |high, byte| high << 8 | i64::from(*byte));
    let number = match (ty, bytes.len()) {
        (Type::Numeric(_), _) => return numeric::read(bytes),
        (Type::Uuid, _) => return Uuid::from_slice(bytes).ok().map(|of| of.to_string()),
        (Type::Float, 4) => {
            return Some(f32::from_bits(whole() as u32))
                .filter(|of| of.is_finite())
                .map(|of| format!("{of:?}"));
        }
        (Type::Float, 8) => {
            return Some(f64::from_bits(whole() as u64))
                .filter(|of| of.is_finite())
                .map(|of| format!("{of:?}"));
        }
        (Type::Bool, 1) | (Type::Int, 2 | 4 | 8) => whole(),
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
            for codec in TYPES.map(|(ty, ..)| Codec::new(ty, true)) {
                let (Ok(text), mut again) = (codec.read(&bytes), Vec::new()) else { continue };
                codec.write(text.as_bytes(), &TimeZone::UTC, &mut again).unwrap();
                prop_assert_eq!(codec.read(&again), Ok(text));
            }
        }
    }
}
