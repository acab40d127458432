//! Stores the blocks that this process has made, and fetches those over which it computes.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use cortado_engine::blocks::Blocks;
use cortado_engine::{Block, Plan, ScratchError, Spool};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::frame;
use cortado_protocol::part::{BlockRequest, Piece, Wanted};
use futures_util::{StreamExt, TryStreamExt, stream};

use crate::error::Error;
use crate::local::scratch::TemporaryFiles;
use crate::port::Port;

/// Most bytes of a block that a request can store.
pub(crate) const PUT_BYTES: usize = cortado_protocol::limits::HEAD_BYTES - 1_024;
/// Blocks that are stored at the same time.
const AT_ONCE: usize = 4;
/// Fetched blocks beyond these bytes go to a temporary file.
const MEMORY_BYTES: u64 = 8 << 20;
/// Most parts that one request names.
const PARTS: usize = 256;

/// Returns once all blocks are on W disks.
pub(crate) async fn put(port: &dyn Port, slots: u8, blocks: Blocks) -> Result<(), Error> {
    let blocks = Vec::from_iter(
        blocks
            .into_iter()
            .flat_map(|(part, blocks)| blocks.into_iter().map(move |block| (part, block))),
    );
    let stored = stream::iter(blocks).map(|(part, (number, block))| async move {
        let bytes = block.read().map_err(failed)?;
        port.ask(ClientRequest::Blocks(BlockRequest::Put { part, slots, number, bytes }))
            .await
            .map(drop)
    });
    stored.buffer_unordered(AT_ONCE).try_collect().await
}

/// The blocks that a plan reads, of which this process has its `own`. `None` if they have more than so many bytes.
pub(crate) async fn fetch(
    port: &Arc<dyn Port>,
    plan: &Plan,
    own: &Blocks,
    most: u64,
    folder: &Path,
) -> Result<Option<Blocks>, Error> {
    let (mut blocks, mut wanted, mut least) = (Blocks::new(), Vec::new(), 0_u64);
    for (of, bytes) in plan.wanted_blocks() {
        least = least.saturating_add(if of.scans.iter().any(Vec::is_empty) { bytes } else { 0 });
        match own.get(&of.part) {
            Some(part) => drop(blocks.insert(of.part, part.clone())),
            None => wanted.push(of),
        }
    }
    let (scratch, spool) = (TemporaryFiles::new(folder, Some(Arc::clone(port))), Spool::default());
    let (mut fetched, mut begun) = (0, Vec::<Bytes>::new());
    while least.max(fetched) <= most && !wanted.is_empty() {
        for Piece { part, number, bytes, is_last } in
            read(&**port, &wanted[..wanted.len().min(PARTS)]).await?
        {
            let of = wanted.iter_mut().find(|of| of.part == part).ok_or_else(Error::unexpected)?;
            (of.offset, fetched) = (of.offset + bytes.len(), fetched + bytes.len() as u64);
            begun.push(bytes);
            if is_last {
                let block = Block::from(Bytes::from(std::mem::take(&mut begun).concat()));
                if fetched > MEMORY_BYTES {
                    spool.evict(&scratch, &block).map_err(failed)?;
                }
                blocks.entry(part).or_default().insert(number, block);
                of.numbers.remove(number);
                of.offset = 0;
            }
        }
        wanted.retain(|of| !of.numbers.is_empty());
    }
    Ok((least <= most && wanted.is_empty()).then_some(blocks))
}

async fn read(port: &dyn Port, wanted: &[Wanted]) -> Result<Vec<Piece>, Error> {
    let (response, tail) =
        port.ask(ClientRequest::Blocks(BlockRequest::Read(wanted.to_vec()))).await?;
    let pieces = frame::from_postcard::<Vec<Piece>>(&tail).ok();
    pieces
        .filter(|pieces| response == ClientResponse::Chunk && !pieces.is_empty())
        .ok_or_else(Error::unexpected)
}

fn failed(error: ScratchError) -> Error {
    Error::Ended(error.to_string())
}
