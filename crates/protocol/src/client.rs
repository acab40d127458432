//! Messages between clients and nodes. Each request is a bidirectional stream: one frame with a
//! [`ClientRequest`] and the client's version ([`request_tail`]), answered by one frame with a
//! [`ClientResponse`]. [`ClientRequest::Upload`]
//! turns its stream into an upload: frames of [`BatchHeader`](crate::job::BatchHeader) with the
//! payload as tail, answered in any order by frames of [`BatchReply`].

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::access::{AccessRequest, Token};
use crate::backup::{EntryRequest, Heritage};
use crate::catalog::{CatalogRequest, CatalogStatus, Fate, Listing, Verdict};
use crate::chaos;
use crate::event::Event;
use crate::job::{JobSpec, JobStatus, ListedJob};
use crate::kept::KeptResult;
use crate::part::BlockRequest;
use crate::stream::{StreamRequest, StreamResponse};
use crate::topology::Tolerance;
use crate::version::{Terms, request_tail};
use crate::{Coverage, JobId, NodeId, Rules, Slot, frame};

/// How long a client waits for an answer, beyond the wait that it asks for. Nodes give up earlier,
/// so that they can answer with the reason.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// A client's request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClientRequest {
    /// Asks for the members. Answered by [`ClientResponse::Cluster`].
    Cluster,
    /// Submits a job or a stream under some rules. Answered by [`ClientResponse::Status`] once it is durable.
    Submit(Rules, JobSpec),
    /// Asks for the specification of a job. Answered by [`ClientResponse::Spec`]. Only who may change a stream sees the
    /// secrets in its plan.
    Spec(JobId),
    /// Asks which batches of a table have arrived. Answered by [`ClientResponse::Coverage`].
    Coverage {
        /// The job.
        job: JobId,
        /// The table's index in the plan.
        table: u16,
        /// The first batch number of interest.
        from: u64,
    },
    /// Batches of this job follow on this stream.
    Upload(JobId),
    /// Declares the table's number of batches. Answered by [`ClientResponse::Status`] once it is
    /// durable.
    EndTable {
        /// The job.
        job: JobId,
        /// The table's index in the plan.
        table: u16,
        /// Its number of batches.
        batches: u64,
    },
    /// Asks for the state of a job. Answered by [`ClientResponse::Status`]: at once with `wait_ms`
    /// 0, otherwise when the job has ended, batches are missing or the time is over.
    Status {
        /// The job.
        job: JobId,
        /// Longest wait in milliseconds; nodes cap it at 5,000.
        wait_ms: u32,
    },
    /// Asks for the jobs that the live members know, in the order of their ids: fewer than
    /// [`crate::limits::JOBS_PER_ANSWER`] only if there are no more. Answered by [`ClientResponse::Jobs`].
    Jobs {
        /// Only jobs with a larger id.
        after: Option<JobId>,
    },
    /// Cancels a job. Answered by [`ClientResponse::Status`] once it is durable.
    Cancel(JobId),
    /// Asks for one chunk of the result. Answered by [`ClientResponse::Chunk`] with the bytes as
    /// tail.
    Result {
        /// The job.
        job: JobId,
        /// The chunk's number.
        chunk: u64,
    },
    /// Asks for rejected rows of a table. Answered by [`ClientResponse::Rejects`].
    Rejects {
        /// The job.
        job: JobId,
        /// The table's index in the plan.
        table: u16,
    },
    /// Asks which nodes own which slots. Answered by [`ClientResponse::Ring`].
    Ring,
    /// Moves all data off the node and makes it leave. Answered by [`ClientResponse::Accepted`].
    Drain(NodeId),
    /// Removes a dead node from the cluster for good.
    Forget(NodeId),
    /// Asks for events after a given one. Answered by [`ClientResponse::Log`]: at once if there are
    /// any, otherwise when something happens or the time is over.
    Log {
        /// The boot in the previous answer; 0 at first.
        boot: u64,
        /// Number of the last event that the client has; 0 for all events.
        after: u64,
        /// Longest wait in milliseconds; nodes cap it at 5,000.
        wait_ms: u32,
    },
    /// Disturbs this node's network or disk, or stops that. Answered by
    /// [`ClientResponse::Accepted`].
    Chaos(chaos::Order),
    /// Deletes a job that has ended, with its result. Answered by [`ClientResponse::Accepted`] once
    /// enough members have agreed that no node can bring it back. Refused for a stream, and for a load that a table has.
    Delete(JobId),
    /// A request about a stream. Answered by [`ClientResponse::Stream`], or as the request says.
    Stream(JobId, StreamRequest),
    /// A request about tokens and revocations.
    Access(AccessRequest),
    /// Like [`ClientRequest::Jobs`], but without the progress of the jobs, and so several times as fast. Answered by
    /// [`ClientResponse::JobStates`].
    JobStates {
        /// Only jobs with a larger id.
        after: Option<JobId>,
    },
    /// Asks for the rules of a job, or of a stream's newest schema set. Answered by
    /// [`ClientResponse::Rules`].
    Rules(JobId),
    /// Asks what the stages of a recent job have done. Answered by [`ClientResponse::Profile`].
    Profile(JobId),
    /// Reads or changes the catalog. Answered by [`ClientResponse::Accepted`], unless the request says otherwise.
    Catalog(CatalogRequest),
    /// Stores or reads blocks of tables.
    Blocks(BlockRequest),
    /// Stores the result of a statement that was no job. Answered by [`ClientResponse::Accepted`] once it is on W disks.
    Keep(Box<KeptResult>),
    /// Gives up a stream with all that it keeps, for `DROP STREAM`. A running one is cut off, which
    /// [`ClientResponse::Status`] answers; the next such request deletes it like [`ClientRequest::Delete`].
    DropStream(JobId),
    /// Reads entries for a backup, or stores them for a restore.
    Entries(EntryRequest),
    /// Submits a stream whose other entries are stored, under the name and the owner that its specification has.
    Restore(Rules, JobSpec, Box<Heritage>),
    /// Begins a session of SQL at the node. After [`ClientResponse::Accepted`], the stream carries its statements.
    Session,
    /// Raises the copies, or accepts that some are lost. Answered by [`ClientResponse::Accepted`].
    Copies(crate::copies::CopiesRequest),
    /// Asks what the members' clocks show. Answered by [`ClientResponse::Time`].
    Time,
}

