//! Writes the runs of views and their manifest to the log: now and then, with each checkpoint, and at
//! the end of the stream.
//!
//! A save [freezes](Frozen) the manifest and flushes its runs, while folds add newer ones. So does the checkpoint of a compaction, whose
//! manifest may thus lack the last batches. That of a retirement has them all, because it makes rows final.

use std::time::Duration;

use cortado_core::coordinator::{Facts, Outbox, StreamLog};
use cortado_protocol::JobId;
use cortado_protocol::stream::Floors;
use cortado_protocol::view::FOREVER_MS;
use cortado_stream::{Attachment, Cut, OutputBatch};
use cortado_views::{Compaction, Manifest};

use super::Maintenance;
use crate::promises::{Preparation, Retiring};
use crate::state::views::{Frozen, Live, ViewStep};
use crate::stream::Stream;

/// Most time for which a change is in no manifest.
const SAVE_EVERY: Duration = Duration::from_secs(300);
/// Most full folds that a successor has to repeat.
const UNSAVED_FOLDS: u64 = 16;

impl Maintenance<'_> {
    /// Whether a checkpoint or the end of the stream waits for the views.
    pub(super) fn is_hurried(&self) -> bool {
        self.live.is_ending || self.stream.retiring.as_ref().is_some_and(Retiring::waits_for_views)
    }

    pub(super) fn note_unsaved(&mut self, bytes: u64) {
        self.live.unsaved.get_or_insert((0, self.facts.now)).0 += bytes;
    }

    /// A manifest is written as soon as the log has all runs.
    pub(super) fn insist_on_save(&mut self) {
        self.note_unsaved(UNSAVED_FOLDS * self.facts.config.memory.view_fold());
    }

    /// Takes a save as far as it can go; none begins when a compaction's checkpoint is about to make one. Returns whether it begins a step, to write the manifest.
    pub(super) fn save(&mut self) -> bool {
        self.follow_flushes();
        let is_prepared = self.stream.retiring.as_ref().is_some_and(|own| own.views.is_some());
        let leaves_it = is_prepared && self.stream.only_compacts();
        if self.live.frozen.is_none() && !leaves_it && self.is_save_due() {
            self.freeze();
        }
        let flushed =
            self.live.frozen.as_deref().filter(|frozen| frozen.manifest.resident_bytes() == 0);
        let Some(Frozen { manifest, outputs, checkpoint_ms, is_for_checkpoint: false }) = flushed
        else {
            return false;
        };
        let mut batch = OutputBatch::new(manifest.cut.clone(), self.stream.state.until_ms());
        batch.outputs.clone_from(outputs);
        batch.attachment =
            Some(Attachment::Manifest { checkpoint_ms: *checkpoint_ms, manifest: manifest.pack() });
        self.live.step = Some(ViewStep::Save);
        self.stream.write_batch(self.facts, self.job, batch);
        true
    }

    fn freeze(&mut self) -> &mut Frozen {
        self.plan_flush();
        self.live.manifest.mark();
        let (state, manifest) = (&self.stream.state, self.live.manifest.clone());
        let (outputs, checkpoint_ms) = (state.counted_outputs(), state.checkpoint_ballot());
        self.live.unsaved = None;
        let frozen = Frozen { manifest, outputs, checkpoint_ms, is_for_checkpoint: false };
        self.live.frozen.insert(Box::new(frozen))
    }

    /// Freezes the exact views for the checkpoint of a compaction. An ordinary save ends first, since all flushes have to begin now.
    fn freeze_for_checkpoint(&mut self) {
        if self.live.frozen.is_none() && self.live.manifest.resident_bytes() > 0 {
            self.update_marks();
            self.live.manifest.show();
            self.freeze().is_for_checkpoint = true;
        }
    }

    pub(super) fn update_marks(&mut self) {
        self.live.manifest.update_marks(self.stream.plan.pane_ms(), |view, failed| {
            self.log.views.has_accepted(view, failed)
        });
    }

    /// Lets the frozen manifest use its flushed runs. The save begins again if a flush is given up, or a checkpoint has come.
    fn follow_flushes(&mut self) {
        let Live { frozen: Some(frozen), manifest, .. } = &mut *self.live else { return };
        if !frozen.manifest.follow_flushes(manifest)
            || frozen.checkpoint_ms != self.stream.state.checkpoint_ballot()
        {
            self.live.frozen = None;
            self.insist_on_save();
        }
    }

    fn is_save_due(&self) -> bool {
        let budget = &self.facts.config.memory;
        let is_much = |(bytes, since)| {
            bytes >= UNSAVED_FOLDS * budget.view_fold() || self.facts.now >= since + SAVE_EVERY
        };
        self.live.unsaved.is_some_and(is_much)
            || self.live.manifest.resident_bytes()
                > if self.live.is_moving { 0 } else { budget.view_runs() }
    }

    /// Whether all other work waits for the runs in memory: they fill it, or a move, a retirement or the end needs them in
    /// the log.
    pub(super) fn waits_for_flush(&self) -> bool {
        let manifest = &self.live.manifest;
        let is_awaited = self.live.is_moving
            || self.is_hurried()
                && self.live.for_checkpoint().is_none()
                && manifest.has_folded(&self.stream.state.cut());
        manifest.resident_bytes()
            > if is_awaited { 0 } else { 2 * self.facts.config.memory.view_runs() }
    }

    /// Goes on with the flushes of all runs in memory. Returns whether it begins a step.
    pub(super) fn flush(&mut self, out: &mut Outbox) -> bool {
        self.plan_flush();
        self.merge(out, &Compaction::is_flush)
    }

    /// States and digests have a merge each.
    fn plan_flush(&mut self) {
        (0..2).for_each(|_| self.plan_merges(true));
    }
}

