//! A simulated client: submits, uploads with a window, declares ends, waits, fetches the result.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use cortado_membership::ring;
use cortado_protocol::client::{
    BatchOutcome, BatchReply, ClientError, ClientRequest, ClientResponse, ErrorKind,
};
use cortado_protocol::job::{JobState, Manifest};
use cortado_protocol::{NodeId, Rules, content_hash};

use crate::data::Dataset;

/// Batches unanswered at once.
const WINDOW: usize = 6;
/// A request or batch without an answer is sent again after this.
const PATIENCE: Duration = Duration::from_secs(12);

/// A quick client sends a batch that has no answer after this to another node, too.
const SLOW_AFTER: Duration = Duration::from_millis(300);
/// A quick client notices after this that the node it asked is gone.
const SILENT_AFTER: Duration = Duration::from_secs(2);
/// A quick client asks another node after this in any case.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// What a client sends.
#[derive(Clone, Debug)]
pub(crate) enum Sent {
    Request(ClientRequest),
    Batch { table: usize, number: u64 },
}

enum Step {
    Submit,
    /// An earlier process had begun: asks what has arrived.
    Compare {
        table: u16,
        from: u64,
    },
    Upload,
    Wait,
    Fetch {
        chunks: u64,
        hash: u64,
        received: BTreeMap<u64, Bytes>,
    },
    Cancel,
    Done(Bytes),
    /// It was cancelled, and the cluster says so.
    Cancelled,
    /// It is over, with this result, and shall be forgotten.
    Delete(Option<Bytes>),
    Deleted(Option<Bytes>),
    /// Its job was gone first.
    Expired,
    /// Its job has failed for a node's scratch space.
    Aborted,
    Failed(String),
}

/// A client with one job.
pub(crate) struct SimClient {
    pub(crate) data: Dataset,
    step: Step,
    /// Batches still to send, and those without an answer: when, and how often tried.
    todo: BTreeSet<(usize, u64)>,
    in_flight: BTreeMap<(usize, u64), Duration>,
    tries: BTreeMap<(usize, u64), usize>,
    ends: BTreeSet<usize>,
    asked_at: Option<Duration>,
    rest_until: Duration,
    /// Cancels when it has so many acknowledgements.
    cancel_at: Option<usize>,
    cancels: bool,
    /// Has its job deleted when that is over.
    deletes: bool,
    /// Whether it has asked for that.
    pub(crate) asked_to_delete: bool,
    /// Jobs live for so short a time that this one may be gone before it is done.
    may_expire: bool,
    /// Whether a node's scratch space may fail its job.
    may_abort: bool,
    /// Nodes join the cluster. One that has just done so may not know how many others there are, and say that
    /// there is no such job.
    nodes_join: bool,
    resumed: bool,
    /// Whether a submission of its job was acknowledged.
    pub(crate) is_submitted: bool,
    /// Stops when it has so many acknowledgements, for so long.
    stop: Option<(usize, Duration)>,
    /// Pause after each batch that is sent.
    pace: Duration,
    next_at: Duration,
    /// Number of the process: answers to an earlier one are dropped.
    pub(crate) life: u64,
    /// See [`super::Scenario::quick`].
    quick: bool,
    /// Batches that two nodes have.
    hedged: BTreeSet<(usize, u64)>,
    /// The node that gave the last answer.
    last: Option<NodeId>,
    /// How many nodes it has tried.
    asked: usize,
    /// When it asked first, and when it had its result.
    began: Option<Duration>,
    ended: Option<Duration>,
    /// The length of the result's first file.
    report_bytes: usize,
    /// Batches acknowledged. They are never sent again: acknowledged means durable.
    pub(crate) acknowledged: BTreeSet<(usize, u64)>,
}

