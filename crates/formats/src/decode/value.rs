//! Why a value can't be read.

use cortado_types::number::NumberError;

/// Why a value can't be read. Summaries store it, so variants are only appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum ValueProblem {
    Empty,
    NotUtf8,
    Malformed,
    TooPrecise,
    OutOfRange,
    NotFinite,
    /// `1.000` as a whole number, or `1.250` between semicolons.
    InDoubt,
    NoPercent,
    /// A guessed type would change it.
    Changed,
}

impl From<NumberError> for ValueProblem {
    fn from(error: NumberError) -> Self {
        match error {
            NumberError::Malformed => Self::Malformed,
            NumberError::TooPrecise => Self::TooPrecise,
            NumberError::OutOfRange => Self::OutOfRange,
            NumberError::NotFinite => Self::NotFinite,
        }
    }
}
