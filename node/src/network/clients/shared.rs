//! The state that the tasks of all clients share, and the events that they report to the core.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bytes::Bytes;
use cortado_core::Input;
use cortado_http::Sessions;
use cortado_protocol::JobId;
use cortado_protocol::client::{BatchOutcome, ClientResponse};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::rights::Caller;
use cortado_transport::{BufferPool, Endpoint, ReadError};
use tokio::sync::{mpsc, oneshot};
use tracing::Span;

use super::gate::{Gate, Room};
use super::share::Shares;
use crate::chaos::Chaos;
use crate::telemetry::history::History;
use crate::telemetry::meters::Meters;

/// Batches read and not yet answered.
pub(super) const BATCHES: usize = 64;
/// How long a frame may take from its first byte to its last: it occupies room meanwhile.
pub(super) const FRAME_TIMEOUT: Duration = Duration::from_secs(30);

/// Why a stream ends early.
#[derive(Debug)]
pub(super) enum Ended {
    /// The client has left, or wants no answer.
    ClientLeft,
    /// The client broke the protocol.
    Misbehaved(String),
    /// The node stops.
    Stopped,
}

impl From<ReadError> for Ended {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Frame(error) => Self::Misbehaved(error.to_string()),
            ReadError::Lost(_) => Self::ClientLeft,
        }
    }
}

/// What clients send to the core.
#[derive(Debug)]
pub(crate) struct ClientEvent {
    /// A request, which [`super::Clients::reply`] answers; a batch whose payload matches its hash, which
    /// [`super::Clients::batch_reply`] answers; or that a client has left. Uploads, sessions, `Log` and `Chaos` are
    /// handled in this module, and never get here.
    pub(crate) input: Input,
    /// The span for log lines about it.
    pub(crate) span: Span,
}

impl ClientEvent {
    pub(super) fn batch(
        ticket: u64,
        job: JobId,
        caller: Arc<Caller>,
        header: BatchHeader,
        payload: Bytes,
    ) -> Self {
        // All nodes that log something about the batch have its trace id.
        let trace = format_args!("{:016x}", header.trace);
        let span = tracing::error_span!(parent: None, "batch", request = %trace, %job);
        Self { input: Input::Batch { ticket, job, caller, header, payload }, span }
    }

    pub(super) fn left(ticket: u64) -> Self {
        Self { input: Input::ClientLeft(ticket), span: Span::none() }
    }
}

/// State shared by the tasks of all clients.
pub(super) struct Shared {
    pub(super) endpoint: Endpoint,
    pub(super) events: mpsc::Sender<ClientEvent>,
    pub(super) history: History,
    pub(super) chaos: Option<Chaos>,
    pub(super) sessions: Option<Sessions>,
    pub(super) meters: Arc<Meters>,
    pub(super) waiting: Mutex<HashMap<u64, Waiting>>,
    pub(super) next_ticket: AtomicU64,
    pub(super) requests: Gate,
    pub(super) batches: Gate,
    pub(super) shares: Shares,
    pub(super) buffers: BufferPool,
}

/// The receiver of an answer.
pub(super) enum Waiting {
    Request(oneshot::Sender<Bytes>),
    /// The answer and its tail, for a part of this process.
    Inside(oneshot::Sender<(ClientResponse, Bytes)>),
    /// The room is given back when the answer is written.
    Batch(Arrival, mpsc::UnboundedSender<(Bytes, Room)>, Room),
    /// The outcome of a batch, for a part of this process.
    InsideBatch(Arrival, oneshot::Sender<BatchOutcome>),
}

/// What the meters say about a batch once it is answered.
pub(super) struct Arrival {
    at: Instant,
    bytes: usize,
    job: JobId,
    trace: u64,
}

impl Arrival {
    pub(super) fn now(job: JobId, header: &BatchHeader, payload: &Bytes) -> Self {
        Self { at: Instant::now(), bytes: payload.len(), job, trace: header.trace }
    }

    pub(super) fn answered(self, meters: &Meters, outcome: &BatchOutcome) {
        meters.batch((self.job, self.trace), outcome.name(), self.bytes, self.at.elapsed());
    }
}

/// A new ticket for a request or batch.
pub(super) fn next_ticket(shared: &Shared) -> u64 {
    shared.next_ticket.fetch_add(1, Ordering::Relaxed)
}

/// Reports an event to the core; waits while the core is behind.
pub(super) async fn report(shared: &Shared, event: ClientEvent) -> Result<(), Ended> {
    shared.events.send(event).await.map_err(|_| Ended::Stopped)
}