impl SimClient {
    pub(crate) fn new(data: Dataset, cancels: bool, may_expire: bool) -> Self {
        let numbers = |(table, batches): (usize, &Vec<_>)| {
            (0..batches.len() as u64).map(move |number| (table, number)).collect::<Vec<_>>()
        };
        let todo = data.tables.iter().enumerate().flat_map(numbers).collect();
        Self {
            data,
            step: Step::Submit,
            todo,
            in_flight: BTreeMap::new(),
            tries: BTreeMap::new(),
            ends: BTreeSet::new(),
            asked_at: None,
            rest_until: Duration::ZERO,
            cancel_at: cancels.then_some(3),
            cancels,
            deletes: false,
            asked_to_delete: false,
            may_expire,
            may_abort: false,
            nodes_join: false,
            resumed: false,
            is_submitted: false,
            stop: None,
            pace: Duration::ZERO,
            next_at: Duration::ZERO,
            life: 0,
            quick: false,
            hedged: BTreeSet::new(),
            last: None,
            asked: 0,
            began: None,
            ended: None,
            report_bytes: 0,
            acknowledged: BTreeSet::new(),
        }
    }

    /// Takes so long for its upload, if nothing goes wrong.
    pub(crate) fn lasting(self, upload: Duration) -> Self {
        let pace = upload / self.todo.len().max(1) as u32;
        Self { pace, ..self }
    }

    /// Behaves like the shipped client when a node does not answer.
    pub(crate) fn quick(self, quick: bool) -> Self {
        Self { quick, ..self }
    }

    /// Stops in the middle and continues, like a laptop that is closed and opened.
    pub(crate) fn stopping(self, stop: Option<(usize, Duration)>) -> Self {
        Self { stop, ..self }
    }

    /// Is a client of a cluster that nodes may join.
    pub(crate) fn among_joining(self, nodes_join: bool) -> Self {
        Self { nodes_join, ..self }
    }

    /// Has its job deleted in the end.
    pub(crate) fn deleting(self, deletes: bool) -> Self {
        Self { deletes, ..self }
    }

    /// The same, in a cluster whose scratch space may be bad.
    pub(crate) fn with_bad_scratch(self, may_abort: bool) -> Self {
        Self { may_abort, ..self }
    }

    pub(crate) fn is_aborted(&self) -> bool {
        matches!(self.step, Step::Aborted)
    }

    /// Whether it has the answer that its job is deleted.
    pub(crate) fn has_deleted(&self) -> bool {
        matches!(self.step, Step::Deleted(_))
    }

    /// Whether it wants nothing more.
    pub(crate) fn is_over(&self) -> bool {
        match self.step {
            Step::Done(_) | Step::Cancelled => !self.deletes,
            Step::Expired | Step::Aborted | Step::Deleted(_) => true,
            _ => false,
        }
    }

    /// Time from its first question to its result.
    pub(crate) fn took(&self) -> Duration {
        self.ended.zip(self.began).map_or(Duration::ZERO, |(ended, began)| ended - began)
    }

    /// The result's bytes, once there.
    pub(crate) fn result(&self) -> Option<&Bytes> {
        match &self.step {
            Step::Done(bytes) | Step::Delete(Some(bytes)) | Step::Deleted(Some(bytes)) => {
                Some(bytes)
            }
            _ => None,
        }
    }

    /// The result's first file.
    pub(crate) fn report(&self) -> Option<Bytes> {
        Some(self.result()?.slice(..self.report_bytes))
    }

    pub(crate) fn failure(&self) -> Option<&str> {
        match &self.step {
            Step::Failed(message) => Some(message),
            _ => None,
        }
    }

    /// The process dies; the next one knows the job's id and the dataset. Not for one that cancels:
    /// whether it did is its user's to know.
    pub(crate) fn resume(&mut self) -> bool {
        let deletes = matches!(self.step, Step::Delete(_));
        if self.cancels || deletes || self.is_over() || self.failure().is_some() {
            return false;
        }
        let mut fresh = Self::new(self.data.clone(), false, self.may_expire);
        fresh.acknowledged = std::mem::take(&mut self.acknowledged);
        fresh.is_submitted = self.is_submitted;
        fresh.todo.retain(|key| !fresh.acknowledged.contains(key));
        let (life, pace, nodes_join) = (self.life + 1, self.pace, self.nodes_join);
        let (quick, began, may_abort) = (self.quick, self.began, self.may_abort);
        *self = Self { life, resumed: true, pace, nodes_join, quick, began, may_abort, ..fresh };
        true
    }

