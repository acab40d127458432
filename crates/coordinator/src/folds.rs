//! Requests to the slots that views and compactions share.

use std::collections::{BTreeSet, VecDeque};

use cortado_core::coordinator::{Facts, StreamLog};
use cortado_protocol::view::BatchSet;
use cortado_protocol::{Edge, JobId, SlotSet};
use cortado_stream::Cut;
use cortado_views::{FoldRequest, Scope};

use super::reading;
use super::stream::Stream;

/// A batch costs as much as this share of a fold, however small it is.
const BATCHES_PER_FOLD: u64 = 2_048;

impl Stream {
    /// The batches that have about so many bytes, from the start of each edge in turn, and their bytes.
    pub(super) fn first_of(
        &self,
        facts: &Facts,
        job: JobId,
        batches: &BatchSet,
        limit: u64,
    ) -> (BatchSet, u64) {
        let parts = &self.state.compacted().parts;
        let bytes_of = |edge: Edge, number| {
            let of_batch = || Some(reading::source(facts, job, edge, number)?.bytes.into());
            let bytes = parts.get(&edge).map(|part| part.bytes).or_else(of_batch);
            bytes.unwrap_or(0).max(limit / BATCHES_PER_FOLD)
        };
        let mut edges: VecDeque<_> =
            batches.iter().map(|(edge, numbers)| (*edge, numbers.iter())).collect();
        let (mut first, mut bytes) = (BatchSet::new(), 0);
        while bytes <= limit
            && let Some((edge, mut numbers)) = edges.pop_front()
        {
            if let Some(number) = numbers.next() {
                first.entry(edge).or_default().insert(number);
                bytes += bytes_of(edge, number);
                edges.push_back((edge, numbers));
            }
        }
        (first, bytes)
    }

    /// Whether some batches are all posts, and none of a bulk publish.
    pub(super) fn are_small(&self, facts: &Facts, job: JobId, batches: &BatchSet) -> bool {
        batches.iter().all(|(edge, numbers)| {
            let bytes = |number| {
                reading::source(facts, job, *edge, number).map(|source| source.bytes as usize)
            };
            numbers.iter().all(|number| {
                bytes(number).is_some_and(|bytes| !facts.config.memory.is_large_batch(bytes))
            })
        })
    }

    /// The request for the events that some batches have in these panes, without views.
    pub(super) fn fold_request(
        &self,
        log: &StreamLog,
        cut: Cut,
        batches: BatchSet,
        panes: &BTreeSet<i64>,
        scope: Scope,
    ) -> FoldRequest {
        let near = self.state.near_batches(&self.plan, panes, &batches, &cut);
        let near =
            self.state.mark_mixed_keys(log, &self.plan, near, matches!(scope, Scope::Compact(_)));
        let (schema_set, epochs) = (log.newest_set().unwrap_or(0), self.state.epochs().clone());
        FoldRequest { cut, batches, near, epochs, scope, schema_set, views: Vec::new() }
    }

    /// The slots that may have events of a fold.
    pub(super) fn occupied(&self, facts: &Facts, job: JobId, request: &FoldRequest) -> SlotSet {
        let vacant = request.batches.iter().map(|(edge, numbers)| {
            facts.ledger.edge(job, *edge).map_or(SlotSet::EMPTY, |index| index.vacant_in(numbers))
        });
        let vacant = vacant.reduce(SlotSet::and).filter(|_| !request.has_mixed_keys());
        self.slots.minus(vacant.unwrap_or_default())
    }
}
