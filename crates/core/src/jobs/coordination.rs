//! Coordination: the first live owner of a job's meta slot drives the job from phase to phase. The
//! router calls it.
//!
//! A coordinator keeps only state that is in the job's ledgers or can be computed again from them.
//! When it dies, the next owner starts over from the first phase and computes the same bytes. When
//! views differ and two nodes drive a job, both write the same entries.
//!
//! ```text
//! collect ──(all tables declared, meta slot complete)──▶ stages ──▶ compute the receipt
//!    ▲                                                                  │
//!    └─ retry after a failure           ended ◀── manifest ◀── write chunks
//! ```
//!
//! Before the stages of a load, the coordinator checks the [`copies`] of its batches.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use cortado_catalog::Checked;
use cortado_engine::sql::SqlState;
use cortado_engine::{Durability, Run};
use cortado_protocol::client::{ClientError, ErrorKind, StageProfile};
use cortado_protocol::entry::Entry;
use cortado_protocol::job::JobEntry;
use cortado_protocol::limits::CHUNK_BYTES;
use cortado_protocol::peer::NotStored;
use cortado_protocol::{Edge, EntryKey, JobId, NodeId, SlotSet};

use crate::facts::Facts;
use crate::jobs::kept;
use crate::jobs::log::{JobLog, job_log_entry, up_to};
use crate::jobs::progress::Progress;
use crate::jobs::purpose::Purpose;
use crate::jobs::sources::TableBatches;
use crate::jobs::task::{Ending, Task, TaskOutput};
use crate::maps::SmallMap;
use crate::outbox::Outbox;
use crate::storage::record::block_entry;

mod active_job;
mod copies;
mod dispatch;
mod places;
mod placing;
mod queries;
mod schedule;

use active_job::{ASK_EVERY, ActiveJob, Phase};
use copies::Copies;
use schedule::Schedule;

/// Pause before a failed step is repeated.
const RETRY_AFTER: Duration = Duration::from_millis(300);
/// Time without a new entry in the meta slot after which its gaps are fetched from other nodes.
const QUIET_BEFORE_GATHER: Duration = Duration::from_millis(300);

/// A job fails after so many results that do not match its batches.
const MISMATCHES: u32 = 3;

/// The profiles of so many jobs are kept.
const PROFILES: usize = 256;

/// The jobs this node coordinates.
#[derive(Default)]
pub(crate) struct Coordination {
    active: BTreeMap<JobId, ActiveJob>,
    /// What the stages of the last jobs have done, the newest job first.
    profiles: VecDeque<(JobId, Vec<StageProfile>)>,
    /// The chunks of the results that no disk gets, until their sessions have fetched them.
    held: SmallMap<JobId, Vec<Run>>,
    /// Time of the last report to the admission controller, and whether it named any job.
    reported_at: Duration,
    reported_any: bool,
}

/// What the router has to do next.
#[must_use]
pub(crate) enum Next {
    Nothing,
    /// Send these entries to their owners, in this order.
    Replicate(Vec<Entry>),
    /// Close the gaps of the meta slot here up to these ends, under this attempt number.
    Gather {
        job: JobId,
        attempt: u64,
        ends: Vec<u64>,
    },
    /// Send the job's status to the clients that wait for news.
    News(JobId),
    /// The job has ended. Answer the waiting clients and these mappers; if this is `news`, notify
    /// all members. `freed` says that it gave up a place in the queue, which has to be reported.
    Ended {
        job: JobId,
        mappers: BTreeSet<NodeId>,
        freed: bool,
        news: bool,
    },
    /// Another node coordinates the job now.
    Resigned(JobId),
}

impl Coordination {
    pub(crate) fn check_invariants(&self) -> Checked {
        self.active.values().try_for_each(|active| match &active.phase {
            Phase::Stages(schedule) => schedule.check_invariants(),
            _ => Ok(()),
        })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.active.is_empty()
    }

    /// The jobs, in id order.
    pub(crate) fn jobs(&self) -> Vec<JobId> {
        self.active.keys().copied().collect()
    }

