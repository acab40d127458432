//! The progress of a job, as its coordinator sees it and clients receive it.

use std::time::Duration;

use cortado_protocol::peer::{EdgeCoverage, NotStored};
use cortado_protocol::{JobId, NodeId};

/// The coordinator's current step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Batches and ends arrive.
    Collect,
    /// Slots fold, or look rows up.
    Slots { folds: bool, done: u32, total: u32, workers: Vec<NodeId> },
    /// The result is being computed.
    Compute,
    /// This number of result chunks is on the way to the replicas.
    Write { left: u32 },
    /// The manifest is on its way to the replicas.
    Close,
    /// Nothing is left to do.
    Ended,
}

/// See the module's description.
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
