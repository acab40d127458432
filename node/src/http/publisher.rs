//! A publisher of this node: sends the events that one client posts for one stream, in numbered batches, one
//! at a time, so that none is missing in the middle. Events that are posted while a batch is under way go
//! into the next one.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::http::StatusCode;
use bytes::{Bytes, BytesMut};
use cortado_protocol::client::{
    BatchOutcome, ClientError, ClientRequest, ClientResponse, ErrorKind,
};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::limits::{EVENTS_BATCH_BYTES, EVENTS_PER_BATCH};
use cortado_protocol::stream::{
    Place, Publisher as Generation, StreamHeader, StreamRequest, StreamResponse, StreamStatus,
};
use cortado_protocol::{Edge, JobId};
use cortado_stream::{DeadLetter, SchemaSet, StreamPlan, dead_letters};
use tokio::sync::{mpsc, oneshot};

use super::answer::Refused;
use super::generation::{self, Of, PAUSE};
use crate::clients::Inside;

/// How much older an event may be than earlier ones, before its window is published without it.
const DISORDER_MS: i64 = 5_000;
/// Time until a batch has to be durable.
const PATIENCE: Duration = Duration::from_secs(30);
/// Shortest and longest pause between two checks of the stream's status. In between, it is a tenth
/// of the time without posts.
const LOOKS: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));

/// The events of one request.
pub(super) struct Post {
    /// Their lines, each with its line break.
    pub(super) payload: Bytes,
    /// Number of lines.
    pub(super) lines: usize,
    /// The latest time of an event.
    pub(super) newest_ms: Option<i64>,
    /// Receives their outcome.
    pub(super) answer: oneshot::Sender<Result<Published, Refused>>,
}

/// Events that are durable.
#[derive(Clone, Debug)]
pub(super) struct Published {
    /// The name of the publisher that sent them.
    pub(super) publisher: String,
    /// The place of the first line.
    pub(super) place: Place,
    /// The events that are not valid; their positions count from the first line of the request.
    pub(super) dead: Vec<DeadLetter>,
}

/// See the module's description.
pub(super) struct Publisher {
    inside: Inside,
    job: JobId,
    plan: Arc<StreamPlan>,
    name: String,
    backfill: bool,
    open: Option<Opened>,
    posted_at: Instant,
    looked_at: Instant,
}

/// An edge that takes batches.
struct Opened {
    generation: Generation,
    /// The number of the next batch.
    next: u64,
    low_ms: i64,
    set: u32,
    schemas: Arc<SchemaSet>,
}

/// The requests whose events are in one batch.
struct Batch {
    posts: Vec<Post>,
    bytes: usize,
    lines: usize,
}

/// A batch that is durable.
struct Sent {
    edge: Edge,
    number: u64,
    header: StreamHeader,
    schemas: Arc<SchemaSet>,
}

/// The outcome of an attempt.
enum Attempt {
    Durable,
    /// The generation was sealed. The seal says whether this batch counts.
    Sealed(bool),
}

impl Publisher {
    pub(super) fn new(
        inside: Inside,
        (job, plan): (JobId, Arc<StreamPlan>),
        (name, backfill): (String, bool),
    ) -> Self {
        let (posted_at, looked_at) = (Instant::now(), Instant::now());
        Self { inside, job, plan, name, backfill, open: None, posted_at, looked_at }
    }

    /// Sends posted events, until the edge has ended and no event is left.
    pub(super) async fn run(mut self, mut posts: mpsc::Receiver<Post>) {
        let mut carried = posts.recv().await;
        loop {
            let first = match carried.take() {
                Some(post) => post,
                None => match self.next(&mut posts).await {
                    Some(post) => post,
                    None => return,
                },
            };
            let mut batch = Batch::of(first);
            while let Ok(post) = posts.try_recv() {
                if let Some(post) = batch.push(post) {
                    carried = Some(post);
                    break;
                }
            }
            self.posted_at = Instant::now();
            self.publish(batch).await;
        }
    }

    async fn next(&mut self, posts: &mut mpsc::Receiver<Post>) -> Option<Post> {
        while self.open.is_some() {
            tokio::select! {
                post = posts.recv() => return post,
                () = tokio::time::sleep(self.look_in()) => self.look().await,
            }
        }
        posts.try_recv().ok()
    }