impl Stream {
    /// The present manifest, if it has all views exact, with all batches that were read.
    fn exact_views(&self, log: &StreamLog) -> Option<&Manifest> {
        self.state.manifest().filter(|manifest| {
            manifest.has_folded(&self.state.cut())
                && !self.state.is_torn(&manifest.cut)
                && manifest.trees.keys().eq(log.views.all().map(|view| &view.id))
        })
    }

    /// Whether the log has the runs of those views.
    fn has_flushed_views(&self, log: &StreamLog) -> bool {
        !self.plan.has_columns()
            || self.exact_views(log).is_some_and(|manifest| manifest.resident_bytes() == 0)
    }

    /// Takes the views towards a checkpoint. If that `only_compacts`, it needs no flush of the last batches.
    pub(crate) fn prepare_views(
        &mut self,
        facts: &Facts,
        (job, log): (JobId, &StreamLog),
        only_compacts: bool,
    ) -> Preparation {
        if let Some(live) = &mut self.state.views.live {
            let views = live.manifest.trees.keys();
            let has_same_views =
                live.for_checkpoint().is_some_and(|own| own.trees.keys().eq(views));
            if !(only_compacts && has_same_views) {
                live.leave_checkpoint();
            }
        }
        if only_compacts && self.exact_views(log).is_some() {
            self.with_views(facts, job, |views| {
                views.freeze_for_checkpoint();
                Ok(())
            });
        }
        let frozen = self.state.views.live.as_ref().and_then(|live| live.frozen.as_deref());
        match frozen.filter(|_| only_compacts) {
            Some(frozen) if !frozen.is_for_checkpoint || frozen.manifest.resident_bytes() > 0 => {
                Preparation::Flushing
            }
            Some(_) if self.exact_views(log).is_some() => Preparation::Ready,
            None if self.has_flushed_views(log) => Preparation::Ready,
            _ => Preparation::CatchingUp,
        }
    }

