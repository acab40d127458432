//! Writes the runs of views and their manifest to the log: now and then, with each checkpoint, and at
//! the end of the stream.
//!
//! A save [freezes](Frozen) the manifest and flushes its runs, while folds add newer ones.

use std::time::Duration;

use cortado_core::coordinator::{Facts, Outbox, StreamLog};
use cortado_protocol::JobId;
use cortado_protocol::stream::Floors;
use cortado_protocol::view::FOREVER_MS;
use cortado_stream::{Attachment, OutputBatch};
use cortado_views::Compaction;

use super::Maintenance;
use crate::state::views::{Frozen, Live, ViewStep};
use crate::stream::Stream;

/// Most time for which a change is in no manifest.
const SAVE_EVERY: Duration = Duration::from_secs(300);
/// Most full folds that a successor has to repeat.
const UNSAVED_FOLDS: u64 = 16;

impl Maintenance<'_> {
    /// Whether a checkpoint or the end of the stream waits for the views.
    pub(super) fn is_hurried(&self) -> bool {
        self.live.is_ending
            || self.stream.retiring.as_ref().is_some_and(|retiring| retiring.waits_for_views)
    }

    pub(super) fn note_unsaved(&mut self, bytes: u64) {
        self.live.unsaved.get_or_insert((0, self.facts.now)).0 += bytes;
    }

    /// A manifest is written as soon as the log has all runs.
    pub(super) fn insist_on_save(&mut self) {
        self.note_unsaved(UNSAVED_FOLDS * self.facts.config.memory.view_fold());
    }

    /// Takes a save as far as it can go. Returns whether it begins a step, to write the manifest.
    pub(super) fn save(&mut self) -> bool {
        self.follow_flushes();
        if self.live.frozen.is_none() && self.is_save_due() {
            self.plan_flush();
            self.live.manifest.mark();
            let (state, manifest) = (&self.stream.state, self.live.manifest.clone());
            let (outputs, checkpoint_ms) = (state.counted_outputs(), state.checkpoint_ballot());
            self.live.frozen = Some(Box::new(Frozen { manifest, outputs, checkpoint_ms }));
            self.live.unsaved = None;
        }
        let flushed =
            self.live.frozen.as_deref().filter(|frozen| frozen.manifest.resident_bytes() == 0);
        let Some(Frozen { manifest, outputs, checkpoint_ms }) = flushed else { return false };
        let mut batch = OutputBatch::new(manifest.cut.clone(), self.stream.state.until_ms());
        batch.outputs.clone_from(outputs);
        batch.attachment =
            Some(Attachment::Manifest { checkpoint_ms: *checkpoint_ms, manifest: manifest.pack() });
        self.live.step = Some(ViewStep::Save);
        self.stream.write_batch(self.facts, self.job, batch);
        true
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

    /// Whether all other work waits for the runs in memory: they fill it, or a move, a checkpoint or the end needs them in
    /// the log.
    pub(super) fn waits_for_flush(&self) -> bool {
        let manifest = &self.live.manifest;
        let is_awaited = self.live.is_moving
            || self.is_hurried() && manifest.has_folded(&self.stream.state.cut());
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
    /// Whether the log has the runs of all views, with all batches that were read.
    pub(crate) fn has_flushed_views(&self, log: &StreamLog) -> bool {
        !self.plan.has_columns()
            || self.state.manifest().is_some_and(|manifest| {
                manifest.has_folded(&self.state.cut())
                    && !self.state.is_torn(&manifest.cut)
                    && manifest.resident_bytes() == 0
                    && manifest.trees.keys().eq(log.views.all().map(|view| &view.id))
            })
    }

    /// Adds the manifest to a batch with a checkpoint.
    pub(crate) fn retire_views(
        &mut self,
        log: &StreamLog,
        batch: &mut OutputBatch,
        passed_ms: Option<i64>,
    ) {
        let Some(checkpoint) = &batch.retired else { return };
        if let Some(live) = &mut self.state.views.live {
            let mut manifest = live.manifest.clone();
            manifest.update_marks(self.plan.pane_ms(), |view, failed| {
                log.views.has_accepted(view, failed)
            });
            // A retirement may have begun before the stream lost its retention. It shortens the life of no view.
            let retention_ms = self.plan.retention_ms().unwrap_or(FOREVER_MS);
            let aged_ms =
                batch.until_ms.min(passed_ms.unwrap_or(i64::MIN)).saturating_sub(retention_ms);
            let outlives_ms = |view| {
                let own = log.views.get(view).and_then(|view| view.spec.retention_ms);
                own.unwrap_or(FOREVER_MS).saturating_sub(retention_ms).max(0)
            };
            let retired_ms = self.plan.last_end_by(checkpoint.retired_ms());
            // A checkpoint that only commits parts changes no view.
            if checkpoint.retired_ms() >= Floors::NOTHING_RETIRED.end
                && (retired_ms > manifest.progress.final_ms || self.plan.retention_ms().is_some())
            {
                manifest.retire(retired_ms, aged_ms, outlives_ms);
            }
            manifest.checkpoint(checkpoint.cut.clone());
            live.edge = Some(self.edge);
            manifest.mark();
            let checkpoint_ms = Some(checkpoint.before_ms);
            batch.attachment =
                Some(Attachment::Manifest { checkpoint_ms, manifest: manifest.pack() });
            live.step = Some(ViewStep::Checkpoint(Box::new(manifest)));
        }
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
