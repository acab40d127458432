//! The wait before a data folder is migrated: until most members run this release.
//!
//! A migration can't be undone, and nodes of two releases do not connect. So a node whose folder an earlier release has
//! written first calls the roll. It needs no message for that: the ALPN of the gossip port names the release, so a
//! handshake in either direction proves that the node of the certificate runs this one, whether it waits too or has
//! started. Until then the node changes nothing, and the earlier program can take its place again.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use cortado_http::SideRuntime;
use cortado_protocol::client::{ClientError, ClientResponse};
use cortado_protocol::{NodeId, frame};
use cortado_transport::{Endpoint, FrameWriter, Identity, Kind, NodeTls, peer_identity};
use tokio::runtime::Builder;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;

/// Pause between two calls of a member.
const CALL_EVERY: Duration = Duration::from_millis(100);
/// Members that start together answer sooner, so nobody is told anything.
const TELL_AFTER: Duration = Duration::from_secs(2);
/// The log repeats what to do so often.
const TELL_EVERY: Duration = Duration::from_secs(30);
/// Time for the last packets of the handshakes, by which the others count this node.
const LINGER: Duration = Duration::from_millis(100);

/// Who is called, and how.
pub(crate) struct RollCall {
    /// The address of the gossip port.
    pub(crate) bind: SocketAddr,
    /// The port at which clients are told why the node waits.
    pub(crate) client_port: u16,
    /// Certificates; they name this node.
    pub(crate) tls: NodeTls,
    /// The members that count.
    pub(crate) members: BTreeSet<NodeId>,
    /// The addresses at which they may be, `host:port`.
    pub(crate) addresses: BTreeSet<String>,
}

impl RollCall {
    /// Returns `true` once more than half of the members run this release, or `false` as soon as `stop` has changed.
    /// Meanwhile `tell` and clients get the sentence that says what to do. The ports are free afterwards.
    ///
    /// # Errors
    /// If the port or the certificates can't be used.
    pub(crate) async fn await_majority<S: Send + Sync + 'static>(
        self,
        mut stop: watch::Receiver<S>,
        tell: impl Fn(String) + Send + 'static,
    ) -> anyhow::Result<bool> {
        let (done, outcome) = oneshot::channel();
        // The socket is closed with the tasks of its runtime.
        let call = move || {
            let runtime = SideRuntime::new(&mut Builder::new_current_thread())?;
            runtime.block_on(async {
                tokio::select! {
                    called = self.call(tell) => called.map(|()| true),
                    _ = stop.changed() => Ok(false),
                }
            })
        };
        std::thread::Builder::new().name("roll call".into()).spawn(|| done.send(call()))?;
        outcome.await?
    }

    async fn call(&self, tell: impl Fn(String)) -> anyhow::Result<()> {
        let mut present = BTreeSet::from([self.tls.node()]);
        if advice(&self.members, &present).is_none() {
            return Ok(());
        }
        let endpoint = Endpoint::node(Kind::Gossip, self.bind, &self.tls)?;
        let mut answers = JoinSet::new();
        for address in &self.addresses {
            answers.spawn(dial(endpoint.clone(), address.clone()));
        }
        let first = tokio::time::Instant::now() + TELL_AFTER;
        let mut reminders = tokio::time::interval_at(first, TELL_EVERY);
        // The other side counts this node only if the connection lasts until its handshake is complete.
        let mut connections = Vec::new();
        let (reason, mut refusing) = (watch::Sender::new(String::new()), JoinSet::new());
        while let Some(advice) = advice(&self.members, &present) {
            reason.send_replace(format!("{} is {advice}", self.tls.node()));
            tokio::select! {
                Some(handshake) = endpoint.accept() => {
                    answers.spawn(async { handshake.complete().await.ok() });
                }
                Some(answer) = answers.join_next() => {
                    if let Ok(Some((connection, Identity::Node { node, .. }))) = answer
                        && present.insert(node)
                    {
                        connections.push(connection);
                    }
                }
                _ = reminders.tick() => {
                    if refusing.is_empty() {
                        let bind = SocketAddr::new(self.bind.ip(), self.client_port);
                        let clients = Endpoint::node(Kind::Client, bind, &self.tls)?;
                        refusing.spawn(refuse(clients, reason.subscribe()));
                    }
                    tell(advice);
                }
            }
        }
        tokio::time::sleep(LINGER).await;
        endpoint.close();
        let _ = tokio::time::timeout(LINGER, endpoint.wait_idle()).await;
        Ok(())
    }
}

