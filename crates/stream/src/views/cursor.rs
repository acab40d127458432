//! A position in a run, which only moves forward.

use std::ops::Range;

use bytes::Bytes;
use cortado_protocol::Edge;

use super::run::{Reading, Run};
use super::segment::{Block, Record, TreeError, blocks_of};

/// See the module's description. It reads nothing before the first [`Cursor::seek`].
pub(super) struct Cursor<'c> {
    pub(super) run: &'c Run,
    reading: Reading<'c>,
    entries: Vec<(Edge, u64)>,
    /// The first key of each segment that a search has read.
    firsts: Vec<Option<Vec<u8>>>,
    next_segment: usize,
    /// The rest of the current segment.
    blocks: std::vec::IntoIter<Block>,
    /// The records of the current block.
    records: Vec<u8>,
    current: Option<Current>,
}

/// A record of the current block.
struct Current {
    key: Range<usize>,
    pane: i64,
    stamp: u64,
    state: Range<usize>,
}

impl<'c> Cursor<'c> {
    pub(super) fn new(run: &'c Run, reading: Reading<'c>) -> Self {
        let entries = run
            .logged
            .iter()
            .flat_map(|(edge, numbers)| numbers.iter().map(|number| (*edge, number)));
        let entries: Vec<_> = entries.collect();
        let firsts = vec![None; entries.len() + run.resident.len()];
        let (next_segment, blocks, records, current) = Default::default();
        Self { run, reading, entries, firsts, next_segment, blocks, records, current }
    }

    /// The current key; `None` at the end.
    pub(super) fn key(&self) -> Option<&[u8]> {
        self.current.as_ref().map(|current| &self.records[current.key.clone()])
    }

    /// The current record. One of a void pane has no state, and counts as changed.
    pub(super) fn record(&self) -> Option<Record<'_>> {
        let (Current { pane, stamp, state, .. }, key) = (self.current.as_ref()?, self.key()?);
        Some(match self.run.voids.iter().rfind(|void| void.panes.contains(pane)) {
            Some(void) => Record { key, pane: *pane, stamp: void.stamp, state: &[] },
            None => Record { key, pane: *pane, stamp: *stamp, state: &self.records[state.clone()] },
        })
    }

    /// Moves to the next record.
    pub(super) fn advance(&mut self) -> Result<(), TreeError> {
        self.step_towards(&[])
    }

    /// Moves to the first record whose key is not below `target`.
    pub(super) fn seek(&mut self, target: &[u8]) -> Result<(), TreeError> {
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
    fn step_towards(&mut self, target: &[u8]) -> Result<(), TreeError> {
        if let Some(next) =
            self.current.take().map(|last| last.state.end).filter(|next| *next < self.records.len())
        {
            return self.read_record(next);
        }
        if self.blocks.len() == 0 && self.next_segment < self.firsts.len() {
            let segment = self.find_segment(target)?;
            (self.blocks, self.next_segment) =
                (blocks_of(&self.load(segment)?)?.into_iter(), segment + 1);
        }
        let below = self.blocks.as_slice().partition_point(|block| *block.first < *target);
        let Some(block) = self.blocks.nth(below.saturating_sub(1)) else { return Ok(()) };
        self.records = block.records.bytes()?;
        self.read_record(0)
    }

    fn read_record(&mut self, start: usize) -> Result<(), TreeError> {
        let before = |rest: &[u8], part: &[u8]| {
            self.records.len() - rest.len() - part.len()..self.records.len() - rest.len()
        };
        let (key, rest) = postcard::take_from_bytes(&self.records[start..])?;
        let key = before(rest, key);
        let ((pane, stamp, state), rest) = postcard::take_from_bytes(rest)?;
        self.current = Some(Current { key, pane, stamp, state: before(rest, state) });
        Ok(())
    }

    /// The last of the remaining segments that begins below `target`, or else the first one.
    fn find_segment(&mut self, target: &[u8]) -> Result<usize, TreeError> {
        let (mut low, mut high) = (self.next_segment, self.firsts.len());
        while high - low > 1 && !target.is_empty() {
            let middle = low.midpoint(high);
            if self.firsts[middle].is_none() {
                self.firsts[middle] = Some(blocks_of(&self.load(middle)?)?[0].first.to_vec());
            }
            if self.firsts[middle].as_deref() < Some(target) { low = middle } else { high = middle }
        }
        Ok(low)
    }

    fn load(&self, segment: usize) -> Result<Bytes, TreeError> {
        match self.entries.get(segment) {
            Some((edge, number)) => (self.reading.load)(*edge, *number),
            None => self.run.resident.get(segment).cloned().ok_or(TreeError::Malformed),
        }
    }
}
