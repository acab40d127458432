//! Sends the batches of a dataset to the nodes until every batch is durable. Jobs and tests call
//! it.
//!
//! One loop moves batches from the readers to the links, as the [`schedule`] decides. If a node
//! dies or is slow, a batch is sent again until a node has answered that it is durable.

mod link;
mod pace;
mod readers;
mod schedule;

use std::collections::{BTreeMap, HashMap};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use cortado_protocol::client::{BatchOutcome, BatchReply, ClientRequest, ErrorKind, MemberState};
use cortado_protocol::job::{JobSpec, JobState, JobStatus};
use cortado_protocol::{JobId, NodeId};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::cluster::{Causes, NoAnswer};
use crate::dataset::{Batch, TableWork};
use crate::status::{ended, of_known_job, status, status_after};
use crate::{Cluster, Error, Observer, Progress, rules};
use link::LinkEvent;
use pace::Pace;
pub(crate) use readers::Read;
use schedule::{Homes, Key, Schedule, WINDOW};

/// Pause between two requests for members and job while uploading.
const PULSE: Duration = Duration::from_secs(1);
/// The same pause while the job is queued.
const QUEUED_PULSE: Duration = Duration::from_millis(200);
/// Pause before a lost link is opened again.
const REDIAL_AFTER: Duration = Duration::from_millis(300);
/// Longest sleep of the loop, which checks deadlines at least this often.
const TICK: Duration = Duration::from_millis(250);
/// Most events that wait for the loop.
const EVENTS: usize = 256;

/// Uploads the batches in `work`, and declares the end of tables that were read completely. Returns
/// when every batch is durable and every declaration is accepted.
///
/// # Errors
/// [`Error::BadInput`] if a file changed, [`Error::Ended`] if the job ended meanwhile, and
/// [`Error::Unreachable`] if no node answered for the cluster's patience.
pub async fn upload(
    cluster: &Arc<Cluster>,
    root: &Path,
    spec: &Arc<JobSpec>,
    work: Vec<TableWork>,
    observer: &dyn Observer,
) -> Result<(), Error> {
    if work.is_empty() {
        return Ok(());
    }
    let partial = work.iter().filter(|work| work.only.is_some()).map(|work| work.table).collect();
    let rules = of_known_job(cluster, || rules::to_follow(cluster, spec.job)).await?;
    let reading = readers::Reading { batch_bytes: cluster.batch_bytes(), rules };
    let mut reads = readers::start(root, spec, work, reading);
    // A job that takes no more has all batches.
    let homes = rules.stores_whole().then_some(spec.slots);
    send(cluster, (spec.job, homes), (&mut reads, InFlight::Many), partial, observer)
        .await
        .map(drop)
}

/// Most batches under way of a publisher that can make them again.
pub(crate) const FEW: usize = 64;

/// How many batches may be under way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InFlight {
    /// As many as the nodes take.
    Many,
    /// At most [`FEW`], so that the next process knows which numbers this one may have sent.
    Few,
    /// One, so that no acknowledged batch is behind a gap, whenever the sender dies.
    One,
}

/// The outcome of sending.
pub(crate) enum Sent {
    /// All are durable.
    All,
    /// The job or the edge takes no more batches. These were sent, and are not known to be durable.
    Refused(Vec<Batch>),
}

/// Sends batches until the channel is closed and every batch is durable. Declares the end of tables
/// that were read completely, except those in `partial`. `homes` is the number of slots of a job that stores its
/// batches whole.
pub(crate) async fn send(
    cluster: &Arc<Cluster>,
    (job, homes): (JobId, Option<u8>),
    (reads, in_flight): (&mut mpsc::Receiver<Read>, InFlight),
    partial: Vec<u16>,
    observer: &dyn Observer,
) -> Result<Sent, Error> {
    let (event_sender, mut events) = mpsc::channel(EVENTS);
    let (pulse_sender, mut pulses) = mpsc::channel(1);
    let mut tasks = JoinSet::new();
    tasks.spawn(pulse(Arc::clone(cluster), job, pulse_sender));
    let mut upload = Upload {
        cluster,
        job,
        partial,
        observer,
        schedule: Schedule::new(
            job,
            homes.map(|slots| Homes { slots, replicas: cluster.replicas() }),
        ),
        pace: Pace::new(cluster.upload_rate(), Instant::now()),
        payloads: HashMap::new(),
        last: None,
        links: BTreeMap::new(),
        tasks,
        ends: BTreeMap::new(),
        declarations: JoinSet::new(),
        event_sender,
        heard: Instant::now(),
        queued: false,
        done: false,
        ended: false,
        causes: Causes::default(),
    };
    upload.learn_members();
    let mut reading = true;
    loop {
        upload.connect();
        upload.send();
        if upload.done {
            return Ok(Sent::All);
        }
        if upload.ended {
            let status = of_known_job(cluster, || status(cluster, job, Duration::ZERO)).await?;
            let left = upload.payloads.into_values().chain(upload.last).collect();
            return ended(&status).map_or(Ok(Sent::Refused(left)), Err);
        }
        let sent = !reading && upload.schedule.is_idle() && upload.ends.is_empty();
        if sent && upload.declarations.is_empty() {
            return Ok(Sent::All);
        }
        upload.check_patience()?;
        let sleep = upload.sleep();
        tokio::select! {
            read = reads.recv(), if reading && upload.takes(in_flight) => match read {
                Some(read) => upload.on_read(read)?,
                None => reading = false,
            },
            Some(event) = events.recv() => upload.on_event(event)?,
            Some(status) = pulses.recv() => upload.on_pulse(&status)?,
            Some(declared) = upload.declarations.join_next() => {
                upload.hear();
                declared.map_err(|error| Error::Unreachable(error.to_string()))??;
            }
            () = tokio::time::sleep(sleep) => {}
        }
    }
}