    pub(crate) fn has(&self, job: JobId) -> bool {
        self.active.contains_key(&job)
    }

    /// Whether the job's result is computed or written.
    pub(crate) fn works(&self, job: JobId) -> bool {
        self.active.get(&job).is_some_and(ActiveJob::works)
    }

    /// The progress of a job, if this node coordinates it.
    pub(crate) fn progress(&self, facts: &Facts, job: JobId) -> Option<Progress> {
        let (now, limit) = (facts.now, facts.config.upload_idle);
        self.active.get(&job).map(|active| active.progress(now, limit, facts.jobs.get(job)))
    }

    /// What the stages of a job have done; nothing unless this node has computed the job lately.
    pub(crate) fn profile(&self, job: JobId) -> Vec<StageProfile> {
        let profile = self.profiles.iter().find(|(other, _)| *other == job);
        profile.map(|(_, stages)| stages.clone()).unwrap_or_default()
    }

    /// The job's state here, in one line for diagnosis.
    pub(crate) fn describe(&self, job: JobId) -> String {
        let active = self.active.get(&job);
        let (phase, place) =
            (active.map(ActiveJob::describe), active.and_then(|active| active.place));
        format!("phase {phase:?}, place {place:?}")
    }

    /// Begins to coordinate a job, unless this node does so already.
    pub(crate) fn open(&mut self, now: Duration, job: JobId) -> &mut ActiveJob {
        self.active.entry(job).or_insert_with(|| ActiveJob::new(now))
    }

    /// The job was dropped.
    pub(crate) fn forget(&mut self, job: JobId) {
        self.held.remove(&job);
        self.active.remove(&job);
    }

    /// Drops the state of ended and unknown jobs, except those for which a client `waits`.
    pub(crate) fn retire(&mut self, facts: &Facts, waits: impl Fn(JobId) -> bool) {
        let known = |job| facts.knows(job);
        self.active.retain(|job, active| waits(*job) || known(*job) && !active.has_ended());
    }

