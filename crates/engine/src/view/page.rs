//! Finished rows of a view on their way to a query.

use bytes::Bytes;
use cortado_exec::chunk::{Builder, Chunk, EventChunk, VisitEvents};
use cortado_exec::error::FinalError;
use cortado_exec::spill::Block;
use cortado_exec::stored;
use cortado_protocol::frame;
use cortado_types::wire::DeltaError;
use cortado_types::{Diagnostic, Field, Tally};
use serde::{Deserialize, Serialize};

/// A block of a copy ends once it has so many bytes.
pub(super) const BLOCK_BYTES: usize = 384 << 10;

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

/// Some finished rows of a view, as they are sent to a query.
#[derive(Serialize, Deserialize)]
pub(super) enum Page {
    Rows(Vec<Encoded>),
    /// An empty page of a view without keys: its row if all pages are empty, or why that row can't be computed.
    Otherwise(Result<Vec<Encoded>, Diagnostic>),
}

/// Visits the rows of all pages of a view with these columns.
pub(crate) fn read(
    pages: &[Block],
    columns: &[Field],
    visit: VisitEvents<'_>,
) -> Result<(), FinalError> {
    for_each_chunk(pages, &mut |chunk| visit(&chunk.decode(columns)?))
}

/// Turns the rows of all pages of a view into the blocks of a part of this owner.
///
/// # Errors
/// Those of `keep`, or if the pages can't be read.
pub fn pack_pages(
    pages: &[Block],
    columns: &[Field],
    owner: u64,
    keep: impl FnMut(Tally, Bytes) -> Result<(), FinalError>,
) -> Result<(), FinalError> {
    pack_chunks(
        |take| {
            for_each_chunk(pages, &mut |encoded| {
                take(Chunk::decode(&encoded.bytes, columns, encoded.rows)?)
            })
        },
        columns,
        owner,
        keep,
    )
}

/// The same for the chunks that `read` passes on.
///
/// # Errors
/// If a row is too wide, or one of the functions fails.
pub fn pack_chunks(
    read: impl FnOnce(&mut dyn FnMut(Chunk) -> Result<(), FinalError>) -> Result<(), FinalError>,
    columns: &[Field],
    owner: u64,
    mut keep: impl FnMut(Tally, Bytes) -> Result<(), FinalError>,
) -> Result<(), FinalError> {
    let mut pack = |chunk: Chunk| {
        block_of(&chunk, columns, owner).and_then(|(tally, block)| keep(tally, block))
    };
    let mut rows = Builder::new(columns);
    read(&mut |chunk| {
        let all = Vec::from_iter(0..chunk.rows as u32);
        for some in all.chunks(chunk.rows_within(BLOCK_BYTES)) {
            rows.append_rows(&chunk, some);
            if rows.bytes() >= BLOCK_BYTES {
                rows.emit_rest(&mut pack)?;
            }
        }
        Ok(())
    })?;
    rows.emit_rest(&mut pack)
}

pub(super) fn block_of(
    chunk: &Chunk,
    columns: &[Field],
    owner: u64,
) -> Result<(Tally, Bytes), FinalError> {
    let vectors = stored::typed(&chunk.vectors, columns);
    let too_wide = || FinalError::Rows("a row is too wide for the nodes".into());
    let (tally, block) = stored::pack(chunk.rows, vectors).ok_or_else(too_wide)?;
    Ok((tally, stored::owned_by(block, owner)))
}

fn for_each_chunk(
    pages: &[Block],
    visit: &mut dyn FnMut(&Encoded) -> Result<(), FinalError>,
) -> Result<(), FinalError> {
    let mut emit = |chunks: Vec<Encoded>| chunks.iter().try_for_each(&mut *visit);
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
    if is_empty { emit(otherwise.map_err(FinalError::Rows)?) } else { Ok(()) }
}