    /// Time until the next check of the stream's status.
    fn look_in(&self) -> Duration {
        let every = (self.posted_at.elapsed() / 10).clamp(LOOKS.0, LOOKS.1);
        every.saturating_sub(self.looked_at.elapsed())
    }

    /// Ends the edge if the stream is ending or gone, and fetches a new schema set.
    async fn look(&mut self) {
        self.looked_at = Instant::now();
        let Some(opened) = &mut self.open else { return };
        let status = match generation::status(&self.inside, self.job).await {
            Ok(status) => status,
            Err(error) => {
                // A failed request is repeated with the next check.
                if matches!(error.kind, ErrorKind::Ended | ErrorKind::NotFound) {
                    self.open = None;
                }
                return;
            }
        };
        if status.stopping {
            let Opened { generation, next, set, .. } = &*opened;
            let of = (&self.inside, self.job);
            let sent = generation::send_last(of, generation, (*next, *set)).await;
            if status.ended || matches!(sent, Ok(BatchOutcome::Durable { .. })) {
                self.open = None;
            }
            return;
        }
        if status.schema_set.is_some_and(|set| set > opened.set)
            && let Ok((set, schemas)) = schemas(&self.inside, self.job, &self.plan).await
        {
            (opened.set, opened.schemas) = (set, schemas);
        }
    }

    async fn publish(&mut self, batch: Batch) {
        let payload = batch.payload();
        let sent = match self.send(payload, batch.newest_ms()).await {
            Ok(sent) => sent,
            Err(refused) => {
                for post in batch.posts {
                    // The client may have left.
                    let _ = post.answer.send(Err(refused.clone()));
                }
                return;
            }
        };
        let mut position = 0;
        for Post { payload, lines, answer, .. } in batch.posts {
            let place = Place { edge: sent.edge, batch: sent.number, position };
            position += lines as u32;
            let (plan, schemas) = (Arc::clone(&self.plan), Arc::clone(&sent.schemas));
            let sent_at_ms = sent.header.sent_at_ms;
            // Repeats the mapper's check, which depends on nothing else.
            let look = move || dead_letters(&plan, &schemas, sent_at_ms, &payload);
            let publisher = sent.header.publisher.clone();
            tokio::spawn(async move {
                let dead = tokio::task::spawn_blocking(look).await;
                let stops = |_| Refused::new(StatusCode::SERVICE_UNAVAILABLE, "the node stops");
                let published =
                    dead.map_err(stops).map(|dead| Published { publisher, place, dead });
                // The client may have left.
                let _ = answer.send(published);
            });
        }
    }

    /// Sends a batch until it is durable.
    async fn send(&mut self, payload: Bytes, newest_ms: Option<i64>) -> Result<Sent, Refused> {
        let deadline = Instant::now() + PATIENCE;
        if self.look_in().is_zero() {
            self.look().await;
        }
        loop {
            let job = self.job;
            if self.open.is_none() {
                self.open = Some(self.open(deadline).await?);
            }
            let Some(opened) = &mut self.open else { continue };
            // A wrong clock must not move the windows: events of the future are not valid.
            if let Some(newest_ms) = newest_ms {
                let low_ms = newest_ms.min(generation::now_ms()).saturating_sub(DISORDER_MS);
                opened.low_ms = opened.low_ms.max(low_ms);
            }
            let (edge, number) = (opened.generation.edge(), opened.next);
            let stream = generation::stream_header(&opened.generation, opened.set, opened.low_ms);
            let header = generation::batch_header(job, number, stream.clone(), &payload);
            let schemas = Arc::clone(&opened.schemas);
            let sent = Sent { edge, number, header: stream, schemas };
            match attempt(&self.inside, job, (&header, &payload), deadline).await {
                Ok(Attempt::Durable) => {
                    opened.next += 1;
                    return Ok(sent);
                }
                Ok(Attempt::Sealed(counts)) => {
                    self.open = None;
                    if counts {
                        return Ok(sent);
                    }
                }
                Err(Failed::Refused(error)) => return Err(error.into()),
                Err(Failed::Late(reason)) => {
                    // Some disk may have a part of the batch, so this edge can't continue.
                    self.open = None;
                    let message = format!(
                        "it is not known whether these events count ({reason}): post them again; an event \
                         counts once, by its id"
                    );
                    return Err(Refused::new(StatusCode::SERVICE_UNAVAILABLE, message));
                }
            }
        }
    }

