//! Work on slots: wait until they are complete, close their gaps, then compute.
//!
//! Missing batches are fetched from the slots' other owners, then from all nodes. If no node has
//! them, the coordinator that requested the work receives the list, and in the end the client has
//! to send them again. A task of a stage may need the batches of several loads: their gaps are closed
//! one load after the other. Then the task goes to the [`Exchange`], which pulls its pieces and runs it.

mod answering;
mod exchange;
mod fold;
mod hosting;
mod loan;
mod pulling;
mod resident;
mod stage_task;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_engine::Budget;
use cortado_engine::stages::{Computed, Merged};
use cortado_protocol::entry::EntryHead;
use cortado_protocol::job::JobSpec;
use cortado_protocol::peer::{self, EdgeCoverage, PeerMessage, ShardMessage, Work};
use cortado_protocol::stage::{Producer, StageMessage, Starvation};
use cortado_protocol::{Coverage, Edge, JobId, NodeId, Rules, Slot, SlotSet, frame};

use self::exchange::{Exchange, say_starved};
use self::fold::{Fold, IdCache};
use self::hosting::Hosting;
use self::loan::Loan;
use self::stage_task::StageTask;
use crate::config::PlantedBug;
use crate::facts::Facts;
use crate::jobs::log::{BoundPlan, JobLog};
use crate::jobs::plan_cache::NotReady;
use crate::jobs::purpose::{Purpose, WorkKey};
use crate::jobs::slow::ASK_AGAIN_AFTER;
use crate::jobs::sources::{Lack, of_log, outrun, shards_moved, whole_log};
use crate::jobs::task::{Task, TaskOutput};
use crate::maps::SmallMap;
use crate::memory;
use crate::outbox::Outbox;
use crate::storage::ledger::index::numbers;
use crate::streams::shard_work::ShardRequest;
use crate::streams::shipping::send_outputs;

/// Time that a source has to answer before the next one is asked.
const SOURCE_PATIENCE: Duration = Duration::from_secs(2);

/// Time for which a host waits for partial states or segments that were sent to it.
const PARCEL_PATIENCE: Duration = Duration::from_secs(5);

/// A coordinator's request for a task of a stage.
#[derive(Clone, Debug)]
pub(crate) struct StageRequest {
    stage: u8,
    /// Declared number of batches of each of the job's tables.
    ends: Vec<u64>,
    producers: Vec<Producer>,
    /// The job's specification, if the coordinator lends it. Then this node does not have to log it.
    lent: Option<(Rules, JobSpec)>,
}

/// The work to do once the slots are complete.
#[derive(Clone, Debug)]
pub(crate) enum Kind {
    /// Compute some partitions of a stage. The plan says which batches they need.
    Stage(Box<StageRequest>),
    /// Fold batches of a stream. Which ones it needs depends on the ids that are known when its turn comes.
    Fold(Fold),
    /// Work on the shards of a view.
    Shards(Arc<ShardRequest>),
    /// Read the events of a stream: all, or those before a time.
    Events(Option<i64>),
    /// Only complete the slots.
    Gather,
}

impl Kind {
    fn fold(&self) -> Option<&Fold> {
        if let Self::Fold(fold) = self { Some(fold) } else { None }
    }

    /// Whether the specification must be known.
    fn needs_plan(&self) -> bool {
        !matches!(self, Self::Events(_) | Self::Gather | Self::Shards(_))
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
    /// The plan that the coordinator has lent.
    lent: Option<Arc<BoundPlan>>,
    /// The views that its stage scans, once the plan is known.
    loans: Option<Vec<Loan>>,
    /// The job whose entries the work waits for: its own, a load, or a stream.
    awaited: JobId,
    /// The nodes that are still to be asked for them.
    sources: VecDeque<NodeId>,
    /// This node, and the sources that have sent all that they had and left a gap.
    exhausted: BTreeSet<NodeId>,
    /// The page of the missing batches for which the next source is asked.
    page: usize,
    asking: Option<Asking>,
    running: bool,
    /// Whether a task of it could not read something.
    is_retry: bool,
    since: Duration,
    storing: Option<Storing>,
}

impl SlotWork {
    fn plan(&self, facts: &Facts) -> Option<Arc<BoundPlan>> {
        self.lent.clone().or_else(|| facts.plan_of(self.job))
    }

