//! The ids of a slot's parts: finds the parts that may have an id.
//!
//! Each block stores a *key* of four bytes for each of its ids. A segment has the keys of some parts, sorted, so it is
//! made without reading an event: for new parts, for a merge, and at a node that takes the slot over. Segments
//! merge like the digits of a binary counter, so a search asks logarithmically many, and one for each [`FULL`] ids.
//!
//! - A part is in at most one segment, with all its keys.
//! - A segment that is cold, damaged or can't be written is dropped, and changes no answer.

use std::collections::BTreeSet;
use std::time::Duration;

use cortado_engine::{FinalError, Scratch, ScratchError};
use cortado_protocol::Edge;

use super::filter::{Filter, shrink};
use super::id_hash::IdHash;
use super::run::{Record, Run, with_id};
use crate::delta::block::short_key;

/// Most keys that stay in memory.
const IN_MEMORY: usize = 16 << 10;
/// A segment takes no more parts once it has so many keys. That bounds the pause of a merge.
const FULL: usize = 1 << 20;

/// Reads the keys that a part has in the slot.
type ReadKeys<'r> = &'r dyn Fn(Edge) -> Result<Vec<u32>, FinalError>;

/// A key in the high half, and the number of its part in the segment.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Entry(u64);

impl Entry {
    fn new(key: u32, part: usize) -> Self {
        Self(u64::from(key) << u32::BITS | part as u64)
    }

    fn part(self) -> usize {
        self.0 as u32 as usize
    }
}

impl Record for Entry {
    const BYTES: usize = size_of::<u64>();

    /// It depends only on the key. The finaliser of SplitMix64 spreads that over the bits of a filter.
    fn id(&self) -> IdHash {
        let high = self.0 >> u32::BITS << u32::BITS;
        let low = (high ^ high >> 30).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let low = (low ^ low >> 27).wrapping_mul(0x94D0_49BB_1331_11EB);
        IdHash { high, low: low ^ low >> 31 }
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.0.to_le_bytes());
    }

    fn decode(bytes: &[u8]) -> Self {
        Self(u64::from_le_bytes(bytes.as_chunks().0[0]))
    }
}

enum Entries {
    Memory(Vec<Entry>),
    Disk(Run<Entry>, Filter),
}

/// The keys of some parts.
struct Segment {
    entries: Entries,
    parts: Vec<Edge>,
    /// When a fold last needed one of the parts.
    used: Duration,
}

impl Segment {
    fn len(&self) -> usize {
        match &self.entries {
            Entries::Memory(all) => all.len(),
            Entries::Disk(run, _) => run.len(),
        }
    }

    fn len_in_memory(&self) -> usize {
        if let Entries::Memory(all) = &self.entries { all.len() } else { 0 }
    }

    fn bytes(&self) -> usize {
        // The index lists the parts, too.
        3 * size_of_val(&self.parts[..])
            + match &self.entries {
                Entries::Memory(all) => size_of_val(&all[..]),
                Entries::Disk(run, filter) => run.bytes() + filter.bytes(),
            }
    }

    /// Adds the parts that have one of some sorted keys.
    fn find(&self, keys: &[IdHash], found: &mut BTreeSet<Edge>) -> Result<(), ScratchError> {
        let mut note = |entry: Entry| _ = found.insert(self.parts[entry.part()]);
        match &self.entries {
            Entries::Memory(all) => keys.iter().flat_map(|key| with_id(all, *key)).for_each(note),
            Entries::Disk(run, filter) => {
                run.find(keys.iter().copied().filter(|key| filter.may_have(*key)), &mut note)?;
            }
        }
        Ok(())
    }

    fn move_to_disk(&mut self, scratch: &dyn Scratch) -> Result<(), ScratchError> {
        if let Entries::Memory(all) = &self.entries {
            let mut filter = Filter::for_ids(all.len());
            all.iter().for_each(|entry| filter.insert(entry.id()));
            self.entries = Entries::Disk(Run::write(scratch, all.iter().copied().map(Ok))?, filter);
        }
        Ok(())
    }
}

/// The keys of one slot's parts, as far as they are cached.
#[derive(Default)]
pub(crate) struct PartIndex {
    segments: Vec<Segment>,
    /// The parts of these.
    parts: BTreeSet<Edge>,
    /// When the last fold began, and the bytes of memory that it allowed.
    used: Duration,
    memory: usize,
    /// Why a segment was lost.
    pub(super) error: Option<ScratchError>,
}

