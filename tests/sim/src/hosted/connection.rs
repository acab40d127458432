//! The way from a hosted process to the nodes. The world decides what becomes of each call.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Sender;

use bytes::Bytes;
use cortado_protocol::client::{
    ANSWER_TIMEOUT, BatchOutcome, ClientError, ClientRequest, ClientResponse,
};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::rights::Caller;
use cortado_protocol::{Edge, EntryKey, JobId};
use cortado_session::inside::{Answer, ClockCheck, Node};
use tokio::sync::oneshot;
use tokio::time::timeout;

/// What a process sends.
#[derive(Clone, Debug)]
pub(crate) enum Message {
    Request(Box<ClientRequest>),
    Batch(JobId, Box<BatchHeader>, Bytes),
}

/// What a node answers.
#[derive(Debug)]
pub(crate) enum Returned {
    Response(Box<ClientResponse>, Bytes),
    Batch(BatchOutcome),
}

impl Returned {
    pub(crate) fn response(&self) -> Option<&ClientResponse> {
        if let Self::Response(response, _) = self { Some(response) } else { None }
    }

    pub(crate) const fn is_durable(&self) -> bool {
        matches!(self, Self::Batch(BatchOutcome::Durable { .. }))
    }
}

/// The key of a batch's entry.
pub(crate) fn key_of(job: JobId, header: &BatchHeader) -> EntryKey {
    let of_table = Edge::table(header.table.into());
    let edge = header.stream.as_ref().map_or(of_table, |stream| stream.edge());
    EntryKey { job, edge, number: header.number }
}

/// A message, and the way back for its answer. Dropping it breaks the connection.
pub(crate) struct Call {
    /// The only node that the process reaches. Without one, each call goes to any node that runs.
    pub(crate) seat: Option<usize>,
    pub(crate) caller: Caller,
    pub(crate) message: Message,
    pub(crate) answer: oneshot::Sender<Returned>,
}

impl Call {
    /// The same call, for whose answer nobody waits.
    pub(crate) fn doubled(&self) -> Self {
        let (caller, message) = (self.caller.clone(), self.message.clone());
        Self { seat: self.seat, caller, message, answer: oneshot::channel().0 }
    }
}

pub(crate) struct Connection {
    calls: Sender<Call>,
    seat: Option<usize>,
    is_closed: AtomicBool,
}

impl Connection {
    pub(super) const fn new(calls: Sender<Call>, seat: Option<usize>) -> Self {
        Self { calls, seat, is_closed: AtomicBool::new(false) }
    }

    /// Another connection of the same client, to this node.
    pub(super) fn to(&self, node: Option<usize>) -> Self {
        Self::new(self.calls.clone(), node)
    }

    /// The process has ended, so the tasks that it has left send nothing more.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
    }

    async fn call(&self, caller: Caller, message: Message) -> Result<Returned, ClientError> {
        let (answer, answered) = oneshot::channel();
        let call = Call { seat: self.seat, caller, message, answer };
        if self.is_closed.load(Ordering::Relaxed) || self.calls.send(call).is_err() {
            return Err(ClientError::unavailable("the process has ended"));
        }
        match timeout(ANSWER_TIMEOUT, answered).await {
            Ok(answer) => answer.map_err(|_| ClientError::unavailable("the connection broke")),
            Err(_) => Err(ClientError::unavailable("no answer in time")),
        }
    }
}

impl Node for Connection {
    /// Its process has the world's clock, not the node's.
    fn clock_check(&self) -> Option<&ClockCheck> {
        None
    }

    fn ask(&self, caller: Caller, request: ClientRequest) -> Answer<'_, (ClientResponse, Bytes)> {
        Box::pin(async move {
            match self.call(caller, Message::Request(request.into())).await? {
                Returned::Response(response, tail) => match *response {
                    ClientResponse::Error(error) => Err(error),
                    response => Ok((response, tail)),
                },
                other => unreachable!("a request was answered by {other:?}"),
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
            match self.call(caller, Message::Batch(job, header.into(), payload)).await? {
                Returned::Batch(outcome) => Ok(outcome),
                other => unreachable!("a batch was answered by {other:?}"),
            }
        })
    }
}
