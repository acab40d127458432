//! How the router calls the coordinator of streams.

use bytes::Bytes;
use cortado_catalog::{Change, Checked};
use cortado_protocol::client::{BatchOutcome, ClientError, ClientRequest, ClientResponse};
use cortado_protocol::entry::Entry;
use cortado_protocol::job::JobEntry;
use cortado_protocol::peer::{Borrowing, EdgeCoverage, NotStored, StreamNeeds};
use cortado_protocol::rights::Caller;
use cortado_protocol::stream::{Holding, StreamRequest};
use cortado_protocol::view::ViewRequest;
use cortado_protocol::{Coverage, Edge, EntryKey, JobId, NodeId, Slot};
use cortado_views::{Baseline, Pinned};

use crate::effect::NotTaken;
use crate::facts::Facts;
use crate::jobs::purpose::{Follower, Origin};
use crate::jobs::task::TaskOutput;
use crate::metrics::StreamMetrics;
use crate::outbox::Outbox;
use crate::streams::holdings::Testimony;
use crate::streams::retention::Promised;
use crate::streams::vote::Vote;

/// The component that coordinates streams. Like all components, it reads the facts and fills the outbox.
pub trait StreamCoordinator: Send {
    /// Takes an event, and performs the steps that it makes possible.
    fn handle(&mut self, facts: &Facts, out: &mut Outbox, event: Event<'_>) -> Next;

    /// Takes a client's request about a stream that this node coordinates.
    fn request(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        origin: Origin,
        job: JobId,
        request: StreamRequest,
    ) -> Answer;

    /// Whether a request is for a page of a snapshot that was lent to this node. Then it needs no coordinator.
    fn has_borrowed(&self, facts: &Facts, caller: &Caller, request: &ClientRequest) -> bool;

    /// Answers a mapper that has batches of a job; returns whether that is a stream that this node coordinates.
    fn admit(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        mapper: NodeId,
        job: JobId,
        needs: &StreamNeeds,
    ) -> bool;

    /// The streams that this node coordinates, in id order.
    fn jobs(&self) -> Vec<JobId>;

    /// Whether this node coordinates a stream. Then the stream is alive, even if no batches arrive.
    fn works(&self, job: JobId) -> bool;

    /// Bytes of memory that the streams took when they were last counted.
    fn bytes(&self) -> usize;

    /// Checks the invariants of what it knows of each stream.
    ///
    /// # Errors
    /// The first one that is broken.
    fn check_invariants(&self) -> Checked;

    /// Metrics of the streams, except those whose earlier outputs are still being read.
    fn metrics(&self, facts: &Facts) -> Vec<StreamMetrics>;
}

/// What has happened. `job` is a stream or any other job, `from` is the member that has answered, and `round`,
/// `attempt` and `ticket` are the numbers that the coordinator gave to its requests.
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Event<'e> {
    /// Time has passed. [`Event::Drive`] follows for each stream.
    Tick,
    /// The facts about a job may allow further steps.
    Drive(JobId),
    /// A job was dropped.
    Forgotten(JobId),

    // Members.
    /// The members have changed. It comes for each job.
    MembersChanged(JobId),
    /// A peer was restarted, and has lost its requests.
    Restarted(NodeId),
    /// A member is about to vouch again, so the open quorums begin again.
    CountAgain,

