//! One connection per node, opened when needed and kept until it fails.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use cortado_protocol::frame::Channel;
use cortado_protocol::{NodeId, limits};
use cortado_sdk::NoAnswer;
use cortado_session::lock;
use cortado_transport::Duplex;
use cortado_transport::{
    ClientTls, ConnectError, Endpoint, FrameReader, FrameWriter, fingerprint, peer_certificate,
};
use futures_util::future::BoxFuture;
use quinn::Connection;

use super::race::prefer_own;

/// Longest wait until the ends of connections are sent.
const GOODBYE: Duration = Duration::from_millis(20);

/// Why a connection has failed, as a cause of silence.
fn no_answer(error: ConnectError) -> NoAnswer {
    match error.refusal() {
        Some(refusal) if refusal.may_pass() => NoAnswer::silence(error),
        Some(_) => NoAnswer::refusal(error),
        None => NoAnswer::new(error),
    }
}

/// The connections and their sockets: one socket per kind of address, since loopback addresses,
/// IPv4 and IPv6 need different ones.
pub(super) struct Connections {
    tls: ClientTls,
    open: Mutex<Open>,
}

#[derive(Default)]
struct Open {
    endpoints: HashMap<(bool, bool), Endpoint>,
    /// By the address under which callers know the node.
    connections: HashMap<SocketAddr, Connection>,
    /// What the [lasting](Lasting) streams to each node share.
    lasting: HashMap<SocketAddr, Weak<()>>,
    /// By published address.
    own: HashMap<SocketAddr, OwnAddress>,
}

/// The address that a node with a published one advertises itself.
#[derive(Clone, Copy, PartialEq, Eq)]
struct OwnAddress {
    node: NodeId,
    addr: SocketAddr,
    /// Whether the present connection was chosen with this address in mind.
    is_tried: bool,
}

/// The stream of a session. Its connection is not closed when another request gets no answer in time, since a transaction
/// would end with it.
pub(crate) struct Lasting {
    pub(super) duplex: Duplex,
    _mark: Arc<()>,
}

impl Channel for Lasting {
    fn send(&mut self, piece: Bytes) -> BoxFuture<'_, bool> {
        self.duplex.send(piece)
    }

    fn receive(&mut self) -> BoxFuture<'_, Option<Bytes>> {
        self.duplex.receive()
    }
}

impl Connections {
    pub(super) fn new(tls: ClientTls) -> Self {
        Self { tls, open: Mutex::default() }
    }

    /// Notes that the node at a published address has another address of its own.
    pub(super) fn learn(&self, published: SocketAddr, node: NodeId, addr: SocketAddr) {
        let own = &mut lock(&self.open).own;
        if own.get(&published).is_none_or(|known| (known.node, known.addr) != (node, addr)) {
            own.insert(published, OwnAddress { node, addr, is_tried: false });
        }
    }

    /// The connection to the node at `addr`; dials if none is alive. It may lead to the node's own address.
    pub(super) async fn get(&self, addr: SocketAddr) -> Result<Connection, NoAnswer> {
        let (alive, own) = {
            let open = lock(&self.open);
            let alive = open.connections.get(&addr).filter(|known| known.close_reason().is_none());
            (alive.cloned(), open.own.get(&addr).copied())
        };
        let connection = match (alive, own) {
            (Some(alive), None | Some(OwnAddress { is_tried: true, .. })) => return Ok(alive),
            (None, None) => self.dial(addr, None).await?,
            (alive, Some(own)) => {
                let published = async {
                    match alive {
                        Some(alive) => Ok(alive),
                        None => self.dial(addr, None).await,
                    }
                };
                // In the client's network, that address may belong to another node, or to a stranger.
                prefer_own(self.dial(own.addr, Some(own.node)), published).await?
            }
        };
        let mut open = lock(&self.open);
        if let Some(tried) = open.own.get_mut(&addr).filter(|now| Some(**now) == own) {
            tried.is_tried = true;
        }
        // Two tasks may have dialled at once: both connections work, and the later one is kept.
        open.connections.insert(addr, connection.clone());
        Ok(connection)
    }

    /// Opens a stream to a node.
    pub(super) async fn open_stream(
        &self,
        addr: SocketAddr,
    ) -> Result<(FrameWriter, FrameReader), NoAnswer> {
        let (send, receive) = self.get(addr).await?.open_bi().await.map_err(NoAnswer::new)?;
        Ok((FrameWriter::new(send), FrameReader::new(receive, limits::CLIENT_FRAME_BYTES)))
    }

