//! Searches of ids for transactions. They need no fold, so they run beside the stream's steps, once it has read the batches
//! of their barrier.

use std::collections::BTreeSet;

use cortado_core::coordinator::StreamLog;
use cortado_protocol::view::BatchSet;
use cortado_protocol::{Coverage, frame};
use cortado_stream::{batch_set, slots_of};
use cortado_views::{FoldRequest, Scope};

use crate::barrier::Search;
use crate::slot_round::SlotRound;
use crate::stream::Stream;

impl Stream {
    /// The work of the slots for a search.
    pub(super) fn search(&self, log: &StreamLog, search: Search) -> SlotRound {
        let (cut, mut near, mut batches) = (self.state.cut(), BatchSet::new(), BatchSet::new());
        let mut reach = |first, last| {
            batch_set::extend(
                &mut near,
                &self.state.kept_batches(&self.plan, &self.plan.span_of(first, last), &cut),
            );
        };
        let (slots, scope) = match search {
            Search::Ids(probes, end) => {
                let times = BTreeSet::from_iter(probes.iter().map(|probe| probe.at_ms));
                for close in Vec::from_iter(times)
                    .chunk_by(|a, b| b.saturating_sub(*a) <= self.plan.reach_ms())
                {
                    reach(close[0], close[close.len() - 1]);
                }
                (slots_of(&probes, self.slots.len()), Scope::Find(probes, end))
            }
            Search::Repeats(commit) => {
                commit
                    .events
                    .newest_ms
                    .into_iter()
                    .for_each(|newest_ms| reach(commit.events.oldest_ms, newest_ms));
                batches.insert(
                    commit.start.edge,
                    Coverage::range(commit.start.number, commit.end().number),
                );
                (self.slots, Scope::Repeats)
            }
        };
        batch_set::extend(&mut near, &batches);
        let near = self.state.mark_mixed_keys(log, &self.plan, near, true);
        let request = FoldRequest {
            cut,
            batches,
            near,
            scope,
            schema_set: log.newest_set().unwrap_or(0),
            views: Vec::new(),
        };
        SlotRound::views(slots, frame::to_postcard(&request))
    }
}
