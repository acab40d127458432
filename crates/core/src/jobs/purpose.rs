//! The purpose of a task, kept until its output returns.

use std::sync::Arc;

use bytes::Bytes;
use cortado_protocol::client::ClientRequest;
use cortado_protocol::entry::Source;
use cortado_protocol::job::BatchHeader;
use cortado_protocol::rights::Caller;
use cortado_protocol::stage::PieceAt;
use cortado_protocol::stream::Cursor;
use cortado_protocol::view::{ViewId, ViewRequest};
use cortado_protocol::{EntryKey, JobId, NodeId, Slot};

use crate::jobs::task::PlanKey;

/// The node to which a client is connected, and the number of the client's request there.
pub type Origin = (NodeId, u64);

/// A client's request, and the client.
#[derive(Clone, Debug)]
pub struct Asked {
    pub(crate) caller: Caller,
    pub(crate) request: ClientRequest,
}

/// The node that requested work on slots, and the number of the request.
pub(crate) type WorkKey = (NodeId, u64);

/// A batch of a client.
pub(crate) struct Batch {
    pub(crate) ticket: u64,
    pub(crate) job: JobId,
    pub(crate) caller: Arc<Caller>,
    pub(crate) header: BatchHeader,
    pub(crate) payload: Bytes,
}

/// A batch that is being mapped.
#[derive(Clone, Copy, Debug)]
pub struct Mapping {
    pub(crate) ticket: u64,
    pub(crate) key: EntryKey,
    pub(crate) slots: u8,
    /// The slot that stores it whole, if its rules say so.
    pub(crate) home: Option<Slot>,
    /// Whether slots without events may stay vacant.
    pub(crate) is_sparse: bool,
    pub(crate) source: Source,
}

/// A peer's request for entries: the peer, the job, and the number of the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fetch {
    pub(crate) from: NodeId,
    pub(crate) job: JobId,
    pub(crate) round: u64,
}

/// A client that begins to read the rows of a view.
#[derive(Debug)]
pub struct Follower {
    /// The client.
    pub origin: Origin,
    /// The stream.
    pub job: JobId,
    /// The view that it follows.
    pub view: ViewId,
    /// Its position.
    pub after: Cursor,
    /// The position before the published rows that the newest checkpoint keeps.
    pub kept_from: Cursor,
}

/// A node that waits for a chunk of a piece.
#[derive(Clone, Copy, Debug)]
pub struct Puller {
    pub(crate) node: NodeId,
    pub(crate) job: JobId,
    pub(crate) part: PieceAt,
    /// The length of the whole piece.
    pub(crate) len: u64,
}

/// Who gets the output of a task.
#[derive(Debug)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Purpose {
    /// A text is planned.
    Plan(PlanKey),
    /// A batch becomes an entry.
    Map(Mapping),
    /// Work on slots, or a task of a stage.
    Work(WorkKey),
    /// A chunk of a piece is read from scratch files.
    Piece(Puller),
    /// The input or the output of a task moves to scratch files.
    Evict(WorkKey),
    /// The job's coordinator reads this chunk of the result, to replicate it.
    Result(EntryKey),
    /// The job's coordinator computes the result.
    Coordinate(JobId),
    /// A peer wants entries.
    Fetch(Fetch),
    /// A client wants a chunk of a result.
    Chunk(Origin),
    /// A client wants blocks of parts.
    Blocks(Origin),
    /// A client asks about a kept result, perhaps after a catch-up.
    Kept(Origin, Box<(Asked, bool)>),
    /// A client wants the specification of a job that is done.
    Spec { origin: Origin, is_whole: bool },
    /// A client wants rejected rows.
    Rejects(Origin),
    /// The stream's coordinator reads, or makes the rows of a round.
    Stream(JobId),
    /// A client wants the state of a stream at its end.
    StreamSummary(Origin),
    /// A client wants rows that a stream has published.
    Rows(Origin),
    /// A client asks about the views of a stream that has ended.
    EndedViews { origin: Origin, job: JobId, request: Box<ViewRequest> },
    /// A new follower of a view needs the newest checkpoint.
    Baseline(Box<Follower>),
    /// Rows of a stream for the webhook with this number.
    Deliver(JobId, u64),
    /// A client wants a row delivered again.
    DeliverAgain(Origin, JobId),
}
