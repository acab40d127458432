//! Merges the runs of views, and writes them and their manifest to the log: now and then, with each checkpoint, and at
//! the end of the stream.

use std::sync::Arc;
use std::time::Duration;

use cortado_core::coordinator::{Facts, Outbox, StreamLog, ViewTask};
use cortado_protocol::JobId;
use cortado_protocol::stream::Floors;
use cortado_protocol::view::FOREVER_MS;
use cortado_stream::{Attachment, Cut, OutputBatch};
use cortado_views::{Compaction, Manifest, Run};

use super::Maintenance;
use crate::reading;
use crate::state::views::{Doing, Live};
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

    pub(super) fn is_save_due(&self) -> bool {
        let (manifest, budget) = (&self.live.manifest, &self.facts.config.memory);
        let is_much = |(bytes, since)| {
            bytes >= UNSAVED_FOLDS * budget.view_fold() || self.facts.now >= since + SAVE_EVERY
        };
        let is_awaited = self.is_hurried() && manifest.has_folded(&self.stream.state.cut());
        self.live.unsaved.is_some_and(is_much)
            || manifest.resident_bytes() > if is_awaited { 0 } else { budget.view_runs() }
    }

    /// Takes the next step towards a manifest in the log. Nothing is folded meanwhile.
    pub(super) fn save(&mut self, out: &mut Outbox) -> bool {
        if !self.is_hurried() {
            self.note_unsaved(UNSAVED_FOLDS * self.facts.config.memory.view_fold());
        }
        if self.live.manifest.resident_bytes() > 0 {
            return self.merge(out, true, |merge| merge.inputs.iter().any(Run::is_resident));
        }
        let (state, manifest) = (&self.stream.state, self.live.manifest.clone());
        let mut batch = OutputBatch::new(manifest.cut.clone(), state.until_ms());
        batch.outputs = state.counted_outputs();
        batch.attachment = Some(attach(self.live, manifest, state.gone_before()));
        self.stream.write_batch(self.facts, self.job, batch);
        true
    }

    /// Takes a step of the smallest compaction.
    pub(super) fn compact(&mut self, out: &mut Outbox) -> bool {
        let is_over =
            self.live.is_ending && self.live.manifest.has_folded(&self.stream.state.cut());
        !is_over && self.merge(out, false, |_| true)
    }

    /// Takes a step that a new view, a successor or the stream's compaction waits for. Under load, smaller merges would
    /// always come first.
    pub(super) fn catch_up(&mut self, out: &mut Outbox) -> bool {
        let compacting = self.stream.state.compacting();
        let moves_runs = compacting.is_some_and(|compacting| !compacting.output_floors.is_empty());
        let is_awaited = |merge: &Compaction| {
            merge.heritage.is_some() || moves_runs && !merge.inputs.iter().all(Run::is_resident)
        };
        self.fill(out) || !self.live.is_ending && self.merge(out, false, is_awaited)
    }

    fn merge(
        &mut self,
        out: &mut Outbox,
        flush: bool,
        is_wanted: impl Fn(&Compaction) -> bool,
    ) -> bool {
        let (manifest, until_ms) = (&mut self.live.manifest, self.stream.state.until_ms());
        manifest.plan_compactions(&self.stream.plan, until_ms, flush);
        let all = manifest.trees.iter().flat_map(|(view, tree)| {
            tree.compactions.iter().enumerate().map(|(at, merge)| (*view, at, merge))
        });
        let is_open = |merge: &Compaction| !merge.is_done() && is_wanted(merge);
        let next = all.filter(|(.., merge)| is_open(merge)).min_by_key(|(.., merge)| merge.bytes());
        let Some((view, at, compaction)) = next else { return false };
        let read = compaction.heritage.as_ref().map_or(view, |heritage| heritage.old);
        let Some((read, written)) = self.log.views.get(read).zip(self.log.views.get(view)) else {
            return false;
        };
        let segments = reading::segments(self.facts, self.job, read, &compaction.inputs);
        let pattern = OutputBatch::new(Cut::default(), until_ms);
        let task = match compaction.heritage {
            Some(_) => {
                ViewTask::Inherit(segments, Arc::clone(written), compaction.clone(), pattern)
            }
            None => ViewTask::Compact(segments, compaction.clone(), pattern),
        };
        let first = (self.stream.edge, self.stream.state.read_of(self.stream.edge));
        self.run(out, Doing::Compact { view, at, first }, task);
        true
    }

    /// Uses the new runs that this node has on its own disk.
    pub(super) fn install(&mut self) {
        let is_here = |run: &Run| {
            run.logged
                .iter()
                .all(|entries| reading::lacks(self.facts, self.job, entries.clone()).is_none())
        };
        self.live.manifest.trees.values_mut().for_each(|tree| tree.install(is_here));
    }
}

/// The attachment with a manifest, which replaces the present one once it is durable.
fn attach(live: &mut Live, mut manifest: Manifest, checkpoint_ms: Option<i64>) -> Attachment {
    manifest.mark();
    let attachment = Attachment::Manifest { checkpoint_ms, manifest: manifest.pack() };
    live.doing = Some(Doing::Save(Box::new(manifest)));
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
    pub(crate) fn retire_views(&mut self, log: &StreamLog, batch: &mut OutputBatch) {
        if let (Some(live), Some(left)) = (&mut self.state.views.live, &batch.retired) {
            let mut manifest = live.manifest.clone();
            // A retirement may have begun before the stream lost its retention. It shortens the life of no view.
            let retention_ms = self.plan.retention_ms().unwrap_or(FOREVER_MS);
            let aged_ms = batch.until_ms.saturating_sub(retention_ms);
            let outlives_ms = |view| {
                let own = log.views.get(view).and_then(|view| view.spec.retention_ms);
                let retentions = own.zip(self.plan.retention_ms());
                retentions.map_or(0, |(own, events)| own.saturating_sub(events).max(0))
            };
            let retired_ms = self.plan.last_end_by(left.retired_ms());
            // A checkpoint that only commits parts changes no view.
            if left.retired_ms() >= Floors::NOTHING_RETIRED.end
                && (retired_ms > manifest.progress.final_ms || self.plan.retention_ms().is_some())
            {
                manifest.retire(retired_ms, aged_ms, outlives_ms);
            }
            manifest.checkpoint(left.cut.clone());
            live.edge = Some(self.edge);
            batch.attachment = Some(attach(live, manifest, Some(left.before_ms)));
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
        self.state.gone_before() > floors.max(self.own_checkpoint_ms)
    }

    /// The oldest window that entries with rows claim, so that any later promise to retire bars them; `None` while a
    /// retirement is unfinished. So no row of an unseen coordinator can supersede a final one.
    pub(super) fn row_ballot(&self, facts: &Facts, job: JobId) -> Option<i64> {
        let gone = self.state.gone_before();
        // Rows that its own promise bars would cost a new edge.
        let own = self.retiring.as_ref().map(|retiring| retiring.before_ms);
        let is_settled =
            facts.retention.promised(job).max(own) <= gone && !self.doubts_checkpoint(facts, job);
        is_settled.then(|| gone.unwrap_or(i64::MIN).saturating_add(1))
    }
}
