//! Mapper: turns clients' batches into entries of deltas for replication. It first asks the job's
//! coordinator for the job. The router calls it.
//!
//! The batches of a table take the slots in turn, and that slot is a batch's *home*. The client sends a batch to the
//! least loaded owner of its home, which saves one copy on the network. The batch's summary, of about a hundred bytes
//! and its rejected rows, also goes to the meta slot. So the coordinator answers `status`, `resume` and `rejects` from
//! its own log.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_engine::{Budget, MapError, Mapped};
use cortado_protocol::client::{BatchOutcome, ClientError};
use cortado_protocol::entry::{Entry, Source};
use cortado_protocol::expiry::Reason;
use cortado_protocol::job::{BatchHeader, JobSpec};
use cortado_protocol::peer::{Admission, PeerMessage, StreamAdmission, StreamNeeds};
use cortado_protocol::rights::Right;
use cortado_protocol::stream::StreamHeader;
use cortado_protocol::{
    Edge, EntryKey, JobId, META_SLOT, Rules, SlotSet, client_key, frame, limits,
};
use cortado_stream::SchemaSet;

use crate::facts::Facts;
use crate::facts::grants::Need;
use crate::jobs::log::{BoundPlan, SEALED, dropped};
use crate::jobs::plan_cache::NotReady;
use crate::jobs::purpose::{Batch, Mapping, Purpose};
use crate::jobs::task::Task;
use crate::maps::SmallMap;
use crate::outbox::{Outbox, outcome_of};
use crate::storage::ledger::index::JobIndex;
use crate::streams::log::Sets;

/// How long a batch waits for the coordinator's answer before the client has to send it again.
const PATIENCE: Duration = Duration::from_secs(3);
/// Pause between two requests to the coordinator while batches wait.
const ASK_EVERY: Duration = Duration::from_millis(300);
/// How long an answer of the coordinator is valid.
const TRUST_FOR: Duration = Duration::from_secs(2);
/// The same while batches of a job are mapped. That may take long, and ends with the job.
const TRUST_AT_WORK: Duration = Duration::from_millis(500);
/// Number of compiled schema sets of a stream beyond which they are dropped.
const COMPILED_SETS: usize = 16;

/// A batch with events in more slots reaches most nodes anyway. It goes to all, so that their coverages have no gaps.
const SPARSE_SLOTS: usize = 8;

/// What a job's batches are mapped with.
struct Known {
    plan: Arc<BoundPlan>,
    /// The schema sets of a stream.
    schemas: SmallMap<u32, Arc<SchemaSet>>,
    /// The publishers that are known to be opened; `None` if the coordinator does not say.
    publishers: Option<BTreeSet<Edge>>,
    /// Why the stream takes no events, if it takes none.
    held: Option<String>,
    /// The tasks that map the batches of a job end when this is dropped.
    demand: Arc<()>,
}

#[derive(Default)]
struct MapperJob {
    /// The client that sent the last batch.
    client: u64,
    known: Option<Known>,
    running: bool,
    /// Its place in the queue, while it waits there.
    queued: u32,
    ended: Option<ClientError>,
    /// Whether the last batch had events.
    has_events: bool,
    asked_at: Option<Duration>,
    /// The publishers that the last question was about, if it named any.
    asked: Option<Vec<Edge>>,
    told_at: Duration,
    /// With the time of their arrival.
    waiting: Vec<(Batch, Duration)>,
    /// The last answer of the coordinator and its tail, while a task plans what it names.
    unplanned: Option<(Admission, Bytes)>,
}

/// The jobs whose batches this node maps.
#[derive(Default)]
pub(crate) struct Mapper {
    jobs: BTreeMap<JobId, MapperJob>,
}

impl Mapper {
    pub(crate) fn is_waiting(&self) -> bool {
        self.jobs.values().any(|job| !job.waiting.is_empty())
    }

    /// Batches that wait until their job may run.
    pub(crate) fn waiting(&self) -> u64 {
        self.jobs.values().map(|job| job.waiting.len() as u64).sum()
    }