impl PartIndex {
    /// A fold begins that needs these parts.
    pub(super) fn begin(&mut self, near: &BTreeSet<Edge>, now: Duration, memory: usize) {
        (self.used, self.memory) = (now, memory);
        let is_needed =
            |segment: &&mut Segment| segment.parts.iter().any(|part| near.contains(part));
        self.segments.iter_mut().filter(is_needed).for_each(|segment| segment.used = now);
        self.shrink();
    }

    /// Drops the segments that no fold has needed since this time.
    pub(super) fn drop_cold(&mut self, since: Duration) {
        self.remove(|segment| segment.used < since);
    }

    /// Those of the fold's parts that may have one of some sorted ids: all that have one, and seldom another. It reads
    /// the keys that it lacks, and sorts them in about `memory` bytes.
    pub(crate) fn find(
        &mut self,
        ids: &[IdHash],
        (near, read): (&BTreeSet<Edge>, ReadKeys<'_>),
        (scratch, memory): (&dyn Scratch, usize),
    ) -> Result<BTreeSet<Edge>, FinalError> {
        let mut found = BTreeSet::new();
        if ids.is_empty() || near.is_empty() {
            return Ok(found);
        }
        let keys = Vec::from_iter(ids.iter().map(|id| Entry::new(short_key(id.high), 0).id()));
        let (now, mut lost) = (self.used, None);
        self.remove(|segment| {
            segment.used == now
                && segment.find(&keys, &mut found).map_err(|error| lost = Some(error)).is_err()
        });
        // A list that grows may have room for twice its entries.
        let most = FULL.min(memory / 2 / Entry::BYTES);
        let mut lacking = Vec::from_iter(near.difference(&self.parts).copied());
        while !lacking.is_empty() {
            let segment = self.gather(&mut lacking, (near, read), most)?;
            segment.find(&keys, &mut found)?;
            lost = self.insert(segment, scratch).err().or(lost);
        }
        self.error = lost.or(self.error.take());
        found.retain(|part| near.contains(part));
        Ok(found)
    }

    /// Estimated bytes of memory that it takes.
    pub(super) fn bytes(&self) -> usize {
        self.segments.iter().map(Segment::bytes).sum()
    }

    /// Sorts the keys of some lacking parts, and of the segments that are no larger than these together.
    fn gather(
        &mut self,
        lacking: &mut Vec<Edge>,
        (near, read): (&BTreeSet<Edge>, ReadKeys<'_>),
        most: usize,
    ) -> Result<Segment, FinalError> {
        let (mut entries, mut parts) = (Vec::new(), Vec::new());
        while let Some(part) = lacking.pop() {
            entries.extend(read(part)?.into_iter().map(|key| Entry::new(key, parts.len())));
            parts.push(part);
            if entries.len() >= most {
                break;
            }
            if lacking.is_empty() {
                // A cold segment is about to go, and the fold can't read its parts.
                let (now, fitting) = (self.used, entries.len().min(most - entries.len()));
                *lacking = self.remove(|segment| segment.used == now && segment.len() <= fitting);
                lacking.retain(|part| near.contains(part));
            }
        }
        entries.sort_unstable();
        entries.shrink_to_fit();
        Ok(Segment { entries: Entries::Memory(entries), parts, used: self.used })
    }

    fn insert(&mut self, mut segment: Segment, scratch: &dyn Scratch) -> Result<(), ScratchError> {
        let held: usize = self.segments.iter().map(Segment::len_in_memory).sum();
        if segment.len() > IN_MEMORY.min(self.memory / 4 / Entry::BYTES).saturating_sub(held) {
            segment.move_to_disk(scratch)?;
        }
        debug_assert!(segment.parts.iter().all(|part| !self.parts.contains(part)));
        self.parts.extend(&segment.parts);
        self.segments.push(segment);
        self.shrink();
        Ok(())
    }

    /// Drops some segments, and returns their parts.
    fn remove(&mut self, which: impl FnMut(&mut Segment) -> bool) -> Vec<Edge> {
        let parts = Vec::from_iter(self.segments.extract_if(.., which).flat_map(|of| of.parts));
        parts.iter().for_each(|part| _ = self.parts.remove(part));
        parts
    }

    fn shrink(&mut self) {
        let excess = self.bytes().saturating_sub(self.memory);
        let filters = self.segments.iter_mut().filter_map(|segment| match &mut segment.entries {
            Entries::Memory(_) => None,
            Entries::Disk(_, filter) => Some((segment.used, filter)),
        });
        shrink(filters, excess);
    }
}

#[cfg(test)]
mod tests;