    /// Begins again with the first source, for the entries of a job.
    fn seek(&mut self, facts: &Facts, job: JobId) {
        (self.awaited, self.sources, self.page) = (job, sources(facts, job, self.slots), 0);
        self.exhausted = BTreeSet::from([facts.config.node]);
    }

    fn waits_for_disk(&self) -> bool {
        !self.running && self.asking.is_none()
    }

    /// The task of a stage, if that is the work and the plan is known.
    fn stage_task(&self, facts: &Facts) -> Option<StageTask> {
        let Kind::Stage(request) = &self.kind else { return None };
        let (ends, stage) = (request.ends.clone(), request.stage);
        let loans = self.loans.clone().unwrap_or_default();
        Some(StageTask { plan: self.plan(facts)?, ends, stage, partitions: self.slots, loans })
    }

    /// Asks for the runs of the views that its stage scans, once.
    fn ask_for_views(&mut self, facts: &Facts, out: &mut Outbox) {
        if let (Kind::Stage(request), None) = (&self.kind, &self.loans)
            && let Some(plan) = self.plan(facts)
        {
            let ask = |source: &_| Loan::ask(facts, out, &plan, *source, self.slots);
            self.loans = Some(plan.stages().reads(request.stage).iter().filter_map(ask).collect());
        }
    }

    fn scans_views(&self) -> bool {
        self.loans.as_ref().is_some_and(|loans| !loans.is_empty())
    }

    /// The slots that store its input.
    fn read_slots(&self, facts: &Facts) -> SlotSet {
        match self.kind.fold() {
            Some(fold) => fold.read_slots(facts, self.job, self.slots),
            None => self.stage_task(facts).map_or(self.slots, |task| task.slots()),
        }
    }

    /// What is missing for it, including the specification.
    fn lack(&self, facts: &Facts) -> Option<Lack> {
        if let Some(task) = self.stage_task(facts) {
            return task.lack(facts);
        }
        if let Kind::Shards(request) = &self.kind {
            return hosting::lack(facts, self.job, &request.work.inputs());
        }
        let (job, slots) = (self.job, self.read_slots(facts));
        let wanted = self.needs.iter().filter(|(_, coverage)| !coverage.is_empty());
        // The events of a part are never rekeyed, so it is read only in the work's own slots.
        let slots_of = |edge: Edge| if edge.is_part() { self.slots } else { slots };
        let wanted = wanted.cloned().map(|(edge, coverage)| EdgeCoverage {
            edge,
            slots: slots_of(edge),
            coverage,
        });
        let (wanted, has_plan) = (wanted.collect::<Vec<_>>(), facts.plan_of(job).is_some());
        let skips = facts.config.planted == Some(PlantedBug::FinishWithGap);
        let is_pending = facts.ledger.awaits_any(job, &wanted);
        let missing = |wanted| facts.ledger.missing(job, wanted);
        let mut gaps =
            if skips && has_plan && slots != SlotSet::META { Vec::new() } else { missing(wanted) };
        let lacks_plan = self.kind.needs_plan() && !has_plan;
        let definitions = self.kind.fold().and_then(|fold| fold.target(facts, job).err());
        if lacks_plan && !facts.ledger.has_spec(job) {
            gaps.push(whole_log());
        } else if let Some(numbers) = &definitions {
            gaps.extend(missing(vec![of_log(numbers.clone())]));
        }
        if !gaps.is_empty() {
            return Some(Lack::Gaps(job, gaps));
        }
        (lacks_plan || definitions.is_some() || is_pending).then_some(Lack::Pending(job))
    }