    pub(crate) fn on_batch(&mut self, facts: &Facts, out: &mut Outbox, batch: Batch) {
        let job = batch.job;
        if let Some(proof) = facts.ledger.tombstone(job) {
            return out.answer_batch(&batch, BatchOutcome::Refused(dropped(job, proof.reason)));
        }
        if let Err(why) = facts.replicas_suffice() {
            return out.answer_batch(&batch, BatchOutcome::Retry { reason: why.to_string() });
        }
        let state = self.jobs.entry(job).or_default();
        state.client = client_key(&batch.caller.name);
        state.has_events = batch.header.stream.is_some();
        if let Some(error) = state.ended.clone() {
            return out.answer_batch(&batch, BatchOutcome::Refused(error));
        }
        let stale = facts.now >= state.told_at + TRUST_FOR;
        let is_outdated = match &state.known {
            Some(known) if state.running && known.lacks(&batch.header).is_none() => {
                map(facts, out, known, batch);
                // The stream may take events again.
                known.held.is_some()
            }
            known => {
                state.waiting.push((batch, facts.now));
                known.is_some()
            }
        };
        if stale || is_outdated {
            self.ask_for_job(facts, out, job);
        }
    }

    fn ask_for_job(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let now = facts.now;
        let state = self.jobs.entry(job).or_default();
        if state.asked_at.is_some_and(|asked| now < asked + ASK_EVERY) {
            return;
        }
        state.asked_at = Some(now);
        let needs = state.has_events.then(|| state.needs());
        let tail = needs.as_ref().map(frame::to_postcard).unwrap_or_default();
        state.asked = needs.map(|needs| needs.publishers);
        out.send_with(
            facts.coordinator(job),
            PeerMessage::JobWanted { job, client: state.client },
            tail,
        );
    }

    /// The coordinator's answer.
    pub(crate) fn on_job_is(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        admission: Admission,
        tail: &Bytes,
    ) {
        let Some(state) = self.jobs.get_mut(&job) else { return };
        let is_ready = match &admission {
            Admission::Running(rules) => state.runs(facts, out, job, tail, (*rules, &[])),
            Admission::Stream(stream) => {
                state.runs(facts, out, job, tail, (stream.rules, &stream.sets))
            }
            Admission::Unknown | Admission::Ended(_) | Admission::Queued { .. } => true,
        };
        if !is_ready {
            state.unplanned = Some((admission, tail.clone()));
            return;
        }
        (state.asked_at, state.unplanned) = (None, None);
        match admission {
            Admission::Unknown => return,
            Admission::Ended(error) => {
                state.ended = Some(error);
                state.known = None;
            }
            Admission::Queued { position } => (state.queued, state.running) = (position, false),
            Admission::Running(_) => {}
            Admission::Stream(StreamAdmission { publishers, held, .. }) => {
                if let Some(known) = &mut state.known {
                    let opened = known.publishers.get_or_insert_default();
                    opened.retain(|edge| !facts.ledger.is_over(job, *edge));
                    opened.extend(publishers);
                    known.held = held;
                }
            }
        }
        state.told_at = facts.now;
        self.drain_waiting(facts, out, job);
    }

    /// A text of the job is planned.
    pub(crate) fn on_planned(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        if let Some((admission, tail)) =
            self.jobs.get_mut(&job).and_then(|state| state.unplanned.take())
        {
            self.on_job_is(facts, out, job, admission, &tail);
        }
    }

    fn drain_waiting(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let Some(state) = self.jobs.get_mut(&job) else { return };
        let asked = state.asked.take();
        let was_asked =
            |head: &StreamHeader| asked.as_ref().is_none_or(|asked| asked.contains(&head.edge()));
        for (batch, since) in std::mem::take(&mut state.waiting) {
            let known = state.known.as_ref().filter(|_| state.running);
            let retry = |reason| BatchOutcome::Retry { reason };
            let outcome = match (&state.ended, known) {
                (Some(error), _) => BatchOutcome::Refused(error.clone()),
                (None, None) => retry(format!("the job is queued: place {}", state.queued)),
                (None, Some(known)) => match known.lacks(&batch.header) {
                    None => {
                        map(facts, out, known, batch);
                        continue;
                    }
                    // The batch came after the question.
                    Some(_) if !batch.header.stream.as_ref().is_none_or(was_asked) => {
                        state.waiting.push((batch, since));
                        continue;
                    }
                    Some(lack) => retry(lack.to_owned()),
                },
            };
            out.answer_batch(&batch, outcome);
        }
        if !state.waiting.is_empty() {
            self.ask_for_job(facts, out, job);
        }
    }