    /// Adds the manifest to a batch with a checkpoint. The batch gets the cut of that manifest.
    pub(crate) fn retire_views(
        &mut self,
        log: &StreamLog,
        batch: &mut OutputBatch,
        passed_ms: Option<i64>,
    ) {
        let (Some(checkpoint), Some(live)) = (&batch.retired, &mut self.state.views.live) else {
            return;
        };
        // A retirement may have begun before the stream lost its retention. It shortens the life of no view.
        let retention_ms = self.plan.retention_ms().unwrap_or(FOREVER_MS);
        let aged_ms =
            batch.until_ms.min(passed_ms.unwrap_or(i64::MIN)).saturating_sub(retention_ms);
        let outlives_ms = |view| {
            let own = log.views.get(view).and_then(|view| view.spec.retention_ms);
            own.unwrap_or(FOREVER_MS).saturating_sub(retention_ms).max(0)
        };
        let retired_ms = self.plan.last_end_by(checkpoint.retired_ms());
        let at_checkpoint = |mut manifest: Manifest, cut: Cut| {
            // A checkpoint that only commits parts changes no view.
            if checkpoint.retired_ms() >= Floors::NOTHING_RETIRED.end
                && (retired_ms > manifest.progress.final_ms || self.plan.retention_ms().is_some())
            {
                manifest.retire(retired_ms, aged_ms, outlives_ms);
            }
            manifest.checkpoint(cut);
            manifest.mark();
            manifest
        };
        let mut present = live.manifest.clone();
        present
            .update_marks(self.plan.pane_ms(), |view, failed| log.views.has_accepted(view, failed));
        let present = at_checkpoint(present, checkpoint.cut.clone());
        let frozen = live.for_checkpoint().map(|frozen| {
            let (all, own) = (&checkpoint.cut, &frozen.cut);
            let ends = all.edges().map(|(edge, end)| (edge, end.min(own.of(edge))));
            at_checkpoint(frozen.clone(), Cut::new(all.generation(), all.over(), ends))
        });
        frozen.iter().for_each(|frozen| batch.cut.clone_from(&frozen.cut));
        let (checkpoint_ms, manifest) =
            (Some(checkpoint.before_ms), frozen.as_ref().unwrap_or(&present).pack());
        batch.attachment = Some(Attachment::Manifest { checkpoint_ms, manifest });
        (live.edge, live.step) = (Some(self.edge), Some(ViewStep::Checkpoint(Box::new(present))));
    }

    /// Makes all rows final; returns whether they are published.
    pub(crate) fn end_views(&mut self, log: &StreamLog) -> bool {
        let is_flushed = self.has_flushed_views(log);
        let Some(live) = &mut self.state.views.live else { return is_flushed };
        let was_ending = std::mem::replace(&mut live.is_ending, true);
        was_ending
            && is_flushed
            && !live.manifest.trees.values().any(|tree| tree.has_news(live.progress()))
    }

    /// Whether the checkpoint that was read may be on fewer than W disks, so that a later one could undo it.
    pub(crate) fn doubts_checkpoint(&self, facts: &Facts, job: JobId) -> bool {
        let floors = facts.retention.floors(job).map(|floors| floors.before_ms);
        self.state.checkpoint_ballot() > floors.max(self.own_checkpoint_ms)
    }

    /// The oldest window that entries with rows claim, so that any later promise to retire bars them; `None` while a
    /// retirement is unfinished. So no row of an unseen coordinator can supersede a final one.
    pub(crate) fn row_ballot(&self, facts: &Facts, job: JobId) -> Option<i64> {
        let in_force = self.state.checkpoint_ballot();
        // Rows that its own promise bars would cost a new edge.
        let own = self.retiring.as_ref().map(|retiring| retiring.before_ms);
        let is_settled = facts.retention.promised(job).max(own) <= in_force
            && !self.doubts_checkpoint(facts, job);
        is_settled.then(|| self.state.row_ballot())
    }
}