    /// The entries of this job that have to be fetched.
    fn gaps_of(&self, facts: &Facts, job: JobId) -> Vec<EdgeCoverage> {
        match self.lack(facts) {
            Some(Lack::Gaps(lacking, gaps)) if lacking == job => gaps,
            _ => Vec::new(),
        }
    }
}

/// How long a plan that was lent is kept after the last request with it.
const LENT_FOR: Duration = Duration::from_secs(30);

/// How long this node remembers that it has sent the outputs of some work. A later request only computes them again.
const SENT_FOR: Duration = Duration::from_secs(60);

/// With more outputs than these, as under many searches of ids, it remembers only the latest.
const MOST_SENT: usize = 1_024;

/// Outputs that wait until some entries are on W disks.
struct Storing {
    outputs: Vec<(Slot, Bytes)>,
    entries: Vec<EntryHead>,
    /// See [`Sent::losses`].
    losses: u64,
}

/// Outputs that were queued for a coordinator.
struct Sent {
    job: JobId,
    at: Duration,
    /// How often the queue to the coordinator had been dropped at that moment.
    losses: u64,
}

/// Work this node does for coordinators, its own included.
pub(crate) struct SlotTasks {
    all: BTreeMap<WorkKey, SlotWork>,
    /// Work that is done. A coordinator that waits for the outputs asks again; while they are on their way,
    /// they are not computed again.
    sent: BTreeMap<WorkKey, Sent>,
    pub(crate) exchange: Exchange,
    /// The plans that coordinators have lent, and the time when they were last used.
    lent: SmallMap<JobId, (Duration, Arc<BoundPlan>)>,
    ids: IdCache,
    pub(crate) hosting: Hosting,
}

impl SlotTasks {
    pub(crate) fn new(memory: &memory::Budget) -> Self {
        let (all, sent, exchange, lent, ids) = Default::default();
        Self { all, sent, exchange, lent, ids, hosting: Hosting::new(memory.view_cache()) }
    }

    pub(crate) fn is_busy(&self) -> bool {
        !self.all.is_empty() || self.exchange.is_busy()
    }

    /// The slots of a job that some work is going to read. Work on any slot may also read the job log.
    pub(crate) fn needed(&self, facts: &Facts, job: JobId) -> SlotSet {
        let reads = |work: &&SlotWork| {
            work.job == job || work.stage_task(facts).is_some_and(|task| task.reads(job))
        };
        let pulling = self.exchange.pulling().filter(|task| task.reads(job)).map(StageTask::slots);
        let slots =
            self.all.values().filter(reads).map(|work| work.read_slots(facts)).chain(pulling);
        slots.fold(SlotSet::EMPTY, |all, slots| all.or(slots).or(SlotSet::META))
    }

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
        let lacks_log = kind.needs_plan() && facts.plan_of(job).is_none()
            || matches!(&kind, Kind::Fold(fold) if fold.target(facts, job).is_err());
        if lacks_log && key.0 != facts.config.node {
            // The coordinator has the job log.
            sources.push_front(key.0);
        }
        let work = SlotWork {
            job,
            slots,
            needs,
            kind,
            lent: None,
            loans: None,
            awaited: job,
            sources,
            exhausted: BTreeSet::from([facts.config.node]),
            page: 0,
            asking: None,
            running: false,
            is_retry: false,
            since: facts.now,
            storing: None,
        };
        self.all.insert(key, work);
        self.advance(facts, out, key);
    }

    /// Gives some work the plan of the specification that its coordinator lends. It is made once for all tasks of the
    /// job. Returns false while that takes.
    fn borrow(&mut self, facts: &Facts, out: &mut Outbox, key: WorkKey) -> bool {
        let Some(SlotWork { job, kind: Kind::Stage(request), lent, .. }) = self.all.get_mut(&key)
        else {
            return true;
        };
        let Some((rules, spec)) = request.lent.as_ref().filter(|(_, spec)| spec.job == *job) else {
            return true;
        };
        let known = facts.plan_of(*job).or_else(|| Some(self.lent.remove(job)?.1));
        let planned = || facts.plans.job(out, Arc::new(spec.clone()), *rules, Budget::ACCEPTED);
        *lent = match known.map_or_else(planned, Ok) {
            Err(NotReady::Planning) => return false,
            plan => plan.ok(),
        };
        request.lent = None;
        if let Some(plan) = lent {
            self.lent.insert(*job, (facts.now, Arc::clone(plan)));
        }
        true
    }