    /// Opens the next generation.
    async fn open(&self, deadline: Instant) -> Result<Opened, Refused> {
        let (inside, job) = (&self.inside, self.job);
        let of = Of { inside, job, name: &self.name, backfill: self.backfill };
        let (set, schemas) = schemas(inside, job, &self.plan).await?;
        let generation = generation::open(&of, deadline).await?;
        tracing::info!(%job, publisher = generation.name, generation = generation.generation, "opened");
        Ok(Opened { generation, next: 0, low_ms: i64::MIN, set, schemas })
    }
}

impl Batch {
    fn of(post: Post) -> Self {
        let (bytes, lines) = (post.payload.len(), post.lines);
        Self { posts: vec![post], bytes, lines }
    }

    /// Adds the events of a request, or returns them if there is no room.
    fn push(&mut self, post: Post) -> Option<Post> {
        let (bytes, lines) = (self.bytes + post.payload.len(), self.lines + post.lines);
        if bytes > EVENTS_BATCH_BYTES || lines > EVENTS_PER_BATCH {
            return Some(post);
        }
        (self.bytes, self.lines) = (bytes, lines);
        self.posts.push(post);
        None
    }

    fn payload(&self) -> Bytes {
        if let [post] = &self.posts[..] {
            return post.payload.clone();
        }
        let mut all = BytesMut::with_capacity(self.bytes);
        self.posts.iter().for_each(|post| all.extend_from_slice(&post.payload));
        all.freeze()
    }

    fn newest_ms(&self) -> Option<i64> {
        self.posts.iter().filter_map(|post| post.newest_ms).max()
    }
}

/// Why a batch is not durable.
enum Failed {
    /// All nodes refuse it.
    Refused(ClientError),
    /// No node confirmed it in time; this is the last reason.
    Late(String),
}

/// Sends a batch to this node until there is an outcome.
async fn attempt(
    inside: &Inside,
    job: JobId,
    (header, payload): (&BatchHeader, &Bytes),
    deadline: Instant,
) -> Result<Attempt, Failed> {
    let mut pause = PAUSE / 10;
    loop {
        let reason = match inside.send(job, header.clone(), payload.clone()).await {
            Ok(BatchOutcome::Durable { .. }) => return Ok(Attempt::Durable),
            Ok(BatchOutcome::Refused(error)) if error.kind == ErrorKind::Ended => {
                let status = generation::status(inside, job).await.map_err(Failed::Refused)?;
                match counts(&status, header) {
                    Some(counts) => return Ok(Attempt::Sealed(counts)),
                    None => error.message,
                }
            }
            Ok(BatchOutcome::Refused(error)) => return Err(Failed::Refused(error)),
            Ok(BatchOutcome::Retry { reason }) => reason,
            Err(error) => error.message,
        };
        if Instant::now() >= deadline {
            return Err(Failed::Late(reason));
        }
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(10 * PAUSE);
    }
}

/// For a sealed publisher: whether the batch counts. `None` if the publisher is not sealed.
fn counts(status: &StreamStatus, header: &BatchHeader) -> Option<bool> {
    let edge = header.stream.as_ref()?.edge();
    let of = status.publishers.iter().find(|of| of.publisher.edge() == edge)?;
    of.sealed.as_ref().map(|seal| seal.counts(header.number))
}

/// The newest schema set.
async fn schemas(
    inside: &Inside,
    job: JobId,
    plan: &StreamPlan,
) -> Result<(u32, Arc<SchemaSet>), Refused> {
    match inside.ask(ClientRequest::Stream(job, StreamRequest::Schemas)).await? {
        (ClientResponse::Stream(StreamResponse::Schemas { set, files }), tail) => {
            let wrong =
                |_| Refused::new(StatusCode::BAD_GATEWAY, "this node can't read the schemas");
            Ok((
                set,
                Arc::new(
                    SchemaSet::compile(plan, &files, cortado_protocol::Rules::of_tail(&tail))
                        .map_err(wrong)?,
                ),
            ))
        }
        (other, _) => Err(Refused::unexpected(&other)),
    }
}
