//! Which work needs its batches [rekeyed](cortado_stream::rekey).

use std::collections::BTreeSet;

use cortado_core::coordinator::StreamLog;
use cortado_protocol::Coverage;
use cortado_protocol::view::{BatchSet, MIXED_KEYS};
use cortado_stream::StreamPlan;
use cortado_stream::rekey::may_have_spelled_keys;

use super::State;

impl State {
    /// Adds the mark [`MIXED_KEYS`] to batches, unless all of them are known to compare keys alike.
    pub(crate) fn mark_mixed_keys(
        &self,
        log: &StreamLog,
        plan: &StreamPlan,
        mut batches: BatchSet,
        is_for_parts: bool,
    ) -> BatchSet {
        if !may_have_spelled_keys(plan) {
            return batches;
        }
        let sets = batches.iter().flat_map(|(edge, numbers)| {
            let sets = self.sources.get(edge).into_iter().flat_map(|source| &source.sets);
            sets.filter(|(_, of_set)| !of_set.and(numbers).is_empty()).map(|(set, _)| set)
        });
        let kind = |set| log.schemas.get(set).map(|known| known.rules.compares_values()).ok_or(set);
        // Parts compare values, also those that are about to be written.
        let of_parts =
            (is_for_parts || batches.keys().any(|edge| edge.is_part())).then_some(Ok(true));
        if sets.map(kind).chain(of_parts).collect::<BTreeSet<_>>().len() > 1 {
            batches.insert(MIXED_KEYS, Coverage::range(0, 1));
        }
        batches
    }
}
