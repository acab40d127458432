//! Stores the blocks that this process has made, and fetches those over which it computes.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use cortado_engine::blocks::{Blocks, CachedBlocks};
use cortado_engine::{Block, Plan, Spool};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::part::{BlockRequest, Part, Piece, Wanted};
use cortado_protocol::{Coverage, JobId, frame};
use cortado_sdk::Error;
use futures_util::{StreamExt, TryStreamExt, stream};

use crate::files::scratch::TemporaryFiles;
use crate::local;
use crate::port::Port;
use crate::shared::BlockCache;

/// Most bytes of a block that a request can store.
pub(crate) const PUT_BYTES: usize = cortado_protocol::limits::HEAD_BYTES - 1_024;
/// Blocks that are stored at the same time: large ones, and small ones, which then share a sync.
const AT_ONCE: [usize; 2] = [4, 16];
/// Inline blocks that are written back at the same time.
const WRITTEN_BACK: usize = 64;
/// Fetched blocks beyond these bytes go to a temporary file.
const MEMORY_BYTES: u64 = 8 << 20;
/// Most parts that one request names.
const PARTS: usize = 256;

/// Returns once all blocks are on W disks.
pub(crate) async fn put(port: &dyn Port, slots: u8, blocks: Blocks) -> Result<(), Error> {
    let numbered =
        |(part, blocks): (JobId, BTreeMap<u64, Block>)| std::iter::repeat(part).zip(blocks);
    let blocks = Vec::from_iter(blocks.into_iter().flat_map(numbered));
    let are_small = blocks.iter().map(|(_, (_, block))| block.len()).sum::<usize>() <= PUT_BYTES;
    let stored = stream::iter(blocks).map(|(part, (number, block))| async move {
        let put = BlockRequest::Put { part, slots, number, bytes: bytes_of(&block)? };
        port.ask(ClientRequest::Blocks(put)).await.map(drop)
    });
    stored.buffer_unordered(AT_ONCE[usize::from(are_small)]).try_collect().await
}

pub(crate) fn bytes_of(block: &Block) -> Result<Bytes, Error> {
    block.read().map_err(|error| Error::ended(error.to_string()))
}

/// Returns once those of some parts that are inline are on W disks.
pub(crate) async fn write_back(port: &dyn Port, mut parts: Vec<JobId>) -> Result<(), Error> {
    parts.retain(|part| part.is_written());
    let stored = stream::iter(parts).map(|part| async move {
        port.ask(ClientRequest::Blocks(BlockRequest::WriteBack(part))).await.map(drop)
    });
    stored.buffer_unordered(WRITTEN_BACK).try_collect().await
}

/// The blocks that a plan reads, of which this process has its `own`.
pub(crate) async fn fetch(
    port: &Arc<dyn Port>,
    plan: &Plan,
    own: &Blocks,
    folder: &Path,
) -> Result<Blocks, Error> {
    let (blocks, wanted, _) = split(plan, own);
    spool(port, wanted, folder, blocks).await
}

/// All blocks of some parts.
pub(crate) async fn fetch_parts(
    port: &Arc<dyn Port>,
    parts: &[Part],
    folder: &Path,
) -> Result<Blocks, Error> {
    let wanted = parts.iter().map(|part| first(part.blocks, part)).collect();
    spool(port, wanted, folder, Blocks::new()).await
}

/// Adds the wanted blocks to some others.
async fn spool(
    port: &Arc<dyn Port>,
    wanted: Vec<Wanted>,
    folder: &Path,
    mut blocks: Blocks,
) -> Result<Blocks, Error> {
    let (scratch, spool) = (TemporaryFiles::new(folder, Some(Arc::clone(port))), Spool::default());
    let mut fetched = 0;
    let keep = |(part, number), bytes: Bytes| {
        fetched += bytes.len() as u64;
        let block = Block::from(bytes);
        if fetched > MEMORY_BYTES {
            scratch.evict(&spool, &block)?;
        }
        blocks.entry(part).or_default().insert(number, block);
        Ok(())
    };
    read_all(&**port, wanted, u64::MAX, keep).await?;
    Ok(blocks)
}

