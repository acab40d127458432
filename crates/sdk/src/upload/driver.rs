//! The loop of an upload: it moves batches from the reader to the links, as the schedule decides.
//!
//! If a node dies or is slow, a batch is sent again until a node has answered that it is durable.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cortado_dataset::Batch;
use cortado_protocol::client::{BatchOutcome, BatchReply, ClientRequest, ErrorKind};
use cortado_protocol::job::{JobState, JobStatus};
use cortado_protocol::{JobId, NodeId};
use futures_util::StreamExt;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::pace::Pace;
use super::port::{Event, Link, Members, Port, Replies};
use super::schedule::{Homes, Key, Schedule, WINDOW};
use super::source::{Read, Reads};
use crate::requests::{self, for_known_job};
use crate::{Causes, Error, NoAnswer, Observer, Progress};

/// Pause between two requests for the members and the job's state.
const PULSE: Duration = Duration::from_secs(1);
/// The same pause while the job is queued.
pub(super) const QUEUED_PULSE: Duration = Duration::from_millis(200);
/// Pause before a lost link is opened again.
const REDIAL_AFTER: Duration = Duration::from_millis(300);
/// Longest sleep of the loop, which checks deadlines at least this often.
const TICK: Duration = Duration::from_millis(250);
/// Most events that wait for the loop.
const EVENTS: usize = 256;

/// How an upload has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sent {
    /// All batches are durable.
    All,
    /// The job or the publisher's edge takes no more batches.
    Refused {
        /// The lowest number of a batch that is not known to be durable.
        first: u64,
    },
}

/// What the loop tells its owner.
pub(super) enum Note {
    Progress(Progress<'static>),
    /// A batch has gone to a node.
    Attempt,
    /// A node has answered "not now". It `is_held` if the stream takes no events, and has stored none of the batch.
    Deferred {
        reason: String,
        is_held: bool,
    },
    Queued(Box<JobStatus>),
}

impl Note {
    pub(super) fn tell(self, observer: &dyn Observer) {
        match self {
            Self::Progress(progress) => observer.note(progress),
            Self::Attempt => {}
            Self::Deferred { reason, .. } => observer.note(Progress::Waiting(&reason)),
            Self::Queued(status) => observer.note(Progress::Status(&status)),
        }
    }
}

/// What the loop last heard of its job.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Running,
    Queued,
    /// Another client has sent the rest.
    Done,
    /// A batch was refused because the job or the edge has ended. The job's state says how.
    Closed,
}

enum LinkState {
    /// Being opened, or open.
    Open(mpsc::Sender<Batch>),
    /// Lost at this time; to be opened again.
    Lost(Instant),
}

/// The state of the loop.
pub(super) struct Driver<'a> {
    port: &'a Arc<dyn Port>,
    job: JobId,
    tell: &'a (dyn Fn(Note) + Sync),
    phase: Phase,
    schedule: Schedule,
    pace: Pace,
    /// The batches that the schedule has.
    batches: BTreeMap<Key, Batch>,
    /// A publisher's last batch, until all others are durable. A full stream would take it alone, and then seal the
    /// publisher for its gap.
    last: Option<Batch>,
    /// Completely read tables with their numbers of batches, not declared yet.
    ends: BTreeMap<u16, u64>,
    declarations: JoinSet<Result<(), Error>>,
    alive: Vec<NodeId>,
    links: BTreeMap<NodeId, LinkState>,
    /// The links and the pulse; aborted when the upload ends.
    tasks: JoinSet<()>,
    events: mpsc::Receiver<Event>,
    event_sender: mpsc::Sender<Event>,
    /// When a node last answered, and why links were lost since.
    heard: Instant,
    causes: Causes,
}

impl<'a> Driver<'a> {
    /// Asks for the members. `home_slots` is the number of slots of a job that stores its batches whole.
    pub(super) async fn start(
        port: &'a Arc<dyn Port>,
        job: JobId,
        home_slots: Option<u8>,
        tell: &'a (dyn Fn(Note) + Sync),
    ) -> Result<Self, Error> {
        let members = port.recipients().await?;
        let homes = home_slots.map(|slots| Homes { slots, replicas: members.replicas });
        let (event_sender, events) = mpsc::channel(EVENTS);
        let mut driver = Self {
            port,
            job,
            tell,
            phase: Phase::Running,
            schedule: Schedule::new(job, homes),
            pace: Pace::new(port.upload_rate(), Instant::now()),
            batches: BTreeMap::new(),
            last: None,
            ends: BTreeMap::new(),
            declarations: JoinSet::new(),
            alive: Vec::new(),
            links: BTreeMap::new(),
            tasks: JoinSet::new(),
            events,
            event_sender,
            heard: Instant::now(),
            causes: Causes::default(),
        };
        driver.on_members(members);
        driver.tasks.spawn(pulse(Arc::clone(port), job, driver.event_sender.clone()));
        Ok(driver)
    }