    // Entries.
    /// An entry is durable here.
    Appended(EntryKey),
    /// A mapper reports batches that are on W nodes.
    Committed { job: JobId, batches: Vec<(Edge, Coverage)> },
    /// A node has refused an entry.
    NotStored { from: NodeId, key: EntryKey, reason: NotStored },
    /// An entry that a coordinator here wrote is durable on W nodes.
    EntryDurable(EntryKey),
    /// Such an entry could not be stored.
    EntryFailed(EntryKey, &'e ClientError),

    // Questions to all members.
    /// A member says which batches it holds.
    Held { from: NodeId, job: JobId, round: u64, answer: &'e Testimony },
    /// The entry node of the request that follows says so unasked, under an era of this coordinator.
    HeldAhead { origin: Origin, job: JobId, era: u64, answer: &'e Testimony },
    /// A member says which contents it has.
    Compared { from: NodeId, job: JobId, round: u64, holdings: Vec<Holding> },
    /// A member has promised to take no new batch of a publisher, and says which ones it has.
    Frozen { from: NodeId, job: JobId, round: u64, held: Vec<EdgeCoverage>, vote: Option<Vote> },
    /// A member has promised to store no revision of some windows.
    Retiring { from: NodeId, job: JobId, promised: Promised },
    /// This node has made such a promise to another coordinator.
    Outvoted(JobId),
    /// A member has purged its log of all that is below the floors of this time.
    Purged { from: NodeId, job: JobId, before_ms: i64 },
    /// A member has sent all that it has for a [`Next::Gather`].
    Gathered { from: NodeId, job: JobId, attempt: u64 },

    // Work on slots.
    /// A worker sends a part of a slot's output, with its number and the number of all parts.
    Output { job: JobId, attempt: u64, slot: Slot, part: (u32, u32), bytes: &'e Bytes },
    /// A worker can't complete its slots. That `is_proof` of a loss if all members have answered it.
    Incomplete { job: JobId, attempt: u64, missing: &'e [EdgeCoverage], is_proof: bool },
    /// Work fails on every worker.
    WorkFailed { job: JobId, attempt: u64, why: &'e str },

    // Shards.
    /// A host lacks the segments with this name.
    SegmentsLost { job: JobId, name: u64 },
    /// A coordinator says where the rows of a snapshot are.
    Lent { job: JobId, snapshot: u64, pin: &'e Bytes },
    /// A node still reads a snapshot that it has borrowed.
    Renewed { job: JobId, snapshot: u64 },
    /// A host asks for the runs that it is to scan.
    Borrowing { from: NodeId, job: JobId, wanted: Borrowing },
    /// A coordinator asks this node to send a committed batch.
    Carry { origin: Origin, job: JobId, order: &'e Bytes },
    /// The answer to such a request.
    Carried { job: JobId, ticket: u64, outcome: &'e Bytes },
    /// A coordinator leaves the read of events for a client of this node to this node.
    Referred { origin: Origin, job: JobId, referral: &'e Bytes },
    /// It takes that read back.
    Recalled(Origin),

    // Tasks and webhooks.
    /// The task of a stream's step has ended.
    TaskDone(JobId, TaskOutput),
    /// The checkpoint was read for a new follower of a view.
    Baseline(Follower, Option<Box<Baseline>>),
    /// The end of a stream was read for a request about its views.
    EndedViews { origin: Origin, job: JobId, end: Option<Box<Pinned>>, request: Box<ViewRequest> },
    /// Rows were read for the delivery with this number.
    DeliveryRows { job: JobId, delivery: u64, output: TaskOutput },
    /// A row was read that a client wants to have delivered again.
    RowAgain { origin: Origin, job: JobId, output: TaskOutput },
    /// An attempt to deliver a row has ended.
    Delivered { job: JobId, ticket: u64, result: Result<(), NotTaken> },
    /// The answer to a [read of blocks](crate::coordinator::InternalRequest::Read) with this ticket: its pieces, or why
    /// there are none.
    BlocksRead(u64, Result<Bytes, ClientError>),
    /// What has become of the [batch](crate::coordinator::InternalRequest::Send) with this ticket.
    BatchSent(u64, BatchOutcome),
}

/// What the router has to do next.
#[must_use]
pub enum Next {
    /// Nothing.
    Nothing,
    /// Send this entry to its owners.
    Replicate(Box<Entry>),
    /// Close the gaps of the meta slot here for some batches.
    Gather {
        /// The stream.
        job: JobId,
        /// The number that the outcome names.
        attempt: u64,
        /// The batches, by edge.
        needs: Vec<(Edge, Coverage)>,
    },
}

/// The answer to a request.
#[must_use]
pub enum Answer {
    /// The answer is known now, with its tail.
    Now(Box<ClientResponse>, Bytes),
    /// A task will answer.
    Later,
    /// It waits for steps of the stream, which may be possible now.
    AfterSteps,
    /// The request is handled again when a task has planned its text.
    Planning,
    /// The job's status, once this entry of the job log is durable.
    Record(Box<JobEntry>),
    /// The request is handled again after this change of the catalog.
    Catalog(Box<Change>),
}
