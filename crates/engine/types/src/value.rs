//! A single value of any type.

use crate::instant;
use crate::numeric::Numeric;
use crate::wire::Cell;

/// A value of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Value<'t> {
    /// There is none.
    Null,
    /// A value of any type but text and numeric, as the engine represents it.
    Number(i128),
    /// UTF-8.
    Text(&'t [u8]),
    /// The spelling of a numeric.
    Numeric(&'t [u8]),
}

impl<'t> Value<'t> {
    /// The timestamp of milliseconds since the Unix epoch; null outside of the years 0 to 9999.
    #[must_use]
    pub fn of_unix_ms(unix_ms: i64) -> Self {
        instant::from_unix_ms(unix_ms).map_or(Self::Null, |time| Self::Number(time.into()))
    }

    /// The value as a column holds it. The bytes of a numeric replace those of the buffer.
    #[inline]
    pub fn cell(self, buffer: &'t mut Vec<u8>) -> Option<Cell<'t>> {
        match self {
            Self::Null => None,
            Self::Number(number) => Some(Cell::Number(number)),
            Self::Text(text) => Some(Cell::Text(text)),
            Self::Numeric(text) => {
                buffer.clear();
                Numeric::parse(text).ok()?.encode(buffer);
                Some(Cell::Text(buffer))
            }
        }
    }
}
