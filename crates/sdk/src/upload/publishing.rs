//! A publisher's port over an upload's port: single batches pass through the loop of an upload.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_dataset::Batch;
use cortado_protocol::JobId;
use cortado_protocol::client::{ClientError, ClientRequest, ClientResponse};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::stream::StreamRequest;
use tokio::sync::{Mutex, mpsc};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::driver::{Driver, Note, Sent};
use super::port::Port;
use super::source::{Read, reads_from};
use crate::ambient::Reading;
use crate::publisher::{self, Outcome, refused_batch};
use crate::{Error, Observer, Progress};

/// The way from a publisher to its stream, through any node that is alive.
pub struct PublisherPort<'a> {
    port: Arc<dyn Port>,
    job: JobId,
    observer: &'a dyn Observer,
    /// The loop that sent the last batch. It keeps its links for the next one.
    upload: Mutex<Option<Upload>>,
}

/// The loop of an upload on a task of its own, which ends when this is dropped.
struct Upload {
    batches: mpsc::Sender<Read>,
    notes: mpsc::UnboundedReceiver<Note>,
    task: JoinSet<Result<Sent, Error>>,
}

impl Upload {
    fn start(port: Arc<dyn Port>, job: JobId) -> Self {
        let (batches, reads) = mpsc::channel(1);
        let (sender, notes) = mpsc::unbounded_channel();
        let mut task = JoinSet::new();
        task.spawn(async move {
            // Fails only if nobody waits for the batch any more.
            let tell = move |note| drop(sender.send(note));
            // One batch at a time, so that no acknowledged batch is behind a gap, whenever the publisher dies.
            Driver::start(&port, job, None, &tell).await?.run(reads_from(reads), 1).await
        });
        Self { batches, notes, task }
    }
}

impl<'a> PublisherPort<'a> {
    /// The port to the stream `job`. Nothing is sent yet.
    #[must_use]
    pub fn new(port: Arc<dyn Port>, job: JobId, observer: &'a dyn Observer) -> Self {
        Self { port, job, observer, upload: Mutex::default() }
    }
}

impl publisher::Port for PublisherPort<'_> {
    fn job(&self) -> JobId {
        self.job
    }

    fn patience(&self) -> Duration {
        self.port.patience()
    }

    async fn ask(&self, request: StreamRequest) -> Result<(ClientResponse, Bytes), ClientError> {
        Ok(self.port.ask(ClientRequest::Stream(self.job, request)).await?)
    }

    async fn check_clock(&self, reading: Reading) -> Result<(), ClientError> {
        Ok(self.port.check_clock(reading).await?)
    }

    async fn send(&self, header: BatchHeader, payload: Bytes) -> Result<Outcome, ClientError> {
        let mut kept = self.upload.lock().await;
        let running = kept.take().filter(|upload| !upload.batches.is_closed());
        let mut upload = running.unwrap_or_else(|| Upload::start(Arc::clone(&self.port), self.job));
        let lines = memchr::memchr_iter(b'\n', &payload).count() as u64;
        // A publisher waits for as long as the nodes answer. A statement has a caller who waits.
        let is_statement = header.stream.as_ref().is_some_and(|head| head.edge().is_statement());
        // Each attempt that was not held may have stored a part of the batch.
        let (began, mut open_attempts) = (Instant::now(), 0_usize);
        // If the loop has just ended, its result says why.
        let _ = upload.batches.send(Read::Batch(Batch { header, payload, lines })).await;
        while let Some(note) = upload.notes.recv().await {
            match note {
                Note::Attempt => open_attempts += 1,
                Note::Deferred { reason, is_held } => {
                    open_attempts = open_attempts.saturating_sub(is_held.into());
                    if is_statement && is_held && open_attempts == 0 {
                        return Ok(Outcome::Held(reason));
                    } else if is_statement && began.elapsed() >= self.patience() {
                        return Err(ClientError::unavailable(reason));
                    }
                    self.waits(&reason);
                }
                Note::Progress(progress @ Progress::Durable { rejected, .. }) => {
                    self.observer.note(progress);
                    *kept = Some(upload);
                    let rejected = u32::try_from(rejected).unwrap_or(u32::MAX);
                    return Ok(Outcome::Durable { rejected });
                }
                Note::Progress(_) | Note::Queued(_) => {}
            }
        }
        match upload.task.join_next().await {
            Some(Ok(Ok(_))) => Ok(Outcome::Closed),
            Some(Ok(Err(error))) => Err(refused_batch(error.into(), open_attempts > 1)),
            _ => Err(ClientError::unavailable("the upload has failed")),
        }
    }

    fn waits(&self, reason: &str) {
        self.observer.note(Progress::Waiting(reason));
    }
}