/// The state of the loop.
struct Upload<'a> {
    cluster: &'a Arc<Cluster>,
    job: JobId,
    /// Tables of which only some batches are sent; their end is declared already.
    partial: Vec<u16>,
    observer: &'a dyn Observer,
    schedule: Schedule,
    pace: Pace,
    payloads: HashMap<Key, Batch>,
    /// A publisher's last batch, until all others are durable. A full stream would take it alone, and then seal the
    /// publisher for its gap.
    last: Option<Batch>,
    links: BTreeMap<NodeId, Link>,
    /// Links and the pulse; aborted when the upload ends.
    tasks: JoinSet<()>,
    /// Completely read tables with their numbers of batches, not declared yet.
    ends: BTreeMap<u16, u64>,
    declarations: JoinSet<Result<(), Error>>,
    event_sender: mpsc::Sender<LinkEvent>,
    /// When a node last answered.
    heard: Instant,
    /// Whether the job waits in the queue.
    queued: bool,
    /// Whether the job is done because another client has sent the rest.
    done: bool,
    /// Whether a batch was refused because the job has ended. The job's state says how.
    ended: bool,
    /// Why links were lost since a node answered last.
    causes: Causes,
}

enum Link {
    /// Being opened, or open.
    Open(mpsc::Sender<Batch>),
    /// Lost at this time; to be opened again.
    Lost(Instant),
}

