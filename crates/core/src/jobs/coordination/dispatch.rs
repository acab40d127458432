//! Dispatch: sends the tasks of a job's stages to nodes, and handles the answers.

use std::time::Duration;

use cortado_engine::sql::SqlState;
use cortado_engine::stages::Merged;
use cortado_protocol::client::ErrorKind;
use cortado_protocol::peer::{self, EdgeCoverage, PeerMessage};
use cortado_protocol::stage::{Exchanged, StageMessage, Starvation};
use cortado_protocol::{JobId, META_SLOT, NodeId, SlotSet};

use super::active_job::Phase;
use super::schedule::Schedule;
use super::{Coordination, Next, PROFILES, RETRY_AFTER};
use crate::facts::Facts;
use crate::jobs::purpose::Purpose;
use crate::jobs::sources::shards_moved;
use crate::jobs::task::Task;
use crate::outbox::Outbox;

/// Pause between two lists of the attempts that a node has to keep.
const RETAIN_EVERY: Duration = Duration::from_secs(2);

impl Coordination {
    fn schedule(&mut self, job: JobId) -> Option<&mut Schedule> {
        match &mut self.active.get_mut(&job)?.phase {
            Phase::Stages(schedule) => Some(schedule),
            _ => None,
        }
    }

    /// Asks for the tasks that can begin.
    pub(super) fn ask_stages(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let Some(active) = self.active.get_mut(&job).filter(|active| facts.now >= active.retry_at)
        else {
            return;
        };
        let Phase::Stages(schedule) = &mut active.phase else { return };
        if schedule.advance(facts, out) {
            // The nodes that are asked now report again what is missing.
            active.missing.clear();
        }
        active.workers.extend(schedule.by_node().keys());
    }

    /// Tells the nodes that were asked for tasks which of them still count: now and then, and when the stages are over.
    pub(super) fn retain(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let Some(active) = self.active.get_mut(&job).filter(|active| !active.workers.is_empty())
        else {
            return;
        };
        let mut wanted = match &active.phase {
            Phase::Stages(_) if facts.now < active.retained_at + RETAIN_EVERY => return,
            Phase::Stages(schedule) => schedule.by_node(),
            _ => Default::default(),
        };
        active.retained_at = facts.now;
        active.workers.retain(|node| {
            let attempts = wanted.remove(node).unwrap_or_default();
            let has_any = !attempts.is_empty();
            out.send(*node, PeerMessage::Stage(job, StageMessage::Retain { attempts }));
            has_any
        });
    }

    fn schedule_with(&mut self, job: JobId, attempt: u64) -> Option<&mut Schedule> {
        self.schedule(job).filter(|schedule| schedule.has(attempt))
    }

    /// Whether an attempt still counts.
    pub(crate) fn counts(&mut self, job: JobId, attempt: u64) -> bool {
        self.schedule_with(job, attempt).is_some()
    }

    /// A node has computed a task, and keeps its output unless that `is_here`.
    pub(crate) fn on_computed(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (job, attempt): (JobId, u64),
        made: Vec<Exchanged>,
        is_here: bool,
    ) {
        if let Some(schedule) = self.schedule(job) {
            schedule.computed(facts.now, attempt, made);
            if is_here {
                schedule.moved(attempt, facts.config.node);
            }
            self.ask_stages(facts, out, job);
        }
    }

    /// A task does not get its input.
    pub(crate) fn on_starved(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (job, attempt): (JobId, u64),
        cause: Starvation,
    ) -> Next {
        let Some(schedule) = self.schedule_with(job, attempt) else { return Next::Nothing };
        tracing::info!(%job, ?cause, "a task does not get its input");
        match cause {
            Starvation::Gone(producer) => schedule.input_gone(attempt, producer),
            Starvation::Silent(_) if schedule.needs_hosts() => {
                return self.fail(facts, job, shards_moved());
            }
            Starvation::Silent(producer) => {
                schedule.input_silent(facts.config.node, attempt, producer)
            }
            Starvation::Mismatch(message) => return self.mismatch(facts, job, message),
        }
        self.ask_stages(facts, out, job);
        Next::Nothing
    }

