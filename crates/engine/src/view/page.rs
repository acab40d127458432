//! Finished rows of a view on their way to a query.

use bytes::Bytes;
use cortado_exec::chunk::{Chunk, EventChunk, VisitEvents};
use cortado_exec::error::FinalError;
use cortado_exec::spill::Block;
use cortado_protocol::frame;
use cortado_types::Field;
use cortado_types::wire::DeltaError;
use serde::{Deserialize, Serialize};

/// A chunk as bytes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Encoded {
    pub(super) rows: u64,
    bytes: Bytes,
}

impl Encoded {
    pub(super) fn of(chunk: &Chunk) -> Self {
        let mut bytes = Vec::new();
        chunk.encode(&mut bytes);
        Self { rows: chunk.rows as u64, bytes: bytes.into() }
    }

    pub(super) fn decode(&self, columns: &[Field]) -> Result<EventChunk, FinalError> {
        Ok(EventChunk::of(columns, Chunk::decode(&self.bytes, columns, self.rows)?))
    }
}

/// See the module's description.
#[derive(Serialize, Deserialize)]
pub(super) enum Page {
    Rows(Vec<Encoded>),
    /// An empty page of a view without keys: its row if all pages are empty, or why that row can't be computed.
    Otherwise(Result<Vec<Encoded>, String>),
}

/// Visits the rows of all pages of a view with these columns.
pub(crate) fn read(
    pages: &[Block],
    columns: &[Field],
    visit: VisitEvents<'_>,
) -> Result<(), FinalError> {
    let mut emit =
        |chunks: Vec<Encoded>| chunks.iter().try_for_each(|chunk| visit(&chunk.decode(columns)?));
    let (mut otherwise, mut is_empty) = (Ok(Vec::new()), true);
    for page in pages {
        match frame::from_postcard(&page.read()?)
            .map_err(|_| DeltaError::Malformed("page of a view"))?
        {
            Page::Otherwise(row) => otherwise = row,
            Page::Rows(chunks) => {
                is_empty = false;
                emit(chunks)?;
            }
        }
    }
    if is_empty { emit(otherwise.map_err(FinalError::Query)?) } else { Ok(()) }
}