impl ClientRequest {
    /// The request's frame, which also says which versions this program speaks.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        frame::encode(self, &request_tail())
    }

    /// The job that the request is about.
    #[must_use]
    pub fn job(&self) -> Option<JobId> {
        match self {
            Self::Submit(_, spec) | Self::Restore(_, spec, _) => Some(spec.job),
            Self::Spec(job)
            | Self::Rules(job)
            | Self::Profile(job)
            | Self::Coverage { job, .. }
            | Self::Upload(job)
            | Self::Cancel(job)
            | Self::Delete(job)
            | Self::DropStream(job)
            | Self::Stream(job, _)
            | Self::EndTable { job, .. }
            | Self::Status { job, .. }
            | Self::Result { job, .. }
            | Self::Rejects { job, .. } => Some(*job),
            Self::Cluster
            | Self::Session
            | Self::Jobs { .. }
            | Self::JobStates { .. }
            | Self::Ring
            | Self::Time
            | Self::Log { .. }
            | Self::Chaos(_)
            | Self::Forget(_)
            | Self::Copies(_)
            | Self::Keep(_)
            | Self::Catalog(_)
            | Self::Blocks(_)
            | Self::Entries(_)
            | Self::Access(_)
            | Self::Drain(_) => None,
        }
    }
}

