//! A single value of any type.

use crate::instant;
use crate::wire::Cell;

/// A value of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Value<'t> {
    /// There is none.
    Null,
    /// A value of any type but text, as the engine represents it.
    Number(i128),
    /// UTF-8.
    Text(&'t [u8]),
}

impl<'t> Value<'t> {
    /// The timestamp of milliseconds since the Unix epoch; null outside of the years 0 to 9999.
    #[must_use]
    pub fn of_unix_ms(unix_ms: i64) -> Self {
        instant::from_unix_ms(unix_ms).map_or(Self::Null, |time| Self::Number(time.into()))
    }

    pub const fn cell(self) -> Option<Cell<'t>> {
        match self {
            Self::Null => None,
            Self::Number(number) => Some(Cell::Number(number)),
            Self::Text(text) => Some(Cell::Text(text)),
        }
    }
}
