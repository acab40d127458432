//! Answers: owns the requests of clients that wait at a job's coordinator, and answers each at once
//! or when there is news. The router calls it.
//!
//! The job log of a new coordinator, or of one that stood still, may be incomplete: before such a
//! coordinator answers, it asks all members (`catch_up`).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cortado_catalog::Change;
use cortado_protocol::client::{ClientError, ClientResponse};
use cortado_protocol::expiry::Reason;
use cortado_protocol::job::{JobEntry, JobState};
use cortado_protocol::rights::Caller;
use cortado_protocol::stream::StreamRequest;
use cortado_protocol::{EntryKey, JobId, NodeId};

use crate::facts::Facts;
use crate::jobs::log::dropped;
use crate::jobs::progress::{Progress, ProgressOf, Step};
use crate::jobs::purpose::{Asked, Origin};
use crate::maps::SmallMap;
use crate::outbox::Outbox;

mod catch_up;
pub(crate) mod kept;
pub(crate) mod loads;
mod reply;
mod requests;
mod status;
mod submit;
mod unplanned;

pub(crate) use reply::{answer, on_chunk, on_rejects, on_rows, on_spec, on_stream_summary};
#[cfg(test)]
pub(crate) use status::coverage;
pub(crate) use status::of as status_of;

use unplanned::Unplanned;

/// Longest time a client may wait for news.
const LONGEST_WAIT: Duration = Duration::from_secs(5);

/// How long the end of a load is held back for its commit. A client pauses after any other answer.
const COMMIT_WAIT: Duration = Duration::from_secs(1);

/// After this error, the entry node of a client asks the job's new coordinator.
const MOVING: &str = "the job's coordinator is moving";

/// The clients that wait for one job.
#[derive(Default)]
struct Clients {
    /// They wait for news until this time.
    waiting: Vec<(Origin, Duration)>,
    /// They wait for the entry of the job log with this number to be durable. Ordered by number.
    entries: Vec<(u64, Origin)>,
    /// They wait for the job to be deleted.
    deletions: Vec<Origin>,
    /// Every reachable member was asked for the job's log since this node became the coordinator.
    fresh: bool,
}

/// A [`catch_up`] in progress.
#[derive(Default)]
struct Search {
    round: u64,
    asked: BTreeSet<NodeId>,
    open: BTreeSet<NodeId>,
    /// A member did not answer.
    silent: bool,
    /// A member has something of the job.
    is_known: bool,
    until: Duration,
    parked: Vec<(Origin, Asked)>,
}

/// The requests that wait at this coordinator, from clients of any node.
#[derive(Default)]
pub(crate) struct Answers {
    clients: BTreeMap<JobId, Clients>,
    searches: SmallMap<JobId, Search>,
    pub(crate) unplanned: Unplanned,
}

/// A client's request about a job that this node coordinates.
pub(crate) struct JobRequest {
    pub(crate) origin: Origin,
    pub(crate) job: JobId,
    pub(crate) asked: Asked,
    /// Whether a catch-up has just ended.
    pub(crate) searched: bool,
}

impl JobRequest {
    /// Lets the request go on after a change of the catalog.
    fn after(self, change: Change) -> Next {
        Next::Catalog(change, self.origin, Box::new(self.asked))
    }
}

/// What the router has to do next.
#[must_use]
pub(crate) enum Next {
    Nothing,
    /// Write this entry to the job's log, and let the client wait for it.
    Record(Origin, JobId, Box<JobEntry>),
    /// Begin to coordinate the job, if this node does not do so yet: a client waits for it.
    Coordinate(JobId),
    /// Change the catalog, and then go on with this request.
    Catalog(Change, Origin, Box<Asked>),
    /// Delete the job: a client waits for it.
    Delete(JobId),
    /// The job was deleted before this client asked for it, perhaps because it did not receive the answer.
    Deleted(JobId, Origin),
    /// Send this chunk of a result that only the coordinator has.
    Chunk(Origin, JobId, u64),
    /// Send this client the job's profile.
    Profile(JobId, Origin),
    /// Handle a request about a stream.
    Stream(Origin, JobId, Caller, Box<StreamRequest>),
    /// Hand over and leave; answer the client once that has begun.
    Drain(Origin),
    /// All members were asked: handle these requests now.
    CaughtUp(JobId, Vec<(Origin, Asked)>),
}