/// A node's answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClientResponse {
    /// To [`ClientRequest::Cluster`]. The tail has the hashes of the certificates that open nothing.
    Cluster(Box<ClusterView>),
    /// The state of the job.
    Status(JobStatus),
    /// To [`ClientRequest::Spec`], with the rules that the job was submitted with.
    Spec(JobSpec, Rules),
    /// To [`ClientRequest::Coverage`]: the first [`crate::limits::BATCHES_PER_ANSWER`] batches from
    /// the requested number on.
    Coverage(TableCoverage),
    /// To [`ClientRequest::Jobs`].
    Jobs(Vec<JobStatus>),
    /// To [`ClientRequest::Result`]; the bytes are the frame's tail.
    Chunk,
    /// To [`ClientRequest::Rejects`].
    Rejects(Vec<Reject>),
    /// To [`ClientRequest::Ring`].
    Ring(RingView),
    /// The node will carry out the request.
    Accepted,
    /// The request failed; the state is unchanged.
    Error(ClientError),
    /// To [`ClientRequest::Log`].
    Log {
        /// The boot of the answering node: each boot numbers its events from the start.
        boot: u64,
        /// The events, oldest first.
        events: Vec<Event>,
    },
    /// To [`ClientRequest::Stream`]; rows are the frame's tail.
    Stream(StreamResponse),
    /// To [`AccessRequest::List`]: the tokens, without their hashes.
    Access(Vec<Token>),
    /// To [`ClientRequest::JobStates`] .
    JobStates(Vec<ListedJob>),
    /// To [`ClientRequest::Rules`].
    Rules(Rules),
    /// To [`ClientRequest::Profile`]: the stages in their order. Empty if the job's coordinator has not computed
    /// them, or does not remember them.
    Profile(Vec<StageProfile>),
    /// To [`CatalogRequest::Fate`].
    Fate(Fate),
    /// The catalog at one moment.
    Listing(Listing),
    /// What has become of a transaction, and a version of the catalog that includes it.
    Decided(Verdict, u64),
    /// To [`CatalogRequest::Notes`].
    Notes(crate::catalog::NotePage),
    /// To [`ClientRequest::Time`].
    Time(crate::time::ClusterTime),
    /// To [`CatalogRequest::Room`].
    Room(usize),
}

/// What one stage of a job has done.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StageProfile {
    /// The stage's name.
    pub name: String,
    /// Its number of tasks.
    pub tasks: u32,
    /// Rows or groups that it has made.
    pub rows: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Milliseconds from the start of its first task to the end of its last one.
    pub millis: u64,
}

/// The kind of an error, which decides exit codes and retries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ErrorKind {
    /// The user can fix it (exit code 2).
    BadInput,
    /// There is no such job, table or node (exit code 3).
    NotFound,
    /// Not possible now: too few replicas, a cluster that is still forming, an unreachable
    /// coordinator. The client asks again (exit code 5 if it gives up).
    Unavailable,
    /// The request contradicts what is recorded already (exit code 2).
    Conflict,
    /// The job failed or was cancelled (exit code 1).
    Ended,
    /// The client may not do that (exit code 2).
    Forbidden,
}

impl ClientResponse {
    /// An error of the given kind.
    pub fn error(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self::Error(ClientError::new(kind, message))
    }
}

/// An error for a client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct ClientError {
    /// Its kind.
    pub kind: ErrorKind,
    /// What happened and what to do, as a sentence.
    pub message: String,
}

/// A constructor for each kind.
macro_rules! constructors {
    ($($name:ident: $kind:ident),*) => {$(
        #[doc = concat!("An error of the kind [`ErrorKind::", stringify!($kind), "`].")]
        pub fn $name(message: impl Into<String>) -> Self {
            Self::new(ErrorKind::$kind, message)
        }
    )*};
}

impl ClientError {
    constructors!(
        bad_input: BadInput, not_found: NotFound, unavailable: Unavailable, conflict: Conflict, ended: Ended,
        forbidden: Forbidden
    );

    /// An error of the given kind.
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into() }
    }
}

/// A node's answer to a batch. Answers come in any order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatchReply {
    /// The table's index in the plan.
    pub table: u16,
    /// The batch's number.
    pub number: u64,
    /// The outcome.
    pub outcome: BatchOutcome,
}

/// The outcome of a batch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BatchOutcome {
    /// Every delta of the batch is fsynced on at least `copies` of `replicas` nodes.
    Durable {
        /// The smallest number of copies of any of its deltas.
        copies: u8,
        /// Copies aimed at.
        replicas: u8,
        /// Rejected rows of the batch.
        rejected: u32,
    },
    /// The batch may not be durable: send it again after a pause, to this or another node.
    Retry {
        /// The reason, as a sentence, for example `waiting for replicas: 1 of 2`.
        reason: String,
    },
    /// No node will ever accept the batch.
    Refused(ClientError),
    /// The stream takes no events for now, so this attempt has stored nothing. Send the batch again after a pause.
    Held {
        /// The reason, as a sentence.
        reason: String,
    },
}

impl BatchOutcome {
    /// Whether it is [`Self::Held`].
    #[must_use]
    pub const fn is_held(&self) -> bool {
        matches!(self, Self::Held { .. })
    }

    /// The outcome as one word.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Durable { .. } => "durable",
            Self::Retry { .. } | Self::Held { .. } => "retry",
            Self::Refused(_) => "refused",
        }
    }
}