    pub(crate) fn tick(&mut self, facts: &Facts, out: &mut Outbox) {
        let now = facts.now;
        let mut asking = Vec::new();
        for (job, state) in &mut self.jobs {
            for (batch, _) in state.waiting.extract_if(.., |(_, since)| now >= *since + PATIENCE) {
                let reason = "the job's coordinator does not answer".to_owned();
                out.answer_batch(&batch, BatchOutcome::Retry { reason });
            }
            if !state.waiting.is_empty()
                || state.is_mapping() && now >= state.told_at + TRUST_AT_WORK
            {
                asking.push(*job);
            }
        }
        for job in asking {
            self.ask_for_job(facts, out, job);
        }
        // Drops jobs without batches, to free their plans.
        let idle = Duration::from_secs(60);
        self.jobs.retain(|job, state| {
            let done = facts.ledger.job(*job).is_some_and(JobIndex::is_complete);
            let recent = state.asked_at.is_some() || now < state.told_at + idle;
            !state.waiting.is_empty() || recent && !done
        });
    }

    /// The job was dropped.
    pub(crate) fn forget(&mut self, facts: &Facts, out: &mut Outbox, job: JobId, reason: Reason) {
        if let Some(state) = self.jobs.get_mut(&job) {
            state.ended = Some(dropped(job, reason));
            self.drain_waiting(facts, out, job);
            self.jobs.remove(&job);
        }
    }
}

impl MapperJob {
    fn is_mapping(&self) -> bool {
        self.known.as_ref().is_some_and(|known| Arc::weak_count(&known.demand) > 0)
    }

    /// The job takes batches. `tail` has its specification and schema sets; `of_sets` has the rules of each
    /// set. Returns false if a task has to plan some of that first.
    fn runs(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        tail: &[u8],
        (rules, of_sets): (Rules, &[(u32, Rules)]),
    ) -> bool {
        let Ok((spec, schemas)) = frame::from_postcard::<(JobSpec, Sets)>(tail) else {
            tracing::warn!(%job, "the coordinator sent no specification");
            return true;
        };
        if self.known.is_none() {
            // An owner of the job's log may have the plan already.
            let planned = || facts.plans.job(out, Arc::new(spec), rules, Budget::ACCEPTED);
            match facts.plan_of(job).map_or_else(planned, Ok) {
                Ok(plan) => self.known = Some(Known::new(plan)),
                Err(NotReady::Refused(error)) => self.ended = Some(error),
                Err(NotReady::Planning) => return false,
            }
        }
        if let Some(known) = &mut self.known
            && !known.add_sets(facts, out, schemas, of_sets)
        {
            return false;
        }
        self.running = true;
        self.queued = 0;
        true
    }

    /// What the waiting batches of a stream need and this node lacks.
    fn needs(&self) -> StreamNeeds {
        let (mut sets, mut publishers) = (Vec::new(), BTreeSet::new());
        for head in self.waiting.iter().filter_map(|(batch, _)| batch.header.stream.as_ref()) {
            publishers.insert(head.edge());
            if self.known.as_ref().is_none_or(|known| !known.schemas.contains_key(&head.schema_set))
                && let Err(at) = sets.binary_search(&head.schema_set)
            {
                sets.insert(at, head.schema_set);
            }
        }
        StreamNeeds { sets, publishers: publishers.into_iter().collect() }
    }
}

impl Known {
    fn new(plan: Arc<BoundPlan>) -> Self {
        let (schemas, publishers, held, demand) = Default::default();
        Self { plan, schemas, publishers, held, demand }
    }

    /// Adds the sets that are new; returns false if tasks have to plan some first. Old ones make room; they are
    /// fetched again if a batch names them.
    fn add_sets(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        told: Sets,
        of_sets: &[(u32, Rules)],
    ) -> bool {
        let Some(stream) = &self.plan.stream else { return true };
        let (job, mut has_all) = (self.plan.spec.job, true);
        if self.schemas.len() > COMPILED_SETS {
            self.schemas.retain(|set, _| told.iter().any(|(told, _)| told == set));
        }
        for (set, files) in told {
            if self.schemas.contains_key(&set) {
                continue;
            }
            let rules = of_sets
                .iter()
                .find(|(number, _)| *number == set)
                .map_or(Rules::V1, |known| known.1);
            match facts.plans.schemas(out, job, stream, files, rules, Budget::ACCEPTED) {
                Ok(compiled) => drop(self.schemas.insert(set, compiled)),
                Err(NotReady::Planning) => has_all = false,
                // The schema set was compiled before it was put in force, but a node of another
                // version may differ.
                Err(NotReady::Refused(error)) => {
                    tracing::error!(set, %error, "can't read an accepted schema set")
                }
            }
        }
        has_all
    }

