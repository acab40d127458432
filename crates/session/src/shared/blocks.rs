//! The blocks that small statements have read. Of a block that none of them needed, only the head is here.

use std::sync::Arc;

use bytes::Bytes;
use cortado_engine::blocks::{Blocks, CachedBlocks};
use cortado_engine::{Block, CachedBlock, FinalError};
use cortado_protocol::JobId;
use cortado_protocol::part::Wanted;

use super::weighed::Weighed;

/// Most bytes of a new block that is kept before anybody reads it.
const SMALL_BYTES: usize = 32 << 10;

/// Blocks by their parts and numbers. They are immutable, so no entry can be out of date.
pub(crate) struct BlockCache(Weighed<(JobId, u64), Arc<CachedBlock>>);

impl BlockCache {
    /// A cache that takes about so many bytes.
    pub(crate) fn within(bytes: usize) -> Self {
        Self(Weighed::within(bytes))
    }

    /// Moves the blocks that are here from `wanted` to `found`. Returns how many of their bytes the scans read.
    pub(crate) fn take(&self, wanted: &mut Wanted, found: &mut CachedBlocks) -> u64 {
        let (mut bytes, found) = (0, found.entry(wanted.part).or_default());
        for number in wanted.numbers.iter() {
            let Some(block) = self.0.get(&(wanted.part, number)) else { continue };
            let is_read = wanted.scans.iter().any(|spans| block.overlaps(spans));
            if block.is_whole() || !is_read {
                bytes += if is_read { block.whole_bytes() as u64 } else { 0 };
                found.push((number, block));
            }
        }
        found.iter().for_each(|(number, _)| wanted.numbers.remove(*number));
        bytes
    }

    pub(crate) fn get(&self, key: (JobId, u64)) -> Option<Arc<CachedBlock>> {
        self.0.get(&key)
    }

    /// Takes a block or its head.
    pub(crate) fn open(
        &self,
        key: (JobId, u64),
        bytes: Bytes,
    ) -> Result<Arc<CachedBlock>, FinalError> {
        let block = Arc::new(CachedBlock::open(bytes)?);
        self.0.insert(key, Arc::clone(&block), block.memory());
        Ok(block)
    }

    /// Takes the small ones among some new parts, since the next statements are likely to read them.
    pub(crate) fn keep_small(&self, new: &Blocks) {
        let is_new = |part: JobId| self.get((part, 0)).is_none();
        for (part, blocks) in new.iter().filter(|(part, all)| all.len() == 1 && is_new(**part)) {
            if let Some(Ok(bytes)) =
                blocks.get(&0).filter(|block| block.len() <= SMALL_BYTES).map(Block::read)
            {
                // A damaged one fails where it is read.
                let _ = self.open((*part, 0), bytes);
            }
        }
    }

    /// Drops a block that nobody reads again.
    pub(crate) fn forget(&self, key: (JobId, u64)) {
        self.0.remove(&key);
    }

    /// Takes a block or its head from a node, and adds it to `found`.
    ///
    /// # Errors
    /// If it is damaged.
    pub(crate) fn add(
        &self,
        (part, number): (JobId, u64),
        bytes: Bytes,
        found: &mut CachedBlocks,
    ) -> Result<(), FinalError> {
        let block = self.open((part, number), bytes)?;
        let found = found.entry(part).or_default();
        found.insert(found.partition_point(|(other, _)| *other < number), (number, block));
        Ok(())
    }
}
