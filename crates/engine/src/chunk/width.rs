//! The limit of a row's bytes. Columns can share a text, so a row that takes little memory in a chunk may take
//! gigabytes as a line or a sort key.

use super::rows::Chunk;
use crate::batch::{Column, Values};
use crate::budget::mebi;
use crate::error::FinalError;
use crate::wire::Cell;

/// Most bytes of the texts of a row.
pub(crate) const ROW_BYTES: usize = 32 << 20;
/// Most bytes of an encoded row or a sort key: its texts, and room for its numbers.
const ENCODED_BYTES: usize = ROW_BYTES + (1 << 20);

impl Chunk {
    /// Fails if a row has more than [`ROW_BYTES`] of texts.
    pub(crate) fn check_width(&self) -> Result<(), FinalError> {
        let width = |row| {
            let len = |cell| if let Some(Cell::Text(text)) = cell { text.len() } else { 0 };
            self.vectors.iter().map(|vector| len(vector.cell(row))).sum::<usize>()
        };
        let all: usize = self.vectors.iter().map(|vector| vector.texts.len()).sum();
        let fits = all <= ROW_BYTES || (0..self.rows).all(|row| width(row) <= ROW_BYTES);
        if fits { Ok(()) } else { Err(too_wide("row")) }
    }
}

impl Column {
    /// The bytes of a copy of its texts, in which neighbours with the same span share it.
    pub(crate) fn copied_bytes(&self) -> usize {
        let Values::Texts(spans) = &self.values else { return 0 };
        spans.chunk_by(PartialEq::eq).map(|same| (same[0].1 - same[0].0) as usize).sum()
    }
}

/// Fails if a row or a sort key that is being written has grown beyond the limit. `what` names it.
#[inline]
pub(crate) fn check_encoded(what: &str, bytes: &[u8]) -> Result<(), FinalError> {
    if bytes.len() > ENCODED_BYTES { Err(too_wide(what)) } else { Ok(()) }
}

#[cold]
pub(crate) fn too_wide(what: &str) -> FinalError {
    FinalError::Query(format!(
        "a {what} is too long: its texts have a limit of {}; use fewer columns, or shorten them with left(x, n)",
        mebi(ROW_BYTES)
    ))
}