    /// Its state, for a failing run's report.
    pub(crate) fn describe(&self) -> String {
        let step = match &self.step {
            Step::Submit => "submitting",
            Step::Compare { .. } => "comparing",
            Step::Upload => "uploading",
            Step::Wait => "waiting",
            Step::Fetch { .. } => "fetching",
            Step::Cancel => "cancelling",
            Step::Cancelled => "cancelled",
            Step::Delete(_) => "deleting",
            Step::Deleted(_) => "deleted",
            Step::Done(_) => "done",
            Step::Expired => "expired",
            Step::Aborted => "aborted",
            Step::Failed(_) => "failed",
        };
        format!("{step}, {} to send, {} in flight", self.todo.len(), self.in_flight.len())
    }

    /// What to send now, and the receiver (`None`: any node).
    pub(crate) fn poll(&mut self, now: Duration, live: &[NodeId]) -> Vec<(Option<NodeId>, Sent)> {
        let mut out = Vec::new();
        self.began.get_or_insert(now);
        if let Some((after, pause)) = self.stop
            && self.acknowledged.len() >= after
        {
            self.stop = None;
            self.rest_until = now + pause;
        }
        if now < self.rest_until {
            return out;
        }
        let enough = self.cancel_at.is_some_and(|at| self.acknowledged.len() >= at);
        // Late acknowledgements may come after the result.
        let has_ended = matches!(self.step, Step::Done(_) | Step::Cancelled | Step::Delete(_));
        if enough && self.asked_at.is_none() && !has_ended && !self.is_over() {
            self.cancel_at = None;
            self.step = Step::Cancel;
        }
        if self.deletes && matches!(self.step, Step::Done(_) | Step::Cancelled) {
            self.asked_to_delete = true;
            self.step = Step::Delete(self.result().cloned());
        }
        let late = |at: &Duration| now >= *at + PATIENCE;
        let lost: Vec<_> =
            self.in_flight.iter().filter(|(_, at)| late(at)).map(|(key, _)| *key).collect();
        for key in lost {
            self.in_flight.remove(&key);
            self.todo.insert(key);
        }
        if !matches!(
            self.step,
            Step::Submit
                | Step::Compare { .. }
                | Step::Cancel
                | Step::Cancelled
                | Step::Expired
                | Step::Delete(_)
                | Step::Deleted(_)
        ) {
            while self.in_flight.len() < WINDOW && now >= self.next_at {
                let Some((table, number)) = self.todo.pop_first() else { break };
                self.in_flight.insert((table, number), now);
                self.next_at = now + self.pace;
                out.push((self.mapper(live, table, number), Sent::Batch { table, number }));
            }
        }
        if self.quick {
            self.hedge(now, live, &mut out);
        }
        let patience = match self.last {
            _ if !self.quick => PATIENCE,
            Some(last) if live.contains(&last) => ANSWER_TIMEOUT,
            _ => SILENT_AFTER,
        };
        if self.asked_at.is_some_and(|at| now < at + patience) {
            return out;
        }
        if self.asked_at.is_some() {
            self.last = None;
        }
        if let Some(request) = self.next_request() {
            self.asked_at = Some(now);
            if self.quick && self.last.is_none_or(|last| !live.contains(&last)) {
                // Nodes are tried in turn.
                self.asked += 1;
                self.last = live.get(self.asked % live.len().max(1)).copied();
            }
            out.push((self.last, Sent::Request(request)));
        }
        out
    }

    /// The same for a job that is planned under these rules.
    pub(crate) fn poll_under(
        &mut self,
        rules: Rules,
        now: Duration,
        live: &[NodeId],
    ) -> Vec<(Option<NodeId>, Sent)> {
        let under_rules = |(to, sent)| match sent {
            Sent::Request(ClientRequest::Submit(spec)) => {
                (to, Sent::Request(ClientRequest::SubmitUnder(rules, spec)))
            }
            sent => (to, sent),
        };
        self.poll(now, live).into_iter().map(under_rules).collect()
    }