    /// Sends batches until `reads` ends, each batch is durable, and the end of each table is declared.
    pub(super) async fn run(
        mut self,
        mut reads: Reads,
        most_batches: usize,
    ) -> Result<Sent, Error> {
        let mut is_reading = true;
        loop {
            self.connect();
            self.send();
            match self.phase {
                Phase::Done => return Ok(Sent::All),
                Phase::Closed => return self.refused().await,
                Phase::Running | Phase::Queued => {}
            }
            let is_sent = !is_reading && self.schedule.is_idle() && self.ends.is_empty();
            if is_sent && self.declarations.is_empty() {
                return Ok(Sent::All);
            }
            self.check_patience()?;
            let has_room = self.schedule.has_room() && self.batches.len() < most_batches;
            let pause = self.pause();
            tokio::select! {
                // Replies come first: there are only as many as batches, while a reader may always be ready.
                biased;
                Some(event) = self.events.recv() => self.on_event(event)?,
                Some(declared) = self.declarations.join_next() => {
                    self.hear();
                    declared.map_err(|error| Error::unreachable(error.to_string()))??;
                }
                read = reads.next(), if is_reading && has_room => match read {
                    Some(read) => self.on_read(read)?,
                    None => is_reading = false,
                },
                () = sleep(pause) => {}
            }
        }
    }

    async fn refused(self) -> Result<Sent, Error> {
        let (port, job) = (&**self.port, self.job);
        let status = for_known_job(port, || requests::status(port, job, Duration::ZERO)).await?;
        let numbers = self.batches.values().chain(&self.last).map(|batch| batch.header.number);
        let first = numbers.min().unwrap_or_default();
        Error::of_job(&status).map_or(Ok(Sent::Refused { first }), Err)
    }

    /// Opens links to all live members that have none.
    fn connect(&mut self) {
        let now = Instant::now();
        for &node in &self.alive {
            match self.links.get(&node) {
                Some(LinkState::Open(_)) => continue,
                Some(LinkState::Lost(since)) if now < *since + REDIAL_AFTER => continue,
                _ => {}
            }
            let (sender, batches) = mpsc::channel(WINDOW);
            self.links.insert(node, LinkState::Open(sender));
            let (port, events) = (Arc::clone(self.port), self.event_sender.clone());
            let replies = Replies { node, events: events.clone() };
            let link = Link { job: self.job, node, batches, replies };
            self.tasks.spawn(async move {
                if let Err(cause) = port.carry(link).await {
                    // Fails only if the upload is over.
                    let _ = events.send(Event::Lost(node, cause)).await;
                }
            });
        }
    }

    /// Sends all batches that the schedule and the pace allow.
    fn send(&mut self) {
        if let Some(last) = self.last.take_if(|_| self.batches.is_empty()) {
            self.add(last);
        }
        while self.phase != Phase::Queued && self.pace.wait(Instant::now()).is_none() {
            let now = Instant::now();
            let Some((key, node)) = self.schedule.next(now) else { return };
            let batch = self.batches.get(&key);
            self.pace.sent(now, batch.map_or(0, |batch| batch.payload.len()));
            let is_sent = match (batch, self.links.get(&node)) {
                (Some(batch), Some(LinkState::Open(link))) => link.try_send(batch.clone()).is_ok(),
                _ => false,
            };
            if is_sent {
                (self.tell)(Note::Attempt);
            } else {
                // The link has ended; its last event is still in the queue.
                self.schedule.node_down(node);
            }
        }
    }

    fn pause(&self) -> Duration {
        let now = Instant::now();
        let wake = self.schedule.wake_at(now).map(|at| at.saturating_duration_since(now));
        [wake, self.pace.wait(now)].into_iter().flatten().fold(TICK, Duration::min)
    }

    /// A node has answered.
    fn hear(&mut self) {
        self.heard = Instant::now();
        self.causes = Causes::default();
    }

    fn check_patience(&self) -> Result<(), Error> {
        self.port.check_refusals(&self.causes)?;
        if self.heard.elapsed() < self.port.patience() {
            return Ok(());
        }
        Err(self.port.unreachable(&self.causes.to_string()))
    }

    fn on_read(&mut self, read: Read) -> Result<(), Error> {
        match read {
            Read::Batch(batch) if batch.header.stream.as_ref().is_some_and(|head| head.last) => {
                self.last = Some(batch);
            }
            Read::Batch(batch) => self.add(batch),
            Read::Known { bytes } => (self.tell)(Note::Progress(Progress::Known { bytes })),
            Read::End { table, batches } => {
                self.ends.insert(table, batches);
                self.declare_durable();
            }
            Read::Failed(error) => return Err(error),
        }
        Ok(())
    }

