//! Pipelines the folds of new batches.
//!
//! In the first phase of a fold, slots send partial states to the hosts. That is most of its work, and changes no view. So it runs
//! beside the steps of the stream, also beside the later phases of the fold before it. Only the later phases take a step, and a
//! fold that is ready goes before all other work.
//!
//! Those steps may change what the fold has assumed. So it counts only if the same request would be made when its turn comes.

use std::time::Duration;

use cortado_core::coordinator::Outbox;
use cortado_protocol::view::BatchSet;
use cortado_stream::{Cut, batch_set};
use cortado_views::{FoldRequest, Scope};

use super::Maintenance;
use crate::slot_round::SlotRound;
use crate::state::views::{NextFold, Target, ViewsError};
use crate::stream::{Phase, Step, Stream};

/// The time from one fold to the next, unless somebody waits for that.
const FOLD_EVERY: Duration = Duration::from_millis(250);

impl Stream {
    /// The next fold, while its first phase runs or is ready.
    pub(crate) fn next_fold(&self) -> Option<&NextFold> {
        self.state.views.live.as_ref()?.next_fold.as_deref()
    }

    /// Gives the next fold up if it passes a test; returns whether it does.
    pub(crate) fn drop_next_fold(&mut self, test: impl FnOnce(&mut NextFold) -> bool) -> bool {
        let Some(live) = &mut self.state.views.live else { return false };
        let is_dropped = live.next_fold.take_if(|next| test(next)).is_some();
        live.has_just_refolded &= !is_dropped;
        is_dropped
    }

    /// If a request is that of a fold, in the current step or beside it, `fails` gets its round and says whether the fold is given up.
    /// Returns that answer.
    pub(crate) fn review_fold(
        &mut self,
        attempt: u64,
        fails: impl FnOnce(&mut SlotRound) -> bool,
    ) -> Option<bool> {
        if let Step::Fold { slots, .. } = &mut self.step
            && slots.asked.contains_key(&attempt)
        {
            let has_failed = fails(slots);
            if has_failed {
                self.step = Step::Idle;
            }
            return Some(has_failed);
        }
        let is_own = self.next_fold()?.round.asked.contains_key(&attempt);
        is_own.then(|| self.drop_next_fold(|next| fails(&mut next.round)))
    }
}

impl Maintenance<'_> {
    /// Gives the next fold up if the views have changed, or the fold before it has failed.
    pub(super) fn check_next_fold(&mut self) {
        let (manifest, hosts) = (&self.live.manifest, &self.live.hosts);
        self.live.next_fold.take_if(|next| {
            let views = next.fold.views.iter().zip(&next.fold.shuffle.shardings);
            (&next.after, next.shards) != (&manifest.cut, manifest.shards)
                || !next.fold.is_local && next.fold.shuffle.hosts != *hosts
                || !views.eq(manifest.trees.iter().map(|(view, tree)| (view, &tree.sharding)))
        });
    }

    /// Begins the first phase of the fold that follows a cut, if a target has `new` batches behind that.
    pub(super) fn begin_next_fold(
        &mut self,
        out: &mut Outbox,
        after: Cut,
        target: Target,
        new: &BatchSet,
    ) {
        if self.live.next_fold.is_some() || !self.has_room() || new.is_empty() {
            return;
        }
        let (batches, bytes) = self.stream.first_of(self.facts, self.job, new, self.fold_bytes());
        let left = batch_set::minus(new, &batches);
        let first_left = |edge| left.get(&edge)?.iter().next();
        let cut = Cut::new(
            target.cut.generation(),
            target.cut.over(),
            target.cut.edges().map(|(edge, end)| (edge, first_left(edge).unwrap_or(end))),
        );
        let first =
            self.stream.place_fold(self.facts, self.job, &batches, (bytes, self.fold_bytes()));
        let request = self.request_for_new(cut, batches);
        let (fold, round) = self.first_phase(out, &request, bytes, first);
        let shards = self.live.manifest.shards;
        self.live.next_fold =
            Some(Box::new(NextFold { after, target, shards, request, fold, round }));
        self.live.fold_at = self.facts.now + FOLD_EVERY;
    }

    fn request_for_new(&self, cut: Cut, batches: BatchSet) -> FoldRequest {
        let (manifest, panes) = (&self.live.manifest, self.stream.state.index.unfolded_panes());
        let scope = Scope::New { from_ms: manifest.progress.final_ms };
        let request = self.stream.fold_request(self.log, cut, batches, &panes, scope);
        FoldRequest { views: manifest.trees.keys().copied().collect(), ..request }
    }

    /// Begins the later phases of the next fold, and the first phase of the fold after it. Returns whether it does.
    pub(super) fn fold(&mut self, out: &mut Outbox) -> Result<bool, ViewsError> {
        let may_fold = !self.has_reached_target() && self.has_room() && !self.is_fill_due();
        let Some(next) = self.live.next_fold.take_if(|next| may_fold && next.is_ready()) else {
            return Ok(false);
        };
        let NextFold { after, target, request, fold, round, .. } = *next;
        let cut = fold.cut.clone();
        if request != self.request_for_new(cut.clone(), self.new_batches(&after, &cut)) {
            let new = self.new_batches(&after, &target.cut);
            self.begin_next_fold(out, after, target, &new);
            return Ok(false);
        }
        self.after_phase(out, fold, Phase::States, Vec::from_iter(round.done))?;
        self.live.has_just_refolded = false;
        let following =
            if cut.reaches(&target.cut) { self.next_target(&cut) } else { Some(target) };
        if let Some(target) = following {
            let new = self.new_batches(&cut, &target.cut);
            self.begin_next_fold(out, cut, target, &new);
        }
        Ok(true)
    }
}