    pub(super) async fn open_lasting(&self, addr: SocketAddr) -> Result<Lasting, NoAnswer> {
        let (writer, reader) = self.open_stream(addr).await?;
        let lasting = &mut lock(&self.open).lasting;
        let mark = lasting.get(&addr).and_then(Weak::upgrade).unwrap_or_default();
        lasting.insert(addr, Arc::downgrade(&mark));
        Ok(Lasting { duplex: Duplex(writer, reader), _mark: mark })
    }

    async fn dial(&self, addr: SocketAddr, expect: Option<NodeId>) -> Result<Connection, NoAnswer> {
        let endpoint =
            match lock(&self.open).endpoints.entry((addr.is_ipv4(), addr.ip().is_loopback())) {
                Entry::Occupied(known) => known.get().clone(),
                Entry::Vacant(new) => {
                    new.insert(Endpoint::client(addr, &self.tls).map_err(NoAnswer::new)?).clone()
                }
            };
        endpoint.dial(addr, expect).await.map_err(no_answer)
    }

    /// Why the connection to a node was closed by the other side: under TLS 1.3 a node that refuses
    /// the client's certificate says so only after the handshake (RFC 8446 §4.4).
    pub(super) fn refusal(&self, addr: SocketAddr) -> Option<NoAnswer> {
        let reason = lock(&self.open).connections.get(&addr)?.close_reason()?;
        Some(no_answer(reason.into()))
    }

    /// Makes the next request to a node dial again, and closes the connection unless it has a lasting stream.
    pub(super) fn drop(&self, addr: SocketAddr) {
        let mut open = lock(&self.open);
        let lasts = open.lasting.remove(&addr).is_some_and(|mark| mark.strong_count() > 0);
        if let Some(connection) = open.connections.remove(&addr).filter(|_| !lasts) {
            connection.close(0u32.into(), b"given up");
        }
    }

    /// Closes the connections to nodes whose certificates are barred.
    pub(super) fn drop_barred(&self) {
        lock(&self.open)
            .connections
            .retain(|_, connection| !self.tls.register().close_if_barred(connection));
    }

    /// Whether the connection to a node has the certificate with this fingerprint.
    pub(super) fn shows(&self, addr: SocketAddr, certificate: u64) -> bool {
        let shown = lock(&self.open).connections.get(&addr).map(peer_certificate);
        matches!(shown, Some(Ok(shown)) if fingerprint(&shown) == certificate)
    }

    /// Closes all connections, and waits until a datagram was sent on each. quinn has no signal for that;
    /// its `wait_idle` takes three probe timeouts, longer than most commands.
    pub(super) async fn close(&self) {
        let sent = |connection: &Connection| connection.stats().udp_tx.datagrams;
        let all = std::mem::take(&mut lock(&self.open).connections).into_values();
        let alive = all.filter(|connection| connection.close_reason().is_none());
        let closing: Vec<_> = alive.map(|connection| (sent(&connection), connection)).collect();
        for (_, connection) in &closing {
            connection.close(0u32.into(), b"done");
        }
        let until = Instant::now() + GOODBYE;
        // As a task it takes turns with those that send.
        let waiting = tokio::spawn(async move {
            while Instant::now() < until
                && closing.iter().any(|(was, connection)| sent(connection) == *was)
            {
                tokio::task::yield_now().await;
            }
        });
        // It fails only while the runtime ends.
        let _ = waiting.await;
    }
}

impl Drop for Connections {
    fn drop(&mut self) {
        for endpoint in lock(&self.open).endpoints.values() {
            endpoint.close();
        }
    }
}

#[cfg(test)]
mod tests {
    use cortado_sdk::Causes;

    use super::*;

    #[test]
    fn a_refusal_is_reported_rather_than_a_node_that_is_down() {
        let mut causes = Causes::default();
        assert_eq!(causes.to_string(), "no address to try");
        causes.add("a:1", &NoAnswer::silence("no answer within 1.0 s"));
        assert_eq!(causes.to_string(), "a:1: no answer within 1.0 s");
        assert_eq!(causes.refused_for(Duration::ZERO), None);
        let expired = quinn::TransportErrorCode::crypto(45);
        let refused = quinn::ConnectionError::ConnectionClosed(quinn::ConnectionClose {
            error_code: expired,
            frame_type: None,
            reason: Default::default(),
        });
        causes.add("b:2", &no_answer(refused.into()));
        causes.add("a:1", &NoAnswer::silence("no answer within 1.0 s"));
        causes.add("c", &NoAnswer::new("the name is unknown"));
        let refusal = causes.refused_for(Duration::ZERO).unwrap().to_owned();
        assert!(refusal.starts_with("b:2: ") && refusal.contains("not valid"), "{refusal}");
        assert_eq!(causes.to_string(), refusal);
        assert_eq!(causes.refused_for(Duration::from_secs(60)), None);
    }
}
