//! The client's port for the publisher: requests go to any node, and single batches through the upload loop.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use cortado_protocol::JobId;
use cortado_protocol::client::{
    BatchOutcome, ClientError, ClientRequest, ClientResponse, ErrorKind,
};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::stream::StreamRequest;
use cortado_sdk::publisher::{Outcome, Port};
use tokio::sync::{Mutex, mpsc};
use tokio::task::JoinSet;

use crate::dataset::Batch;
use crate::upload::{InFlight, Read, Sent, send};
use crate::{Cluster, Error, Observer, Progress};

/// The way from a publisher in this client to its stream.
pub(crate) struct ClusterPort<'p> {
    cluster: &'p Arc<Cluster>,
    job: JobId,
    observer: &'p dyn Observer,
    /// The loop that sent the last batch. It keeps its links for the next one.
    upload: Mutex<Option<Upload>>,
}

/// An upload loop on a task of its own, which ends when this is dropped.
struct Upload {
    batches: mpsc::Sender<Read>,
    notes: mpsc::UnboundedReceiver<Note>,
    task: JoinSet<Result<Sent, Error>>,
}

/// The progress of the one batch that is under way.
enum Note {
    Durable(Progress<'static>, u32),
    Waiting(String),
}

/// Passes the progress on from the task of the loop.
struct Notifier(mpsc::UnboundedSender<Note>);

impl Observer for Notifier {
    fn note(&self, progress: Progress<'_>) {
        let note = match progress {
            Progress::Durable { bytes, rows, rejected, copies, replicas, took } => {
                let progress = Progress::Durable { bytes, rows, rejected, copies, replicas, took };
                Note::Durable(progress, u32::try_from(rejected).unwrap_or(u32::MAX))
            }
            Progress::Waiting(reason) => Note::Waiting(reason.to_owned()),
            _ => return,
        };
        // Fails only if nobody waits for the batch any more.
        let _ = self.0.send(note);
    }
}

impl Upload {
    fn start(cluster: Arc<Cluster>, job: JobId) -> Self {
        let (batches, mut reads) = mpsc::channel(1);
        let (sender, notes) = mpsc::unbounded_channel();
        let observer = Notifier(sender);
        let mut task = JoinSet::new();
        task.spawn(async move {
            cluster.view().await?;
            send(&cluster, (job, None), (&mut reads, InFlight::One), Vec::new(), &observer).await
        });
        Self { batches, notes, task }
    }
}

impl<'p> ClusterPort<'p> {
    pub(crate) fn new(cluster: &'p Arc<Cluster>, job: JobId, observer: &'p dyn Observer) -> Self {
        Self { cluster, job, observer, upload: Mutex::default() }
    }
}

impl Port for ClusterPort<'_> {
    fn job(&self) -> JobId {
        self.job
    }

    fn patience(&self) -> Duration {
        self.cluster.patience()
    }

    async fn ask(&self, request: StreamRequest) -> Result<(ClientResponse, Bytes), ClientError> {
        self.cluster.request(&ClientRequest::Stream(self.job, request)).await.map_err(for_port)
    }

    async fn send(&self, header: BatchHeader, payload: Bytes) -> Result<Outcome, ClientError> {
        let mut kept = self.upload.lock().await;
        let running = kept.take().filter(|upload| !upload.batches.is_closed());
        let mut upload =
            running.unwrap_or_else(|| Upload::start(Arc::clone(self.cluster), self.job));
        let lines = memchr::memchr_iter(b'\n', &payload).count() as u64;
        // A publisher waits for as long as the nodes answer. A statement has a caller who waits.
        let is_statement = header.stream.as_ref().is_some_and(|head| head.edge().is_statement());
        let (began, mut is_held) = (Instant::now(), true);
        // If the loop has just ended, its result says why.
        let _ = upload.batches.send(Read::Batch(Batch { header, payload, lines })).await;
        while let Some(note) = upload.notes.recv().await {
            match note {
                Note::Waiting(reason) => {
                    // Any other attempt may have stored a part of the batch.
                    is_held &= reason.starts_with(BatchOutcome::HELD);
                    if is_statement && is_held {
                        return Ok(Outcome::Held(reason));
                    } else if is_statement && began.elapsed() >= self.patience() {
                        return Err(ClientError::new(ErrorKind::Unavailable, reason));
                    }
                    self.waits(&reason);
                }
                Note::Durable(progress, rejected) => {
                    self.observer.note(progress);
                    *kept = Some(upload);
                    return Ok(Outcome::Durable { rejected });
                }
            }
        }
        match upload.task.join_next().await {
            Some(Ok(sent)) => sent.map(|_| Outcome::Closed).map_err(for_port),
            _ => Err(ClientError::new(ErrorKind::Unavailable, "the upload has failed")),
        }
    }

    fn waits(&self, reason: &str) {
        self.observer.note(Progress::Waiting(reason));
    }
}

/// An error in the form that the publisher passes on. It becomes the same error again.
fn for_port(error: Error) -> ClientError {
    let kind = match error {
        Error::Ended(_) => ErrorKind::Ended,
        Error::NotFound(_) => ErrorKind::NotFound,
        Error::Unreachable(_) => ErrorKind::Unavailable,
        _ => ErrorKind::BadInput,
    };
    ClientError::new(kind, error.to_string())
}
