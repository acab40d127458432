//! Connections that carry membership datagrams; the driver's loop owns them. A link uses any live
//! connection to the node, whichever side dialled it. A node dials when it has a datagram to send.
//!
//! Connections have no keep-alives, so one to a process that has ended looks alive. A connection is not used while
//! it owes an answer, or after its node has got a new generation, until a packet arrives on it.

use std::collections::{HashMap, VecDeque};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use bytes::Bytes;
use cortado_protocol::NodeId;
use cortado_transport::{
    ConnectError, DATAGRAM_BUFFER_BYTES, Endpoint, Handshake, Identity, Refusal, RefusalLog,
    peer_node,
};
use quinn::{Connection, SendDatagramError};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

/// Datagrams that wait for a handshake. Beyond this number the oldest is dropped.
const WAITING: usize = 8;
/// Connections kept per node. Two nodes that dial each other at once keep both connections.
const PER_NODE: usize = 4;
/// Queue of arrived datagrams and new connections.
const ARRIVALS: usize = 1024;

/// QUIC acknowledges each datagram. After this time without any packet, a connection is not used.
const ANSWER_WITHIN: Duration = Duration::from_millis(1500);
/// A connection that is younger than this may have brought the news of its node's generation.
const FRESH_FOR: Duration = Duration::from_secs(1);

/// A connection, and whether it answers.
struct Watched {
    connection: Connection,
    made_at: Instant,
    /// The number of packets that had arrived when an answer became due, and the time by which it must be here.
    awaited: Option<(u64, Instant)>,
}

impl Watched {
    fn received(&self) -> u64 {
        self.connection.stats().udp_rx.datagrams
    }

    /// The time by which a packet has to arrive, if one is awaited.
    fn deadline(&self) -> Option<Instant> {
        self.awaited.filter(|(before, _)| *before == self.received()).map(|(_, deadline)| deadline)
    }

    fn answers(&self, now: Instant) -> bool {
        self.deadline().is_none_or(|deadline| now < deadline)
    }

    fn await_answer(&mut self, by: Instant) {
        self.awaited =
            Some((self.received(), self.deadline().map_or(by, |earlier| earlier.min(by))));
    }

    fn is_open(&self) -> bool {
        self.connection.close_reason().is_none()
    }
}

/// An event on a connection.
pub(super) enum Arrival {
    /// A datagram, and its sender according to the certificate.
    Datagram(NodeId, Bytes),
    /// The other side has opened a connection.
    Accepted(NodeId, Connection),
    /// A dial of this node has ended.
    Dialled(SocketAddr, Result<(NodeId, Connection), ConnectError>),
}

/// All connections of the detector, and their tasks.
pub(super) struct Links {
    endpoint: Endpoint,
    cluster: String,
    alive: HashMap<NodeId, Vec<Watched>>,
    dialling: HashMap<SocketAddr, VecDeque<Bytes>>,
    /// The node that answered at each dialled address.
    at: HashMap<SocketAddr, NodeId>,
    tasks: JoinSet<()>,
    arrivals: mpsc::Sender<Arrival>,
    failures: RefusalLog,
}

impl Links {
    pub(super) fn new(endpoint: Endpoint, cluster: &str) -> (Self, mpsc::Receiver<Arrival>) {
        let (arrivals, arriving) = mpsc::channel(ARRIVALS);
        let links = Self {
            endpoint,
            cluster: cluster.to_owned(),
            alive: HashMap::new(),
            dialling: HashMap::new(),
            at: HashMap::new(),
            tasks: JoinSet::new(),
            arrivals,
            failures: RefusalLog::new("gossip, dialling"),
        };
        (links, arriving)
    }

    /// Sends a datagram once, to the node if it is given, else to the node at the address.
    pub(super) fn send(&mut self, to: SocketAddr, node: Option<NodeId>, data: Bytes) {
        let connection =
            match node {
                Some(node) => self.newest(node, |_| true),
                // Only a seed's address is known. Another node may use that address by now.
                None => self.at.get(&to).copied().and_then(|node| {
                    self.newest(node, |connection| connection.remote_address() == to)
                }),
            };
        if let Some(connection) = connection {
            match connection.send_datagram(data) {
                Ok(()) => {}
                Err(SendDatagramError::ConnectionLost(_)) => {}
                Err(error) => tracing::warn!(%to, %error, "membership datagram not sent"),
            }
            return;
        }
        if let Some(waiting) = self.dialling.get_mut(&to) {
            if waiting.len() == WAITING {
                waiting.pop_front();
            }
            waiting.push_back(data);
            return;
        }
        self.dialling.insert(to, VecDeque::from([data]));
        let (endpoint, arrivals) = (self.endpoint.clone(), self.arrivals.clone());
        let cluster = self.cluster.clone();
        self.tasks.spawn(async move {
            let dialled = endpoint.dial(to, node).await.and_then(|connection| {
                let node = peer_node(&connection, &cluster)
                    .map_err(|error| ConnectError::Other(error.to_string()))?;
                Ok((node, connection))
            });
            // The receiver is gone when the node stops.
            let _ = arrivals.send(Arrival::Dialled(to, dialled)).await;
        });
    }

