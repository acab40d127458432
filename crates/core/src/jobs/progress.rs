//! The progress of a job, as its coordinator sees it and clients receive it.

use std::time::Duration;

use cortado_engine::stages::Stage;
use cortado_protocol::peer::{EdgeCoverage, NotStored};
use cortado_protocol::{JobId, NodeId};

/// The coordinator's current step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Batches and ends arrive.
    Collect,
    /// This number of a load's slots is not known to be on W nodes.
    Copies { left: u32 },
    /// Nodes compute these stages. One of them may wait for a load.
    Stages(Vec<StageProgress>, Option<MissingLoad>),
    /// The result is being computed.
    Compute,
    /// This number of result chunks is on the way to the replicas.
    Write { left: u32 },
    /// The manifest is on its way to the replicas.
    Close,
    /// Nothing is left to do.
    Ended,
}

/// Batches of a stored table that a query needs, and that no live node has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MissingLoad {
    pub(crate) table: String,
    pub(crate) load: JobId,
    pub(crate) batches: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StageProgress {
    pub(crate) stage: Stage,
    /// Its partitions that are done, and all of them.
    pub(crate) done: u32,
    pub(crate) total: u32,
    /// Rows and groups that they have made for later stages.
    pub(crate) rows: u64,
    /// The nodes that compute it now.
    pub(crate) workers: Vec<NodeId>,
}

/// How far a job is at one moment.
#[derive(Clone, Debug)]
pub(crate) struct Progress {
    /// Place in the queue: 0 runs.
    pub(crate) place: Option<u32>,
    /// Time since the client last sent something, if the job waits for it.
    pub(crate) silent_for: Option<Duration>,
    /// The batches that the client has to send again.
    pub(crate) missing: Vec<EdgeCoverage>,
    /// A node that takes no batches, and what it lacks.
    pub(crate) lack: Option<(NodeId, NotStored)>,
    pub(crate) step: Step,
}

/// The progress of a job, if this node coordinates it.
pub(crate) type ProgressOf<'a> = &'a dyn Fn(JobId) -> Option<Progress>;
