//! The limit of a row's bytes. Columns can share a text, so a row that takes little memory in a chunk may take
//! gigabytes as a line or a sort key.

use cortado_types::budget::mebi;
use cortado_types::wire::Cell;
use cortado_types::{SqlState, Type};

use super::rows::Chunk;
use crate::error::FinalError;

/// Most bytes of the texts of a row.
pub const ROW_BYTES: usize = 32 << 20;
/// Most bytes of an encoded row or a sort key: its texts, and room for its numbers.
const ENCODED_BYTES: usize = ROW_BYTES + (1 << 20);

impl Chunk {
    /// Fails if a row has more than [`ROW_BYTES`] of texts.
    pub fn check_row_bytes(&self) -> Result<(), FinalError> {
        let width = |row| {
            let len = |cell| if let Some(Cell::Text(text)) = cell { text.len() } else { 0 };
            self.vectors.iter().map(|vector| len(vector.cell(row))).sum::<usize>()
        };
        let all: usize = self.vectors.iter().map(|vector| vector.texts.len()).sum();
        let fits = all <= ROW_BYTES || (0..self.rows).all(|row| width(row) <= ROW_BYTES);
        if fits { Ok(()) } else { Err(too_wide("row")) }
    }

    /// Whether its values that grow when they are printed take at most so many bytes then.
    pub fn prints_within(&self, types: impl Iterator<Item = Type>, bytes: usize) -> bool {
        let growing =
            types.zip(&self.vectors).filter(|(ty, _)| ty.is_compound() || ty.is_numeric());
        let mut printed = growing.flat_map(|(ty, vector)| {
            (0..self.rows).filter_map(move |row| Some(ty.printed_bytes(vector.cell(row)?)))
        });
        printed.try_fold(bytes, usize::checked_sub).is_some()
    }
}

/// Fails if a row or a sort key that is being written has grown beyond the limit. `what` names it.
#[inline]
pub(crate) fn check_encoded(what: &str, bytes: &[u8]) -> Result<(), FinalError> {
    if bytes.len() > ENCODED_BYTES { Err(too_wide(what)) } else { Ok(()) }
}

#[cold]
pub fn too_wide(what: &str) -> FinalError {
    FinalError::Rows(SqlState::LIMIT.with(format!(
        "a {what} is too long: its texts have a limit of {}; use fewer columns, or shorten them with left(x, n)",
        mebi(ROW_BYTES)
    )))
}