    /// Continues some work as far as possible.
    fn advance(&mut self, facts: &Facts, out: &mut Outbox, key: WorkKey) {
        if !self.borrow(facts, out, key) {
            return;
        }
        let Some(work) = self.all.get_mut(&key).filter(|work| work.waits_for_disk()) else {
            return;
        };
        if let Kind::Fold(fold) = &work.kind {
            if self.ids.is_in_use(work.job, work.slots, fold) {
                return;
            }
            work.needs = self.ids.needs(work.job, work.slots, fold, !work.is_retry);
        }
        let retired = retired_of(facts, work);
        if !retired.is_empty() {
            let job = work.job;
            return self.give_back(facts, out, key, job, retired);
        }
        if let Kind::Shards(request) = &work.kind {
            let (job, lease) =
                (work.job, self.hosting.lease(facts.now, work.job, request.coordinator));
            let (lacked, awaits) = (lease.lacked(request.work.runs()), lease.awaits(&request.work));
            if lacked.map_or(awaits, |name| lease.may_come(name))
                && facts.now < work.since + PARCEL_PATIENCE
            {
                return;
            }
            if let Some(name) = lacked {
                out.send(request.coordinator, PeerMessage::Shards(job, ShardMessage::Lost(name)));
            }
            if lacked.is_some() || awaits {
                return self.give_back(facts, out, key, job, Vec::new());
            }
        }
        work.ask_for_views(facts, out);
        let lack = work.lack(facts);
        if let Some(Lack::Gaps(job, _) | Lack::Pending(job)) = lack
            && job != work.awaited
        {
            work.seek(facts, job);
        }
        match lack {
            None => self.run(facts, out, key),
            Some(Lack::Pending(_)) => {}
            Some(Lack::Gaps(job, gaps)) => self.fetch(facts, out, key, job, gaps),
            Some(Lack::Lost(message)) => self.fail(out, key, message),
        }
    }

    fn fail(&mut self, out: &mut Outbox, key: WorkKey, message: String) {
        if let Some(SlotWork { job, .. }) = self.all.remove(&key) {
            out.send(key.0, PeerMessage::WorkFailed { job, attempt: key.1, message });
        }
    }

    /// Gives up some work, and tells its coordinator which entries of this job are missing, and whether all members lack them.
    fn give_back(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        key: WorkKey,
        awaited: JobId,
        gaps: Vec<EdgeCoverage>,
    ) {
        if self.all.get(&key).is_some_and(SlotWork::scans_views) {
            return self.fail(out, key, shards_moved());
        }
        let Some(SlotWork { job, exhausted, .. }) = self.all.remove(&key) else { return };
        let (to, attempt) = key;
        if awaited == job {
            let (missing, is_proof) = (peer::first_page(gaps), facts.are_all(&exhausted));
            let incomplete = PeerMessage::Incomplete { job, attempt, missing };
            return out.send_with(to, incomplete, frame::to_postcard(&is_proof));
        }
        let slots = gaps.iter().fold(SlotSet::EMPTY, |all, gap| all.or(gap.slots));
        let lacking =
            StageMessage::Lacking { attempt, load: awaited, slots, batches: numbers(&gaps) };
        out.send(to, PeerMessage::Stage(job, lacking));
    }

    /// Asks the next source for the gaps of a job.
    fn fetch(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        key: WorkKey,
        job: JobId,
        gaps: Vec<EdgeCoverage>,
    ) {
        let missing = numbers(&gaps);
        let round = out.fresh_id();
        let Some(work) = self.all.get_mut(&key) else { return };
        let Some(source) = work.sources.pop_front() else {
            if let Some(plan) = work.plan(facts).filter(|_| job.is_part() && facts.is_garbage(job))
            {
                return self.fail(out, key, outrun(plan.table_of(job)));
            }
            return self.give_back(facts, out, key, job, gaps);
        };
        work.asking = Some(Asking { source, round, since: facts.now, missing });
        let mut pages = peer::pages(gaps);
        let page = work.page.min(pages.len() - 1);
        let wanted = pages.swap_remove(page);
        out.send(source, PeerMessage::Fetch { job, round, wanted, urgent: true });
    }