    /// What has to happen before a batch can be mapped, if anything has.
    fn lacks(&self, header: &BatchHeader) -> Option<&'static str> {
        let head = header.stream.as_ref().filter(|_| self.plan.stream.is_some())?;
        if !self.schemas.contains_key(&head.schema_set) {
            return Some("the batch's schema set is not in force yet");
        }
        let is_opened = self.publishers.as_ref().is_none_or(|opened| opened.contains(&head.edge()));
        (!is_opened).then_some("the batch's publisher was not opened")
    }
}

fn map(facts: &Facts, out: &mut Outbox, known: &Known, batch: Batch) {
    let (plan, header) = (&known.plan, &batch.header);
    let (caller, JobSpec { job, owner, .. }) = (&batch.caller, &plan.spec);
    let need = header.stream.as_ref().map_or(Need::Own, |head| Need::to_publish(head.edge()));
    let allowed = match plan.stream {
        Some(_) => facts.check_right(caller, (*job, owner), (Right::Change, need)),
        None => caller.may_with(Right::Change, owner),
    };
    if let Err(refused) = allowed {
        return out.answer_batch(&batch, outcome_of(refused));
    }
    if plan.stream.is_some() || header.stream.is_some() {
        return map_events(facts, out, known, batch);
    }
    let (table, file) = (usize::from(header.table), header.file as usize);
    if plan.layouts.get(table).is_none_or(|files| file >= files.len()) {
        let message = "the batch names a table or file that was not submitted".to_owned();
        return refuse(out, &batch, message);
    }
    if header.number >= limits::BATCHES {
        let message = format!("a table has at most {} batches", limits::BATCHES);
        return refuse(out, &batch, message);
    }
    let end = facts.jobs.get(plan.spec.job).and_then(|log| log.ends.of(table));
    if let Some(end) = end.filter(|end| header.number >= *end) {
        let number = header.number;
        let message = format!("batch {number} is beyond the table's declared end, {end} batches");
        tracing::warn!(job = %plan.spec.job, table, number, end, "refused a batch beyond the end");
        return refuse(out, &batch, message);
    }
    let mapping = mapping(plan, Edge::table(table), &batch);
    let (plan, demand) = (Arc::clone(plan), Arc::downgrade(&known.demand));
    let task = Task::Map { plan, header: batch.header, payload: batch.payload, demand };
    out.run(task, Purpose::Map(mapping));
}

