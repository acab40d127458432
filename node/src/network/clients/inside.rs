//! Requests from within this process: those that arrive over HTTP. They have a gate of their own,
//! so they take no room from clients.

use std::sync::Arc;

use bytes::Bytes;
use cortado_core::Input;
use cortado_protocol::JobId;
use cortado_protocol::client::{
    ANSWER_TIMEOUT, BatchOutcome, ClientError, ClientRequest, ClientResponse,
};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::rights::Caller;
use cortado_session::inside::{Answer, ClockCheck, Node};
use cortado_session::lock;
use tokio::sync::oneshot;

use super::gate::Gate;
use super::shared::{Arrival, ClientEvent, Shared, Waiting, next_ticket, report};

/// Requests under way.
const REQUESTS: usize = 256;
/// What a request may take of the gate's bytes.
const REQUEST_BYTES: usize = 64 << 10;

/// Takes the requests of clients in this process.
pub(crate) struct InsideGate {
    shared: Arc<Shared>,
    gate: Gate,
    clock: ClockCheck,
}

impl Node for InsideGate {
    fn ask(&self, caller: Caller, request: ClientRequest) -> Answer<'_, (ClientResponse, Bytes)> {
        Box::pin(async move {
            let _room = self.gate.enter(REQUEST_BYTES).await;
            let (sender, answered) = oneshot::channel();
            let ticket = next_ticket(&self.shared);
            // Below that of the request over HTTP, which has its id.
            let span =
                tracing::error_span!("inside", job = request.job().map(tracing::field::display));
            let event = ClientEvent { input: Input::Request { ticket, caller, request }, span };
            match self.report(ticket, Waiting::Inside(sender), event, answered).await? {
                (ClientResponse::Error(error), _) => Err(error),
                answer => Ok(answer),
            }
        })
    }

    fn send(
        &self,
        caller: Caller,
        job: JobId,
        header: BatchHeader,
        payload: Bytes,
    ) -> Answer<'_, BatchOutcome> {
        Box::pin(async move {
            let (answer, answered) = oneshot::channel();
            let (ticket, caller) = (next_ticket(&self.shared), Arc::new(caller));
            let waiting = Waiting::InsideBatch(Arrival::now(job, &header, &payload), answer);
            let event = ClientEvent::batch(ticket, job, caller, header, payload);
            self.report(ticket, waiting, event, answered).await
        })
    }

    fn clock_check(&self) -> Option<&ClockCheck> {
        Some(&self.clock)
    }
}

impl InsideGate {
    pub(super) fn new(shared: Arc<Shared>) -> Self {
        let gate = Gate::new(REQUESTS, REQUESTS * REQUEST_BYTES);
        Self { shared, gate, clock: ClockCheck::default() }
    }

    /// The name of its queue, the requests under way, and how many may be.
    pub(crate) fn load(&self) -> (&'static str, usize, usize) {
        ("http", self.gate.taken(), REQUESTS)
    }

    async fn report<T>(
        &self,
        ticket: u64,
        waiting: Waiting,
        event: ClientEvent,
        answered: oneshot::Receiver<T>,
    ) -> Result<T, ClientError> {
        lock(&self.shared.waiting).insert(ticket, waiting);
        let mut asked = Asked { shared: Arc::clone(&self.shared), ticket, is_over: false };
        let unavailable = |message: &str| ClientError::unavailable(message);
        report(&self.shared, event).await.map_err(|_| unavailable("the node stops"))?;
        match tokio::time::timeout(ANSWER_TIMEOUT, answered).await {
            Ok(Ok(answer)) => {
                asked.is_over = true;
                Ok(answer)
            }
            Ok(Err(_)) => Err(unavailable("the node stops")),
            Err(_) => Err(unavailable("no answer in time")),
        }
    }
}

/// A request under way. If its requester gives up, the core is notified.
struct Asked {
    shared: Arc<Shared>,
    ticket: u64,
    is_over: bool,
}

impl Drop for Asked {
    fn drop(&mut self) {
        if self.is_over || lock(&self.shared.waiting).remove(&self.ticket).is_none() {
            return;
        }
        let (shared, ticket) = (Arc::clone(&self.shared), self.ticket);
        tokio::spawn(async move { report(&shared, ClientEvent::left(ticket)).await });
    }
}