    fn run(&mut self, facts: &Facts, out: &mut Outbox, key: WorkKey) {
        let Some(work) = self.all.get_mut(&key) else { return };
        let (job, slots, kind) = (work.job, work.slots, work.kind.clone());
        if let (Kind::Stage(request), Some(task)) = (&kind, work.stage_task(facts)) {
            self.all.remove(&key);
            return self.exchange.start(facts, out, key, task, &request.producers);
        }
        work.running = true;
        let memory = facts.config.memory.fold;
        let needs = &self.all[&key].needs;
        let task = match kind {
            Kind::Gather => {
                // Copies that are made after a promise do not commit a batch: only the seal says whether it counts.
                let closed = needs.iter().filter(|(edge, _)| facts.is_closed(job, *edge));
                for (edge, _) in closed.filter(|_| key.0 != facts.config.node) {
                    out.send(key.0, PeerMessage::Freeze { job, edge: *edge, from: 0, round: 0 });
                }
                self.all.remove(&key);
                let outputs = Vec::from_iter(slots.iter().map(|slot| (slot, Bytes::new())));
                return send_outputs(out, key, job, &outputs);
            }
            Kind::Events(before_ms) => {
                let entries = facts.located(job, needs.iter(), slots);
                Task::ReadEvents { slots, entries, before_ms, memory }
            }
            Kind::Stage(_) => return,
            Kind::Shards(request) => match self
                .hosting
                .lease(facts.now, job, request.coordinator)
                .task(facts, job, slots, request)
            {
                Some(task) => Task::Shards(task),
                None => return self.give_back(facts, out, key, job, Vec::new()),
            },
            Kind::Fold(fold) => match self.ids.task(facts, job, slots, &fold, needs) {
                Some(task) => Task::Fold(task),
                None => return,
            },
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
        output: TaskOutput,
    ) -> Option<(JobId, Merged)> {
        // The coordinator may have asked again meanwhile, so the key may belong to another task.
        if matches!(output, TaskOutput::Abandoned) {
            return None;
        }
        if let (TaskOutput::Unreadable(_), Some(work)) = (&output, self.all.get_mut(&key)) {
            (work.running, work.is_retry) = (false, true);
            work.seek(facts, work.job);
            self.advance(facts, out, key);
            return None;
        }
        self.advance_folds(facts, out);
        let job = self.all.remove(&key).map(|work| work.job).or_else(|| self.exchange.end(key))?;
        match output {
            TaskOutput::Computed(Computed::Output(output)) => {
                exchange::say_computed(facts, out, key, job, &output);
                self.exchange.hold(facts, out, (key, job), output);
            }
            TaskOutput::Computed(Computed::Merged(merged)) => {
                return (key.0 == facts.config.node).then_some((job, merged));
            }
            TaskOutput::Unreadable(_) => say_starved(out, key, job, Starvation::Gone(key.1)),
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
            let is_of_stage = matches!(work.kind, Kind::Stage(_));
            !is_of_stage || (key.0, work.job) != (coordinator, job) || wanted.contains(&key.1)
        });
        if wanted.is_empty() {
            self.lent.remove(&job);
        }
        self.exchange.retain(facts, (coordinator, job), wanted);
    }

    /// A fetch of some work ended; returns that work, if the round was one of its own.
    pub(crate) fn fetched(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        from: NodeId,
        round: u64,
    ) -> Option<WorkKey> {
        let waits = |work: &SlotWork| work.asking.as_ref().is_some_and(|a| a.round == round);
        let (&key, work) = self.all.iter_mut().find(|(_, work)| waits(work))?;
        let missing = work.gaps_of(facts, work.awaited);
        let gaps = numbers(&missing);
        let pages = peer::pages(missing).len();
        let before = work.asking.take().map_or(0, |asking| asking.missing);
        // A source that had something may have more: a large fetch comes in several rounds. If it
        // had nothing of this page, it is asked for the next page.
        work.page = if gaps < before { work.page } else { work.page + 1 };
        if gaps > 0 && work.page < pages {
            work.sources.push_front(from);
        } else {
            work.exhausted.extend((gaps > 0).then_some(from));
            work.page = 0;
        }
        self.advance(facts, out, key);
        Some(key)
    }

