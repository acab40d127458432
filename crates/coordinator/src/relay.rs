//! The message relay of a stream's transactional outbox: has [workers](crate::relay_workers) send the batches that the
//! catalog has committed for the stream, and tells sessions when they are durable.
//!
//! A session waits for that unless its events are inline, so that bulk inserts go no faster than their stream.
//!
//! Invariant: each batch on its way belongs to its commit, and is not before `stored`.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use cortado_core::Checked;
use cortado_core::coordinator::{Facts, Origin, Outbox, Pending};
use cortado_protocol::client::{BatchOutcome, ClientResponse, ErrorKind};
use cortado_protocol::outbox::{Position, StoredEvents};
use cortado_protocol::part::Wanted;
use cortado_protocol::peer::{PeerMessage, ShardMessage};
use cortado_protocol::stream::{Publisher, StreamHeader};
use cortado_protocol::{Coverage, JobId, NodeId, frame};

use crate::barrier::PATIENCE;
use crate::committed::Committed;
use crate::errors::refuse;
use crate::relay_workers::{RelayTask, TIMEOUT};
use crate::state::State;

/// Most batches on their way: of one commit, and of all.
const FLIGHTS: (usize, usize) = (4, 32);
/// Pause after a refusal, and between two reports to the catalog.
const PAUSE: Duration = Duration::from_millis(200);
/// After this time without an answer of another node, this one is the worker.
const WORKER_PATIENCE: Duration = Duration::from_secs(2);
/// Most sessions that wait.
const SESSIONS: usize = 1_024;

/// The batches of one stream that are on their way, and the sessions that wait for them.
#[derive(Default)]
pub(super) struct Relay {
    flights: BTreeMap<Position, Flight>,
    stored: Option<Position>,
    waiting: Vec<Waiting>,
    report_at: Duration,
}

/// A batch whose block is being read, or which is being replicated.
struct Flight {
    commit: Pending,
    ticket: u64,
    /// When it begins again.
    due: Duration,
    /// The node that was asked last.
    worker: Option<NodeId>,
    /// Why it has failed last.
    failure: Option<String>,
    /// Since when its block can't be read.
    missed_at: Option<Duration>,
}

struct Waiting {
    origin: Origin,
    version: u64,
    since: Duration,
}

impl Relay {
    pub(super) fn check_invariants(&self) -> Checked {
        self.flights.iter().try_for_each(|(at, Flight { commit, .. })| {
            (commit.start..commit.end()).contains(at).ok_or("a batch is not of its commit")?;
            (Some(*at) >= self.stored).ok_or("a stored batch is relayed again")
        })
    }

    /// The place before which all batches are on W disks.
    pub(super) const fn stored(&self) -> Option<Position> {
        self.stored
    }

    /// Whether the catalog is told of the stream's progress now.
    pub(super) fn may_report(&mut self, now: Duration) -> bool {
        let is_due = now >= self.report_at;
        if is_due {
            self.report_at = now + PAUSE;
        }
        is_due
    }

    /// Whether no node has sent a block of this commit for long.
    pub(super) fn has_lost(&self, now: Duration, commit: &Pending) -> bool {
        self.flights.range(commit.start..commit.end()).any(|(_, flight)| flight.is_lost(now))
    }

    /// Why a committed batch is not in the stream yet, if it has failed.
    pub(super) fn failure(&self, now: Duration) -> Option<String> {
        let (flight, why) =
            self.flights.values().find_map(|flight| Some((flight, flight.failure.as_ref()?)))?;
        let advice = match flight.is_lost(now) {
            true => ". If they are lost for good, `cortado events resume` skips them",
            false => "",
        };
        Some(format!("the events of a commit are not in the stream yet: {why}{advice}"))
    }

    /// Answers a session once the commits up to a version are stored. Returns whether there is room for it.
    pub(super) fn wait(&mut self, since: Duration, origin: Origin, version: u64) -> bool {
        let has_room = self.waiting.len() < SESSIONS;
        self.waiting.extend(has_room.then_some(Waiting { origin, version, since }));
        has_room
    }

    /// Begins the batches that are due, and answers the sessions.
    pub(super) fn go_on(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        committed: &Committed,
        state: &State,
    ) {
        let Some(catalog) = facts.applied_catalog() else { return };
        let (mut wanted, mut version, stored) = (BTreeMap::new(), catalog.version(), self.stored());
        let pending = catalog.outbox(job).into_iter().flat_map(|outbox| &outbox.pending);
        for commit in pending.filter(|commit| Some(commit.end()) > stored) {
            let (Position { edge, number: first }, end) = (commit.start, commit.end().number);
            let unread = Coverage::range(state.read_of(edge).clamp(first, end), end);
            let missing = committed.lacks(state, edge, &unread);
            if missing.is_empty() && wanted.is_empty() {
                self.stored = Some(commit.end());
                continue;
            }
            version = version.min(commit.version - 1);
            let due = missing.iter().filter(|number| *number != first || missing.count() == 1);
            wanted.extend(due.take(FLIGHTS.0).map(|number| (Position { edge, number }, *commit)));
            if wanted.len() >= FLIGHTS.1 {
                break;
            }
        }
        self.flights.retain(|at, flight| wanted.get(at) == Some(&flight.commit));
        for (at, commit) in wanted {
            let flight = self.flights.entry(at).or_insert_with(|| Flight::new(commit));
            if facts.now >= flight.due {
                flight.begin(facts, out, job, at);
            }
        }
        self.answer(facts, out, version);
    }