/// The batches of a table that have arrived.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TableCoverage {
    /// Batches and their content hashes, in ascending order.
    pub batches: Vec<(u64, u64)>,
    /// Declared number of batches, once it is known.
    pub declared: Option<u64>,
    /// The number to ask for next; `None` if these are the last.
    pub next: Option<u64>,
    /// All batches of a publisher below this number have arrived, and are gone, because their time of
    /// retention is over.
    pub floor: u64,
}

impl TableCoverage {
    /// The numbers without the hashes.
    #[must_use]
    pub fn coverage(&self) -> Coverage {
        self.batches.iter().map(|(number, _)| *number).collect()
    }

    /// Whether the stream has dropped the publisher's generation. Its floor then says nothing about its batches.
    #[must_use]
    pub fn is_dropped(&self) -> bool {
        self.floor >= crate::limits::NUMBERS
    }
}

/// A rejected row, and the reason.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Reject {
    /// File below the dataset's directory.
    pub file: String,
    /// Line in the file, counted from 1.
    pub line: u64,
    /// The reason, for example `final_amount: not a decimal`.
    pub reason: String,
    /// The original row, cut at 1,000 bytes.
    pub row: String,
}

/// The members as one node sees them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterView {
    /// The name of the cluster.
    pub cluster: String,
    /// The node that answers.
    pub answered_by: NodeId,
    /// Copies aimed at (R).
    pub replicas: u8,
    /// Copies needed before an acknowledgement (W).
    pub min_copies: u8,
    /// Slots of a job.
    pub slots: u8,
    /// How many members the cluster must have seen before it accepts the first job.
    pub expected_nodes: u16,
    /// Whether the cluster has seen that many.
    pub formed: bool,
    /// Members, live and down, ordered by id.
    pub members: Vec<MemberView>,
    /// Elected supervisor and its term, once there is one.
    pub supervisor: Option<(NodeId, u64)>,
    /// Members that were revived too often and are left to the operator.
    pub crash_looping: Vec<NodeId>,
    /// Jobs that stay only because too many members are away.
    pub overdue: Option<Overdue>,
    /// The terms of the members that the node has heard.
    pub terms: BTreeMap<NodeId, Terms>,
    /// Where PostgreSQL clients reach the members that have such a port.
    pub pg_addrs: BTreeMap<NodeId, SocketAddr>,
    /// The catalog, once it is in force.
    pub catalog: Option<CatalogStatus>,
    /// The failures that the cluster can take.
    pub tolerance: Tolerance,
}

/// Jobs whose time to live is over, while too many members are away to decide about them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overdue {
    /// Their number, among the jobs that the answering node has records of.
    pub jobs: u32,
    /// The members that are away, without members that were never seen.
    pub away: Vec<NodeId>,
}

/// A member as one node sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberView {
    /// Its name.
    pub id: NodeId,
    /// Its state.
    pub state: MemberState,
    /// Its address for clients.
    pub client_addr: SocketAddr,
    /// Its address for HTTP, if others can reach it.
    pub http_addr: Option<SocketAddr>,
    /// Its generation, which grows with every start and every renewal.
    pub generation: u64,
    /// Number of jobs whose records it holds; only known for the answering node.
    pub jobs: Option<u32>,
    /// Why it is ill, as a sentence.
    pub reason: Option<String>,
    /// Whether it is only being refilled: it may have lost acknowledged data, and counts for no quorum yet.
    pub is_recovering: bool,
}

/// The state of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MemberState {
    /// It answers.
    Alive,
    /// It answers, but takes no new work and moves its records to other nodes.
    Draining,
    /// It does not answer.
    Down,
    /// It answers, but something is wrong with it: it gets no roles until it is well again.
    Ill,
}

impl MemberState {
    /// All states.
    pub const ALL: [Self; 4] = [Self::Alive, Self::Ill, Self::Draining, Self::Down];

    /// The state as one word.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Alive => "alive",
            Self::Draining => "draining",
            Self::Down => "down",
            Self::Ill => "ill",
        }
    }
}

/// The slot owners in the answering node's view, for jobs in general, and the moves in progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RingView {
    /// Number of the view, which grows with every change that the node saw.
    pub version: u64,
    /// The owners of each slot, first owner first.
    pub slots: Vec<(Slot, Vec<NodeId>)>,
    /// Number of entries still to move, by job and target.
    pub moves: Vec<(JobId, NodeId, u64)>,
}
