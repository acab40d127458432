//! A position in a run, which only moves forward.

use std::sync::Arc;

use bytes::Bytes;
use cortado_protocol::Slot;

use crate::address::Address;
use crate::block::{BlockReader, OpenBlock, Record, Single};
use crate::cache::Place;
use crate::error::TreeError;
use crate::run::{Reading, Run};
use crate::segment::{Block, blocks_of};
use crate::shard::KeySet;

/// A smaller block in memory is opened as soon as the cache could find it.
const CACHED_BYTES: usize = 256;

/// Reads a shard's records of one run in order. It reads nothing before the first [`Cursor::seek`].
pub(crate) struct Cursor<'c> {
    pub(crate) run: &'c Run,
    reading: Reading<'c>,
    shard: Slot,
    addresses: Vec<Address>,
    next_segment: usize,
    segment: Option<Segment>,
    current: Option<BlockReader>,
    /// The number of blocks that it has entered.
    pub(crate) opened: usize,
}

/// The segment that a cursor is in.
struct Segment {
    place: Place,
    /// The first key of each block.
    firsts: Arc<[Bytes]>,
    /// Empty while the cache has all that is needed.
    blocks: Vec<Block>,
    /// The first block that the cursor has not entered or passed.
    next: usize,
}

impl Segment {
    fn new(place: Place, reading: Reading<'_>) -> Result<Self, TreeError> {
        let is_logged = matches!(place.0, Address::Log(..));
        if is_logged && let Some(firsts) = reading.cache.firsts(place) {
            return Ok(Self { place, firsts, blocks: Vec::new(), next: 0 });
        }
        let blocks = blocks_of(&(reading.load)(place.0, place.1)?)?;
        let firsts = Arc::from_iter(blocks.iter().map(|block| block.first.clone()));
        if is_logged {
            reading.cache.keep_firsts(place, &firsts);
        }
        Ok(Self { place, firsts, blocks, next: 0 })
    }

    /// The first keys of the blocks that lie ahead.
    fn rest(&self) -> &[Bytes] {
        &self.firsts[self.next..]
    }

    /// The last of these blocks that begins below `target`, or else the first one. Only a search fills the cache, so that no
    /// scan or merge empties it.
    fn open_towards(
        &mut self,
        target: &[u8],
        reading: Reading<'_>,
    ) -> Result<Arc<OpenBlock>, TreeError> {
        let below = self.rest().partition_point(|first| **first < *target);
        let (number, place) = (self.next + below.saturating_sub(1), self.place);
        self.next = number + 1;
        let is_cached = matches!(place.0, Address::Log(..))
            || self.blocks[number].records.0.len() >= CACHED_BYTES;
        if is_cached && let Some(open) = reading.cache.block(place, number) {
            return Ok(open);
        }
        if self.blocks.is_empty() {
            self.blocks = blocks_of(&(reading.load)(place.0, place.1)?)?;
        }
        let open = OpenBlock::new(&self.blocks.get(number).ok_or(TreeError::Malformed)?.records)?;
        if !is_cached || target.is_empty() {
            return Ok(open.into());
        }
        let open = Arc::new(open.with_restarts()?);
        reading.cache.keep_block(place, number, Arc::clone(&open));
        Ok(open)
    }
}

impl<'c> Cursor<'c> {
    pub(crate) fn new(run: &'c Run, shard: Slot, reading: Reading<'c>) -> Self {
        let stripes = run.stripes.iter().filter(|stripe| stripe.shards.contains(shard));
        let addresses = stripes.map(|stripe| stripe.address).collect();
        let (next_segment, segment, current) = Default::default();
        Self { run, reading, shard, addresses, next_segment, segment, current, opened: 0 }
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
        if self.later_blocks().first().is_some_and(|next| **next < *target) {
            self.current = None;
        }
        self.current.iter_mut().for_each(|current| current.skip_towards(target));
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
        self.current = None;
        if self.later_blocks().is_empty() && self.next_segment < self.segments() {
            let number = self.find_segment(target)?;
            (self.segment, self.next_segment) = (Some(self.segment(number)?), number + 1);
        }
        if let Some(segment) = self.segment.as_mut().filter(|segment| !segment.rest().is_empty()) {
            let block = segment.open_towards(target, self.reading)?;
            self.current.insert(BlockReader::new(block)?).skip_towards(target);
            self.opened += 1;
        }
        Ok(())
    }

    /// The first keys of the rest of the current segment.
    fn later_blocks(&self) -> &[Bytes] {
        self.segment.as_ref().map_or(&[], Segment::rest)
    }

    /// The last of the remaining segments that begins below `target`, or else the first one.
    fn find_segment(&self, target: &[u8]) -> Result<usize, TreeError> {
        let (mut low, mut high) = (self.next_segment, self.segments());
        while high - low > 1 && !target.is_empty() {
            let middle = low.midpoint(high);
            if *self.first_key(middle)? < *target { low = middle } else { high = middle }
        }
        Ok(low)
    }

    /// The key with which a segment of the run begins.
    pub(crate) fn first_key(&self, segment: usize) -> Result<Bytes, TreeError> {
        Ok(self.segment(segment)?.firsts[0].clone())
    }

    pub(crate) fn segments(&self) -> usize {
        self.addresses.len()
    }

    fn segment(&self, number: usize) -> Result<Segment, TreeError> {
        Segment::new((self.addresses[number], self.shard), self.reading)
    }
}
