//! Folds: of new batches, of panes with displaced events, and for new views.
//!
//! Nothing is subtracted. If an event displaces or corrects a counted one, its pane is voided and folded
//! again, which works for every aggregate.

use std::collections::BTreeSet;
use std::time::Duration;

use cortado_core::PlantedBug;
use cortado_core::coordinator::Outbox;
use cortado_protocol::Coverage;
use cortado_protocol::view::BatchSet;
use cortado_stream::{Cut, batch_set};
use cortado_views::{FoldRequest, Refold, Scope, Tree};

use super::Maintenance;
use crate::state::views::{Fold, Live, ViewsError};
use crate::stream::Stream;

/// Pause between two folds that nobody waits for.
const FOLD_EVERY: Duration = Duration::from_millis(250);
/// How many times the bytes of their events new views are assumed to answer with.
const FIRST_GROWTH: u64 = 16;

impl Stream {
    /// Whether new batches are folded during a repair. They make the next repair longer, so only look-ups cause that.
    pub(crate) fn overtakes_repair(&self, live: &Live) -> bool {
        live.may_overtake() && self.queries.has_look_ups()
    }
}

impl Maintenance<'_> {
    /// Sets the next target if the last one is complete, and passes batches without events.
    pub(super) fn plan_folds(&mut self) -> Result<(), ViewsError> {
        let read = self.stream.state.cut();
        let is_wanted = self.facts.now >= self.live.fold_at || self.is_fold_awaited(&read);
        if is_wanted
            && self.has_reached_target()
            && (!self.live.manifest.is_repairing() || self.stream.overtakes_repair(self.live))
        {
            // Silent publishers close no window that is still running. This node's clock may be behind theirs.
            let clock_ms =
                self.stream.state.clock_ms(self.facts.now).max(Some(self.facts.wall_ms as i64));
            let watermark =
                self.stream.state.watermark(self.log, &self.stream.plan, self.facts.now);
            (self.live.target, self.live.closing_ms) = (read, watermark.min(clock_ms));
        }
        if !self.has_reached_target()
            && self.new_batches(&self.stream.state.index.unfolded_panes()).is_empty()
        {
            self.live.manifest.cut = self.live.target.clone();
            self.stream.state.settle(&self.live.manifest, [])?;
        }
        self.complete_target();
        Ok(())
    }

    /// Whether something waits for the end of all repairs, and can't use their branches.
    fn is_exactness_awaited(&self) -> bool {
        self.live.is_awaited
            || self.is_hurried()
            || self.live.manifest.has_outgrown_branch()
            || self.live.manifest.trees.values().any(|tree| tree.succession().is_some())
    }

    /// Whether a checkpoint, a publisher or a query waits for a fold of the batches that were read.
    pub(super) fn is_fold_awaited(&self, read: &Cut) -> bool {
        self.is_hurried() || self.stream.pace.presses(read) || self.stream.queries.need_only(read)
    }

    /// At the target, closes the windows that were complete there, and begins the repair of displaced events.
    fn complete_target(&mut self) {
        if !self.has_reached_target() {
            return;
        }
        let is_awaited = self.is_exactness_awaited();
        let (stream, Live { manifest, closing_ms, is_ending, repairs, .. }) =
            (&self.stream, &mut *self.live);
        let closed_ms =
            closing_ms.map_or(i64::MIN, |at| at.saturating_sub(stream.plan.lateness_ms()));
        manifest.progress.closed_ms =
            if *is_ending { i64::MAX } else { manifest.progress.closed_ms.max(closed_ms) };
        let begins_repair = manifest.has_displaced() && !manifest.is_repairing();
        *repairs = if is_awaited { *repairs + u32::from(begins_repair) } else { 0 };
        let cut = manifest.cut.clone();
        manifest.begin_repair(&stream.plan, &|panes| stream.state.batches_of(panes, &cut));
    }

    fn has_reached_target(&self) -> bool {
        self.live.manifest.cut.reaches(&self.live.target)
    }

    fn new_batches(&self, panes: &BTreeSet<i64>) -> BatchSet {
        let mut batches = self.stream.state.index.tail_of(panes, &self.live.target);
        batches.retain(|edge, numbers| {
            *numbers = numbers.minus(&Coverage::range(0, self.live.manifest.cut.of(*edge)));
            !numbers.is_empty()
        });
        batches
    }

    pub(super) fn has_room(&self) -> bool {
        !self.live.manifest.trees.values().any(Tree::is_crowded)
    }

    /// Folds the next new batches, or else goes on with a repair.
    pub(super) fn fold(&mut self, out: &mut Outbox) -> bool {
        if self.live.manifest.is_repairing() && self.has_reached_target() {
            return self.fill(out);
        }
        if self.has_reached_target() || !self.has_room() {
            return false;
        }
        let (panes, target) = (self.stream.state.index.unfolded_panes(), &self.live.target);
        let new = self.new_batches(&panes);
        let (batches, bytes) = self.stream.first_of(self.facts, self.job, &new, self.fold_bytes());
        let left = batch_set::minus(&new, &batches);
        let first_left = |edge| left.get(&edge)?.iter().next();
        let cut = Cut::new(
            target.generation(),
            target.over(),
            target.edges().map(|(edge, end)| (edge, first_left(edge).unwrap_or(end))),
        );
        let views = self.live.manifest.trees.keys().copied().collect();
        let scope = Scope::New { from_ms: self.live.manifest.progress.final_ms };
        let request = self.stream.fold_request(self.log, cut, batches, &panes, scope);
        self.begin_fold(out, FoldRequest { views, ..request }, bytes);
        true
    }

    /// Folds the next batches of the first [`Refold`].
    pub(super) fn fill(&mut self, out: &mut Outbox) -> bool {
        let refold = self.live.manifest.refolds.front().filter(|_| self.has_room());
        let Some(Refold { views, cut, panes, batches, keys, .. }) = refold.cloned() else {
            return false;
        };
        let (batches, bytes) =
            self.stream.first_of(self.facts, self.job, &batches, self.fold_bytes());
        let scope = keys
            .map_or_else(|| Scope::Panes(panes.clone()), |keys| Scope::Keys(panes.clone(), keys));
        let request = self.stream.fold_request(self.log, cut, batches, &panes, scope);
        self.begin_fold(out, FoldRequest { views, ..request }, bytes);
        true
    }

    fn fold_bytes(&self) -> u64 {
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
        let changed: Vec<_> = absorbed.counts.keys().copied().collect();
        if absorbed.statements.deleted > 0 && !absorbed.displaced.is_empty() {
            self.live.deleting = fold.cut.clone();
        }
        self.live.manifest.folded(fold.cut, absorbed);
        self.live.fold_at = self.facts.now + FOLD_EVERY;
        self.complete_target();
        self.stream.state.settle(&self.live.manifest, changed)
    }
}
