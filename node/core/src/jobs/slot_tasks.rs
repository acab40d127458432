//! Work on slots: wait until they are complete, close their gaps, then compute.
//!
//! Missing batches are fetched from the slots' other owners, then from all nodes. If no node has
//! them, the coordinator that requested the work receives the list, and in the end the client has
//! to send them again.

mod exchange;
mod pulling;
mod resident;

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use cortado_engine::stages::{Computed, Merged, Stages};
use cortado_protocol::frame::FrameError;
use cortado_protocol::job::JobEntry;
use cortado_protocol::peer::{self, EdgeCoverage, PeerMessage, Work};
use cortado_protocol::stage::{PieceAt, Producer, Starvation};
use cortado_protocol::{Coverage, Edge, JobId, META_SLOT, NodeId, Slot, SlotSet, frame, limits};

use self::exchange::{Exchange, say_starved};
use crate::config::PlantedBug;
use crate::facts::Facts;
use crate::jobs::homes;
use crate::jobs::log::up_to;
use crate::jobs::purpose::{Puller, Purpose, WorkKey};
use crate::jobs::task::{Task, TaskOutput};
use crate::outbox::Outbox;
use crate::storage::ledger::index::numbers;
use crate::streams::task::slots::SlotIds;

/// Time that a source has to answer before the next one is asked.
const SOURCE_PATIENCE: Duration = Duration::from_secs(2);
/// The work to do once the slots are complete.
#[derive(Clone, Debug)]
pub(crate) enum Kind {
    /// Scan a job's batches.
    Scan,
    /// Compute a later stage from the outputs of these tasks. It needs no batches.
    Stage(u8, Vec<Producer>),
    /// Fold windows of a stream.
    Windows(Arc<cortado_stream::Wanted>),
    /// Read the events of a stream.
    Events,
    /// Only complete the slots.
    Gather,
}

impl Kind {
    /// Whether the specification must be known.
    fn needs_plan(&self) -> bool {
        !matches!(self, Self::Events | Self::Gather)
    }
}

/// A coordinator's request: these slots, complete for these batches.
pub(crate) struct SlotRequest {
    pub(crate) job: JobId,
    pub(crate) slots: SlotSet,
    pub(crate) needs: Vec<(Edge, Coverage)>,
    pub(crate) kind: Kind,
}

struct Asking {
    source: NodeId,
    round: u64,
    since: Duration,
    missing: u64,
}

struct SlotWork {
    job: JobId,
    slots: SlotSet,
    needs: Vec<(Edge, Coverage)>,
    kind: Kind,
    sources: VecDeque<NodeId>,
    /// The page of the missing batches for which the next source is asked.
    page: usize,
    asking: Option<Asking>,
    running: bool,
}

/// How long this node remembers that it has sent the outputs of some work.
const SENT_FOR: Duration = Duration::from_secs(600);

/// How long the ids of a stream are kept after its last fold here.
const IDS_FOR: Duration = Duration::from_secs(600);

/// Outputs that were queued for a coordinator.
struct Sent {
    job: JobId,
    at: Duration,
    /// How often the queue to the coordinator had been dropped at that moment.
    losses: u64,
}

/// Work this node does for coordinators, its own included.
#[derive(Default)]
pub(crate) struct SlotTasks {
    all: BTreeMap<WorkKey, SlotWork>,
    /// Work that is done. A coordinator that waits for the outputs asks again; while they are on their way,
    /// they are not computed again.
    sent: BTreeMap<WorkKey, Sent>,
    exchange: Exchange,
    /// The known ids of streams, and the time when they were last used.
    ids: BTreeMap<JobId, (Duration, Arc<Mutex<SlotIds>>)>,
}

impl SlotTasks {
    pub(crate) fn is_busy(&self) -> bool {
        !self.all.is_empty() || self.exchange.is_busy()
    }

    /// Bytes of the exchange between stages that are in memory.
    pub(crate) fn exchanged_bytes(&self) -> usize {
        self.exchange.bytes()
    }
}

