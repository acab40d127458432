//! What the numbers of a column mean.

use cortado_types::calendar::{NANOS_PER_DAY, write_date, write_time};
use cortado_types::number::write_decimal;

/// The type that a file gives a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Kind {
    /// Bytes, which the plan's type has to read.
    Text,
    /// A mantissa with so many fractional digits.
    Decimal(u8),
    /// The bits of a float of 64 bits.
    Float,
    /// 0 or 1.
    Bool,
    /// Days since 1970-01-01.
    Date,
    /// A time since 1970-01-01.
    Timestamp {
        /// Nanoseconds in its unit.
        unit: u32,
        /// Whether it is in UTC. Otherwise the zone of the plan's column applies.
        is_utc: bool,
    },
}

impl Kind {
    /// About the bytes of a value as text, apart from the length of a text. Batches are cut by it, so that they have
    /// about as many rows as batches of CSV. No value is encoded in three times its weight, so a batch fits a message.
    #[must_use]
    pub const fn weight(self) -> usize {
        match self {
            Self::Text => 3,
            Self::Decimal(_) | Self::Bool => 6,
            Self::Float | Self::Date => 11,
            Self::Timestamp { .. } => 20,
        }
    }

    /// Appends the spelling of a number.
    pub fn spell(self, number: i64, out: &mut Vec<u8>) {
        match self {
            Self::Text => {}
            Self::Decimal(scale) => write_decimal(number.into(), scale, out),
            // The shortest digits that give the same number, as results write them.
            Self::Float => out.extend_from_slice(
                zmij::Buffer::new().format(f64::from_bits(number.cast_unsigned())).as_bytes(),
            ),
            Self::Bool => out.extend_from_slice(if number == 0 { b"false" } else { b"true" }),
            Self::Date => write_date(i64::from(number as i32), out),
            Self::Timestamp { unit, is_utc } => {
                let (nanos, per_day) =
                    (i128::from(number) * i128::from(unit), i128::from(NANOS_PER_DAY));
                write_date(nanos.div_euclid(per_day) as i64, out);
                out.push(b' ');
                write_time(nanos.rem_euclid(per_day) as i64, out);
                out.extend(is_utc.then_some(b'Z'));
            }
        }
    }

    /// Whether a file can have such a column.
    pub(super) const fn exists(self) -> bool {
        !matches!(self, Self::Decimal(39..) | Self::Timestamp { unit: 0 | 1_000_001.., .. })
    }
}
