//! The actions that the core requests from the shell.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::access::Access;
use cortado_protocol::client::{BatchReply, ClientResponse};
use cortado_protocol::stream::WebhookSeed;
use cortado_protocol::{JobId, NodeId};
use cortado_stream::Webhook;

use crate::jobs::task::Task;
use crate::storage::record::Group;
use crate::streams::purge::Purged;

/// An action that the core requests. The shell carries effects out in order; their results arrive
/// later, as inputs.
#[derive(Debug)]
pub enum Effect {
    /// Write this frame on the link to the peer.
    Send(NodeId, Bytes),
    /// Answer the inbound hello of this connection: this number is expected next.
    Welcome(u64, u64),
    /// Acknowledge to the peer on this connection that all messages below this number are handled.
    Ack(u64, u64),
    /// Append to the log and answer [`crate::Input::Appended`] after the fsync.
    Append {
        /// The answer repeats it.
        ticket: u64,
        /// The group of records with which it is dropped.
        group: Group,
        /// Whether it may use the disk's reserve: everything but batches.
        reserved: bool,
        /// The record.
        bytes: Bytes,
        /// Length of its head, which [`crate::Core::restore`] needs at the next start.
        head: usize,
    },
    /// The log may drop the group's records.
    Forget(Group),
    /// The log may delete this segment: the core uses the copies of its records.
    Release(u32),
    /// Write this file and sync it, then answer [`crate::Input::Saved`]. A newer one for the same file takes
    /// the place of one that waits.
    Save {
        /// The answer repeats it.
        ticket: u64,
        /// Which file.
        file: StateFile,
        /// So many bytes of its content stay before the new ones. It is 0, except for a file of the catalog whose last
        /// write has ended.
        offset: usize,
        /// The rest of its content.
        bytes: Bytes,
    },
    /// Send a row to a webhook, and answer [`crate::Input::Delivered`].
    Deliver {
        /// The answer repeats it.
        ticket: u64,
        /// The stream.
        job: JobId,
        /// The webhook.
        target: Target,
        /// Idempotency key: the same for each attempt at this row.
        key: String,
        /// The row, a JSON object.
        body: String,
        /// The time of the attempt, by the cluster's clocks if this node's is wrong.
        unix_ms: u64,
    },
    /// Run this task and answer [`crate::Input::TaskDone`].
    Run(u64, Box<Task>),
    /// Answer a client; the tail belongs to it.
    Reply(u64, Box<ClientResponse>, Bytes),
    /// Answer a batch.
    BatchReply(u64, BatchReply),
    /// Other nodes have everything that this node held: it may leave.
    Drained,
    /// This node takes no new roles from now on: announce that to the members.
    Draining,
    /// These nodes are no members any more, each up to a generation, and these certificates are
    /// refused.
    Departed {
        /// Members.
        members: Vec<(NodeId, u64)>,
        /// Hashes of certificates.
        barred: Vec<u64>,
    },
    /// Tokens and revocations have changed; this is the whole list.
    Access(Access),
    /// Announce which members this node can't reach over data links, and whether it is ill itself
    /// because it can't reach most of them.
    Unreached {
        /// The members that it can't reach.
        nodes: Vec<NodeId>,
        /// Whether this node is the one that is cut off.
        cut_off: bool,
    },
    /// Remove from the disk the records that a vacuum has made needless. Answered by
    /// [`crate::Input::Purged`], unless that can't be done now.
    Purge {
        /// Names the answer.
        ticket: u64,
        /// The records that go.
        records: Box<Purged>,
    },
}

/// A webhook of a stream.
#[derive(Clone, Debug)]
pub struct Target {
    /// The webhook.
    pub webhook: Arc<Webhook>,
    /// The seeds of its stream.
    pub seeds: Vec<WebhookSeed>,
    /// Whether an admin has started the stream.
    pub is_admins: bool,
}

/// Why a webhook has not taken a row.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NotTaken {
    /// What happened, as a sentence without the webhook's secrets.
    pub why: String,
    /// How long the receiver wants no requests (`Retry-After`).
    pub pause: Option<Duration>,
    /// Whether the receiver wants no more requests at all (410 Gone).
    pub is_gone: bool,
}

impl From<String> for NotTaken {
    fn from(why: String) -> Self {
        Self { why, ..Self::default() }
    }
}

/// A file beside the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum StateFile {
    /// One part of the jobs that are forgotten for good, with the proofs.
    Tombstones(u8),
    /// What this node agreed to, and for how long jobs have shown no sign of life.
    Expiry,
    /// This node's replica of the catalog. It is written before the peers, so that no crash leaves an old voter id in use.
    Catalog,
    /// The same again, at a node without peers.
    CatalogCopy,
    /// Which log each member had, and which members are recovering. It is written before the roster, so that no crash
    /// leaves a member forgotten and nobody recovering.
    Peers,
    /// The roster.
    Members,
    /// What this node promised about the windows of streams, and which windows are retired.
    Retention,
    /// Tokens and revocations.
    Access,
    /// What earlier processes of this node died of, until it is in the jobs' logs. At the start the
    /// shell adds the end of the last process.
    Crashes,
    /// How far the disks of this node and of its peers have come.
    Marks,
    /// Which members count, and their zones.
    Map,
}

impl StateFile {
    /// Number of files with tombstones.
    const PARTS: u8 = 64;

    /// All of them.
    pub fn all() -> impl Iterator<Item = Self> {
        let single = [
            Self::Expiry,
            Self::Members,
            Self::Peers,
            Self::Retention,
            Self::Access,
            Self::Crashes,
            Self::Marks,
            Self::Map,
            Self::Catalog,
            Self::CatalogCopy,
        ];
        (0..Self::PARTS).map(Self::Tombstones).chain(single)
    }

    /// The file with a job's tombstone. Jobs of the same four seconds share one, since they often expire
    /// together.
    #[must_use]
    pub fn of_tombstone(job: JobId) -> Self {
        Self::Tombstones((job.unix_ms() / 4_096 % u64::from(Self::PARTS)) as u8)
    }

    /// Whether it grows with the number of jobs.
    pub(crate) fn is_large(self) -> bool {
        matches!(self, Self::Tombstones(_) | Self::Expiry)
    }

    /// Its name in the data folder.
    #[must_use]
    pub fn name(self) -> String {
        let name = match self {
            Self::Tombstones(part) => return format!("tombstones-{part}"),
            Self::Expiry => "expiry",
            Self::Members => "members",
            Self::Peers => "logs-of-peers",
            Self::Retention => "retention",
            Self::Access => "access",
            Self::Crashes => "crashes",
            Self::Marks => "marks",
            Self::Map => "member-map",
            Self::Catalog => "catalog",
            Self::CatalogCopy => "catalog-copy",
        };
        name.to_owned()
    }
}
