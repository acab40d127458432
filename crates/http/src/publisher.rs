//! The task that runs one publisher of this node. Requests that are posted while a batch is under way share the
//! next one. The publisher ends when its stream is to end, but never within a request.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::http::StatusCode;
use bytes::Bytes;
use cortado_protocol::client::{
    BatchOutcome, ClientError, ClientRequest, ClientResponse, ErrorKind,
};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::stream::StreamRequest;
use cortado_protocol::{JobId, Rules};
use cortado_sdk::Requests as _;
use cortado_sdk::ambient::Reading;
use cortado_sdk::publisher::{Live, Outcome, Port, Post, PostError, refused_batch};
use cortado_session::inside::Inside;
use cortado_session::lock;
use tokio::sync::mpsc;
use tokio::time::sleep;

use crate::answer::Refused;

/// Time until a request to this node has to be answered, or a batch has to be durable.
const PATIENCE: Duration = Duration::from_secs(30);
/// How long a batch waits at a stream that takes no events. Meanwhile the mapper asks whether that still holds.
const HELD_TIME: Duration = Duration::from_millis(500);
/// Shortest and longest pause before a batch is sent again.
const PAUSES: (Duration, Duration) = (Duration::from_millis(10), Duration::from_secs(1));

/// The port to a stream through this node.
#[derive(Clone)]
pub(crate) struct StreamPort {
    pub(crate) inside: Inside,
    pub(crate) job: JobId,
}

impl Port for StreamPort {
    fn job(&self) -> JobId {
        self.job
    }

    fn patience(&self) -> Duration {
        PATIENCE
    }

    async fn ask(&self, request: StreamRequest) -> Result<(ClientResponse, Bytes), ClientError> {
        self.inside.ask(ClientRequest::Stream(self.job, request)).await
    }

    async fn check_clock(&self, reading: Reading) -> Result<(), ClientError> {
        Ok(self.inside.check_clock(reading).await?)
    }

    async fn send(&self, header: BatchHeader, payload: Bytes) -> Result<Outcome, ClientError> {
        let (began, mut pause, mut is_held) = (Instant::now(), PAUSES.0, true);
        loop {
            let outcome = self.inside.send(self.job, header.clone(), payload.clone()).await;
            // Any other attempt may have stored a part of the batch.
            let may_have_stored = !is_held;
            is_held &= outcome.as_ref().is_ok_and(BatchOutcome::is_held);
            let reason = match outcome {
                Ok(BatchOutcome::Durable { rejected, .. }) => {
                    return Ok(Outcome::Durable { rejected });
                }
                Ok(BatchOutcome::Refused(error)) => match error.kind {
                    ErrorKind::Ended => return Ok(Outcome::Closed),
                    ErrorKind::Unavailable => error.message,
                    _ => return Err(refused_batch(error, may_have_stored)),
                },
                Ok(BatchOutcome::Retry { reason } | BatchOutcome::Held { reason }) => reason,
                Err(error) => error.message,
            };
            if is_held && began.elapsed() >= HELD_TIME {
                return Ok(Outcome::Held(reason));
            } else if began.elapsed() >= PATIENCE {
                return Err(ClientError::unavailable(reason));
            }
            sleep(pause).await;
            pause = (pause * 2).min(PAUSES.1);
        }
    }
}

/// Sends the events that are posted for one stream as batches.
pub(crate) struct Publisher {
    pub(crate) live: Live<StreamPort>,
    pub(crate) state: Arc<Mutex<State>>,
}

/// What those who prepare a request know of a publisher.
#[derive(Clone, Copy, Default)]
pub(crate) struct State {
    /// The rules of its next batch, while it is open.
    pub(crate) rules: Option<Rules>,
    /// When it began to send the batch that is under way.
    pub(crate) busy_since: Option<Instant>,
}

impl Publisher {
    /// Sends posted events, until the generation has ended and no event is left. A post without any only opens the
    /// publisher.
    pub(crate) async fn run(mut self, mut posts: mpsc::Receiver<Post>) {
        let mut next = posts.recv().await;
        while let Some(first) = next.take() {
            lock(&self.state).busy_since = Some(Instant::now());
            if first.offer.batches.is_empty() {
                // Requests go on with their own publishers.
                let _ = self.live.open().await;
            } else {
                next = self.live.serve(first, || posts.try_recv().ok()).await;
            }
            *lock(&self.state) = State { rules: self.live.rules(), busy_since: None };
            if next.is_none() {
                next = self.wait(&mut posts).await;
            }
        }
    }

    async fn wait(&mut self, posts: &mut mpsc::Receiver<Post>) -> Option<Post> {
        while self.live.is_open() {
            tokio::select! {
                post = posts.recv() => return post,
                // The next request learns the reason of a refusal by itself.
                () = sleep(self.live.look_in()) => drop(self.live.look_or_end().await),
            }
            lock(&self.state).rules = self.live.rules();
        }
        posts.try_recv().ok()
    }
}

/// A status below 500 promises that nothing is stored.
impl From<PostError> for Refused {
    fn from(error: PostError) -> Self {
        match error {
            PostError::Refused(error) => error.into(),
            PostError::Unknown(_) => Self::new(StatusCode::SERVICE_UNAVAILABLE, error.to_string()),
        }
    }
}
