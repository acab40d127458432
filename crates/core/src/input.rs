//! The inputs of the core.

use std::sync::Arc;

use bytes::Bytes;
use cortado_protocol::client::ClientRequest;
use cortado_protocol::job::BatchHeader;
use cortado_protocol::peer::{Hello, PeerMessage};
use cortado_protocol::rights::Caller;
use cortado_protocol::version::Terms;
use cortado_protocol::{JobId, NodeId};

use crate::cluster::placement::Members;
use crate::jobs::task::TaskOutput;
use crate::storage::record::{MovedRecord, RecordRef};

/// An input of the core.
#[derive(Debug)]
pub enum Input {
    /// Time passes; see [`crate::Core::tick_interval`].
    Tick,
    /// The membership changed.
    Members(Members),
    /// A peer has greeted this node with these terms. It comes before [`Input::LinkUp`] and
    /// [`Input::Inbound`].
    Terms(NodeId, Terms),
    /// This node's link is ready, with the peer's hello.
    LinkUp(Hello),
    /// This node's link broke.
    LinkDown {
        /// The peer.
        peer: NodeId,
        /// Whether the peer closed the link because it considers a message misbehaviour.
        refused: bool,
    },
    /// The peer has handled everything below this number.
    LinkAck(NodeId, u64),
    /// A peer opened its link; the answer is [`crate::Effect::Welcome`], once the peer is a member that can be reached.
    Inbound(u64, Hello),
    /// A message arrived on a connection that was welcomed.
    Message {
        /// The connection.
        conn: u64,
        /// The node of its certificate.
        from: NodeId,
        /// The message's number.
        seq: u64,
        /// The message.
        message: PeerMessage,
        /// Its tail.
        tail: Bytes,
    },
    /// A peer's link is gone.
    InboundClosed(u64),
    /// A client asks; the answer is [`crate::Effect::Reply`] with the ticket.
    Request {
        /// The answer repeats it.
        ticket: u64,
        /// The client.
        caller: Caller,
        /// The request.
        request: ClientRequest,
    },
    /// A client sends a batch; the answer is [`crate::Effect::BatchReply`] with the ticket.
    Batch {
        /// The answer repeats it.
        ticket: u64,
        /// The job.
        job: JobId,
        /// The client.
        caller: Arc<Caller>,
        /// What the payload is.
        header: BatchHeader,
        /// The records.
        payload: Bytes,
    },
    /// The client of this ticket is gone; no answer is wanted.
    ClientLeft(u64),
    /// These appends are fsynced.
    Appended(Vec<(u64, RecordRef)>),
    /// The log has copied these records of a segment to its end. The core answers with
    /// [`crate::Effect::Release`].
    Moved {
        /// The segment.
        segment: u32,
        /// Its records.
        records: Vec<MovedRecord>,
    },
    /// This record, given with its head, is damaged.
    Damaged(RecordRef, Bytes),
    /// This append was refused: the disk is at its reserve.
    AppendRefused(u64),
    /// The disk has come to its reserve, or has room again.
    DiskFull(bool),
    /// A member has shown these certificates (hashes of them).
    Certified(NodeId, Vec<u64>),
    /// A file is on disk as it was with this ticket, or newer.
    Saved(u64),
    /// A webhook has accepted or refused a row of a stream.
    Delivered {
        /// The number of the attempt.
        ticket: u64,
        /// The stream.
        job: JobId,
        /// The error, if the row was refused.
        result: Result<(), crate::effect::NotTaken>,
    },
    /// A task has ended.
    TaskDone(u64, TaskOutput),
    /// The operator wants this node to hand over and leave.
    Drain,
    /// The [`crate::Effect::Purge`] with this ticket is done.
    Purged(u64),
}
