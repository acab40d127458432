//! The trait of revivers. The supervisor calls it.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use cortado_membership::Evidence;
use cortado_protocol::NodeId;
use futures_util::future::BoxFuture;
use tokio::sync::mpsc;

/// Queue of ended nodes that were not handled yet.
pub(super) const ENDS: usize = 64;

/// Why a node was not started.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReviveError {
    /// It must stay down.
    #[error("it was stopped on purpose")]
    Retired,
    /// Only a node on its machine can start it.
    #[error("{0} has no folder here")]
    NoFolder(NodeId),
    /// This node's engine does not have it.
    #[error("no container of this cluster is labelled cortado.node={0}")]
    NoContainer(NodeId),
    /// The operator has to choose among these ids.
    #[error("several containers are labelled cortado.node={0}; remove all but one of {ids}", ids = .1.join(", "))]
    SeveralContainers(NodeId, Vec<String>),
    /// The container with this id still runs.
    #[error("container {0} does not end, not even by SIGKILL")]
    StillRunning(String),
    /// The engine may still carry the request out.
    #[error("the container engine has not answered within {} s", .0.as_secs())]
    EngineHangs(Duration),
    /// The engine can't be reached, or has refused.
    #[error("the container engine: {0}")]
    Engine(Box<bollard::errors::Error>),
    /// The service that has the engine's socket gives this reason.
    #[error("{0}")]
    Refused(String),
    /// That service can't be reached at this socket, or is silent. It may still carry the request out.
    #[error("`cortado-node reviver` does not answer at {path}: {1}; start that service", path = .0.display())]
    NoService(PathBuf, io::Error),
    /// The system has refused, or the engine's socket or answer is of no use.
    #[error(transparent)]
    System(#[from] io::Error),
}

impl From<bollard::errors::Error> for ReviveError {
    fn from(error: bollard::errors::Error) -> Self {
        Self::Engine(Box::new(error))
    }
}

/// The means to inspect and start nodes.
///
/// Starting a node that runs does nothing, and two supervisors may start a node at once. A node
/// that was stopped on purpose is never started. A reviver touches only nodes of this cluster.
pub(crate) trait Reviver: Send + Sync + 'static {
    /// Its name in the configuration and in events.
    fn name(&self) -> &'static str;

    /// Finds out a node's health on its machine, without the cluster's network.
    fn inspect(&self, node: NodeId) -> BoxFuture<'_, Evidence>;

    /// Starts a node that has ended. With `kill`, it first ends one that runs.
    fn revive(&self, node: NodeId, kill: bool) -> BoxFuture<'_, Result<(), ReviveError>>;

    /// Notes that this node ends on purpose and must not be started.
    fn retire(&self, _me: NodeId) {}

    /// Nodes that end from now on, reported sooner than by the failure detector. These are hints:
    /// some may be missing or wrong.
    fn ends(self: Arc<Self>) -> mpsc::Receiver<NodeId>;
}
