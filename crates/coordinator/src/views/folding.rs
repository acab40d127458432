//! Folds: of new batches, of panes with displaced events, and for new views.
//!
//! Nothing is subtracted. If an event displaces or corrects a counted one, its pane is voided and folded
//! again, which works for every aggregate.

use cortado_core::PlantedBug;
use cortado_core::coordinator::Outbox;
use cortado_protocol::Coverage;
use cortado_protocol::stream::LateSpan;
use cortado_protocol::view::BatchSet;
use cortado_stream::Cut;
use cortado_views::{FoldRequest, Refold, Scope, Tree};

use super::Maintenance;
use crate::slot_round::First;
use crate::state::views::{Fold, Live, Target, ViewsError};
use crate::stream::{Phase, Stream};

/// How many times the bytes of their events new views are assumed to answer with.
const FIRST_GROWTH: u64 = 16;
/// A checkpoint needs a moment at which all views are exact. If it has waited for so many repairs, the next ones run alone.
const OVERTAKEN: u32 = 3;

impl Stream {
    /// Whether new batches are folded during a repair. They make the next repair longer, so only look-ups cause that.
    pub(crate) fn overtakes_repair(&self, live: &Live) -> bool {
        live.repairs <= OVERTAKEN
            && live.manifest.refolds.front().is_some_and(|repair| repair.keys.is_some())
            && self.queries.has_look_ups()
    }
}