    fn add(&mut self, batch: Batch) {
        let key = (batch.header.table, batch.header.number);
        self.schedule.add(key, batch.payload.len());
        self.batches.insert(key, batch);
    }

    /// Declares the tables that were read completely and whose batches are all durable. A job counts as uploading
    /// until all tables are declared.
    fn declare_durable(&mut self) {
        let is_durable =
            |table| self.batches.range((table, 0)..=(table, u64::MAX)).next().is_none();
        for (table, batches) in self.ends.extract_if(.., |table, _| is_durable(*table)) {
            let port = Arc::clone(self.port);
            let end = ClientRequest::EndTable { job: self.job, table, batches };
            self.declarations.spawn(async move {
                let declare = || requests::status_after(&*port, end.clone());
                for_known_job(&*port, declare).await.map(drop)
            });
        }
    }

    fn on_event(&mut self, event: Event) -> Result<(), Error> {
        match event {
            // The link proves nothing yet: a node that refuses this client does so later (TLS 1.3).
            Event::Opened(node) => self.schedule.node_up(node),
            Event::Lost(node, cause) => {
                self.lose(node);
                self.causes.add(node, &cause);
            }
            Event::Reply(node, reply) => return self.on_reply(node, reply),
            Event::Members(members) => self.on_members(members),
            Event::Status(status) => return self.on_status(status),
        }
        Ok(())
    }

    fn lose(&mut self, node: NodeId) {
        self.schedule.node_down(node);
        self.links.insert(node, LinkState::Lost(Instant::now()));
    }

    fn on_reply(&mut self, node: NodeId, reply: BatchReply) -> Result<(), Error> {
        self.hear();
        let key = (reply.table, reply.number);
        let is_held = reply.outcome.is_held();
        match reply.outcome {
            BatchOutcome::Durable { copies, replicas, rejected } => {
                if let Some(took) = self.schedule.durable(Instant::now(), node, key)
                    && let Some(batch) = self.batches.remove(&key)
                {
                    (self.tell)(Note::Progress(Progress::Durable {
                        bytes: batch.payload.len() as u64,
                        rows: batch.lines,
                        rejected: u64::from(rejected),
                        copies,
                        replicas,
                        took,
                    }));
                    self.declare_durable();
                }
            }
            BatchOutcome::Retry { reason } | BatchOutcome::Held { reason } => {
                self.defer(node, key, reason, is_held)
            }
            BatchOutcome::Refused(error) => match error.kind {
                ErrorKind::Unavailable => self.defer(node, key, error.message, is_held),
                ErrorKind::Ended => self.phase = Phase::Closed,
                _ => return Err(error.into()),
            },
        }
        Ok(())
    }

    fn defer(&mut self, node: NodeId, key: Key, reason: String, is_held: bool) {
        self.schedule.retry(Instant::now(), node, key);
        self.causes.add(node, &NoAnswer::new(&reason));
        // A late answer says nothing about the batches that have followed.
        if self.batches.contains_key(&key) {
            (self.tell)(Note::Deferred { reason, is_held });
        }
    }

    fn on_members(&mut self, Members { alive, down, .. }: Members) {
        self.schedule.set_members(alive.clone());
        self.alive = alive;
        // The members notice a dead node sooner than the connection does.
        for node in down {
            if matches!(self.links.get(&node), Some(LinkState::Open(_))) {
                self.lose(node);
                self.port.abandon(node);
            }
        }
    }

    fn on_status(&mut self, status: Box<JobStatus>) -> Result<(), Error> {
        self.hear();
        self.phase = match status.state {
            JobState::Done => Phase::Done,
            JobState::Queued { .. } => Phase::Queued,
            _ => Error::of_job(&status).map_or(Ok(Phase::Running), Err)?,
        };
        if self.phase == Phase::Queued {
            (self.tell)(Note::Queued(status));
        }
        Ok(())
    }
}

/// Asks for the job's state and the members, again and again. After an error the loop notices the silence.
async fn pulse(port: Arc<dyn Port>, job: JobId, events: mpsc::Sender<Event>) {
    loop {
        let mut pause = PULSE;
        if let Ok(status) = requests::status(&*port, job, Duration::ZERO).await {
            if matches!(status.state, JobState::Queued { .. }) {
                pause = QUEUED_PULSE;
            }
            let _ = events.send(Event::Status(Box::new(status))).await;
        }
        sleep(pause).await;
        if let Ok(members) = port.recipients().await {
            let _ = events.send(Event::Members(members)).await;
        }
    }
}
