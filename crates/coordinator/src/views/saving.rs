//! Writes the runs of views and their manifest to the log: now and then, with each checkpoint, and at
//! the end of the stream.

use std::time::Duration;

use cortado_core::coordinator::{Facts, Outbox, StreamLog};
use cortado_protocol::JobId;
use cortado_protocol::stream::Floors;
use cortado_protocol::view::FOREVER_MS;
use cortado_stream::{Attachment, OutputBatch};
use cortado_views::{Compaction, Manifest, Run};

use super::Maintenance;
use crate::state::views::{Live, Saving, ViewStep};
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

    /// Whether folds have to wait for a flush and a manifest. Large runs are flushed before that.
    pub(super) fn pauses_to_save(&mut self) -> bool {
        let (bytes, budget) = (self.live.manifest.resident_bytes(), &self.facts.config.memory);
        let is_flushing = || self.live.manifest.merges().any(|(_, merge)| is_flush(merge));
        self.live.saving = match self.live.saving {
            _ if !self.is_save_due() => Saving::Idle,
            Saving::Idle if !self.is_hurried() && bytes > budget.view_step() as u64 => {
                self.insist_on_save();
                self.plan_flush();
                Saving::Ahead
            }
            Saving::Ahead
                if !self.is_hurried() && bytes < 2 * budget.view_runs() && is_flushing() =>
            {
                Saving::Ahead
            }
            _ => Saving::Paused,
        };
        self.live.saving == Saving::Paused
    }

    /// States and digests have a merge each.
    fn plan_flush(&mut self) {
        (0..2).for_each(|_| self.plan_merges(true));
    }

    fn is_save_due(&self) -> bool {
        let (manifest, budget) = (&self.live.manifest, &self.facts.config.memory);
        let is_much = |(bytes, since)| {
            bytes >= UNSAVED_FOLDS * budget.view_fold() || self.facts.now >= since + SAVE_EVERY
        };
        let is_awaited = self.live.is_moving
            || self.is_hurried() && manifest.has_folded(&self.stream.state.cut());
        self.live.unsaved.is_some_and(is_much)
            || manifest.resident_bytes() > if is_awaited { 0 } else { budget.view_runs() }
    }

    /// Takes the next step towards a manifest in the log. Nothing is folded meanwhile.
    pub(super) fn save(&mut self, out: &mut Outbox) -> bool {
        if !self.is_hurried() {
            self.insist_on_save();
        }
        if self.live.manifest.resident_bytes() > 0 {
            self.plan_flush();
            return self.merge(out, &is_flush);
        }
        let (state, manifest) = (&self.stream.state, self.live.manifest.clone());
        let mut batch = OutputBatch::new(manifest.cut.clone(), state.until_ms());
        batch.outputs = state.counted_outputs();
        batch.attachment = Some(attach(self.live, manifest, state.checkpoint_ballot()));
        self.stream.write_batch(self.facts, self.job, batch);
        true
    }
}

fn is_flush(merge: &Compaction) -> bool {
    merge.is_logged && merge.inputs.iter().any(Run::is_resident)
}

/// The attachment with a manifest, which replaces the present one once it is durable.
fn attach(live: &mut Live, mut manifest: Manifest, checkpoint_ms: Option<i64>) -> Attachment {
    manifest.mark();
    let attachment = Attachment::Manifest { checkpoint_ms, manifest: manifest.pack() };
    live.step = Some(ViewStep::Save(Box::new(manifest)));
    attachment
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
            batch.attachment = Some(attach(live, manifest, Some(checkpoint.before_ms)));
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