    /// The last stage has made the result files.
    pub(crate) fn on_merged(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (job, attempt): (JobId, u64),
        merged: Merged,
    ) {
        let Some(schedule) = self.schedule_with(job, attempt) else { return };
        let files = merged.reports.iter().map(|file| Exchanged {
            to: u8::MAX,
            partition: META_SLOT,
            rows: file.rows,
            bytes: file.content.len(),
        });
        schedule.computed(facts.now, attempt, files.collect());
        let profile = schedule.profile();
        self.profiles.push_front((job, profile));
        self.profiles.truncate(PROFILES);
        if let Some(ending) = self.begin_ending(facts, job) {
            out.run(Task::End(ending, merged), Purpose::Coordinate(job));
        }
    }

    /// A worker lacks so many batches of a load in these slots. The other owners are asked. If all lack them, the query
    /// waits: only a node that comes back can bring them.
    pub(crate) fn on_lacking(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (job, attempt): (JobId, u64),
        slots: SlotSet,
        batches: (JobId, u64),
    ) {
        if self
            .schedule(job)
            .is_some_and(|schedule| schedule.lacks_load(facts, attempt, slots, batches))
        {
            self.open(facts.now, job).retry_at = facts.now + RETRY_AFTER;
        }
        self.ask_stages(facts, out, job);
    }

    /// A worker can't complete its slots: no node has what is missing, or its disk is full. First
    /// the other owners are asked. If all owners of a slot fail, the client has to send the
    /// missing batches again.
    pub(crate) fn on_incomplete(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        attempt: u64,
        missing: &[EdgeCoverage],
    ) -> Next {
        let Some(active) = self.active.get_mut(&job) else { return Next::Nothing };
        let is_last = match &mut active.phase {
            Phase::Collect { gather } => gather.take_if(|gather| *gather == attempt).map(|_| true),
            Phase::Copies(copies) => copies.incomplete(facts, attempt, facts.now + RETRY_AFTER),
            Phase::Stages(schedule) => {
                let slots = missing.iter().fold(SlotSet::EMPTY, |all, gap| all.or(gap.slots));
                schedule.incomplete(facts, attempt, slots)
            }
            _ => None,
        };
        match is_last {
            None => return Next::Nothing,
            Some(false) => return self.drive(facts, out, job),
            Some(true) => active.retry_at = facts.now + RETRY_AFTER,
        }
        let is_news = |before: &EdgeCoverage, gap: &EdgeCoverage| {
            gap.edge == before.edge && !gap.slots.and(before.slots).is_empty()
        };
        active.missing.retain(|before| !missing.iter().any(|gap| is_news(before, gap)));
        active.missing.extend_from_slice(missing);
        // One message limits how much the client is asked for at a time.
        active.missing = peer::first_page(std::mem::take(&mut active.missing));
        Next::News(job)
    }

    /// The work fails on every worker, so the job fails.
    pub(crate) fn on_work_failed(
        &mut self,
        facts: &Facts,
        job: JobId,
        attempt: u64,
        message: String,
    ) -> Next {
        if self.counts(job, attempt) {
            // After such a failure, as when shards have moved, the session begins again.
            if SqlState::of_message(&message) != Some(SqlState::SERIALIZATION) {
                tracing::error!(%job, %message, kind = ?ErrorKind::Ended, "slot work failed");
            }
            return self.fail(facts, job, message);
        }
        Next::Nothing
    }

    /// A peer was restarted: it has lost its requests and its outputs.
    pub(crate) fn after_restart(&mut self, peer: NodeId) {
        self.active.values_mut().for_each(|active| active.give_up_of(|node| node == peer));
    }
}
