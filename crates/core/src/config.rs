//! Settings of a node. The shell passes them to the core at the start.

use std::net::SocketAddr;
use std::time::Duration;

use cortado_protocol::client::ClientError;
use cortado_protocol::stream::WebhookSeed;
use cortado_protocol::topology::{Copies, Zone};
use cortado_protocol::version::Terms;
use cortado_protocol::{LogId, NodeId};
use cortado_stream::{Destinations, Webhook};

use crate::memory::Budget;

/// Settings that do not change while a node runs.
#[derive(Clone, Debug)]
pub struct Config {
    /// This node.
    pub node: NodeId,
    /// The cluster's name.
    pub cluster: String,
    /// The generation of this run: larger than that of any earlier run on this disk.
    pub boot: u64,
    /// The id of this node's log.
    pub log: LogId,
    /// Version and revision of the program, for people.
    pub program: String,
    /// The R that the operator wants. The member map says which one is in force.
    pub replicas: u8,
    /// The same of W.
    pub min_copies: u8,
    /// The members with which the cluster has begun, if they were too few for these copies.
    pub first_nodes: Option<u16>,
    /// The nodes that may fail together with this one.
    pub zone: Option<Zone>,
    /// Where PostgreSQL clients reach this node.
    pub pg_addr: Option<SocketAddr>,
    /// Slots of new jobs.
    pub slots: u8,
    /// Members that must have joined before the first job is accepted.
    pub expected_nodes: u16,
    /// Jobs that run at once; others wait.
    pub max_running_jobs: u32,
    /// Time without a batch after which an upload loses its place in the queue.
    pub upload_idle: Duration,
    /// A member that is away for less than this time is expected back with its copies. While W other
    /// copies are left, no new ones are made. After this time the member goes out.
    pub rereplicate_after: Duration,
    /// Memory that jobs may take at this node.
    pub memory: Budget,
    /// How long a job is kept after its last sign of life.
    pub job_ttl: Duration,
    /// What the operator allows streams.
    pub streams: StreamLimits,
    /// A planted fault that the simulator has to find. The daemon can't set it.
    pub planted: Option<PlantedBug>,
}

/// The operator's limits of streams.
#[derive(Clone, Debug, Default)]
pub struct StreamLimits {
    /// Bytes of events that a stream may keep, as they were sent. Beyond it, the stream takes no more.
    pub quota: Option<u64>,
    /// Where webhooks may go.
    pub webhooks: Destinations,
    /// Random bytes of this process, from which it makes the seeds of streams.
    pub entropy: WebhookSeed,
}

impl StreamLimits {
    /// Checks where a webhook goes. `is_admins` says whether its stream is an admin's.
    pub fn check_webhook(&self, webhook: &Webhook, is_admins: bool) -> Result<(), ClientError> {
        let (host, port) = webhook.host_and_port();
        self.webhooks.check_unresolved(host, port, is_admins).map_err(|why| {
            let message = format!("the webhook of '{}': {why}", webhook.output);
            ClientError::forbidden(message)
        })
    }
}

impl Config {
    /// The copies that the operator wants.
    #[must_use]
    pub const fn wanted_copies(&self) -> Copies {
        Copies { replicas: self.replicas, min_copies: self.min_copies }
    }

    /// The copies with which the cluster has begun. They hold until the member map names others.
    #[must_use]
    pub fn first_copies(&self) -> Copies {
        self.wanted_copies().among(self.first_nodes.map_or(usize::MAX, usize::from))
    }

    /// What this node tells its peers.
    #[must_use]
    pub fn terms(&self) -> Terms {
        Terms { program: self.program.clone(), copies: self.first_copies() }
    }
}

/// Planted faults: each breaks one promise on purpose, and the simulator has to find it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlantedBug {
    /// Send `Stored` before the entry is synced.
    AcknowledgeBeforeFsync,
    /// Index an entry again that is already held.
    SkipDuplicateCheck,
    /// Offer nothing to new owners.
    ForgetHandoff,
    /// Fold a slot that lacks batches.
    FinishWithGap,
    /// Answer that a job is cancelled, but do not record it.
    DropCancel,
    /// Count acknowledgements that a node sent before it lost its disk.
    CountLostCopies,
    /// Number messages from zero after every start, with the same boot as before.
    ReuseNumbers,
    /// Add up in floating-point numbers.
    FloatSums,
    /// Drop a job without the agreement of other members.
    ExpireAlone,
    /// Publish a window of a stream once, whatever comes later.
    DropLate,
    /// Keep windows as they were published, although an earlier event contradicts events in them.
    IgnoreTouches,
    /// Leave a piece out of the input of a task.
    LosePiece,
    /// Give a task one of its pieces twice.
    RepeatPiece,
    /// Keep a displaced event in the views.
    IgnoreDisplaced,
    /// Answer a query without asking the members which batches they hold.
    SkipBarrier,
    /// Take a member for refilled after some time.
    RefillByTime,
    /// Send no tombstones in refills and drains.
    KeepTombstonesBack,
    /// Count a peer whose disk has gone backwards.
    TrustOldCopy,
    /// List the tables without asking the catalog's leader.
    StaleRead,
    /// Let the loads of a table expire like other jobs.
    CollectListed,
    /// Let a session share a read of the catalog that began before its statement.
    JoinEarlierRound,
    /// Let members go out before the others have made their copies anew.
    EarlyOut,
    /// Read a stream's batches without comparing the members' copies.
    TrustOwnCopy,
}

impl PlantedBug {
    /// All planted faults.
    pub const ALL: [Self; 23] = [
        Self::AcknowledgeBeforeFsync,
        Self::SkipDuplicateCheck,
        Self::ForgetHandoff,
        Self::FinishWithGap,
        Self::DropCancel,
        Self::CountLostCopies,
        Self::ReuseNumbers,
        Self::FloatSums,
        Self::ExpireAlone,
        Self::DropLate,
        Self::IgnoreTouches,
        Self::LosePiece,
        Self::RepeatPiece,
        Self::IgnoreDisplaced,
        Self::SkipBarrier,
        Self::RefillByTime,
        Self::KeepTombstonesBack,
        Self::TrustOldCopy,
        Self::StaleRead,
        Self::CollectListed,
        Self::JoinEarlierRound,
        Self::EarlyOut,
        Self::TrustOwnCopy,
    ];
}