impl Maintenance<'_> {
    /// Sets the next target if the last one is complete, passes batches without events, and begins the next fold.
    pub(super) fn plan_folds(&mut self, out: &mut Outbox) -> Result<(), ViewsError> {
        self.check_next_fold();
        if self.has_reached_target() && self.may_pass_target() {
            let planned = self.live.next_fold.as_ref().map(|next| next.target.clone());
            if let Some(target) = planned.or_else(|| self.next_target(&self.live.manifest.cut)) {
                self.live.target = target;
            }
        }
        let (folded, target) = (&self.live.manifest.cut, &self.live.target.cut);
        let new = self.new_batches(folded, target);
        if !self.has_reached_target() && new.is_empty() {
            (self.live.manifest.cut, self.live.next_fold) = (target.clone(), None);
            self.stream.state.settle(&self.live.manifest, [])?;
        }
        self.complete_target();
        self.begin_next_fold(out, self.live.manifest.cut.clone(), self.live.target.clone(), &new);
        Ok(())
    }

    fn may_pass_target(&self) -> bool {
        !self.live.manifest.is_repairing() || self.stream.overtakes_repair(self.live)
    }

    /// The target of all batches that were read, if the folds behind a cut are due.
    pub(super) fn next_target(&self, folded: &Cut) -> Option<Target> {
        let (now, state) = (self.facts.now, &self.stream.state);
        let cut = state.cut();
        let is_due = now >= self.live.fold_at
            || state.is_torn(folded)
            || self.is_hurried()
            || self.stream.pace.presses(&cut)
            || self.stream.queries.need_fold(folded, &cut);
        (is_due && self.may_pass_target()).then(|| {
            // Silent publishers close no window that is still running. The cluster's time may be behind theirs, by the skew.
            let earliest_ms = self.facts.time().earliest_ms.cast_signed();
            let allowed_ms = earliest_ms.saturating_add(self.stream.plan.skew_ms());
            let clock_ms = state.clock_ms(now).min(Some(allowed_ms)).max(Some(earliest_ms));
            let watermark = state.watermark(self.log, &self.stream.plan, now);
            Target { cut, closing_ms: watermark.min(clock_ms) }
        })
    }

    /// Whether something waits for the end of all repairs, and can't use their branches.
    fn is_exactness_awaited(&self) -> bool {
        self.live.is_awaited
            || self.is_hurried()
            || self.live.manifest.is_filling()
            || self.live.manifest.has_outgrown_branch()
            || self.live.manifest.has_unpublished_marks()
            || self.live.manifest.trees.values().any(|tree| tree.succession().is_some())
    }

    /// At the target, closes the windows that were complete there, and begins the repair of displaced events.
    fn complete_target(&mut self) {
        if !self.has_reached_target() {
            return;
        }
        let is_awaited = self.is_exactness_awaited();
        let (stream, Live { manifest, target, is_ending, repairs, .. }) =
            (&self.stream, &mut *self.live);
        let closed_ms =
            target.closing_ms.map_or(i64::MIN, |at| at.saturating_sub(stream.plan.lateness_ms()));
        manifest.progress.closed_ms =
            if *is_ending { i64::MAX } else { manifest.progress.closed_ms.max(closed_ms) };
        let begins_repair = manifest.has_displaced() && !manifest.is_repairing();
        *repairs = if is_awaited { *repairs + u32::from(begins_repair) } else { 0 };
        let cut = manifest.cut.clone();
        manifest.begin_repair(&stream.plan, &|panes| stream.state.batches_of(panes, &cut));
    }

    pub(super) fn has_reached_target(&self) -> bool {
        self.live.manifest.cut.reaches(&self.live.target.cut)
    }

    /// The batches with events between two cuts.
    pub(super) fn new_batches(&self, folded: &Cut, target: &Cut) -> BatchSet {
        if folded.reaches(target) {
            return BatchSet::new();
        }
        let index = &self.stream.state.index;
        let mut batches = index.tail_of(&index.unfolded_panes(), target);
        batches.retain(|edge, numbers| {
            *numbers = numbers.minus(&Coverage::range(0, folded.of(*edge)));
            !numbers.is_empty()
        });
        batches
    }

    pub(super) fn has_room(&self) -> bool {
        !self.live.manifest.trees.values().any(Tree::is_crowded)
    }

    /// Whether a new view gets a step before the next fold. Each fold may cause a repair, which would pass that view again.
    pub(super) fn is_fill_due(&self) -> bool {
        self.live.has_passed_fill
            && self.live.manifest.refolds.front().is_some_and(|refold| !refold.is_repair)
    }

    /// Folds the next batches of the first [`Refold`]. Such folds alternate with those of new batches.
    pub(super) fn refold(&mut self, out: &mut Outbox) -> bool {
        let is_next_due =
            self.live.next_fold.is_some() && !self.has_reached_target() && !self.is_fill_due();
        let may_begin = self.has_room() && !(is_next_due && self.live.has_just_refolded);
        let refold = self.live.manifest.refolds.front().filter(|_| may_begin);
        let Some(Refold { views, cut, panes, batches, is_repair, keys }) = refold.cloned() else {
            return false;
        };
        let (batches, bytes) =
            self.stream.first_of(self.facts, self.job, &batches, self.fold_bytes());
        let scope = keys
            .map_or_else(|| Scope::Panes(panes.clone()), |keys| Scope::Keys(panes.clone(), keys));
        let request = self.stream.fold_request(self.log, cut, batches, &panes, scope);
        let (fold, round) =
            self.first_phase(out, &FoldRequest { views, ..request }, bytes, First::Worker);
        self.begin_phase(fold, Phase::States, round);
        (self.live.has_just_refolded, self.live.has_passed_fill) = (true, is_repair);
        true
    }

    pub(super) fn fold_bytes(&self) -> u64 {
        self.facts.config.memory.view_fold() / self.live.growth.unwrap_or(FIRST_GROWTH).max(1)
    }

    pub(super) fn commit_fold(&mut self, fold: Fold) -> Result<(), ViewsError> {
        let mut absorbed = fold.absorbed;
        absorbed.displaced_keys = fold.displaced_keys;
        for of_host in &fold.additions {
            for ((view, name), addition) in fold.views.iter().zip(&fold.names).zip(of_host) {
                absorbed.add_segments(*view, fold.stamp, addition, *name);
            }
        }
        self.stream.stuck = false;
        self.note_unsaved(fold.bytes);
        if let Some(batches) = fold.refolded {
            self.live.manifest.refolded(&batches, absorbed);
            self.live.manifest.limit_branch(2 * self.facts.config.memory.view_runs());
            // Scans and sweeps get the branch before the next repair replaces it.
            if self.live.manifest.repaired().is_none() {
                self.complete_target();
            }
            return Ok(());
        }
        if self.facts.config.planted == Some(PlantedBug::IgnoreDisplaced) {
            absorbed.displaced.clear();
        }
        for (&pane, change) in absorbed.counts.iter().filter(|(_, change)| change.conflicts > 0) {
            let (times, events) =
                (self.stream.plan.span_of(pane, pane), change.conflicts.unsigned_abs());
            self.live.manifest.conflicts.add(LateSpan { times, events });
        }
        let changed: Vec<_> = absorbed.counts.keys().copied().collect();
        if absorbed.statements.deleted > 0 && !absorbed.displaced.is_empty() {
            self.live.deleting = fold.cut.clone();
        }
        self.live.manifest.folded(fold.cut, absorbed);
        self.complete_target();
        self.stream.state.settle(&self.live.manifest, changed)
    }
}
