//! Decides which folds and searches are *local*: this node does them for all slots, so they take no round trip.
//!
//! It can if it owns all slots, as each node of a small cluster does. It should if the work is small, and its index is *warm*:
//! it has nearly all ids, also those of the slots that others fold when the work is large. Otherwise a query would wait
//! while this node reads a whole horizon. So the index is warmed beside the folds, by a search for no id.

use std::time::Duration;

use cortado_core::coordinator::{Facts, Outbox};
use cortado_protocol::JobId;
use cortado_protocol::view::BatchSet;

use crate::events::Reads;
use crate::slot_round::{First, SlotRound};
use crate::stream::Stream;
use crate::warmth::Warmth;

/// A small fold has at most this share of the bytes of a full one.
const SMALL_SHARE: u64 = 4;
/// The index is not warmed within this time of a large fold, since more of these may follow.
const CALM_FOR: Duration = Duration::from_secs(1);
/// A search that has failed, or has not ended, is repeated after this time.
const AGAIN_AFTER: Duration = Duration::from_secs(20);

impl Stream {
    /// Whether small work is local now.
    pub(crate) fn works_locally(&self, facts: &Facts, job: JobId) -> bool {
        self.warmth
            .behind
            .is_some_and(|behind| behind <= facts.config.memory.view_fold() / SMALL_SHARE)
            && facts.placement(job).is_whole_at(facts.config.node)
    }

    /// Where a search begins.
    pub(crate) fn place_search(&mut self, facts: &Facts, job: JobId) -> First {
        self.warmth.is_wanted = !self.works_locally(facts, job);
        if self.warmth.is_wanted { First::Worker } else { First::ThisNode }
    }

    /// Where a fold of new batches begins that has so many bytes, if a full one has `limit`.
    pub(crate) fn place_fold(
        &mut self,
        facts: &Facts,
        job: JobId,
        batches: &BatchSet,
        (bytes, limit): (u64, u64),
    ) -> First {
        let is_small = bytes <= limit / SMALL_SHARE && self.are_small(facts, job, batches);
        if is_small && self.place_search(facts, job) == First::ThisNode {
            return First::ThisNode;
        }
        let Warmth { behind, search_at, .. } = &mut self.warmth;
        *behind = behind.map(|behind| behind.saturating_add(bytes));
        if !is_small {
            *search_at = (facts.now + CALM_FOR).max(*search_at);
        }
        First::Worker
    }

    /// Begins to warm the index, if that is due.
    pub(crate) fn warm_index(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        reads: &mut Reads,
    ) {
        let Some(manifest) = self.state.manifest() else { return };
        let newest = manifest.panes.keys().next_back().copied();
        let behind = *self.warmth.behind.get_or_insert(newest.map_or(0, |_| u64::MAX / 2));
        if let Some(newest) = newest
            && facts.now >= self.warmth.search_at
            && std::mem::take(&mut self.warmth.is_wanted)
            && !self.works_locally(facts, job)
            && facts.placement(job).is_whole_at(facts.config.node)
        {
            let (placement, me) = (facts.placement(job), facts.config.node);
            let foreign =
                self.slots.iter().filter(|slot| placement.workers(*slot).next() != Some(me));
            let request = self.search(facts.jobs[job].stream(), &[newest], &[], None);
            let round = SlotRound::views(foreign.collect(), &request, None);
            if round.open.is_empty() {
                self.warmth.behind = Some(0);
                return;
            }
            let search = reads.search(facts, out, job, round.beginning_with(First::ThisNode));
            self.warmth.search = search.map(|id| (id, behind));
            self.warmth.search_at = facts.now + AGAIN_AFTER;
        }
    }
}
