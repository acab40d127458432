//! An index of ids: finds events in other windows with the id of an event.
//!
//! Equal copies of an event have the same time, so they are in the same window. Only an event that
//! contradicts another one can be elsewhere, or one whose time is that of its arrival. An [`IdIndex`] returns the batches that may contain an event
//! with some id, and the window. These batches are read to be sure. The index keeps a hash of each id (64
//! bits), so nearly all its results are right. It is a cache: a search depends only on the batches.

use std::collections::BTreeMap;
use std::ops::Range;

use cortado_engine::DeltaError;
use cortado_protocol::{Coverage, Edge, content_hash};
use hashbrown::HashTable;
use serde::{Deserialize, Serialize};

use crate::event::{Fact, facts_of};
use crate::plan::{StreamPlan, start_of};

/// Number of folds after which an unused span is dropped.
const UNUSED_FOLDS: u64 = 20;

/// The hash by which an id is found. The low bits of its content hash choose the slot, so they are equal
/// for all ids of an index. A table chooses buckets by the low bits, too: they are mixed with the high ones.
pub(crate) fn hash_of(id: &str) -> u64 {
    let hash = content_hash(id.as_bytes());
    hash ^ (hash >> 32)
}

/// A span of event time in which ids are looked for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdSpan {
    /// Where it starts, in milliseconds since the Unix epoch: see [`StreamPlan::id_span`].
    pub start_ms: i64,
    /// The batches that have events in it, of each edge in order.
    pub batches: Vec<(Edge, Coverage)>,
}

impl IdSpan {
    /// Whether it has a batch.
    #[must_use]
    pub fn has(&self, edge: Edge, batch: u64) -> bool {
        let of = self.batches.binary_search_by_key(&edge, |(of, _)| *of);
        of.is_ok_and(|at| self.batches[at].1.contains(batch))
    }
}

/// A batch, and the start of the window that contains an event of it. Windows are the plan's shortest
/// ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Sighting {
    pub(crate) window_ms: i64,
    pub(crate) edge: Edge,
    pub(crate) batch: u64,
}

/// An id, and the place where it was found.
#[derive(Debug)]
struct Seen {
    /// The hash of the id, in two parts, which takes less room.
    hash: [u32; 2],
    /// Number of the sighting in its span.
    sighting: u32,
}

impl Seen {
    fn new(hash: u64, sighting: u32) -> Self {
        Self { hash: [hash as u32, (hash >> 32) as u32], sighting }
    }

    fn hash(&self) -> u64 {
        u64::from(self.hash[1]) << 32 | u64::from(self.hash[0])
    }
}

/// The ids of a span.
#[derive(Debug, Default)]
pub(crate) struct Ids {
    /// The batches whose events are in it.
    covered: BTreeMap<Edge, Coverage>,
    sightings: Vec<Sighting>,
    seen: HashTable<Seen>,
    /// The number of the fold that last used it.
    used: u64,
}

impl Ids {
    /// The places where an id with this hash may occur.
    pub(crate) fn find(&self, hash: u64) -> impl Iterator<Item = Sighting> {
        let of_id = self.seen.iter_hash(hash).filter(move |seen| seen.hash() == hash);
        of_id.map(|seen| self.sightings[seen.sighting as usize])
    }
}

/// The ids of a slot.
#[derive(Debug, Default)]
pub struct IdIndex {
    spans: BTreeMap<i64, Ids>,
    folds: u64,
}

impl IdIndex {
    /// The batches of a span that are not in the index.
    pub fn missing(&self, span: &IdSpan) -> impl Iterator<Item = (Edge, Coverage)> {
        let ids = self.spans.get(&span.start_ms);
        let missing = span.batches.iter().map(move |(edge, wanted)| {
            let covered = ids.and_then(|ids| ids.covered.get(edge));
            (*edge, covered.map_or_else(|| wanted.clone(), |covered| wanted.minus(covered)))
        });
        missing.filter(|(_, missing)| !missing.is_empty())
    }

    /// Adds the events of a batch that lie in a span, from its delta.
    ///
    /// # Errors
    /// If the bytes are no delta of events.
    pub fn learn(
        &mut self,
        plan: &StreamPlan,
        start_ms: i64,
        of: (Edge, u64),
        delta: &[u8],
    ) -> Result<(), DeltaError> {
        self.add(plan, start_ms, of, &facts_of(delta)?.facts);
        Ok(())
    }

