//! Folds: of new batches, of panes with displaced events, and for new views.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use cortado_protocol::view::BatchSet;
use cortado_protocol::view::ViewId;
use cortado_protocol::{Coverage, Edge, frame};
use cortado_stream::views::{Absorbed, FoldRequest, Refold, Scope, Tree};
use cortado_stream::{Cut, batch_set};

use super::Maintenance;
use crate::config::PlantedBug;
use crate::jobs::slot_round::SlotRound;
use crate::outbox::Outbox;
use crate::streams::coordinator::state::views::{Doing, Fold};
use crate::streams::coordinator::stream::{Folded, Step};

/// Pause between two folds that nobody waits for.
const FOLD_EVERY: Duration = Duration::from_millis(250);
/// How many times the bytes of their events new views are assumed to answer with.
const FIRST_GROWTH: u64 = 16;
/// A batch costs as much as this share of a fold, however small it is.
const BATCHES_PER_FOLD: u64 = 2_048;

impl Maintenance<'_> {
    /// Sets the next target if the last one is complete, and passes batches without events.
    pub(super) fn plan_folds(&mut self) -> Result<(), String> {
        let read = self.stream.state.cut();
        let is_wanted = self.facts.now >= self.live.fold_at
            || self.is_hurried()
            || self.stream.pace.presses(&read)
            || self.stream.queries.need_only(&read);
        if is_wanted && self.has_reached_target() && !self.live.manifest.is_repairing() {
            // Silent publishers close no window that is still running. This node's clock may be behind theirs.
            let clock_ms =
                self.stream.state.clock_ms(self.facts.now).max(Some(self.facts.wall_ms as i64));
            let watermark =
                self.stream.state.watermark(self.log, &self.stream.plan, self.facts.now);
            (self.live.target, self.live.closing_ms) = (read, watermark.min(clock_ms));
        }
        if !self.has_reached_target()
            && self.new_batches(&self.stream.state.unfolded_panes()).is_empty()
        {
            self.live.manifest.cut = self.live.target.clone();
            self.stream.state.settle(&self.live.manifest, [])?;
        }
        self.complete_target();
        Ok(())
    }

    /// At the target, closes the windows that were complete there, and begins the repair of displaced events.
    fn complete_target(&mut self) {
        if self.has_reached_target() {
            let closed_ms = self
                .live
                .closing_ms
                .map_or(i64::MIN, |at| at.saturating_sub(self.stream.plan.lateness_ms()));
            let progress = &mut self.live.manifest.progress;
            progress.closed_ms =
                if self.live.is_ending { i64::MAX } else { progress.closed_ms.max(closed_ms) };
            let (stream, cut) = (&self.stream, self.live.manifest.cut.clone());
            self.live
                .manifest
                .begin_repair(&stream.plan, &|panes| stream.state.batches_of(panes, &cut));
        }
    }

    fn has_reached_target(&self) -> bool {
        self.live.manifest.cut.reaches(&self.live.target)
    }

    fn new_batches(&self, panes: &BTreeSet<i64>) -> BatchSet {
        let mut batches = self.stream.state.batches_of(panes, &self.live.target);
        batches.retain(|edge, numbers| {
            *numbers = numbers.minus(&Coverage::range(0, self.live.manifest.cut.of(*edge)));
            // Every manifest has the events of the parts.
            !numbers.is_empty() && !edge.is_part()
        });
        batches
    }

    pub(super) fn has_room(&self) -> bool {
        !self.live.manifest.trees.values().any(Tree::is_crowded)
    }

    /// Goes on with a repair, or else folds the next new batches.
    pub(super) fn fold(&mut self, out: &mut Outbox) -> bool {
        if self.live.manifest.is_repairing() {
            return self.fill(out);
        }
        if self.has_reached_target() || !self.has_room() {
            return false;
        }
        let (panes, target) = (self.stream.state.unfolded_panes(), &self.live.target);
        let new = self.new_batches(&panes);
        let (batches, bytes) = self.first_of(&new, self.fold_bytes());
        let left = batch_set::minus(&new, &batches);
        let first_left = |edge| left.get(&edge)?.iter().next();
        let cut = Cut::new(
            target.generation(),
            target.over(),
            target.edges().map(|(edge, end)| (edge, first_left(edge).unwrap_or(end))),
        );
        let views = self.live.manifest.trees.keys().copied().collect();
        let scope = Scope::New { from_ms: self.live.manifest.progress.final_ms };
        self.ask(out, Fold { cut, views, bytes, refolded: None }, batches, &panes, scope);
        true
    }

    /// Folds the next batches of the first [`Refold`].
    pub(super) fn fill(&mut self, out: &mut Outbox) -> bool {
        let refold = self.live.manifest.refolds.front().filter(|_| self.has_room());
        let Some(Refold { views, cut, panes, batches, .. }) = refold.cloned() else { return false };
        let (batches, bytes) = self.first_of(&batches, self.fold_bytes());
        let fold = Fold { cut, views, bytes, refolded: Some(batches.clone()) };
        self.ask(out, fold, batches, &panes, Scope::Panes(panes.clone()));
        true
    }

    fn fold_bytes(&self) -> u64 {
        self.facts.config.memory.view_fold() / self.live.growth.unwrap_or(FIRST_GROWTH).max(1)
    }

    /// The batches that have about so many bytes, from the start of each edge in turn, and their bytes.
    pub(super) fn first_of(&self, batches: &BatchSet, limit: u64) -> (BatchSet, u64) {
        let parts = &self.stream.state.compacted().parts;
        let bytes_of = |edge: Edge, number| {
            let source =
                self.facts.ledger.edge(self.job, edge).and_then(|held| held.sources(number).next());
            let bytes = parts
                .get(&edge)
                .map(|part| part.bytes)
                .or(source.map(|(_, source)| source.bytes.into()));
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

    fn ask(
        &mut self,
        out: &mut Outbox,
        fold: Fold,
        batches: BatchSet,
        panes: &BTreeSet<i64>,
        scope: Scope,
    ) {
        self.ask_slots(out, (fold.cut.clone(), fold.views.clone()), batches, panes, scope);
        self.live.doing = Some(Doing::Fold(fold));
    }

    /// Asks the slots to fold the events that some batches have in these panes.
    pub(super) fn ask_slots(
        &mut self,
        out: &mut Outbox,
        (cut, views): (Cut, Vec<ViewId>),
        batches: BatchSet,
        panes: &BTreeSet<i64>,
        scope: Scope,
    ) {
        let near = self.stream.state.near_batches(&self.stream.plan, panes, &batches, &cut);
        let near = self.stream.state.mark_mixed_keys(
            self.log,
            &self.stream.plan,
            near,
            matches!(scope, Scope::Compact(_)),
        );
        let request = FoldRequest {
            cut,
            batches,
            near,
            scope,
            schema_set: self.log.newest_set().unwrap_or(0),
            views,
        };
        let mut slots = Box::new(SlotRound::views(self.stream.slots, frame::to_postcard(&request)));
        slots.ask(self.facts, out, self.job);
        self.stream.step = Step::Fold { slots, then: Folded::Views };
    }

    pub(super) fn commit_fold(&mut self, fold: Fold, mut absorbed: Absorbed) -> Result<(), String> {
        self.stream.stuck = false;
        self.note_unsaved(fold.bytes);
        if let Some(batches) = fold.refolded {
            self.live.manifest.refolded(&batches, absorbed);
            return Ok(());
        }
        if self.facts.config.planted == Some(PlantedBug::IgnoreDisplaced) {
            absorbed.displaced.clear();
        }
        let changed: Vec<_> = absorbed.counts.keys().copied().collect();
        self.live.manifest.folded(fold.cut, absorbed);
        self.live.fold_at = self.facts.now + FOLD_EVERY;
        self.complete_target();
        self.stream.state.settle(&self.live.manifest, changed)
    }
}
