//! The ids of a slot's batches: a size-tiered log-structured merge tree of their sightings.
//!
//! It is a cache. Each segment knows its batches, so the index can drop one that is cold, damaged or can't be
//! written. The next fold that needs these batches reads them from the log again.

use std::sync::Arc;
use std::time::Duration;

use cortado_engine::{Scratch, ScratchError};
use cortado_protocol::view::BatchSet;

use super::filter::{Filter, shrink};
use super::id_hash::IdHash;
use super::run::{Run, merged, with_id};
use super::sighting::Sighting;
use crate::batch_set::{contains, extend, intersects, minus};

/// Most sightings that stay in memory.
const RECENT: usize = 16 << 10;
/// So many new sightings are kept apart, so that a small fold or search does not sort all recent ones.
const UNMERGED: usize = 128;
/// So many segments of a similar size are merged.
const FAN_IN: usize = 8;
/// Segments of so many sightings are not merged. That bounds the pause of a merge, and the old ids that stay.
const FULL: usize = 256 << 10;
/// About the bytes of an edge in a set of batches.
const EDGE_BYTES: usize = 96;

/// The sightings of some batches, on disk.
struct Segment {
    run: Run<Sighting>,
    filter: Filter,
    batches: BatchSet,
    /// When a fold last needed one of the batches.
    used: Duration,
}

impl Segment {
    fn tier(&self) -> u32 {
        self.run.len().max(1).ilog(FAN_IN)
    }
}

/// The sightings of one slot by id, as far as they are cached.
#[derive(Default)]
pub(crate) struct BatchIndex {
    /// The newest sightings and their batches.
    recent: Vec<Sighting>,
    recent_batches: BatchSet,
    /// So many of these sightings are sorted. The others are sorted among themselves before each use.
    merged: usize,
    /// The recent batches that no fold has needed since `aged`.
    unneeded: BatchSet,
    aged: Duration,
    segments: Vec<Segment>,
    /// The batches of both.
    pub(crate) batches: BatchSet,
    /// When the last fold began, and the bytes of memory that it allowed.
    pub(super) used: Duration,
    memory: usize,
    /// All batches of a stream without a horizon. No segment of it gets cold, so new ones leave others out.
    pub(super) live: Option<Arc<BatchSet>>,
    /// Why a segment was lost.
    pub(super) error: Option<ScratchError>,
}

impl BatchIndex {
    /// A fold begins that needs these batches.
    pub(super) fn begin(&mut self, near: &BatchSet, now: Duration, memory: usize) {
        (self.used, self.memory) = (now, memory);
        self.unneeded = minus(&self.unneeded, near);
        let needed = self.segments.iter_mut().filter(|segment| intersects(&segment.batches, near));
        needed.for_each(|segment| segment.used = now);
        self.shrink();
    }

    /// Drops the sightings that no fold has needed since this time.
    pub(super) fn drop_cold(&mut self, since: Duration) {
        if self.aged < since {
            self.recent.retain(|sighting| !contains(&self.unneeded, sighting.batch()));
            self.merged = 0;
            self.recent_batches = minus(&self.recent_batches, &self.unneeded);
            (self.unneeded, self.aged) = (self.recent_batches.clone(), self.used);
            self.recount();
        }

        if self.segments.extract_if(.., |segment| segment.used < since).count() > 0 {
            self.recount();
        }
    }

    /// Visits the sightings of some sorted ids: all those in the batches that the fold needs and that the index has
    /// afterwards, and maybe others.
    pub(super) fn find(&mut self, ids: &[IdHash], visit: &mut dyn FnMut(Sighting)) {
        if self.recent.len() > self.merged + UNMERGED {
            self.recent.sort();
            self.merged = self.recent.len();
        }
        let (older, newer) = self.recent.split_at_mut(self.merged);
        newer.sort();
        for sorted in [older, newer] {
            ids.iter().flat_map(|id| with_id(sorted, *id)).for_each(&mut *visit);
        }
        let mut lost = None;
        self.segments.retain(|Segment { run, filter, used, .. }| {
            let passing = ids.iter().copied().filter(|id| filter.may_have(*id));
            *used != self.used
                || run.find(passing, visit).map_err(|error| lost = Some(error)).is_ok()
        });
        if let Some(error) = lost {
            self.lose(error);
        }
    }

