//! Configuration, commands and errors of the detector's thread.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use cortado_membership::{Counters, Identity, KnownPeer, Membership, Profile};
use cortado_transport::{EndpointError, NetworkFaults, NodeTls, Refusal};
use tokio::sync::oneshot;

use crate::telemetry::history::History;

/// Numbers of refused connections, by kind, and of faulty datagrams, since the start.
pub(crate) type Refused = (Vec<(Refusal, u64)>, Counters);

/// Settings of the detector.
#[derive(Clone, Debug)]
pub(crate) struct GossipConfig {
    /// Address to listen on.
    pub(crate) bind: SocketAddr,
    /// Certificates; they name this node and its cluster.
    pub(crate) tls: NodeTls,
    /// Timing of the detector.
    pub(crate) profile: Profile,
    /// What this node announces about itself. Its generation must be on disk already. A gossip port
    /// of 0 stands for the port that was bound.
    pub(crate) me: Identity,
    /// Whether the address in `me` follows the host's own name.
    pub(crate) follow_own_name: bool,
    /// Addresses of other nodes, `host:port`. Names are looked up repeatedly.
    pub(crate) seeds: Vec<String>,
    /// What the last call of [`Memory::known`] saved.
    pub(crate) known: Vec<KnownPeer>,
    /// Seed of the detector's random choices; let it differ between nodes and starts.
    pub(crate) seed: u64,
    /// Records the events.
    pub(crate) history: History,
    /// The faults of the network, if it can be disturbed.
    pub(crate) faults: Option<NetworkFaults>,
}

/// Saves what the detector needs after a restart. `persist` runs on a blocking thread, `known` on
/// the detector's thread.
pub(crate) trait Memory: Send + Sync + 'static {
    /// Writes and syncs the generation; may block. The detector uses the generation only after this
    /// returns.
    ///
    /// # Errors
    /// If the generation is not on disk. The detector then stops.
    fn persist(&self, generation: u64) -> io::Result<()>;

    /// Writes the nodes seen so far. Without them, the node needs longer to find the others.
    fn known(&self, peers: Vec<KnownPeer>);
}

/// Why the detector ended.
#[derive(Debug, thiserror::Error)]
pub(crate) enum GossipError {
    /// It could not start.
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
    /// The system gave no thread or timer.
    #[error("the membership thread can't run: {0}")]
    Thread(io::Error),
    /// The generation could not be persisted.
    #[error("the membership generation could not be written: {0}")]
    Persist(io::Error),
    /// The thread failed. The process should end, because the node would not notice any change of
    /// the membership.
    #[error("the membership thread failed")]
    Failed,
}

/// A change of the membership at a time.
type Change = Box<dyn FnOnce(&mut Membership, Duration) + Send>;

pub(super) enum Command {
    Change(Change),
    Leave(oneshot::Sender<()>),
    Stop,
}