impl SlotTasks {
    /// A coordinator requests work. A repeated request does not start it again. `losses` counts how often the
    /// queue to the coordinator was dropped ([`crate::cluster::link::Links::losses`]).
    pub(crate) fn start(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        key: WorkKey,
        wanted: SlotRequest,
        losses: u64,
    ) {
        let SlotRequest { job, slots, needs, kind } = wanted;
        if self.all.contains_key(&key) || self.exchange.is_repeated(facts, out, key) {
            return;
        }
        if self.sent.get(&key).is_some_and(|sent| sent.losses == losses) {
            return;
        }
        let mut sources = sources(facts, job, slots);
        if kind.needs_plan() && facts.plan_of(job).is_none() && key.0 != facts.config.node {
            // The coordinator has the specification.
            sources.push_front(key.0);
        }
        let work =
            SlotWork { job, slots, needs, kind, sources, page: 0, asking: None, running: false };
        self.all.insert(key, work);
        self.advance(facts, out, key);
    }

    /// Continues some work as far as possible.
    fn advance(&mut self, facts: &Facts, out: &mut Outbox, key: WorkKey) {
        let Some(work) = self.all.get(&key) else { return };
        if work.running || work.asking.is_some() {
            return;
        }
        let job = work.job;
        let retired = retired_of(facts, work);
        if !retired.is_empty() {
            self.all.remove(&key);
            return say_incomplete(out, key, job, retired);
        }
        let gaps = gaps_of(facts, work);
        if gaps.is_empty() {
            let pending = facts.ledger.job(job).is_some_and(|held| {
                let edges = work.needs.iter().filter_map(|(edge, _)| held.edge(*edge));
                edges.into_iter().any(|edge| edge.has_pending(work.slots))
            });
            let spec_pending = work.kind.needs_plan() && facts.plan_of(job).is_none();
            if !pending && !spec_pending {
                self.run(facts, out, key);
            }
            return;
        }
        let missing = numbers(&gaps);
        let round = out.fresh_id();
        let now = facts.now;
        let work = self.all.get_mut(&key).expect("looked up above");
        let Some(source) = work.sources.pop_front() else {
            self.all.remove(&key);
            return say_incomplete(out, key, job, gaps);
        };
        work.asking = Some(Asking { source, round, since: now, missing });
        let mut pages = peer::pages(gaps);
        let page = work.page.min(pages.len() - 1);
        let wanted = pages.swap_remove(page);
        out.send(source, PeerMessage::Fetch { job, round, wanted, urgent: true });
    }

    fn run(&mut self, facts: &Facts, out: &mut Outbox, key: WorkKey) {
        let Some(work) = self.all.get_mut(&key) else { return };
        let (job, slots, kind) = (work.job, work.slots, work.kind.clone());
        work.running = true;
        let (plan, memory) = (facts.plan_of(job), facts.config.memory.fold);
        let operators = facts.config.memory.operators;
        let needs = &self.all[&key].needs;
        let task = match (kind, plan) {
            (Kind::Gather, _) => {
                // Copies that are made after a promise do not commit a batch: only the seal says whether it counts.
                let closed = needs.iter().filter(|(edge, _)| facts.is_closed(job, *edge));
                for (edge, _) in closed.filter(|_| key.0 != facts.config.node) {
                    out.send(key.0, PeerMessage::Freeze { job, edge: *edge, from: 0, round: 0 });
                }
                self.all.remove(&key);
                slots.iter().for_each(|slot| send_output(out, key, job, slot, &Bytes::new()));
                return;
            }
            (Kind::Events, _) => {
                let entries = facts.located(job, needs.iter(), slots);
                Task::ReadEvents { slots, entries, memory }
            }
            (_, None) => return,
            (Kind::Scan, Some(plan)) => {
                let entries = facts.located(job, needs.iter(), slots);
                let float_sums = facts.config.planted == Some(PlantedBug::FloatSums);
                Task::Scan { plan, slots, entries, memory: operators, float_sums }
            }
            (Kind::Stage(stage, producers), Some(plan)) => {
                self.all.remove(&key);
                return self.exchange.start(facts, out, (key, plan), (stage, slots), &producers);
            }
            (Kind::Windows(wanted), Some(plan)) => {
                let entries = facts.located(job, needs.iter(), slots);
                let (used, ids) = self.ids.entry(job).or_default();
                *used = facts.now;
                let ids = Arc::clone(ids);
                Task::Windows { plan, slots, wanted, ids, entries, memory }
            }
        };
        out.run(task, Purpose::Work(key));
    }