    /// Adds the events of a batch that lie in a span, unless they are there.
    pub(crate) fn add(
        &mut self,
        plan: &StreamPlan,
        start_ms: i64,
        (edge, batch): (Edge, u64),
        facts: &[Fact<'_>],
    ) {
        let folds = self.folds;
        let ids =
            self.spans.entry(start_ms).or_insert_with(|| Ids { used: folds, ..Ids::default() });
        if !ids.covered.entry(edge).or_default().insert(batch) {
            return;
        }
        let (range, shortest) = (plan.id_span(start_ms), plan.shortest_ms());
        let first = ids.sightings.len();
        for fact in facts.iter().filter(|fact| range.contains(&fact.at_ms)) {
            let window_ms = start_of(fact.at_ms, shortest);
            let own = ids.sightings[first..].iter().position(|of| of.window_ms == window_ms);
            let sighting = first + own.unwrap_or(ids.sightings.len() - first);
            if own.is_none() {
                ids.sightings.push(Sighting { window_ms, edge, batch });
            }
            let (hash, sighting) = (hash_of(fact.id), sighting as u32);
            let same = |seen: &Seen| seen.hash() == hash && seen.sighting == sighting;
            if ids.seen.find(hash, same).is_none() {
                ids.seen.insert_unique(hash, Seen::new(hash, sighting), Seen::hash);
            }
        }
    }

    /// The ids of a span, if it has any.
    pub(crate) fn of_span(&self, start_ms: i64) -> Option<&Ids> {
        self.spans.get(&start_ms)
    }

    /// A fold begins. Drops spans that were not used for a while.
    pub fn begin(&mut self, spans: &[IdSpan]) {
        self.folds += 1;
        for span in spans {
            if let Some(ids) = self.spans.get_mut(&span.start_ms) {
                ids.used = self.folds;
            }
        }
        let folds = self.folds;
        self.spans.retain(|_, ids| ids.used + UNUSED_FOLDS > folds);
    }

    /// Drops a span.
    pub fn drop_span(&mut self, start_ms: i64) {
        self.spans.remove(&start_ms);
    }

    /// Estimated bytes of memory that it takes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let bytes = self.spans.values().map(|ids| {
            ids.seen.capacity() * (size_of::<Seen>() + 1)
                + ids.sightings.capacity() * size_of::<Sighting>()
        });
        bytes.sum()
    }
}

impl StreamPlan {
    /// The span of ids that starts then, in milliseconds since the Unix epoch.
    #[must_use]
    pub fn id_span(&self, start_ms: i64) -> Range<i64> {
        start_ms..start_ms.saturating_add(self.id_span_ms())
    }

    /// Where the spans start that have times of a range.
    pub fn id_spans(&self, range: Range<i64>) -> impl Iterator<Item = i64> {
        let every = self.id_span_ms();
        let first = start_of(range.start, every);
        std::iter::successors(Some(first), move |at| at.checked_add(every))
            .take_while(move |at| *at < range.end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan() -> StreamPlan {
        let text = "name = 's'\n[stream]\nid = 'i'\ntime = 't'\nhorizon = '6s'\n\
                    [[windows]]\noutput = 'w'\nevery = '1s'\ngroup_by = ['g']\n";
        StreamPlan::parse(text).unwrap()
    }

    fn fact(id: &str, at_ms: i64) -> Fact<'_> {
        let (content, position, keys, paths) = (0, 0, 0..0, 0..0);
        Fact { id, at_ms, content, position, keys, paths }
    }

    #[test]
    fn the_ids_of_one_slot_use_all_buckets_of_a_table() {
        let ids = (0..100_000).map(|number| format!("id-{number}"));
        let of_slot = ids.filter(|id| cortado_engine::slot_of(id.as_bytes(), 64).0 == 7);
        let buckets = of_slot.fold(0_u64, |used, id| used | 1 << (hash_of(&id) % 64));
        assert_eq!(buckets.count_ones(), 64);
    }

    #[test]
    fn an_id_is_found_in_each_batch_and_window_that_has_it_and_unused_spans_go() {
        let (plan, edge) = (plan(), Edge::publisher("p", 0));
        assert_eq!(plan.id_spans(-10..2_500).collect::<Vec<_>>(), [-1_000, 0, 1_000, 2_000]);
        let mut index = IdIndex::default();
        let facts = [fact("a", 100), fact("a", 200), fact("b", 300), fact("a", 1_100)];
        for batch in [7, 8, 8] {
            index.add(&plan, 0, (edge, batch), &facts);
        }
        index.add(&plan, 1_000, (edge, 8), &facts);
        let found = |start, id: &str| {
            let found = index.of_span(start).into_iter().flat_map(|ids| ids.find(hash_of(id)));
            let found = found.map(|of| (of.window_ms, of.batch));
            let mut found: Vec<_> = found.collect();
            found.sort_unstable();
            found
        };
        assert_eq!(found(0, "a"), [(0, 7), (0, 8)]);
        assert_eq!(found(1_000, "a"), [(1_000, 8)]);
        assert_eq!((found(0, "c"), found(2_000, "a")), (vec![], vec![]));
        let span = |start_ms| IdSpan { start_ms, batches: vec![(edge, Coverage::range(7, 9))] };
        assert!(span(0).has(edge, 8) && !span(0).has(edge, 9) && index.bytes() > 0);
        let missing = |index: &IdIndex, start| index.missing(&span(start)).collect::<Vec<_>>();
        assert_eq!(missing(&index, 0), []);
        assert_eq!(missing(&index, 1_000), [(edge, Coverage::range(7, 8))]);
        for _ in 0..=UNUSED_FOLDS {
            index.begin(&[span(1_000)]);
        }
        assert_eq!((missing(&index, 0).len(), missing(&index, 1_000).len()), (1, 1));
        assert_eq!(index.of_span(1_000).unwrap().find(hash_of("a")).count(), 1);
    }
}