    /// The newest connection to the node that answers, for a datagram. A restarted node has just dialled this one;
    /// older connections have not noticed yet that they are dead.
    fn newest(&mut self, node: NodeId, fits: impl Fn(&Connection) -> bool) -> Option<&Connection> {
        let connections = self.alive.get_mut(&node)?;
        connections.retain(Watched::is_open);
        let now = Instant::now();
        let newest = connections
            .iter_mut()
            .rev()
            .find(|link| fits(&link.connection) && link.answers(now))?;
        newest.await_answer(now + ANSWER_WITHIN);
        Some(&newest.connection)
    }

    /// The node has a new generation, so its earlier process may have ended.
    pub(super) fn doubt(&mut self, node: NodeId) {
        let (now, connections) = (Instant::now(), self.alive.get_mut(&node).into_iter().flatten());
        connections
            .filter(|link| now >= link.made_at + FRESH_FOR)
            .for_each(|link| link.await_answer(now));
    }

    /// Completes a handshake that another node began.
    pub(super) fn accept(&mut self, handshake: Handshake) {
        let arrivals = self.arrivals.clone();
        self.tasks.spawn(async move {
            // A failed handshake was counted and logged already.
            let Ok((connection, identity)) = handshake.complete().await else { return };
            if let Identity::Node { node, .. } = identity {
                let _ = arrivals.send(Arrival::Accepted(node, connection)).await;
            }
        });
    }

    /// Adds a connection and reads its datagrams.
    pub(super) fn add(&mut self, node: NodeId, connection: Connection) {
        let connections = self.alive.entry(node).or_default();
        connections.retain(Watched::is_open);
        if connections.len() == PER_NODE {
            connections.remove(0).connection.close(0u32.into(), b"too many");
        }
        connections.push(Watched {
            connection: connection.clone(),
            made_at: Instant::now(),
            awaited: None,
        });
        let arrivals = self.arrivals.clone();
        let (register, watched) = (self.endpoint.register().clone(), connection.clone());
        let reading = async move {
            while let Ok(data) = connection.read_datagram().await {
                // If the queue is full, the datagram is dropped.
                if let Err(mpsc::error::TrySendError::Closed(_)) =
                    arrivals.try_send(Arrival::Datagram(node, data))
                {
                    return;
                }
            }
        };
        self.tasks.spawn(async move {
            tokio::select! {
                () = reading => {}
                _ = register.close_once_barred(&watched) => {}
            }
        });
    }

    /// Handles the end of a dial: sends the waiting datagrams, or drops them.
    pub(super) fn dialled(
        &mut self,
        to: SocketAddr,
        dialled: Result<(NodeId, Connection), ConnectError>,
    ) {
        let waiting = self.dialling.remove(&to).unwrap_or_default();
        match dialled {
            Ok((node, connection)) => {
                for data in waiting {
                    // A datagram may be lost.
                    let _ = connection.send_datagram(data);
                }
                self.at.insert(to, node);
                self.add(node, connection);
            }
            Err(error) => {
                self.at.remove(&to);
                let kind = error.refusal().unwrap_or(Refusal::Closed);
                self.failures.note(kind, to, &error);
            }
        }
    }

    /// Removes tasks that have ended.
    pub(super) fn reap(&mut self) {
        while let Some(ended) = self.tasks.try_join_next() {
            if let Err(error) = ended {
                tracing::error!(%error, "membership task failed");
            }
        }
    }

    /// Whether connections still have datagrams to send.
    pub(super) fn busy(&self) -> bool {
        let now = Instant::now();
        self.alive.values().flatten().any(|link| {
            link.is_open()
                && link.answers(now)
                && link.connection.datagram_send_buffer_space() < DATAGRAM_BUFFER_BYTES
        })
    }

    /// Closes all connections.
    pub(super) async fn close(mut self) {
        self.tasks.shutdown().await;
        self.endpoint.close();
        self.endpoint.wait_idle().await;
    }
}