impl Upload<'_> {
    /// Opens links to all live members that have none.
    fn connect(&mut self) {
        let now = Instant::now();
        for (node, addr) in self.cluster.live_members() {
            match self.links.get(&node) {
                Some(Link::Open(_)) => continue,
                Some(Link::Lost(since)) if now < *since + REDIAL_AFTER => continue,
                _ => {}
            }
            let (sender, batches) = mpsc::channel(WINDOW);
            self.links.insert(node, Link::Open(sender));
            self.tasks.spawn(link::run(
                Arc::clone(self.cluster),
                self.job,
                node,
                addr,
                batches,
                self.event_sender.clone(),
            ));
        }
    }

    /// Whether another batch may be read.
    fn takes(&self, in_flight: InFlight) -> bool {
        match in_flight {
            InFlight::Many => self.schedule.has_room(),
            InFlight::Few => self.schedule.has_room() && self.payloads.len() < FEW,
            InFlight::One => self.schedule.is_idle(),
        }
    }

    /// Sends all batches that the schedule allows.
    fn send(&mut self) {
        if let Some(last) = self.last.take_if(|_| self.payloads.is_empty()) {
            self.add(last);
        }
        if self.queued {
            return;
        }
        loop {
            let now = Instant::now();
            if self.pace.wait(now).is_some() {
                return;
            }
            let Some((key, node)) = self.schedule.next(now) else { return };
            let batch = self.payloads.get(&key);
            self.pace.sent(now, batch.map_or(0, |batch| batch.payload.len()));
            let sent = match (batch, self.links.get(&node)) {
                (Some(batch), Some(Link::Open(link))) => link.try_send(batch.clone()).is_ok(),
                _ => false,
            };
            if !sent {
                // The link has ended; its last event is still in the queue.
                self.schedule.node_down(node);
            }
        }
    }

    fn sleep(&self) -> Duration {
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
        self.cluster.check_refusals(&self.causes)?;
        if self.heard.elapsed() < self.cluster.patience() {
            return Ok(());
        }
        Err(self.cluster.unreachable(&self.causes.to_string()))
    }

    fn on_read(&mut self, read: Read) -> Result<(), Error> {
        match read {
            Read::Batch(batch) if batch.header.stream.as_ref().is_some_and(|of| of.last) => {
                self.last = Some(batch)
            }
            Read::Batch(batch) => self.add(batch),
            Read::Known { bytes } => self.observer.note(Progress::Known { bytes }),
            Read::End { table, batches } if !self.partial.contains(&table) => {
                self.ends.insert(table, batches);
                self.declare_durable();
            }
            Read::End { .. } => {}
            Read::Failed(error) => return Err(error),
        }
        Ok(())
    }

    fn add(&mut self, batch: Batch) {
        let key = (batch.header.table, batch.header.number);
        self.schedule.add(key, batch.payload.len());
        self.payloads.insert(key, batch);
    }

    /// Declares the tables that were read completely and whose batches are all durable. A job
    /// counts as uploading until all tables are declared.
    fn declare_durable(&mut self) {
        let open = |table: u16| self.payloads.keys().any(|key| key.0 == table);
        let whole: Vec<_> = self.ends.extract_if(.., |table, _| !open(*table)).collect();
        for (table, batches) in whole {
            let (cluster, job) = (Arc::clone(self.cluster), self.job);
            self.declarations.spawn(declare(cluster, job, table, batches));
        }
    }

    fn on_event(&mut self, event: LinkEvent) -> Result<(), Error> {
        match event {
            // The link proves nothing yet: a node that refuses this client does so later (TLS 1.3).
            LinkEvent::Up(node) => self.schedule.node_up(node),
            LinkEvent::Down(node, reason) => {
                self.schedule.node_down(node);
                self.links.insert(node, Link::Lost(Instant::now()));
                self.causes.add(node, &reason);
            }
            LinkEvent::Reply(node, reply) => {
                self.hear();
                self.on_reply(node, reply)?;
            }
        }
        Ok(())
    }

    fn on_reply(&mut self, node: NodeId, reply: BatchReply) -> Result<(), Error> {
        let key = (reply.table, reply.number);
        match reply.outcome {
            BatchOutcome::Durable { copies, replicas, rejected } => {
                if let Some(took) = self.schedule.durable(Instant::now(), node, key)
                    && let Some(batch) = self.payloads.remove(&key)
                {
                    self.observer.note(Progress::Durable {
                        bytes: batch.payload.len() as u64,
                        rows: batch.lines,
                        rejected: u64::from(rejected),
                        copies,
                        replicas,
                        took,
                    });
                    self.declare_durable();
                }
            }
            BatchOutcome::Retry { reason } => self.not_now(node, key, &reason),
            BatchOutcome::Refused(error) if error.kind == ErrorKind::Unavailable => {
                self.not_now(node, key, &error.message);
            }
            BatchOutcome::Refused(error) if error.kind == ErrorKind::Ended => self.ended = true,
            BatchOutcome::Refused(error) => return Err(error.into()),
        }
        Ok(())
    }

    fn not_now(&mut self, node: NodeId, key: Key, reason: &str) {
        self.schedule.retry(Instant::now(), node, key);
        self.causes.add(node, &NoAnswer::new(reason));
        self.observer.note(Progress::Waiting(reason));
    }

    fn learn_members(&mut self) {
        let members = self.cluster.live_members();
        self.schedule.set_members(members.into_iter().map(|(node, _)| node).collect());
        // The members notice a dead node sooner than the connection does.
        for (node, addr) in self.cluster.members(MemberState::Down) {
            if matches!(self.links.get(&node), Some(Link::Open(_))) {
                self.links.insert(node, Link::Lost(Instant::now()));
                self.schedule.node_down(node);
                self.cluster.disconnect(addr);
            }
        }
    }

    /// Takes in changed members and the new state of the job.
    fn on_pulse(&mut self, status: &JobStatus) -> Result<(), Error> {
        self.hear();
        self.learn_members();
        self.done = status.state == JobState::Done;
        self.queued = matches!(status.state, JobState::Queued { .. });
        if self.queued {
            self.observer.note(Progress::Status(status));
        }
        match ended(status) {
            Some(error) => Err(error),
            None => Ok(()),
        }
    }
}

/// Asks for members and job, again and again.
async fn pulse(cluster: Arc<Cluster>, job: JobId, pulses: mpsc::Sender<JobStatus>) {
    loop {
        let mut rest = PULSE;
        // After an error nothing is sent to the loop, which notices the silence.
        if cluster.view().await.is_ok()
            && let Ok(status) = status(&cluster, job, Duration::ZERO).await
        {
            if matches!(status.state, JobState::Queued { .. }) {
                rest = QUEUED_PULSE;
            }
            if pulses.send(status).await.is_err() {
                return;
            }
        }
        tokio::time::sleep(rest).await;
    }
}

/// Declares a table's number of batches.
async fn declare(cluster: Arc<Cluster>, job: JobId, table: u16, batches: u64) -> Result<(), Error> {
    let end = ClientRequest::EndTable { job, table, batches };
    of_known_job(&cluster, || status_after(&cluster, &end)).await.map(drop)
}