    /// An entry of the job is durable here, or is not being written any more, or the job has got its plan.
    pub(crate) fn after_append(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        self.advance_all(facts, out, |work| work.awaited == job);
    }

    /// A coordinator answers a request for runs with this ticket.
    pub(crate) fn on_share(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        answer: (NodeId, u64),
        tail: &[u8],
    ) {
        for loan in self.all.values_mut().flat_map(|work| &mut work.loans).flatten() {
            loan.on_share(facts.now, &mut self.hosting, answer, tail);
        }
        self.advance_all(facts, out, SlotWork::scans_views);
    }

    /// Continues the folds that may have waited for another one.
    fn advance_folds(&mut self, facts: &Facts, out: &mut Outbox) {
        self.advance_all(facts, out, |work| matches!(work.kind, Kind::Fold(_)));
    }

    fn advance_all(&mut self, facts: &Facts, out: &mut Outbox, which: impl Fn(&SlotWork) -> bool) {
        let waits = |work: &SlotWork| which(work) && work.waits_for_disk();
        let keys: Vec<_> = self.all.iter().filter(|(_, w)| waits(w)).map(|(key, _)| *key).collect();
        for key in keys {
            self.advance(facts, out, key);
        }
    }

    /// The disk has refused an entry of a job. Work that lacks batches can't be done here, but
    /// perhaps at an owner with room.
    pub(crate) fn without_room(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let waiting = self.all.iter().filter(|(_, work)| work.awaited == job && !work.running);
        let stuck: Vec<_> = waiting.map(|(key, work)| (*key, work.gaps_of(facts, job))).collect();
        for (key, gaps) in stuck.into_iter().filter(|(_, gaps)| !gaps.is_empty()) {
            self.give_back(facts, out, key, job, gaps);
        }
    }

    pub(crate) fn tick(&mut self, facts: &Facts, out: &mut Outbox) {
        let now = facts.now;
        let sent_for = if self.sent.len() > MOST_SENT { ASK_AGAIN_AFTER } else { SENT_FOR };
        self.sent.retain(|_, sent| now < sent.at + sent_for);
        self.exchange.tick(facts, out);
        self.lent.retain(|_, (used, _)| now < *used + LENT_FOR);
        self.ids.tick(facts);
        self.hosting.tick(now);
        self.advance_all(facts, out, |work| {
            matches!(work.kind, Kind::Fold(_) | Kind::Shards(_)) || work.scans_views()
        });
        self.retry(facts, out, |asking| now >= asking.since + SOURCE_PATIENCE);
    }

    pub(crate) fn after_change(&mut self, facts: &Facts, out: &mut Outbox) {
        self.retry(facts, out, |asking| !facts.members.is_reachable(asking.source));
        // A coordinator that is down will ask again, or its successor will.
        self.all.retain(|key, _| facts.members.is_reachable(key.0));
        self.exchange.go_on(facts, out);
    }

    fn retry(&mut self, facts: &Facts, out: &mut Outbox, stuck: impl Fn(&Asking) -> bool) {
        let mut keys = Vec::new();
        for (key, work) in &mut self.all {
            if work.asking.take_if(|asking| stuck(asking)).is_some() {
                work.page = 0;
                keys.push(*key);
            }
        }
        keys.into_iter().for_each(|key| self.advance(facts, out, key));
    }

    /// A batch of a stream has another content now, so its ids are read again.
    pub(crate) fn forget_ids(&mut self, job: JobId) {
        self.ids.forget(job);
    }

    /// The job was dropped.
    pub(crate) fn forget(&mut self, job: JobId) {
        self.sent.retain(|_, sent| sent.job != job);
        self.all.retain(|_, work| work.job != job);
        self.exchange.forget(job);
        self.lent.remove(&job);
        self.ids.forget(job);
        self.hosting.forget(job);
    }
}