/// Maps a batch of events, if it is one that the stream takes.
fn map_events(facts: &Facts, out: &mut Outbox, known: &Known, batch: Batch) {
    let (plan, Batch { header, payload, .. }) = (&known.plan, &batch);
    let (Some(stream), Some(head)) = (&plan.stream, &header.stream) else {
        let message = "only a stream takes events, and it takes nothing else".to_owned();
        return refuse(out, &batch, message);
    };
    let Some(schemas) = known.schemas.get(&head.schema_set) else { return };
    let allowed_ms = if head.edge().is_outbox() { i64::MAX } else { stream.skew_ms() };
    let ahead_ms = match facts.too_far_ahead(head.sent_at_ms, allowed_ms) {
        Ok(ahead_ms) => ahead_ms,
        Err(error) => {
            return out.answer_batch(&batch, BatchOutcome::Retry { reason: error.message });
        }
    };
    let wrong = if header.number >= limits::NUMBERS {
        Some(format!("a publisher has at most {} batches", limits::NUMBERS))
    } else if payload.len() > limits::EVENTS_BATCH_BYTES {
        Some(format!("a batch of events has at most {} bytes", limits::EVENTS_BATCH_BYTES))
    } else if head.publisher.is_empty() || head.publisher.len() > limits::NAME_BYTES {
        Some(format!("the name of a publisher has 1 to {} bytes", limits::NAME_BYTES))
    } else {
        ahead_ms.map(|ahead_ms| format!(
            "the publisher's clock is {ahead_ms} ms ahead of the cluster's, and {allowed_ms} ms are allowed: set it \
             right and start the publisher again"
        ))
    };
    if let Some(message) = wrong {
        return refuse(out, &batch, message);
    }
    let (job, edge) = (plan.spec.job, head.edge());
    let is_over = facts.ledger.is_over(job, edge);
    if is_over || facts.is_closed(job, edge) {
        if !is_over {
            // The coordinator may not know of the promise, because another coordinator asked for it.
            out.send(facts.coordinator(job), PeerMessage::Freeze { job, edge, from: 0, round: 0 });
        }
        let error = ClientError::ended(SEALED);
        return out.answer_batch(&batch, BatchOutcome::Refused(error));
    }
    // The last batch of a publisher passes, so that the stream can end. So does a correction, since a DELETE makes room.
    // What is committed counts in any case.
    let passes = payload.is_empty() || edge.is_correction() || edge.is_outbox();
    if let Some(reason) = known.held.clone().filter(|_| !passes) {
        return out.answer_batch(&batch, BatchOutcome::Held { reason });
    }
    let mapping = mapping(plan, edge, &batch);
    let (slots, schemas) = (usize::from(plan.spec.slots), Arc::clone(schemas));
    let (plan, header, payload) = (Arc::clone(stream), head.clone(), batch.payload);
    let key = mapping.key;
    let task = Task::MapEvents { key, plan, slots, schemas, header, payload };
    out.run(task, Purpose::Map(mapping));
}

/// Refuses a batch that a client must not send.
fn refuse(out: &mut Outbox, batch: &Batch, message: String) {
    out.answer_batch(batch, BatchOutcome::Refused(ClientError::bad_input(message)));
}

/// What is kept of a batch while it is mapped.
fn mapping(plan: &BoundPlan, edge: Edge, batch: &Batch) -> Mapping {
    let Batch { ticket, ref header, ref payload, .. } = *batch;
    let key = EntryKey { job: plan.spec.job, edge, number: header.number };
    let source = Source { content: header.content, bytes: payload.len() as u32, rows: 0 };
    let home = edge.as_table().and_then(|table| plan.home(table, header.number));
    Mapping { ticket, key, slots: plan.spec.slots, home, is_sparse: header.is_sparse(), source }
}

/// The job of a batch has ended before that was mapped. The client learns why when it sends the batch again.
pub(crate) fn abandoned(out: &mut Outbox, Mapping { ticket, key, .. }: Mapping) {
    let outcome = BatchOutcome::Retry { reason: "the job seems to have ended".to_owned() };
    out.settle_batch(key, ticket, outcome);
}

/// A batch was mapped: returns its entry, its client's ticket and the number of rejected rows.
/// Refuses a batch that can't be mapped.
pub(crate) fn mapped(
    out: &mut Outbox,
    mapping: Mapping,
    mapped: Result<Mapped, MapError>,
) -> Option<(Entry, u64, u32)> {
    let Mapping { ticket, key, slots, home, is_sparse, source } = mapping;
    let mapped = match mapped {
        Ok(mapped) => mapped,
        Err(error) => {
            out.settle_batch(key, ticket, outcome_of(ClientError::bad_input(error.to_string())));
            return None;
        }
    };
    let slots = home.map_or(SlotSet::first(usize::from(slots)), SlotSet::one).or(SlotSet::META);
    let source = Source { rows: mapped.rows, ..source };
    debug_assert!(mapped.deltas.last().is_some_and(|(slot, _)| *slot == META_SLOT));
    let mut entry = Entry::new(key, source, slots, &mapped.deltas);
    for delta in &mut entry.head.deltas {
        delta.hash = mapped.identity(delta.slot).unwrap_or(delta.hash);
    }
    if is_sparse && entry.head.deltas.len() <= SPARSE_SLOTS + 1 {
        entry.head.slots = entry.head.deltas.iter().map(|delta| delta.slot).collect();
        entry.head.vacant = slots.minus(entry.head.slots);
    }
    Some((entry, ticket, mapped.rejected))
}

#[cfg(test)]
mod tests;