    fn answer(&mut self, facts: &Facts, out: &mut Outbox, stored: u64) {
        let now = facts.now;
        for session in self.waiting.extract_if(.., |session| session.version <= stored) {
            out.answer(session.origin, ClientResponse::Accepted, Bytes::new());
        }
        let is_overdue = |session: &mut Waiting| now >= session.since + PATIENCE;
        for Waiting { origin, .. } in Vec::from_iter(self.waiting.extract_if(.., is_overdue)) {
            let failure = self.failure(now);
            let why = failure.as_deref().unwrap_or("the events of a commit are on their way");
            refuse(out, origin, ErrorKind::Unavailable, why);
        }
    }

    /// These nodes have lost their tasks.
    pub(super) fn lose_workers(&mut self, is_gone: impl Fn(NodeId) -> bool) {
        let lost = self.flights.values_mut().filter(|flight| flight.worker.is_some_and(&is_gone));
        lost.for_each(|flight| flight.due = Duration::ZERO);
    }

    /// Takes a worker's answer. Returns the batch's place if it is durable.
    pub(super) fn on_sent(
        &mut self,
        now: Duration,
        ticket: u64,
        outcome: &BatchOutcome,
    ) -> Option<Position> {
        let (at, flight) = self.flights.iter_mut().find(|(_, flight)| flight.ticket == ticket)?;
        match outcome {
            BatchOutcome::Durable { .. } => return Some(*at),
            BatchOutcome::Retry { reason } | BatchOutcome::Held { reason } => {
                flight.missed_at = None;
                flight.fail(now, reason);
            }
            BatchOutcome::Refused(error) => {
                flight.missed_at.get_or_insert(now);
                flight.fail(now, &error.message);
            }
        }
        None
    }
}

impl Flight {
    fn new(commit: Pending) -> Self {
        let (ticket, due, worker, failure, missed_at) = Default::default();
        Self { commit, ticket, due, worker, failure, missed_at }
    }

    fn is_lost(&self, now: Duration) -> bool {
        self.missed_at.is_some_and(|since| now >= since + TIMEOUT)
    }

    fn fail(&mut self, now: Duration, why: &str) {
        (self.due, self.failure) = (now + PAUSE, Some(why.to_owned()));
    }

    /// Asks an owner of the block first. After any failure, and for an inline block, this node is the worker.
    fn begin(&mut self, facts: &Facts, out: &mut Outbox, job: JobId, at: Position) {
        let (task, me) = (self.task(facts, job, at), facts.config.node);
        let is_logged = |block: &&Wanted| facts.inline_block(block.part).is_none();
        let block = task.block.as_ref().filter(is_logged).filter(|_| self.worker.is_none());
        let worker = block.and_then(|block| self.owner_of(facts, block)).unwrap_or(me);
        let patience = if worker == me { TIMEOUT } else { WORKER_PATIENCE };
        (self.ticket, self.due, self.worker) = (out.fresh_id(), facts.now + patience, Some(worker));
        let message = PeerMessage::Shards(job, ShardMessage::Carry(self.ticket));
        out.send_with(worker, message, frame::to_postcard(&task));
    }

    /// If this node owns the only block of a commit, it saves the session a round trip.
    fn owner_of(&self, facts: &Facts, block: &Wanted) -> Option<NodeId> {
        let (placement, (_, home)) = (facts.placement(block.part), block.first()?);
        let is_near =
            |owner: &NodeId| *owner == facts.config.node && self.commit.events.batches == 1;
        placement
            .workers(home)
            .filter(|owner| facts.is_reached_by_all(*owner))
            .min_by_key(|owner| !is_near(owner))
    }

    fn task(&self, facts: &Facts, job: JobId, at: Position) -> RelayTask {
        let events @ StoredEvents { part, slots, .. } = self.commit.events;
        let numbers = Coverage::from_iter([at.number - self.commit.start.number]);
        let block = Wanted { part, slots, numbers, offset: 0, scans: vec![Vec::new()] };
        // Only the last batch of a commit has a watermark, which tells readers where commits end.
        let is_last = at.number + 1 == self.commit.end().number;
        let watermark_ms = events.newest_ms.unwrap_or(i64::MIN).max(i64::MIN + 1);
        let head = StreamHeader {
            publisher: Publisher::of_outbox(None, 0).name,
            generation: at.edge.generation().unwrap_or(0),
            schema_set: events.schema_set,
            low_watermark_ms: if is_last { watermark_ms } else { i64::MIN },
            sent_at_ms: events.sent_at_ms,
            last: false,
        };
        let owner = facts.jobs[job].brief.as_ref().map_or("", |brief| brief.owner()).to_owned();
        let block = (!self.commit.is_skipped).then_some(block);
        RelayTask { owner, block, head, number: at.number }
    }
}