    /// The node to send a batch to: each time the next one of its list.
    fn mapper(&mut self, live: &[NodeId], table: usize, number: u64) -> Option<NodeId> {
        let owners = ring::owners(ring::batch_key(self.data.spec.job, table as u16, number), live);
        let tries = self.tries.entry((table, number)).or_default();
        let to = owners.get(*tries % owners.len().max(1)).copied();
        *tries += 1;
        to
    }

    /// Sends batches that take long to another node, too.
    fn hedge(&mut self, now: Duration, live: &[NodeId], out: &mut Vec<(Option<NodeId>, Sent)>) {
        let slow = self.in_flight.iter().filter(|(_, at)| now >= **at + SLOW_AFTER);
        let slow: Vec<_> = slow.map(|(key, _)| *key).collect();
        for (table, number) in slow {
            if self.hedged.insert((table, number)) {
                out.push((self.mapper(live, table, number), Sent::Batch { table, number }));
            }
        }
    }

    fn next_request(&self) -> Option<ClientRequest> {
        let job = self.data.spec.job;
        match &self.step {
            Step::Submit => Some(ClientRequest::Submit(self.data.spec.clone())),
            Step::Compare { table, from } => {
                Some(ClientRequest::Coverage { job, table: *table, from: *from })
            }
            Step::Upload => {
                let table = (0..self.data.tables.len()).find(|t| !self.ends.contains(t))?;
                let batches = self.data.tables[table].len() as u64;
                Some(ClientRequest::EndTable { job, table: table as u16, batches })
            }
            Step::Wait => Some(ClientRequest::Status { job, wait_ms: 1_000 }),
            Step::Fetch { chunks, received, .. } => {
                let chunk = (0..*chunks).find(|chunk| !received.contains_key(chunk))?;
                Some(ClientRequest::Result { job, chunk })
            }
            Step::Cancel => Some(ClientRequest::Cancel(job)),
            Step::Delete(_) => Some(ClientRequest::Delete(job)),
            Step::Done(_)
            | Step::Cancelled
            | Step::Expired
            | Step::Deleted(_)
            | Step::Aborted
            | Step::Failed(_) => None,
        }
    }

    pub(crate) fn on_batch_reply(&mut self, now: Duration, reply: BatchReply) {
        let key = (usize::from(reply.table), reply.number);
        // Another node may still answer.
        let is_hedged = self.hedged.remove(&key);
        if is_hedged && matches!(reply.outcome, BatchOutcome::Retry { .. }) {
            return;
        }
        if self.in_flight.remove(&key).is_none() {
            return;
        }
        match reply.outcome {
            BatchOutcome::Durable { .. } => {
                self.acknowledged.insert(key);
            }
            BatchOutcome::Retry { .. } => {
                self.todo.insert(key);
                self.rest_until = now + Duration::from_millis(100);
            }
            // A job that is done or cancelled needs no more batches.
            BatchOutcome::Refused(error) if error.kind == ErrorKind::Ended => {}
            BatchOutcome::Refused(error) => self.refused(&error),
        }
    }

    fn is_expiry(&self, error: &ClientError) -> bool {
        self.may_expire && error.kind == ErrorKind::NotFound && error.message.contains("gone")
    }

    fn refused(&mut self, error: &ClientError) {
        // Messages that are still on their way are dropped.
        if self.is_over() || self.asked_to_delete {
            return;
        }
        self.step =
            if self.is_expiry(error) { Step::Expired } else { Step::Failed(error.message.clone()) };
    }