/// The kind of work that a message requests, and the batches that it needs; `None` if the request
/// can't be read. For a batch job, the coordinator sends the number of batches of each table.
pub(crate) fn wanted_of(
    from: NodeId,
    work: Work,
    (ends, tail): (&[u64], &Bytes),
) -> Option<(Kind, Vec<(Edge, Coverage)>)> {
    let fold = |fold| (Kind::Fold(fold), Vec::new());
    let read = match work {
        Work::Stage(stage) => {
            let with_spec = frame::from_postcard::<(_, _)>(tail)
                .map(|(producers, lent)| (producers, Some(lent)));
            let read = with_spec
                .or_else(|_| frame::from_postcard(tail).map(|producers| (producers, None)));
            read.map(|(producers, lent)| {
                let request = StageRequest { stage, ends: ends.to_vec(), producers, lent };
                (Kind::Stage(Box::new(request)), Vec::new())
            })
        }
        Work::Windows => frame::from_postcard(tail).map(Arc::new).map(Fold::Windows).map(fold),
        Work::Views => {
            frame::from_postcard(tail).map(Arc::new).map(|request| fold(Fold::Views(request, None)))
        }
        Work::Direct => frame::from_postcard(tail)
            .map(|(request, to)| fold(Fold::Views(Arc::new(request), Some(Arc::new(to))))),
        Work::Shards => {
            frame::from_postcard(tail).map(|request| (Kind::Shards(Arc::new(request)), Vec::new()))
        }
        Work::Events => frame::with_optional_tail(tail)
            .map(|(batches, before_ms)| (Kind::Events(before_ms), vec![batches])),
        Work::Complete => frame::from_postcard(tail).map(|batches| (Kind::Gather, vec![batches])),
    };
    read.inspect_err(|error| tracing::warn!(%from, %error, "refused work that can't be read")).ok()
}

/// All nodes that may have the missing batches, the other owners first. Without the summaries of a stream, this node begins with
/// the coordinator, which knows the vacant slots.
fn sources(facts: &Facts, job: JobId, slots: SlotSet) -> VecDeque<NodeId> {
    let placement = facts.placement(job);
    let owns = |node: &NodeId| !placement.slots_of(*node).and(slots).is_empty();
    let owners = placement.by_owner.iter().map(|(owner, _)| *owner);
    let owners = owners.filter(|owner| *owner != facts.config.node && owns(owner));
    let mut all = Vec::from_iter(owners.chain(facts.others().filter(|node| !owns(node))));
    let is_stream = facts.jobs.get(job).is_some_and(JobLog::is_stream);
    if is_stream && !placement.slots_of(facts.config.node).contains_all(SlotSet::META) {
        let coordinator = facts.coordinator(job);
        if let Some(at) = all.iter().position(|node| *node == coordinator) {
            all[..=at].rotate_right(1);
        }
    }
    all.into()
}

/// Batches whose events are wanted although they are retired here. A fold of other windows does not need
/// them, but a reader and a view have to learn that they are gone. The same holds for views that are dropped.
fn retired_of(facts: &Facts, work: &SlotWork) -> Vec<EdgeCoverage> {
    if let Kind::Shards(request) = &work.kind {
        return hosting::gone(facts, work.job, &request.work.inputs());
    }
    let wanted = work
        .needs
        .iter()
        .filter(|_| matches!(work.kind, Kind::Events(_) | Kind::Fold(Fold::Views(..))));
    let retired = wanted.map(|(edge, coverage)| {
        let retired = Coverage::range(0, facts.ledger.floor(work.job, *edge));
        EdgeCoverage { edge: *edge, slots: work.slots, coverage: coverage.and(&retired) }
    });
    let dropped = work.kind.fold().map(|fold| of_log(fold.dropped(facts, work.job)));
    retired.chain(dropped).filter(|part| !part.coverage.is_empty()).collect()
}

#[cfg(test)]
mod tests;
