//! A round: lets the slots fold closed windows, makes the rows, and writes them entry by entry.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_core::PlantedBug;
use cortado_core::coordinator::{
    Facts, JobLog, Outbox, PublishedBatch, RoundInput, StreamLog, StreamTask,
};
use cortado_protocol::entry::Entry;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::stream::Floors;
use cortado_protocol::{EntryKey, JobId, Slot, SlotSet, frame};
use cortado_stream::{EncodedRound, OutputBatch};
use cortado_windows::{Known, Touch};

use super::RETRY_AFTER;
use super::round_pacer::ROUND_EVERY;
use super::state::rounds::Round;
use super::stream::{Folded, Step, Stream};
use crate::slot_round::SlotRound;

impl Stream {
    /// Begins a round, if anything can be published; returns whether it does.
    pub(super) fn begin_round(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (job, log): (JobId, &JobLog),
    ) -> bool {
        let pause = self.rounds.pause_left(facts.now);
        let is_early = !pause.is_zero() && !self.may_hurry(log.stream());
        if is_early && pause > ROUND_EVERY {
            return false;
        }
        let (watermark, frozen) = self.note_closable(facts, job, log.stream());
        if is_early && self.state.index.closable(&self.plan, watermark, frozen).next().is_none() {
            return false;
        }
        let Some(round) = self.state.next_round(&self.plan, watermark, frozen) else {
            if !self.state.has_late() && !self.plan.has_columns() {
                self.advanced_at = facts.now;
            }
            return false;
        };
        if round.wanted.windows.is_empty() {
            self.publish(facts, out, job, round, Vec::new());
            return true;
        }
        let mut slots = Box::new(SlotRound::windows(self.slots, frame::to_postcard(&round.wanted)));
        slots.ask(facts, out, job);
        self.step = Step::Fold { slots, then: Folded::Round(Box::new(round)) };
        true
    }

    /// Whether the next round needs no pause: the last one could not take all, or no more events will come.
    fn may_hurry(&self, log: &StreamLog) -> bool {
        self.state.windows.is_behind() || log.stopping && self.state.have_ended(log)
    }

    /// Notes which windows can be closed now. Returns the watermark, and the time by which windows get no
    /// more revisions.
    pub(super) fn note_closable(
        &mut self,
        facts: &Facts,
        job: JobId,
        log: &StreamLog,
    ) -> (Option<i64>, Option<i64>) {
        let watermark =
            self.state.watermark(log, &self.plan, facts.now).filter(|_| !self.plan.has_columns());
        // Without a horizon, the next checkpoint may change what counts in any window.
        let awaits_epoch = !self.plan.has_horizon() && self.row_ballot(facts, job).is_none();
        let frozen = if awaits_epoch { Some(i64::MAX) } else { facts.retention.promised(job) };
        self.rounds.expect(facts.now, self.state.index.closable(&self.plan, watermark, frozen));
        (watermark, frozen)
    }

    /// Makes the rows when every slot has answered.
    pub(super) fn folded(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        if matches!(&self.step, Step::Fold { slots, .. } if slots.is_broken) {
            self.step = Step::Idle;
        }
        if !matches!(&self.step, Step::Fold { slots, .. } if slots.open.is_empty()) {
            return;
        }
        if let Step::Fold { slots, then } = std::mem::replace(&mut self.step, Step::Idle) {
            let outputs = slots.done.into_iter().collect();
            match then {
                Folded::Round(round) => self.publish(facts, out, job, *round, outputs),
                Folded::Views(phase) => self.go_on_folding(facts, out, job, phase, outputs),
                Folded::Late(late) => self.tell_late(facts, out, job, late, outputs),
            }
        }
    }

    fn publish(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        round: Round,
        outputs: Vec<(Slot, Bytes)>,
    ) {
        let fresh = facts.located(job, round.fresh.iter(), SlotSet::META);
        let batches = round.fresh.iter().map(|(_, coverage)| coverage.count()).sum::<u64>();
        if fresh.len() as u64 != batches {
            return self.start_over(facts.now, job, "batches with dead letters are missing here");
        }
        let Round { cut, wanted, known, .. } = round;
        let (plan, entry_bytes) = (Arc::clone(&self.plan), facts.config.memory.round_entry);
        let sets = facts.jobs.get(job).map(|log| log.stream().schemas.clone()).unwrap_or_default();
        let input = RoundInput { plan, cut, wanted, outputs, fresh, sets, known, entry_bytes };
        self.make(facts, out, job, Box::new(input));
    }

