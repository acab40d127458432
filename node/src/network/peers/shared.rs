//! The state that all links of a node share, and the events that they report to the core.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use cortado_core::Input;
use cortado_protocol::peer::Hello;
use cortado_protocol::version::Terms;
use cortado_protocol::{LogId, NodeId, frame};
use cortado_session::lock;
use cortado_transport::{
    ConnectError, Endpoint, NetworkFaults, NodeTls, Refusal, RefusalLog, Side,
};
use quinn::{Connection, RecvStream, SendStream, VarInt};
use tokio::sync::{mpsc, watch};

use super::answers::Answers;

/// Largest frame that a listener sends: a greeting or an acknowledgement.
pub(super) const SMALL_FRAME_BYTES: usize = 4 << 10;
/// Time limit for the other side's greeting.
pub(super) const HELLO_TIMEOUT: Duration = Duration::from_secs(5);

/// Events on links. `conn` numbers the links that peers opened; numbers are not reused.
#[derive(Debug)]
pub(crate) enum PeerEvent {
    /// This node's link to the peer is up. Send from [`Hello::seq`] on, the number that the peer
    /// expects.
    LinkUp {
        /// The peer.
        peer: NodeId,
        /// Its greeting.
        hello: Hello,
        /// Its terms.
        terms: Terms,
    },
    /// A peer has opened its link. Answer with [`super::Peers::welcome`].
    Inbound {
        /// The link.
        conn: u64,
        /// Its greeting; the certificate proves `node`.
        hello: Hello,
        /// Its terms.
        terms: Terms,
    },
    /// Anything else, as the core takes it. A link's messages come in order, between its `Inbound` and its
    /// [`Input::InboundClosed`].
    Input(Input),
}

/// Settings of the links.
#[derive(Clone, Debug)]
pub(crate) struct PeersConfig {
    /// Address to listen on.
    pub(crate) bind: SocketAddr,
    /// Certificates; they name this node and its cluster.
    pub(crate) tls: NodeTls,
    /// The generation of this run of the node.
    pub(crate) boot: u64,
    /// The id of this node's log.
    pub(crate) log: LogId,
    /// This node's terms.
    pub(crate) terms: Terms,
    /// The faults of the network, if it can be disturbed.
    pub(crate) faults: Option<NetworkFaults>,
}

/// Returns the lowest unacknowledged number of the messages to a peer. Called before each `Hello`.
pub(crate) type Resume = Arc<dyn Fn(NodeId) -> u64 + Send + Sync>;

/// A peer's current link. Its task holds the lock from `Inbound` to `InboundClosed`. A newer
/// link closes the older one and waits for the lock.
#[derive(Clone, Default)]
pub(super) struct Seat {
    pub(super) taken: Arc<tokio::sync::Mutex<()>>,
    pub(super) link: Option<(Connection, Arc<Answers>)>,
}

/// An unused stream for this node's link, and its connection. The peer learns of a stream with its first byte.
pub(super) struct Channel {
    pub(super) connection: Connection,
    pub(super) stream: (SendStream, RecvStream),
}

impl Channel {
    /// Whether it is open, and leads to this address. At another one, a second process may have the peer's name.
    pub(super) fn leads_to(&self, address: SocketAddr) -> bool {
        let plain = |address: SocketAddr| (address.ip().to_canonical(), address.port());
        self.connection.close_reason().is_none()
            && plain(self.connection.remote_address()) == plain(address)
    }
}

/// State shared by the tasks of all links.
pub(super) struct Shared {
    pub(super) config: PeersConfig,
    pub(super) resume: Resume,
    pub(super) endpoint: Endpoint,
    pub(super) events: mpsc::Sender<PeerEvent>,
    pub(super) links: Mutex<HashMap<NodeId, Link>>,
    pub(super) inbound: Mutex<HashMap<u64, Arc<Answers>>>,
    pub(super) seats: Mutex<HashMap<NodeId, Seat>>,
    /// The channels on connections that peers have dialled, until this node's links take them.
    pub(super) offers: watch::Sender<HashMap<NodeId, Channel>>,
    pub(super) next_conn: AtomicU64,
    pub(super) dial_refusals: RefusalLog,
}

/// A link that is up.
pub(super) struct Link {
    pub(super) queue: mpsc::UnboundedSender<Bytes>,
    /// The next number the link can carry; see [`super::Peers::send`].
    pub(super) next: u64,
}

impl Shared {
    /// The frame of this node's greeting.
    pub(super) fn greeting(&self, seq: u64) -> Bytes {
        let PeersConfig { tls, boot, log, terms, .. } = &self.config;
        let cluster = tls.cluster().to_owned();
        let hello = Hello { cluster, node: tls.node(), boot: *boot, log: *log, seq };
        frame::encode(&hello, &frame::to_postcard(terms))
    }

    /// Checks a greeting, and reads the terms in its tail. `node` is the name in the certificate. The core
    /// decides whether the terms fit: a link to an incompatible member stays up, so that both sides can say why.
    pub(super) fn check(
        &self,
        (hello, tail): &(Hello, Bytes),
        node: NodeId,
    ) -> Result<Terms, Refusal> {
        if hello.cluster != self.config.tls.cluster() {
            return Err(Refusal::OtherCluster);
        }
        if hello.node != node {
            return Err(Refusal::OtherNode);
        }
        frame::first_of_postcard(tail).map_err(|_| Refusal::Misbehaved)
    }

    /// Returns when the peer has dialled from this address, and its connection has room for this node's link.
    pub(super) async fn offered(&self, peer: NodeId, address: SocketAddr) {
        let mut offers = self.offers.subscribe();
        // It can't fail: `self` has the sender.
        let _ = offers
            .wait_for(|offers| offers.get(&peer).is_some_and(|offer| offer.leads_to(address)))
            .await;
    }

    /// Takes the channel for which [`Shared::offered`] waits.
    pub(super) fn take_offer(&self, peer: NodeId, address: SocketAddr) -> Option<Channel> {
        let mut taken = None;
        self.offers.send_if_modified(|offers| {
            if offers.get(&peer).is_some_and(|offer| offer.leads_to(address)) {
                taken = offers.remove(&peer);
            }
            false
        });
        taken
    }

    /// The answers on the peer's link, if that uses this connection.
    pub(super) fn answers_on(&self, peer: NodeId, connection: &Connection) -> Option<Arc<Answers>> {
        let seats = lock(&self.seats);
        let (theirs, answers) = seats.get(&peer)?.link.as_ref()?;
        (theirs.stable_id() == connection.stable_id()).then(|| Arc::clone(answers))
    }

    /// Reports an event to the core; waits while the core is behind. Fails when the core has ended.
    pub(super) async fn report(&self, event: PeerEvent) -> Result<(), Stopped> {
        self.events.send(event).await.map_err(|_| Stopped)
    }
}

/// Closes a connection that is still open. A second close would hide the first one's reason from the other link.
pub(super) fn close(connection: &Connection, code: VarInt, reason: &str) {
    if connection.close_reason().is_none() {
        connection.close(code, reason.as_bytes());
    }
}

/// This node refuses a link.
pub(super) fn refused(refusal: Refusal) -> ConnectError {
    ConnectError::Refused { refusal, side: Side::Us }
}

/// Why a connection was lost.
pub(super) fn lost(connection: &Connection) -> ConnectError {
    let closed = ConnectError::Refused { refusal: Refusal::Closed, side: Side::Them };
    connection.close_reason().map_or(closed, ConnectError::from)
}

/// The core takes no more events.
#[derive(Debug)]
pub(super) struct Stopped;