    /// Adds all sightings of some batches that it lacks.
    pub(crate) fn insert(
        &mut self,
        batches: &BatchSet,
        sightings: impl Iterator<Item = Sighting>,
        scratch: &dyn Scratch,
    ) {
        extend(&mut self.batches, batches);
        extend(&mut self.recent_batches, batches);
        self.recent.extend(sightings);
        let most = RECENT.min(self.memory / 4 / size_of::<Sighting>());
        if self.recent.len() + self.recent_batches.len() > most {
            if let Err(error) = self.flush(scratch) {
                self.error = Some(error);
            }
            self.recount();
            self.shrink();
        }
    }

    /// Estimated bytes of memory that it takes.
    pub(super) fn bytes(&self) -> usize {
        let of_segment = |segment: &Segment| {
            segment.run.bytes() + segment.filter.bytes() + 2 * EDGE_BYTES * segment.batches.len()
        };
        self.recent.capacity() * size_of::<Sighting>()
            + self.segments.iter().map(of_segment).sum::<usize>()
    }

    /// Moves the newest sightings to disk, and merges each tier that is full then.
    fn flush(&mut self, scratch: &dyn Scratch) -> Result<(), ScratchError> {
        let (mut recent, batches) =
            (std::mem::take(&mut self.recent), std::mem::take(&mut self.recent_batches));
        self.merged = 0;
        recent.sort();
        let mut new = self.segment(batches, recent.len(), recent.into_iter().map(Ok), scratch)?;
        loop {
            // A cold segment is about to go, and a merge would keep its ids.
            let (tier, now) = (new.tier(), self.used);
            let is_peer = |segment: &Segment| {
                segment.tier() == tier && segment.used == now && segment.run.len() < FULL
            };
            self.segments.push(new);
            if self.segments.iter().filter(|segment| is_peer(segment)).count() < FAN_IN {
                return Ok(());
            }
            let peers: Vec<_> =
                self.segments.extract_if(.., |segment| is_peer(segment)).take(FAN_IN).collect();
            let (mut batches, runs) = (BatchSet::new(), peers.iter().map(|segment| &segment.run));
            extend(&mut batches, peers.iter().flat_map(|segment| &segment.batches));
            new =
                self.segment(batches, runs.clone().map(Run::len).sum(), merged(runs)?, scratch)?;
        }
    }

    fn segment(
        &self,
        batches: BatchSet,
        len: usize,
        sightings: impl Iterator<Item = Result<Sighting, ScratchError>>,
        scratch: &dyn Scratch,
    ) -> Result<Segment, ScratchError> {
        let mut filter = Filter::for_ids(len);
        let gone = self.live.as_ref().map(|live| minus(&batches, live)).unwrap_or_default();
        let sightings = sightings
            .filter(|read| !read.as_ref().is_ok_and(|sighting| contains(&gone, sighting.batch())))
            .map(|read| read.inspect(|sighting| filter.insert(sighting.id)));
        let (run, batches) = (Run::write(scratch, sightings)?, minus(&batches, &gone));
        Ok(Segment { run, filter, batches, used: self.used })
    }

    fn shrink(&mut self) {
        let excess = self.bytes().saturating_sub(self.memory);
        shrink(self.segments.iter_mut().map(|segment| (segment.used, &mut segment.filter)), excess);
    }

    fn lose(&mut self, error: ScratchError) {
        self.error = Some(error);
        self.recount();
    }

    fn recount(&mut self) {
        self.batches.clone_from(&self.recent_batches);
        extend(&mut self.batches, self.segments.iter().flat_map(|segment| &segment.batches));
    }
}

#[cfg(test)]
mod tests {
    use cortado_engine::MemoryScratch;
    use cortado_protocol::stream::Place;
    use cortado_protocol::{Coverage, Edge};