    /// Some windows of the round affect others that were published without the new events. They wait
    /// until those are published again; the rest of the round continues.
    pub(super) fn leave_out(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        (touches, mut input): (&[Touch], Box<RoundInput>),
    ) {
        let mut keys: Vec<_> = input.wanted.windows.iter().map(|window| window.key).collect();
        let ignores = facts.config.planted == Some(PlantedBug::IgnoreTouches);
        let waiting = if ignores {
            BTreeSet::new()
        } else {
            self.state.windows.touch(&mut self.state.index, &keys, touches)
        };
        keys.retain(|key| !waiting.contains(key));
        if keys.is_empty() && input.fresh.is_empty() {
            self.resume_at = facts.now + ROUND_EVERY;
            return;
        }
        input.known = Known { left_out: Some(waiting), ..self.state.known(&self.plan, &keys) };
        self.make(facts, out, job, input);
    }

    fn make(&mut self, facts: &Facts, out: &mut Outbox, job: JobId, mut input: Box<RoundInput>) {
        input.known.jumps.clone_from(&facts.jobs[job].stream().heritage.jumps);
        self.run_step(out, job, StreamTask::Publish(input));
    }

    /// Starts the round over, after a pause.
    pub(super) fn start_over(&mut self, now: Duration, job: JobId, why: &str) {
        self.step = Step::Idle;
        self.pause_after_failure(now, job, why);
    }

    /// Notes why some work has failed. The next step begins after a pause.
    pub(super) fn pause_after_failure(&mut self, now: Duration, job: JobId, why: &str) {
        tracing::warn!(%job, why, "a round could not be published; trying again");
        self.trouble = Some(why.to_owned());
        self.resume_at = now + RETRY_AFTER;
    }

    /// Encodes and writes a batch that no task has made.
    pub(super) fn write_batch(&mut self, facts: &Facts, job: JobId, batch: OutputBatch) {
        self.write(job, EncodedRound::new(batch, facts.config.memory.round_entry));
    }

    /// Writes a round as the next entries of this node's edge.
    pub(super) fn write(&mut self, job: JobId, EncodedRound { batch, entries }: EncodedRound) {
        let (first, mut rest) = (self.state.read_of(self.edge), entries.into_iter());
        let key = EntryKey { job, edge: self.edge, number: first };
        let entry = Entry::meta(key, rest.next().unwrap_or_default());
        self.step = Step::Write { entry, first, rest, batch: Box::new(batch), sent: false };
    }

    /// The entry that was being written is on W disks: goes on with the next entry, or takes the round in.
    pub(super) fn written(&mut self, facts: &Facts, out: &mut Outbox) {
        let Step::Write { entry, first, mut rest, batch, .. } =
            std::mem::replace(&mut self.step, Step::Idle)
        else {
            return;
        };
        let (key, now) = (entry.head.key, facts.now);
        self.trouble = None;
        if let Some(next) = rest.next() {
            let entry = Entry::meta(EntryKey { number: key.number + 1, ..key }, next);
            self.step = Step::Write { entry, first, rest, batch, sent: false };
            return;
        }
        self.commit_view_step(facts, key.job);
        self.has_marked_end = batch.end.is_some();
        self.stuck &= batch.windows.is_empty() && batch.late.is_empty();
        if !batch.windows.is_empty() || !batch.late.is_empty() || self.state.has_letters() {
            self.advanced_at = now;
        }
        if !batch.windows.is_empty() || self.state.has_letters() && batch.attachment.is_none() {
            self.rounds.pause(now, key.number + 1 - first);
        }
        self.rounds.published(now, batch.windows.iter().map(|window| window.key));
        if let Some(left) = &batch.retired {
            let retires = self.plan.last_end_by(left.retired_ms())
                > self.state.retired_ms().unwrap_or(Floors::NOTHING_RETIRED.end);
            let what = if retires { "windows are retired" } else { "a checkpoint is written" };
            tracing::info!(job = %key.job, before_ms = left.before_ms, parts = left.compacted.parts.len(), "{what}");
            self.vacuums.advance(&self.state, facts.jobs[key.job].stream(), left.before_ms);
            let retired =
                PeerMessage::Retired { job: key.job, floors: left.floors((key.edge, first)) };
            out.send_to_all(facts.roster.known(), &retired);
            (self.retired_at, self.own_checkpoint_ms) = (now, Some(left.before_ms));
        }
        let round = PublishedBatch::new(key.edge, first..=key.number, *batch);
        self.state.published(now, &self.plan, round);
    }
}