/// So many whole blocks of a part.
fn first(blocks: u64, part: &Part) -> Wanted {
    Wanted {
        part: part.id,
        slots: part.slots,
        numbers: Coverage::range(0, blocks),
        offset: 0,
        scans: vec![Vec::new()],
    }
}

/// The first block of a part.
pub(crate) async fn first_of(port: &dyn Port, part: &Part) -> Result<Bytes, Error> {
    let mut block = Bytes::new();
    read_all(port, vec![first(1, part)], u64::MAX, |_, bytes| {
        block = bytes;
        Ok(())
    })
    .await?;
    Ok(block)
}

/// Like [`fetch`], through a cache. Returns the process's own blocks, and the others. `None` if they have more than so many
/// bytes, or if the plan seems to read twice as much.
pub(crate) async fn fetch_cached(
    port: &dyn Port,
    plan: &Plan,
    own: &Blocks,
    most: u64,
    cache: &BlockCache,
) -> Result<Option<(Blocks, CachedBlocks)>, Error> {
    if plan.likely_bytes(own) / 2 > most {
        return Ok(None);
    }
    let (own, mut wanted, least) = split(plan, own);
    if least > most {
        return Ok(None);
    }
    let mut found = CachedBlocks::new();
    let cached = wanted.iter_mut().map(|want| cache.take(want, &mut found)).sum();
    let Some(left) = most.checked_sub(cached) else { return Ok(None) };
    wanted.retain(|want| !want.numbers.is_empty());
    let keep = |key, bytes| cache.add(key, bytes, &mut found).map_err(local::failed);
    Ok(read_all(port, wanted, left, keep).await?.then_some((own, found)))
}

/// The process's own blocks that a plan reads, what it wants of the nodes, and the least bytes of both.
fn split(plan: &Plan, own: &Blocks) -> (Blocks, Vec<Wanted>, u64) {
    let (mut blocks, mut wanted, mut least) = (Blocks::new(), Vec::new(), 0_u64);
    for (want, bytes) in plan.wanted_blocks() {
        least = least.saturating_add(if want.scans.iter().any(Vec::is_empty) { bytes } else { 0 });
        match own.get(&want.part) {
            Some(part) => drop(blocks.insert(want.part, part.clone())),
            None => wanted.push(want),
        }
    }
    (blocks, wanted, least)
}

/// Gives `keep` each block with its part and its number. Returns whether it has got all before `most` bytes were passed.
pub(crate) async fn read_all(
    port: &dyn Port,
    mut wanted: Vec<Wanted>,
    most: u64,
    mut keep: impl FnMut((JobId, u64), Bytes) -> Result<(), Error>,
) -> Result<bool, Error> {
    let (mut fetched, mut begun) = (0, Vec::<Bytes>::new());
    while fetched <= most && !wanted.is_empty() {
        for Piece { part, number, bytes, is_last } in
            read(port, &wanted[..wanted.len().min(PARTS)]).await?
        {
            let want =
                wanted.iter_mut().find(|want| want.part == part).ok_or_else(Error::unexpected)?;
            (want.offset, fetched) = (want.offset + bytes.len(), fetched + bytes.len() as u64);
            begun.push(bytes);
            if is_last {
                keep((part, number), std::mem::take(&mut begun).concat().into())?;
                want.numbers.remove(number);
                want.offset = 0;
            }
        }
        wanted.retain(|want| !want.numbers.is_empty());
    }
    Ok(wanted.is_empty())
}

async fn read(port: &dyn Port, wanted: &[Wanted]) -> Result<Vec<Piece>, Error> {
    let (response, tail) =
        port.ask(ClientRequest::Blocks(BlockRequest::Read(wanted.to_vec()))).await?;
    let pieces = frame::from_postcard::<Vec<Piece>>(&tail).ok();
    pieces
        .filter(|pieces| response == ClientResponse::Chunk && !pieces.is_empty())
        .ok_or_else(Error::unexpected)
}