    /// A task of some work has ended. Records that it could not read count as missing, and are fetched
    /// again. Returns the end of a job's stages, which is for the coordinator on this node.
    pub(crate) fn on_task(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        key: WorkKey,
        losses: u64,
        output: TaskOutput,
    ) -> Option<(JobId, Merged)> {
        if let TaskOutput::Unreadable(_) = output {
            let work = self.all.get_mut(&key)?;
            work.running = false;
            work.sources = sources(facts, work.job, work.slots);
            self.advance(facts, out, key);
            return None;
        }
        let job = self.all.remove(&key).map(|work| work.job).or_else(|| self.exchange.end(key))?;
        match output {
            TaskOutput::Computed(Computed::Output(output)) => {
                self.exchange.keep(facts, out, (key, job), output)
            }
            TaskOutput::Computed(Computed::Merged(merged)) => {
                return (key.0 == facts.config.node).then_some((job, merged));
            }
            TaskOutput::Outputs(outputs) => {
                if key.0 == facts.config.node || facts.members.is_reachable(key.0) {
                    self.sent.insert(key, Sent { job, at: facts.now, losses });
                }
                outputs.iter().for_each(|(slot, bytes)| send_output(out, key, job, *slot, bytes));
            }
            TaskOutput::Mismatch(message) => {
                say_starved(out, key, job, Starvation::Mismatch(message))
            }
            TaskOutput::Failed(message) => {
                out.send(key.0, PeerMessage::WorkFailed { job, attempt: key.1, message })
            }
            other => tracing::error!(?other, "a task of slot work gave something else"),
        }
        None
    }

    /// A coordinator names all tasks of a job's stages that it wants.
    pub(crate) fn retain(
        &mut self,
        facts: &Facts,
        (coordinator, job): (NodeId, JobId),
        wanted: &[u64],
    ) {
        self.all.retain(|key, work| {
            let is_of_stage = matches!(work.kind, Kind::Scan | Kind::Stage(..));
            !is_of_stage || (key.0, work.job) != (coordinator, job) || wanted.contains(&key.1)
        });
        self.exchange.retain(facts, (coordinator, job), wanted);
    }

    /// A task of a stage asks for a part of its piece.
    pub(crate) fn on_pull(
        &self,
        facts: &Facts,
        out: &mut Outbox,
        from: (NodeId, JobId),
        part: PieceAt,
        task: (u8, SlotSet),
    ) {
        self.exchange.on_pull(facts, out, from, part, task);
    }

    /// A part was read from scratch files, or could not be.
    pub(crate) fn on_loaded(&mut self, out: &mut Outbox, puller: Puller, output: TaskOutput) {
        self.exchange.on_loaded(out, puller, output);
    }

    /// A part of a piece has come, with the length of the piece.
    pub(crate) fn on_part(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        answer: (PieceAt, Option<u64>),
        bytes: Bytes,
    ) {
        self.exchange.on_part(facts, out, answer, bytes);
    }

    /// Blocks of a task were moved to scratch files, or could not be.
    pub(crate) fn on_evicted(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        key: WorkKey,
        output: TaskOutput,
    ) {
        self.exchange.on_evicted(facts, out, key, output);
    }

    /// A fetch of some work ended; returns whether the round was one of them.
    pub(crate) fn fetched(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        from: NodeId,
        round: u64,
    ) -> bool {
        let waits = |work: &SlotWork| work.asking.as_ref().is_some_and(|a| a.round == round);
        let Some(key) = self.all.iter().find(|(_, w)| waits(w)).map(|(key, _)| *key) else {
            return false;
        };
        let missing = gaps_of(facts, &self.all[&key]);
        let gaps = numbers(&missing);
        let pages = peer::pages(missing).len();
        let work = self.all.get_mut(&key).expect("found above");
        let before = work.asking.take().map_or(0, |asking| asking.missing);
        // A source that had something may have more: a large fetch comes in several rounds. If it
        // had nothing of this page, it is asked for the next page.
        work.page = if gaps < before { work.page } else { work.page + 1 };
        if gaps > 0 && work.page < pages {
            work.sources.push_front(from);
        } else {
            work.page = 0;
        }
        self.advance(facts, out, key);
        true
    }