impl Answers {
    pub(crate) fn is_busy(&self) -> bool {
        !self.searches.is_empty()
    }

    /// Whether a client waits for the job.
    pub(crate) fn waits(&self, job: JobId) -> bool {
        self.clients.get(&job).is_some_and(|clients| clients.all().next().is_some())
    }

    /// Lets a client wait until the entry of the job log with this number is durable.
    pub(crate) fn wait_for_entry(&mut self, origin: Origin, job: JobId, number: u64) {
        let clients = self.clients.entry(job).or_default();
        clients.fresh |= number == JobEntry::SPEC;
        clients.wait_for_entry(number, origin);
    }

    /// Lets a client wait for the deletion of a job that no table has.
    pub(crate) fn delete(&mut self, facts: &Facts, origin: Origin, job: JobId) -> Next {
        if facts.ledger.is_forgotten(job) {
            return Next::Deleted(job, origin);
        }
        self.clients.entry(job).or_default().deletions.push(origin);
        Next::Delete(job)
    }

    /// The jobs whose specifications are being written.
    pub(crate) fn submitted(&self) -> impl Iterator<Item = JobId> {
        self.clients
            .iter()
            .filter(|(_, clients)| clients.entries.iter().any(|(at, _)| *at == JobEntry::SPEC))
            .map(|(job, _)| *job)
    }

    /// Other nodes may have written entries without this one: ask them before the next answer.
    pub(crate) fn not_fresh(&mut self) {
        self.clients.values_mut().for_each(|clients| clients.fresh = false);
    }

    /// Drops the state of jobs that this node does not coordinate.
    pub(crate) fn retire(&mut self, coordinates: impl Fn(JobId) -> bool) {
        self.clients.retain(|job, _| coordinates(*job));
    }

    /// Answers the clients of a job that was dropped. Returns those that wanted it deleted.
    pub(crate) fn forget(&mut self, out: &mut Outbox, job: JobId, reason: Reason) -> Vec<Origin> {
        let Some(mut clients) = self.clients.remove(&job) else { return Vec::new() };
        let deletions = std::mem::take(&mut clients.deletions);
        clients.all().for_each(|origin| out.refuse(origin, dropped(job, reason)));
        deletions
    }

    /// Answers the clients that want the job deleted: too few members agreed in time.
    pub(crate) fn not_deleted(&mut self, out: &mut Outbox, job: JobId) {
        let Some(clients) = self.clients.get_mut(&job) else { return };
        for origin in std::mem::take(&mut clients.deletions) {
            let message = "too few members have agreed that the job can be deleted";
            out.refuse(origin, ClientError::unavailable(message));
        }
    }

    /// Another node coordinates the job now: makes the entry nodes of waiting clients ask that
    /// node.
    pub(crate) fn resigned(&mut self, out: &mut Outbox, job: JobId) {
        if let Some(clients) = self.clients.remove(&job) {
            clients.all().for_each(|origin| out.refuse(origin, ClientError::unavailable(MOVING)));
        }
    }

