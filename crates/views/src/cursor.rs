//! A position in a run, which only moves forward.

use bytes::Bytes;
use cortado_protocol::Slot;

use crate::block::{BlockReader, Record, Single};
use crate::error::TreeError;
use crate::run::{Address, Reading, Run};
use crate::segment::{Block, blocks_of};
use crate::shard::KeySet;

/// Reads a shard's records of one run in order. It reads nothing before the first [`Cursor::seek`].
pub(crate) struct Cursor<'c> {
    pub(crate) run: &'c Run,
    reading: Reading<'c>,
    shard: Slot,
    addresses: Vec<Address>,
    next_segment: usize,
    /// The rest of the current segment.
    blocks: std::vec::IntoIter<Block>,
    current: Option<BlockReader>,
    /// The number of blocks that it has decompressed.
    pub(crate) opened: usize,
}

impl<'c> Cursor<'c> {
    pub(crate) fn new(run: &'c Run, shard: Slot, reading: Reading<'c>) -> Self {
        let stripes = run.stripes.iter().filter(|stripe| stripe.shards.contains(shard));
        let addresses = stripes.map(|stripe| stripe.address).collect();
        let (next_segment, blocks, current) = Default::default();
        Self { run, reading, shard, addresses, next_segment, blocks, current, opened: 0 }
    }

    /// The current key; `None` at the end.
    #[inline]
    pub(crate) fn key(&self) -> Option<&[u8]> {
        self.current.as_ref().map(BlockReader::key)
    }

    /// The current record. One of a void pane has no state, and counts as changed.
    #[inline]
    pub(crate) fn record(&self) -> Option<Record<'_>> {
        let record = self.current.as_ref()?.record();
        Some(if self.run.voids.is_empty() { record } else { self.unless_void(record) })
    }

    fn unless_void<'r>(&self, record: Record<'r>) -> Record<'r> {
        let hash = || self.reading.view.first_key().hash_of(record.key);
        let has_key = |keys: &KeySet| hash().is_some_and(|hash| keys.contains(&hash));
        let void = self.run.voids.iter().rfind(|void| {
            void.panes.contains(&record.pane) && void.keys.as_ref().is_none_or(has_key)
        });
        void.map_or(record, |void| Record { stamp: void.stamp, state: &[], ..record })
    }

    /// Moves to the next record.
    #[inline]
    pub(crate) fn advance(&mut self) -> Result<(), TreeError> {
        self.step_towards(&[])
    }

    /// See [`BlockReader::offer_singles`]. A run with voids or digests offers nothing.
    #[inline]
    pub(crate) fn offer_singles(
        &mut self,
        take: impl FnMut(Single<'_>) -> bool,
    ) -> Result<bool, TreeError> {
        let is_plain = self.run.voids.is_empty() && !self.run.has_digests();
        let current = self.current.as_mut().filter(|_| is_plain);
        current.map_or(Ok(false), |current| current.offer_singles(take))
    }

    /// Moves to the first record whose key is not below `target`.
    pub(crate) fn seek(&mut self, target: &[u8]) -> Result<(), TreeError> {
        if self.blocks.as_slice().first().is_some_and(|next| *next.first < *target) {
            self.current = None;
        }
        while self.key().is_none_or(|key| key < target) {
            self.step_towards(target)?;
            if self.current.is_none() {
                break;
            }
        }
        Ok(())
    }

    /// Moves to the next record of the block, or to the next block that may have `target` or a greater key.
    #[inline]
    fn step_towards(&mut self, target: &[u8]) -> Result<(), TreeError> {
        if let Some(current) = &mut self.current
            && current.advance()?
        {
            return Ok(());
        }
        self.open_towards(target)
    }

    #[inline(never)]
    fn open_towards(&mut self, target: &[u8]) -> Result<(), TreeError> {
        if self.blocks.len() == 0 && self.next_segment < self.segments() {
            let segment = self.find_segment(target)?;
            (self.blocks, self.next_segment) =
                (blocks_of(&self.load(segment)?)?.into_iter(), segment + 1);
        }
        let below = self.blocks.as_slice().partition_point(|block| *block.first < *target);
        let block = self.blocks.nth(below.saturating_sub(1));
        self.opened += usize::from(block.is_some());
        self.current = block.map(|block| BlockReader::open(&block.records)).transpose()?;
        Ok(())
    }

    /// The last of the remaining segments that begins below `target`, or else the first one.
    fn find_segment(&self, target: &[u8]) -> Result<usize, TreeError> {
        let (mut low, mut high) = (self.next_segment, self.segments());
        while high - low > 1 && !target.is_empty() {
            let middle = low.midpoint(high);
            let first = || self.first_key(middle);
            let is_below = match self.addresses[middle] {
                Address::Log(edge, number) => {
                    self.reading.fences.is_below((edge, number, self.shard), target, first)?
                }
                Address::Memory(_) => *first()? < *target,
            };
            if is_below { low = middle } else { high = middle }
        }
        Ok(low)
    }

    /// The key with which a segment of the run begins.
    pub(crate) fn first_key(&self, segment: usize) -> Result<Bytes, TreeError> {
        Ok(blocks_of(&self.load(segment)?)?.swap_remove(0).first)
    }

    pub(crate) fn segments(&self) -> usize {
        self.addresses.len()
    }

    fn load(&self, segment: usize) -> Result<Bytes, TreeError> {
        (self.reading.load)(self.addresses[segment], self.shard)
    }
}