    /// An entry of the job is durable here, or is not being written any more.
    pub(crate) fn after_append(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let waits = |work: &SlotWork| work.job == job && !work.running && work.asking.is_none();
        let keys: Vec<_> = self.all.iter().filter(|(_, w)| waits(w)).map(|(key, _)| *key).collect();
        for key in keys {
            self.advance(facts, out, key);
        }
    }

    /// The disk has refused an entry of a job. Work that lacks batches can't be done here, but
    /// perhaps at an owner with room.
    pub(crate) fn without_room(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let stuck = |work: &SlotWork| {
            let gaps = if work.job == job && !work.running { gaps_of(facts, work) } else { vec![] };
            (!gaps.is_empty()).then_some(gaps)
        };
        let works = self.all.iter();
        let stuck: Vec<_> = works.filter_map(|(key, work)| Some((*key, stuck(work)?))).collect();
        for (key, missing) in stuck {
            self.all.remove(&key);
            say_incomplete(out, key, job, missing);
        }
    }

    pub(crate) fn tick(&mut self, facts: &Facts, out: &mut Outbox) {
        let now = facts.now;
        self.sent.retain(|_, sent| now < sent.at + SENT_FOR);
        self.exchange.tick(facts, out);
        self.ids.retain(|_, (used, _)| now < *used + IDS_FOR);
        self.retry(facts, out, |asking| now >= asking.since + SOURCE_PATIENCE);
    }

    /// The members changed.
    pub(crate) fn after_change(&mut self, facts: &Facts, out: &mut Outbox) {
        self.retry(facts, out, |asking| !facts.members.is_reachable(asking.source));
        // A coordinator that is down will ask again, or its successor will.
        self.all.retain(|key, _| facts.members.is_reachable(key.0));
        self.exchange.go_on(facts, out);
    }

    fn retry(&mut self, facts: &Facts, out: &mut Outbox, stuck: impl Fn(&Asking) -> bool) {
        let stuck_keys: Vec<_> = self
            .all
            .iter()
            .filter(|(_, work)| work.asking.as_ref().is_some_and(&stuck))
            .map(|(key, _)| *key)
            .collect();
        for key in stuck_keys {
            if let Some(work) = self.all.get_mut(&key) {
                work.asking = None;
                work.page = 0;
            }
            self.advance(facts, out, key);
        }
    }

    /// The job was dropped.
    pub(crate) fn forget(&mut self, job: JobId) {
        self.sent.retain(|_, sent| sent.job != job);
        self.all.retain(|_, work| work.job != job);
        self.exchange.forget(job);
        self.ids.remove(&job);
    }
}

/// The kind of work that a message requests, and the batches that it needs; `None` if the request
/// can't be read. For a batch job, the coordinator sends the number of batches of each table.
pub(crate) fn wanted_of(
    from: NodeId,
    work: Work,
    (ends, tail): (&[u64], &Bytes),
) -> Option<(Kind, Vec<(Edge, Coverage)>)> {
    let read = match work {
        Work::Stage(Stages::SCAN) => Ok((Kind::Scan, up_to(ends))),
        Work::Stage(stage) => {
            frame::from_postcard(tail).map(|producers| (Kind::Stage(stage, producers), Vec::new()))
        }
        Work::Fold | Work::Lookup { .. } => Err(FrameError::Unknown),
        Work::Windows => frame::from_postcard::<cortado_stream::Wanted>(tail).map(|wanted| {
            let needs = wanted.all_batches().into_iter().collect();
            (Kind::Windows(Arc::new(wanted)), needs)
        }),
        Work::Events => frame::from_postcard(tail).map(|batches| (Kind::Events, vec![batches])),
        Work::Complete => frame::from_postcard(tail).map(|batches| (Kind::Gather, vec![batches])),
    };
    read.inspect_err(|error| tracing::warn!(%from, %error, "refused work that can't be read")).ok()
}