/// Calls an address until a node of this release answers there. A port without a node answers nothing, so the calls
/// overlap.
async fn dial(endpoint: Endpoint, address: String) -> Option<(quinn::Connection, Identity)> {
    let (mut calls, mut pause) = (JoinSet::new(), CALL_EVERY);
    loop {
        // A name resolves only while its node runs.
        for address in tokio::net::lookup_host(address.as_str()).await.into_iter().flatten() {
            let endpoint = endpoint.clone();
            calls.spawn(async move {
                let connection = endpoint.dial(address, None).await.ok()?;
                let identity = peer_identity(&connection).ok()?;
                Some((connection, identity))
            });
        }
        let answered = async {
            loop {
                match calls.join_next().await {
                    Some(Ok(Some(answer))) => return answer,
                    Some(_) => {}
                    None => std::future::pending().await,
                }
            }
        };
        if let Ok(answer) = tokio::time::timeout(pause, answered).await {
            return Some(answer);
        }
        pause = (2 * pause).min(TELL_AFTER);
    }
}

/// Answers every request of a client with the reason of the wait.
async fn refuse(endpoint: Endpoint, reason: watch::Receiver<String>) {
    let mut clients = JoinSet::new();
    while let Some(handshake) = endpoint.accept().await {
        while clients.try_join_next().is_some() {}
        let reason = reason.clone();
        clients.spawn(async move {
            let Ok((connection, _)) = handshake.complete().await else { return };
            while let Ok((send, _request)) = connection.accept_bi().await {
                let error =
                    ClientResponse::Error(ClientError::unavailable(reason.borrow().clone()));
                let mut writer = FrameWriter::new(send);
                if writer.write(frame::encode(&error, b"")).await.is_ok() {
                    writer.finish();
                    writer.delivered().await;
                }
            }
        });
    }
}

/// What the operator has to do, unless more than half of the members are present.
fn advice(members: &BTreeSet<NodeId>, present: &BTreeSet<NodeId>) -> Option<String> {
    let absent = Vec::from_iter(members.difference(present).map(NodeId::as_str));
    let needed = (members.len() / 2 + 1).saturating_sub(members.len() - absent.len());
    (needed > 0 && !absent.is_empty()).then(|| {
        format!(
            "starting, and waits for release {} on {needed} of {}, since a cluster runs one release: restart all \
             nodes with the new programs; one that is lost may start with an empty data folder. Nothing was changed, \
             so the old program can still run here",
            env!("CARGO_PKG_VERSION"), absent.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_waits_for_more_than_half_of_the_members_and_counts_no_strangers() {
        let nodes =
            |names: &str| names.chars().map(|name| name.to_string().parse().unwrap()).collect();
        for (members, present, wait) in [
            ("", "a", None),
            ("a", "a", None),
            ("ab", "a", Some("on 1 of b, since")),
            ("abc", "ax", Some("on 1 of b, c, since")),
            ("abc", "ac", None),
            ("abcd", "ab", Some("on 1 of c, d, since")),
            ("abcde", "a", Some("on 2 of b, c, d, e, since")),
            // This node is out.
            ("bcd", "ab", Some("on 1 of c, d, since")),
        ] {
            let advice = advice(&nodes(members), &nodes(present));
            assert_eq!(advice.is_some(), wait.is_some(), "{present} of {members}");
            assert!(advice.unwrap_or_default().contains(wait.unwrap_or_default()));
        }
    }
}