    /// An entry of the job's log is durable on W nodes. Returns the clients that are to be answered now.
    pub(crate) fn entry_durable(
        &mut self,
        facts: &Facts,
        progress: ProgressOf<'_>,
        key: EntryKey,
    ) -> Vec<Origin> {
        let Some(clients) = self.clients.get_mut(&key.job) else { return Vec::new() };
        let waiting = clients.take_waiting(key.number);
        let closing = progress(key.job).is_some_and(|progress| progress.step == Step::Close);
        if closing && key.number == JobEntry::Cancel.number() {
            // The manifest that is being written wins over a cancellation, so the client waits for
            // it.
            waiting
                .into_iter()
                .for_each(|origin| clients.wait_for_entry(JobEntry::MANIFEST, origin));
        } else if facts.is_uncommitted(key.job) {
            let until = facts.now + COMMIT_WAIT;
            clients.waiting.extend(waiting.into_iter().map(|origin| (origin, until)));
        } else {
            return waiting;
        }
        Vec::new()
    }

    /// An entry of the job's log could not be stored.
    pub(crate) fn entry_failed(&mut self, out: &mut Outbox, key: EntryKey, error: &ClientError) {
        let Some(clients) = self.clients.get_mut(&key.job) else { return };
        for origin in clients.take_waiting(key.number) {
            out.refuse(origin, error.clone());
        }
    }

    /// Answers now if there is news, otherwise when news comes or the time is over.
    fn wait_for_news(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        progress: ProgressOf<'_>,
        (origin, job): (Origin, JobId),
        wait: Duration,
    ) {
        let wait = wait.min(LONGEST_WAIT);
        let ended = facts.jobs.get(job).is_some_and(|log| log.ended().is_some());
        let missing = |progress: Progress| !progress.missing.is_empty();
        if ended || wait.is_zero() || progress(job).is_some_and(missing) {
            self.tell(facts, out, progress, job, vec![origin]);
        } else {
            let until = facts.now + wait;
            self.clients.entry(job).or_default().waiting.push((origin, until));
        }
    }

    /// Sends the job's status to the clients whose wait for news ends by this time.
    pub(crate) fn end_waits(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        progress: ProgressOf<'_>,
        job: JobId,
        by: Duration,
    ) {
        let Some(clients) = self.clients.get_mut(&job) else { return };
        let over = clients.waiting.extract_if(.., |(_, until)| *until <= by);
        let over = over.map(|(origin, _)| origin).collect();
        self.tell(facts, out, progress, job, over);
    }

    /// Sends the job's status to these clients.
    pub(crate) fn tell(
        &self,
        facts: &Facts,
        out: &mut Outbox,
        progress: ProgressOf<'_>,
        job: JobId,
        clients: Vec<Origin>,
    ) {
        for origin in clients {
            if let Some(mut status) = status::of(facts, progress, job) {
                if loads::unconfirmed(facts, job).is_some() {
                    (status.state, status.manifest) = (JobState::Finishing, None);
                }
                answer(out, origin, ClientResponse::Status(status));
            }
        }
    }
}

/// Answers a request, which leaves the router nothing to do.
fn respond(out: &mut Outbox, origin: Origin, response: ClientResponse) -> Next {
    answer(out, origin, response);
    Next::Nothing
}

impl Clients {
    fn all(&self) -> impl Iterator<Item = Origin> {
        let waiting = self.waiting.iter().map(|(origin, _)| origin);
        waiting.chain(self.entries.iter().map(|(_, origin)| origin)).chain(&self.deletions).copied()
    }

    fn wait_for_entry(&mut self, number: u64, origin: Origin) {
        let at = self.entries.partition_point(|(other, _)| *other <= number);
        self.entries.insert(at, (number, origin));
    }

    /// Takes the clients that wait for an entry. A failure also ends the wait for the manifest.
    fn take_waiting(&mut self, number: u64) -> Vec<Origin> {
        let mut taken = Vec::from_iter(self.entries.extract_if(.., |(at, _)| *at == number));
        if JobEntry::is_outcome(number) {
            taken.extend(self.entries.extract_if(.., |(at, _)| *at == JobEntry::MANIFEST));
        }
        taken.into_iter().map(|(_, origin)| origin).collect()
    }
}

#[cfg(test)]
mod tests;