/// All nodes that may have the missing batches, the other owners first.
fn sources(facts: &Facts, job: JobId, slots: SlotSet) -> VecDeque<NodeId> {
    let placement = facts.placement(job);
    let me = facts.config.node;
    let owners: Vec<_> = placement
        .by_owner
        .iter()
        .filter(|(owner, owned)| *owner != me && !owned.and(slots).is_empty())
        .map(|(owner, _)| *owner)
        .collect();
    let others = facts.members.reachable.iter().filter(|n| **n != me && !owners.contains(n));
    owners.iter().chain(others).copied().collect()
}

/// Sends the coordinator the list of missing batches; of a long list, only the first page.
fn say_incomplete(out: &mut Outbox, key: WorkKey, job: JobId, gaps: Vec<EdgeCoverage>) {
    let missing = peer::first_page(gaps);
    out.send(key.0, PeerMessage::Incomplete { job, attempt: key.1, missing });
}

/// Batches whose events are wanted although they are retired here. A fold of other windows does not need
/// them, but a reader has to learn that they are gone.
fn retired_of(facts: &Facts, work: &SlotWork) -> Vec<EdgeCoverage> {
    let wanted = work.needs.iter().filter(|_| matches!(work.kind, Kind::Events));
    let retired = wanted.map(|(edge, coverage)| {
        let retired = Coverage::range(0, facts.ledger.floor(work.job, *edge));
        EdgeCoverage { edge: *edge, slots: work.slots, coverage: coverage.and(&retired) }
    });
    retired.filter(|part| !part.coverage.is_empty()).collect()
}

/// What is missing for some work, including the specification.
fn gaps_of(facts: &Facts, work: &SlotWork) -> Vec<EdgeCoverage> {
    if facts.config.planted == Some(PlantedBug::FinishWithGap)
        && work.slots != SlotSet::META
        && facts.plan_of(work.job).is_some()
    {
        return Vec::new();
    }
    let slots = work.slots;
    let wanted = work.needs.iter().map(|(edge, coverage)| {
        let (edge, coverage) = (*edge, coverage.clone());
        EdgeCoverage { edge, slots, coverage }
    });
    let wanted: Vec<_> = wanted.collect();
    let plan = facts.plan_of(work.job);
    let (held, scans) = (facts.ledger.job(work.job), matches!(work.kind, Kind::Scan));
    let mut gaps = match (&plan, held) {
        // Only the specification says which batches these slots hold.
        (None, _) if scans => Vec::new(),
        (Some(plan), _) if scans && plan.plan.rules().stores_whole() => {
            homes::missing(&plan.spec, held, &wanted)
        }
        (_, Some(held)) => held.missing(&wanted),
        (_, None) => wanted.into_iter().filter(|gap| !gap.coverage.is_empty()).collect(),
    };
    let spec = facts.ledger.edge(work.job, Edge::JOB);
    let spec_held = spec.is_some_and(|edge| edge.slots(0, false).contains(META_SLOT));
    if work.kind.needs_plan() && !spec_held && plan.is_none() {
        let coverage = Coverage::range(0, JobEntry::NUMBERS);
        gaps.push(EdgeCoverage { edge: Edge::JOB, slots: SlotSet::META, coverage });
    }
    gaps
}

fn send_output(out: &mut Outbox, key: WorkKey, job: JobId, slot: Slot, bytes: &Bytes) {
    let parts = bytes.len().div_ceil(limits::CHUNK_BYTES).max(1);
    for part in 0..parts {
        let start = part * limits::CHUNK_BYTES;
        let end = bytes.len().min(start + limits::CHUNK_BYTES);
        let (part, parts) = (part as u32, parts as u32);
        let message = PeerMessage::Output { job, attempt: key.1, slot, part, parts };
        out.send_with(key.0, message, bytes.slice(start..end));
    }
}

#[cfg(test)]
mod tests;
