//! A single value of any type.

use crate::column_type::Type;
use crate::instant;
use crate::numeric::Numeric;
use crate::wire::Cell;
use crate::zoned::TimeZone;

/// A value of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Value<'t> {
    /// There is none.
    Null,
    /// A value of any type whose values are numbers, as the engine represents it.
    Number(i128),
    /// UTF-8.
    Text(&'t [u8]),
    /// The text of a numeric or of a compound value.
    Spelled(Type, &'t [u8]),
}

impl<'t> Value<'t> {
    /// The timestamp of milliseconds since the Unix epoch; null outside of the years 0 to 9999.
    #[must_use]
    pub fn of_unix_ms(unix_ms: i64) -> Self {
        instant::from_unix_ms(unix_ms).map_or(Self::Null, |time| Self::Number(time.into()))
    }

    /// The value as a column holds it. The bytes of a spelled one replace those of the buffer.
    #[inline]
    pub fn cell(self, buffer: &'t mut Vec<u8>) -> Option<Cell<'t>> {
        match self {
            Self::Null => None,
            Self::Number(number) => Some(Cell::Number(number)),
            Self::Text(text) => Some(Cell::Text(text)),
            Self::Spelled(ty, text) => {
                buffer.clear();
                match ty.is_numeric() {
                    true => Numeric::parse(text).ok()?.encode(buffer),
                    false => buffer.extend_from_slice(ty.read(text, &TimeZone::UTC)?.bytes()),
                }
                Some(Cell::Text(buffer))
            }
        }
    }
}
