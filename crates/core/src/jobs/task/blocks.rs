//! Reads blocks for a session that computes a statement itself, and entries for a backup.

use bytes::Bytes;
use cortado_engine::blocks::{StoredBatch, in_memory};
use cortado_protocol::backup::Fragment;
use cortado_protocol::limits::CLIENT_FRAME_BYTES;
use cortado_protocol::part::{Piece, Wanted};
use cortado_protocol::{SlotSet, frame};

use crate::storage::excerpt::home_of;
use crate::storage::reading::{Records, Stop, for_each, read_entry};
use crate::storage::record::Located;

/// An answer ends with the block that exceeds these bytes. A piece has at most twice as many.
const ANSWER_BYTES: usize = 1 << 20;

/// A request, and those of its blocks that this node has.
#[derive(Debug)]
pub struct BlockReading {
    /// The key of the only owner whose blocks may be read.
    pub(crate) owner: Option<u64>,
    pub(crate) wanted: Vec<Wanted>,
    /// Each with the place of its part in `wanted`.
    pub(crate) blocks: Vec<(usize, FoundBlock)>,
}

/// Where this node has a block.
#[derive(Debug)]
pub(crate) enum FoundBlock {
    Logged(Located),
    Inline(Bytes),
}

impl FoundBlock {
    /// Its number in its part.
    pub(crate) const fn number(&self) -> u64 {
        match self {
            Self::Logged((key, ..)) => key.number,
            Self::Inline(_) => 0,
        }
    }
}

impl BlockReading {
    /// Whether it reads a single block, and no disk.
    pub(super) fn is_tiny(&self) -> bool {
        matches!(self.blocks[..], [(_, FoundBlock::Inline(_))])
    }

    pub(super) fn run(&self, records: &dyn Records) -> Result<Bytes, Stop> {
        let (mut pieces, mut bytes) = (Vec::new(), 0);
        for (at, found) in &self.blocks {
            let wanted = &self.wanted[*at];
            let block = match found {
                FoundBlock::Logged(located) => skipped_head(wanted, located, records)
                    .map_or_else(|| whole(located, records), Ok)?,
                FoundBlock::Inline(bytes) => bytes.clone(),
            };
            let owner = || StoredBatch::open(&in_memory(&block)).ok().map(|batch| batch.owner);
            if self.owner.is_some() && self.owner != owner() {
                return Err(Stop::Failed("the table belongs to another client".to_owned()));
            }
            let start = if pieces.is_empty() { wanted.offset.min(block.len()) } else { 0 };
            let end = block.len().min(start + 2 * ANSWER_BYTES);
            if end < block.len() && !pieces.is_empty() {
                break;
            }
            pieces.push(Piece {
                part: wanted.part,
                number: found.number(),
                bytes: block.slice(start..end),
                is_last: end == block.len(),
            });
            bytes += end - start;
            if bytes >= ANSWER_BYTES {
                break;
            }
        }
        Ok(frame::to_postcard(&pieces))
    }
}

/// The head of a block that no scan needs.
fn skipped_head(wanted: &Wanted, located: &Located, records: &dyn Records) -> Option<Bytes> {
    if wanted.scans.iter().any(Vec::is_empty) {
        return None;
    }
    let parts = home_of(located, records)?;
    let batch = StoredBatch::open(&parts)
        .ok()
        .filter(|batch| !wanted.scans.iter().any(|spans| batch.overlaps(spans)))?;
    parts(0..batch.head_len()?)
}

fn whole(located: &Located, records: &dyn Records) -> Result<Bytes, Stop> {
    let block =
        read_entry(located, records).and_then(|entry| entry.delta(located.2.iter().next()?));
    block.ok_or_else(|| Stop::Unreadable(vec![*located]))
}

/// A fragment of the list of some entries. The vacant ones of `all` wanted slots get empty deltas.
pub(super) fn export(
    wanted: &[Located],
    all: SlotSet,
    offset: usize,
    records: &dyn Records,
) -> Result<Bytes, Stop> {
    let (mut entries, mut last) = (Vec::new(), None);
    for_each(wanted, records, |mut entry, slots| {
        let (vacant, key) = (std::mem::take(&mut entry.head.vacant), entry.head.key);
        let empty = if last.replace(key) == Some(key) { SlotSet::EMPTY } else { vacant.and(all) };
        entry.head.slots = entry.head.slots.or(empty);
        entries.push(entry.encode_slots(slots.or(empty)));
        Ok(())
    })?;
    Ok(frame::to_postcard(&Fragment::of(
        &frame::to_postcard(&entries),
        offset,
        CLIENT_FRAME_BYTES - 1_024,
    )))
}