    use super::*;
    use crate::dedup::run::Record;

    const EDGE: Edge = Edge(7);
    const BATCH: u32 = 1_000;

    fn batches(from: u64, to: u64) -> BatchSet {
        [(EDGE, Coverage::range(from, to))].into()
    }

    fn sighting(batch: u64, position: u32) -> Sighting {
        let (id, place) =
            (IdHash::of(&format!("{batch}-{position}")), Place { edge: EDGE, batch, position });
        Sighting {
            id,
            at_ms: -i64::from(position),
            horizon_ms: 0,
            arrival: None,
            is_sent: true,
            kept: None,
            spelling: 1,
            place,
            content: batch,
            spelled_content: 2,
        }
    }

    fn add(index: &mut BatchIndex, batch: u64, disk: &MemoryScratch) {
        index.insert(&batches(batch, batch + 1), (0..BATCH).map(|at| sighting(batch, at)), disk);
    }

    fn finds(index: &mut BatchIndex, wanted: Sighting) -> bool {
        let mut found = Vec::new();
        index.find(&[wanted.id], &mut |sighting| found.push(sighting));
        found == [wanted]
    }

    #[test]
    fn an_id_on_disk_takes_about_two_bytes_of_memory_or_less_if_that_is_short() {
        let (mut index, disk, all) =
            (BatchIndex::default(), MemoryScratch::new(1 << 30), batches(0, 170));
        index.begin(&all, Duration::ZERO, 1 << 30);
        (0..170).for_each(|batch| add(&mut index, batch, &disk));
        assert_eq!(index.segments.len(), 3, "eight of ten are merged");
        for (memory, most) in [(1 << 30, 170 * 2_200), (50_000, 50_000)] {
            index.begin(&all, Duration::ZERO, memory);
            assert!(index.bytes() <= most, "{}", index.bytes());
            assert!((0..170).all(|batch| finds(&mut index, sighting(batch, 5))));
        }
    }

    #[test]
    fn single_ids_are_found_at_once_and_merged_seldom() {
        let (mut index, disk) = (BatchIndex::default(), MemoryScratch::new(1 << 30));
        index.begin(&batches(0, 1_000), Duration::ZERO, 1 << 30);
        for batch in 0..1_000 {
            index.insert(&batches(batch, batch + 1), [sighting(batch, 0)].into_iter(), &disk);
            assert!([batch, batch / 2].iter().all(|batch| finds(&mut index, sighting(*batch, 0))));
            assert_eq!(index.merged % (UNMERGED + 1), 0);
        }
    }

    #[test]
    fn without_a_horizon_the_disk_holds_few_ids_of_batches_that_parts_have_replaced() {
        let (mut index, disk) = (BatchIndex::default(), MemoryScratch::new(1 << 30));
        for batch in 0..200 {
            let mut live = batches(batch, batch + 1);
            extend(&mut live, &batches(0, 1));
            index.begin(&live, Duration::ZERO, 100_000);
            index.live = Some(Arc::new(live));
            add(&mut index, batch, &disk);
            assert!([0, batch].iter().all(|batch| finds(&mut index, sighting(*batch, 5))));
        }
        assert!(disk.used() < 30 * 100 * BATCH as usize, "{}", disk.used());
    }

    #[test]
    fn the_disk_holds_little_more_than_the_horizon() {
        let (mut index, disk) = (BatchIndex::default(), MemoryScratch::new(1 << 30));
        for batch in 0..200_u64 {
            let (first, now) = (batch.saturating_sub(20), Duration::from_secs(batch));
            index.begin(&batches(first, batch + 1), now, 100_000);
            add(&mut index, batch, &disk);
            index.drop_cold(now);
            assert!(finds(&mut index, sighting(first, 0)));
            assert!(
                disk.used() < 30 * (Sighting::BYTES + 2) * BATCH as usize,
                "{batch}: {}",
                disk.used()
            );
        }
        assert!(!intersects(&index.batches, &batches(0, 170)));
    }
}
