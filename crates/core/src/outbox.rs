//! The outbox: the messages, tasks and effects that components request, and the source of fresh
//! numbers. The router carries the requests out in order, at the latest when an input or a message is handled.

use std::collections::VecDeque;

use bytes::Bytes;
use cortado_protocol::JobId;
use cortado_protocol::client::{BatchOutcome, BatchReply, ClientError, ClientResponse, ErrorKind};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::outbox::Fence;
use cortado_protocol::part::Wanted;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::rights::Caller;
use cortado_protocol::{EntryKey, NodeId};

use crate::effect::Effect;
use crate::jobs::purpose::{Batch, Origin, Purpose};
use crate::jobs::task::Task;

/// Shift of the boot in fresh numbers. Boots are at least a millisecond apart, and a node uses far
/// fewer than 2^16 numbers in a millisecond.
const BOOT_SHIFT: u32 = 16;

/// A request of a component.
pub enum Out {
    /// Send a message. The router handles a message to this node before the input ends.
    Send(NodeId, PeerMessage, Bytes),
    /// Run a task, and pass its output to the component that the purpose names.
    Run(u64, Box<Task>, Purpose),
    /// Return an effect to the shell.
    Effect(Effect),
    /// Act for the coordinator of a stream, as its client would. The router does so before the input ends.
    Internal(JobId, Box<InternalRequest>),
}

/// Set in the ticket of an [`InternalRequest`], and in none of a client.
pub(crate) const INTERNAL_TICKET: u64 = 1 << 63;

/// What the coordinator of a stream asks of its own node, to take commits from the catalog into the stream.
pub enum InternalRequest {
    /// Reads blocks as this caller, under a [ticket](Outbox::internal_ticket).
    Read(u64, Caller, Wanted),
    /// Sends a batch as this caller, under such a ticket.
    Send(u64, Caller, BatchHeader, Bytes),
    /// Proposes a fence, unless a change for the stream is under way.
    Raise(Fence),
}

/// The requests in order, and the last number.
pub struct Outbox {
    next_id: u64,
    items: VecDeque<Out>,
}

impl Outbox {
    pub(crate) fn new(boot: u64) -> Self {
        // Late answers may still carry numbers of an earlier boot.
        Self { next_id: boot << BOOT_SHIFT, items: VecDeque::new() }
    }

    /// A number that was never used before.
    pub fn fresh_id(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id
    }

    /// Sends a message.
    pub fn send(&mut self, to: NodeId, message: PeerMessage) {
        self.send_with(to, message, Bytes::new());
    }

    /// Sends a message with a tail.
    pub fn send_with(&mut self, to: NodeId, message: PeerMessage, tail: Bytes) {
        self.items.push_back(Out::Send(to, message, tail));
    }

    /// Sends a message to each of these nodes.
    pub fn send_to_all(&mut self, nodes: impl Iterator<Item = NodeId>, message: &PeerMessage) {
        nodes.for_each(|node| self.send(node, message.clone()));
    }

    /// Answers a client of this node.
    pub(crate) fn reply(&mut self, ticket: u64, response: ClientResponse) {
        self.reply_with(ticket, response, Bytes::new());
    }

    /// Answers a client of this node; the tail belongs to the answer.
    pub(crate) fn reply_with(&mut self, ticket: u64, response: ClientResponse, tail: Bytes) {
        self.effect(Effect::Reply(ticket, Box::new(response), tail));
    }

    /// Answers a client's request through the node that sent it; the tail belongs to the answer.
    pub fn answer(&mut self, (node, id): Origin, response: ClientResponse, tail: Bytes) {
        self.send_with(node, PeerMessage::Answer { id, response: Box::new(response) }, tail);
    }

    /// Answers such a request with an error.
    pub(crate) fn refuse(&mut self, origin: Origin, error: ClientError) {
        self.answer(origin, ClientResponse::Error(error), Bytes::new());
    }

    pub(crate) fn answer_batch(&mut self, batch: &Batch, outcome: BatchOutcome) {
        let reply = BatchReply { table: batch.header.table, number: batch.header.number, outcome };
        self.effect(Effect::BatchReply(batch.ticket, reply));
    }

    /// The same for a batch of which only the key and the ticket are left.
    pub(crate) fn settle_batch(&mut self, key: EntryKey, ticket: u64, outcome: BatchOutcome) {
        let table = key.edge.as_table().unwrap_or_default() as u16;
        self.effect(Effect::BatchReply(ticket, BatchReply { table, number: key.number, outcome }));
    }

    /// Runs a task.
    pub fn run(&mut self, task: Task, purpose: Purpose) {
        let id = self.fresh_id();
        self.items.push_back(Out::Run(id, Box::new(task), purpose));
    }

    /// A ticket whose answer goes to the coordinator of streams.
    pub fn internal_ticket(&mut self) -> u64 {
        self.fresh_id() | INTERNAL_TICKET
    }

    /// Asks this node to act for the coordinator of a stream.
    pub fn request(&mut self, stream: JobId, request: InternalRequest) {
        self.items.push_back(Out::Internal(stream, request.into()));
    }

    /// Requests an effect.
    pub fn effect(&mut self, effect: Effect) {
        self.items.push_back(Out::Effect(effect));
    }

    /// Removes and returns the first request.
    #[expect(clippy::should_implement_trait, reason = "requests are added between the calls")]
    pub fn next(&mut self) -> Option<Out> {
        self.items.pop_front()
    }
}

/// What an error means for a batch: it is refused, or has to be sent again later.
pub(crate) fn outcome_of(error: ClientError) -> BatchOutcome {
    match error.kind {
        ErrorKind::Unavailable => BatchOutcome::Retry { reason: error.message },
        _ => BatchOutcome::Refused(error),
    }
}