    /// Performs the steps of a job that are possible now.
    pub(crate) fn drive(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> Next {
        let next = self.step(facts, out, job);
        self.retain(facts, out, job);
        next
    }

    fn step(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> Next {
        if !facts.is_coordinator(job) {
            let resigned = self.active.remove(&job).is_some();
            return if resigned { Next::Resigned(job) } else { Next::Nothing };
        }
        let Some(log) = facts.jobs.get(job) else { return Next::Nothing };
        if log.brief.is_some() && log.ended().is_some() {
            // A manifest is not published before W nodes have it.
            let closing = self.active.get(&job).is_some_and(ActiveJob::closes);
            return if closing { Next::Nothing } else { self.ended(facts, job) };
        }
        let Some(plan) = log.plan.clone() else { return Next::Nothing };
        if plan.stream.is_some() {
            // It takes no place in the queue, and its rounds are not those of a job.
            return Next::Nothing;
        }
        if job.is_query() && !self.admit_query(facts, job) {
            return Next::Nothing;
        }
        let ends = log.all_ends();
        let (now, limit) = (facts.now, facts.config.upload_idle);
        let active = self.open(now, job);
        let idle = active.is_idle(now, limit, log);
        if active.runs() && idle && ends.is_none() {
            tracing::info!(%job, "its client is silent: the upload gives its place up");
            active.place = None;
            self.report(facts, out);
            return Next::Nothing;
        }
        if !active.runs() {
            if active.place.is_none() && !idle && now >= active.asked_at + ASK_EVERY {
                active.asked_at = now;
                self.report(facts, out);
            }
            return Next::Nothing;
        }
        match &mut active.phase {
            Phase::Collect { gather } => {
                let Some(ends) = ends else { return Next::Nothing };
                if gather.is_some() || now < active.retry_at {
                    return Next::Nothing;
                }
                let quiet = now >= active.progress_at + QUIET_BEFORE_GATHER;
                if !meta_complete(facts, job, &ends) {
                    if !quiet {
                        return Next::Nothing;
                    }
                    let attempt = *gather.insert(out.fresh_id());
                    active.missing.clear();
                    return Next::Gather { job, attempt, ends };
                }
                active.phase = match job.is_load() {
                    true => Phase::Copies(Copies::new(TableBatches::uploaded(&plan, &ends, 0))),
                    false => Phase::Stages(Box::new(Schedule::new(facts, plan, ends))),
                };
                active.retained_at = now;
                return self.step(facts, out, job);
            }
            Phase::Copies(copies) => {
                if copies.ask(facts, out)
                    && let Some(ends) = ends
                {
                    active.phase = Phase::Stages(Box::new(Schedule::new(facts, plan, ends)));
                    self.ask_stages(facts, out, job);
                }
            }
            Phase::Stages(_) => self.ask_stages(facts, out, job),
            Phase::Compute | Phase::Write { .. } | Phase::Close | Phase::Ended => {}
        }
        Next::Nothing
    }

    /// A slot is complete: the meta slot here, or a slot of a load at one of its owners.
    pub(crate) fn on_gathered(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        attempt: u64,
    ) -> Next {
        let Some(active) = self.active.get_mut(&job) else { return Next::Nothing };
        match &mut active.phase {
            Phase::Collect { gather } if *gather == Some(attempt) => {
                *gather = None;
                active.missing.clear();
            }
            Phase::Copies(copies) => {
                let Some(slot) = copies.confirmed(attempt) else { return Next::Nothing };
                active.missing.retain(|gap| !gap.slots.contains(slot));
            }
            _ => return Next::Nothing,
        }
        self.drive(facts, out, job)
    }

    /// Begins to compute the end of a job here. Returns what its receipt needs, or starts over.
    fn begin_ending(&mut self, facts: &Facts, job: JobId) -> Option<Ending> {
        let (plan, ends) = (facts.plan_of(job)?, facts.jobs.get(job).and_then(JobLog::all_ends)?);
        if !meta_complete(facts, job, &ends) {
            // A record was found damaged meanwhile: it has to be fetched first.
            self.start_over(facts.now, job);
            return None;
        }
        let summaries = facts.located(job, up_to(&ends).iter(), SlotSet::META);
        // A job may have several coordinators, which must compute the same receipt, also while the copies rise.
        let copies =
            if job.is_query() { facts.proved_copies() } else { facts.config.first_copies() };
        let durability = Durability { replicas: copies.replicas, min_copies: copies.min_copies };
        self.open(facts.now, job).phase = Phase::Compute;
        Some(Ending { plan, ends, durability, summaries })
    }

    /// The receipt and the chunks of the result were computed.
    pub(crate) fn on_task(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        output: TaskOutput,
    ) -> Next {
        if !matches!(self.active.get(&job).map(|active| &active.phase), Some(Phase::Compute)) {
            return Next::Nothing;
        }
        match output {
            TaskOutput::Results(manifest, chunks) if job.keeps_nothing() => {
                self.held.insert(job, chunks.into_iter().map(|(_, run)| run).collect());
                return self.close(facts, job, &JobEntry::Manifest(manifest));
            }
            TaskOutput::Results(manifest, chunks) => {
                let (waiting, in_flight) = (VecDeque::from(chunks), Vec::new());
                self.open(facts.now, job).phase = Phase::Write { manifest, waiting, in_flight };
                return self.write_chunks(facts, out, job);
            }
            TaskOutput::Unreadable(_) => self.start_over(facts.now, job),
            TaskOutput::Mismatch(message) => return self.mismatch(facts, job, message),
            TaskOutput::Failed(message) => return self.fail(facts, job, message),
            other => tracing::error!(?other, "a coordinator's task gave something else"),
        }
        Next::Nothing
    }

    /// What was computed does not match the batches, so the result must not be published. All stages
    /// begin again; after [`MISMATCHES`] times the job fails.
    fn mismatch(&mut self, facts: &Facts, job: JobId, message: String) -> Next {
        let active = self.open(facts.now, job);
        active.mismatches += 1;
        tracing::error!(%job, %message, times = active.mismatches, "the result is not that of the batches");
        if active.mismatches >= MISMATCHES {
            let message = format!("the result could not be proved complete: {message}");
            return self.fail(facts, job, message);
        }
        self.start_over(facts.now, job);
        Next::Nothing
    }

    /// Replicates the next chunks of the result, or the manifest after the last one.
    fn write_chunks(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> Next {
        let Some(active) = self.active.get_mut(&job) else { return Next::Nothing };
        let Phase::Write { manifest, waiting, in_flight } = &mut active.phase else {
            return Next::Nothing;
        };
        if waiting.is_empty() && in_flight.is_empty() {
            let manifest = JobEntry::Manifest(manifest.clone());
            return self.close(facts, job, &manifest);
        }
        let room = chunks_in_flight(facts).saturating_sub(in_flight.len()).min(waiting.len());
        let mut entries = Vec::new();
        for (key, run) in waiting.drain(..room) {
            in_flight.push(key);
            match run.in_memory() {
                Some(bytes) => entries.extend(chunk(facts, key, bytes)),
                None => out.run(Task::Load(run), Purpose::Result(key)),
            }
        }
        Next::Replicate(entries)
    }

    /// A chunk of the result was read from scratch files, or could not be.
    pub(crate) fn on_loaded(&mut self, facts: &Facts, key: EntryKey, output: TaskOutput) -> Next {
        let job = key.job.writer();
        let phase = self.active.get(&job).map(|active| &active.phase);
        let is_wanted =
            matches!(phase, Some(Phase::Write { in_flight, .. }) if in_flight.contains(&key));
        match output {
            TaskOutput::Loaded(bytes) if is_wanted => {
                Next::Replicate(Vec::from_iter(chunk(facts, key, bytes)))
            }
            TaskOutput::Failed(message) if is_wanted => self.fail(facts, job, message),
            _ => Next::Nothing,
        }
    }

    /// Writes the entry that ends the job.
    fn close(&mut self, facts: &Facts, job: JobId, outcome: &JobEntry) -> Next {
        self.open(facts.now, job).phase = Phase::Close;
        Next::Replicate(vec![job_log_entry(job, outcome)])
    }

    fn fail(&mut self, facts: &Facts, job: JobId, message: String) -> Next {
        self.close(facts, job, &JobEntry::Failure(message))
    }

    /// An entry this node wrote as a coordinator is durable on W nodes.
    pub(crate) fn entry_durable(&mut self, facts: &Facts, out: &mut Outbox, key: EntryKey) -> Next {
        let job = key.job.writer();
        let Some(active) = self.active.get_mut(&job) else { return Next::Nothing };
        match &mut active.phase {
            Phase::Write { in_flight, .. } if key.edge != Edge::JOB => {
                in_flight.retain(|other| *other != key);
                return self.write_chunks(facts, out, job);
            }
            Phase::Close if key.edge == Edge::JOB && JobEntry::is_outcome(key.number) => {
                active.phase = Phase::Collect { gather: None };
            }
            _ => {}
        }
        Next::Nothing
    }

    /// An entry this node wrote as a coordinator could not be stored.
    pub(crate) fn entry_failed(
        &mut self,
        facts: &Facts,
        key: EntryKey,
        error: &ClientError,
    ) -> Next {
        let job = key.job.writer();
        let Some(active) = self.active.get_mut(&job) else { return Next::Nothing };
        if key.edge == Edge::JOB && !JobEntry::is_outcome(key.number) {
            return Next::Nothing;
        }
        let outcome = facts.jobs.get(job).and_then(JobLog::outcome);
        match (&active.phase, outcome) {
            // Another coordinator has ended the job, for example with a failure that names its own limit of
            // memory. No node replaces an entry, so writing this one again would never end.
            (Phase::Close, Some(_)) if error.kind == ErrorKind::Conflict => {
                tracing::warn!(%job, "another coordinator has ended the job with another manifest");
                active.phase = Phase::Collect { gather: None };
            }
            (Phase::Close, Some(outcome)) => return self.close(facts, job, &outcome),
            (Phase::Write { .. }, _)
                if SqlState::of_message(&error.message) == Some(SqlState::DISK_FULL) =>
            {
                return self.fail(facts, job, error.message.clone());
            }
            (Phase::Write { .. } | Phase::Close, _) => {
                tracing::warn!(%job, %error, "could not write the result; trying again");
                self.start_over(facts.now, job);
            }
            _ => {}
        }
        Next::Nothing
    }

    /// A node has no room for a batch of a job.
    pub(crate) fn lacks_room(
        &mut self,
        now: Duration,
        job: JobId,
        (node, reason): (NodeId, NotStored),
    ) {
        if let Some(active) = self.active.get_mut(&job)
            && reason.lack().is_some()
        {
            active.lack = Some((node, reason, now));
        }
    }

    /// Starts over from the ledgers, after a pause.
    fn start_over(&mut self, now: Duration, job: JobId) {
        let active = self.open(now, job);
        active.phase = Phase::Collect { gather: None };
        active.retry_at = now + RETRY_AFTER;
    }

    fn ended(&mut self, facts: &Facts, job: JobId) -> Next {
        let active = self.open(facts.now, job);
        let news = !active.has_ended();
        let freed = news && active.place.is_some() && !job.is_query();
        active.phase = Phase::Ended;
        active.missing.clear();
        let mappers = std::mem::take(&mut active.wanted_by);
        Next::Ended { job, mappers, freed, news }
    }

    /// An entry is durable here.
    pub(crate) fn appended(&mut self, facts: &Facts, out: &mut Outbox, key: EntryKey) -> Next {
        if let Some(active) = self.active.get_mut(&key.job) {
            active.progress_at = facts.now;
            // The entry has arrived. If other slots still miss it, the next worker reports that.
            for gap in active.missing.iter_mut().filter(|gap| gap.edge == key.edge) {
                gap.coverage.remove(key.number);
            }
            active.missing.retain(|gap| !gap.coverage.is_empty());
            self.drive(facts, out, key.job)
        } else if key.edge == Edge::JOB && facts.is_coordinator(key.job) {
            self.open(facts.now, key.job);
            self.drive(facts, out, key.job)
        } else {
            Next::Nothing
        }
    }

    /// The members changed: this node may have become or ceased to be a job's coordinator.
    pub(crate) fn after_change(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> Next {
        let log = facts.jobs.get(job);
        let open = log.is_some_and(|log| log.plan.is_some() && log.ended().is_none());
        if open && facts.is_coordinator(job) {
            self.open(facts.now, job);
        }
        let Some(active) = self.active.get_mut(&job) else { return Next::Nothing };
        active.give_up_of(|node| facts.members.is_lost(node));
        self.drive(facts, out, job)
    }
}

/// Chunks of a result that are replicated at the same time. They leave most of each link to clients' batches.
fn chunks_in_flight(facts: &Facts) -> usize {
    (facts.config.memory.link / CHUNK_BYTES / 3).max(1)
}

/// A chunk of a result, or a block of a part.
fn chunk(facts: &Facts, key: EntryKey, bytes: Bytes) -> Option<Entry> {
    if key.is_kept() {
        return kept::chunk(facts, key, bytes);
    }
    if key.edge == Edge::RESULT {
        return Some(Entry::meta(key, bytes));
    }
    Some(block_entry(key, facts.plan_of(key.job.writer())?.plan.write()?.slots, bytes))
}

/// Whether the meta slot is complete here up to these ends.
fn meta_complete(facts: &Facts, job: JobId, ends: &[u64]) -> bool {
    let complete = |(table, end): (usize, &u64)| {
        let held = facts.ledger.edge(job, Edge::table(table));
        *end == 0 || held.is_some_and(|edge| edge.has_meta_below(*end))
    };
    ends.iter().enumerate().all(complete)
}

#[cfg(test)]
mod tests;