    pub(crate) fn on_response(&mut self, now: Duration, response: ClientResponse, tail: Bytes) {
        if self.asked_at.take().is_none() {
            return;
        }
        if let ClientResponse::Status(status) = &response
            && status.job != self.data.spec.job
        {
            self.step = Step::Failed(format!("answered with the status of job {}", status.job));
            return;
        }
        if let ClientResponse::Error(error) = &response
            && self.is_expiry(error)
        {
            // Perhaps before it could be deleted.
            if !self.is_over() {
                self.step = Step::Expired;
            }
            return;
        }
        match (&mut self.step, response) {
            (_, ClientResponse::Error(error)) if error.kind == ErrorKind::Unavailable => {
                self.rest_until = now + Duration::from_millis(200);
                self.last = None;
            }
            // The job was acknowledged, so it is asked for again. Jobs that are lost run into the time limit.
            (step, ClientResponse::Error(error))
                if self.nodes_join
                    && error.kind == ErrorKind::NotFound
                    && !matches!(step, Step::Submit) =>
            {
                self.rest_until = now + Duration::from_millis(500);
            }
            (_, ClientResponse::Error(error)) => self.step = Step::Failed(error.message),
            (_, ClientResponse::Status(status))
                if self.may_abort && blames_scratch(&status.state) =>
            {
                self.step = Step::Aborted;
            }
            (Step::Delete(result), ClientResponse::Accepted) => {
                self.step = Step::Deleted(result.take());
            }
            (Step::Cancel, ClientResponse::Status(status)) => match status.state {
                JobState::Cancelled => self.step = Step::Cancelled,
                JobState::Done => self.step = Step::Wait,
                other => {
                    self.step = Step::Failed(format!("cancelled, and told it is {other:?}"));
                }
            },
            (Step::Submit, ClientResponse::Status(_)) => {
                self.is_submitted = true;
                self.step = match self.resumed {
                    _ if self.data.tables.is_empty() => Step::Wait,
                    true => Step::Compare { table: 0, from: 0 },
                    false => Step::Upload,
                };
            }
            (Step::Compare { table, from }, ClientResponse::Coverage(there)) => {
                for (number, _) in &there.batches {
                    self.todo.remove(&(usize::from(*table), *number));
                }
                match there.next {
                    Some(next) => *from = next,
                    None => (*table, *from) = (*table + 1, 0),
                }
                if usize::from(*table) == self.data.tables.len() {
                    self.step = Step::Upload;
                }
            }
            (Step::Upload, ClientResponse::Status(status)) => {
                for (table, told) in status.tables.iter().enumerate() {
                    if told.declared.is_some() {
                        self.ends.insert(table);
                    }
                }
                if self.ends.len() == self.data.tables.len() {
                    self.step = Step::Wait;
                }
            }
            (Step::Wait, ClientResponse::Status(status)) => match (status.state, status.manifest) {
                (JobState::Done, Some(Manifest::Done { files, chunks, hash, .. })) => {
                    self.report_bytes = files.first().map_or(0, |file| file.bytes as usize);
                    self.todo.clear();
                    self.step = Step::Fetch { chunks, hash, received: BTreeMap::new() };
                }
                (JobState::Failed { message }, _) => self.step = Step::Failed(message),
                // What is on its way may be what is missed.
                _ if !self.todo.is_empty() || !self.in_flight.is_empty() => {}
                _ => {
                    for (table, told) in status.tables.iter().enumerate() {
                        for number in told.missing.iter() {
                            if !self.acknowledged.contains(&(table, number)) {
                                self.todo.insert((table, number));
                            }
                        }
                    }
                }
            },
            (Step::Fetch { chunks, hash, received }, ClientResponse::Chunk) => {
                let next = (0..*chunks).find(|chunk| !received.contains_key(chunk));
                received.extend(next.map(|chunk| (chunk, tail)));
                if received.len() as u64 == *chunks {
                    let all: Vec<u8> = received.values().flatten().copied().collect();
                    self.ended = Some(now);
                    self.step = if content_hash(&all) == *hash {
                        Step::Done(all.into())
                    } else {
                        Step::Failed("the chunks are not the manifest's".to_owned())
                    };
                }
            }
            _ => {}
        }
    }
}

fn blames_scratch(state: &JobState) -> bool {
    matches!(state, JobState::Failed { message } if message.contains("scratch file"))
}
