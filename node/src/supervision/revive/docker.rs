//! Nodes as containers of a Docker engine.
//!
//! The engine's socket gives the rights of root on its host, so no node has it. One small [`service`] has, and
//! needs no network. A node asks that service through a Unix socket, and can only name a node of its cluster.

mod choice;
mod engine;
mod messages;
pub(crate) mod service;
mod socket;
#[cfg(test)]
pub(super) mod tests;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use cortado_membership::Evidence;
use cortado_protocol::NodeId;
use futures_util::future::BoxFuture;
use tokio::sync::mpsc;
use tokio::time::timeout;

use self::engine::Limits;
use self::messages::{Answer, Connection, Request};
use super::reviver::{ENDS, ReviveError, Reviver};
use crate::system::clock::unix_ms;

/// Pause before the reviver asks for the ends of containers again.
const RECONNECT: Duration = Duration::from_secs(1);
/// How much longer a node waits for the service than the service waits for the engine.
const MARGIN: Duration = Duration::from_secs(2);

/// Has the service inspect, kill and start containers.
#[derive(Debug)]
pub(crate) struct DockerReviver {
    socket: PathBuf,
    limits: Limits,
}

impl DockerReviver {
    /// Revives the containers of the service that listens at `socket`.
    pub(crate) fn new(socket: &Path) -> Self {
        let Limits { look, revive } = Limits::USUAL;
        let limits = Limits { look: look + MARGIN, revive: revive + MARGIN };
        Self { socket: socket.to_owned(), limits }
    }

    /// Sends a request, and returns the first answer. Each has its own connection: the service may have been restarted.
    async fn ask(
        &self,
        request: Request,
        limit: Duration,
    ) -> Result<(Answer, Connection), ReviveError> {
        let asking = async {
            let mut connection = Connection::open(&self.socket).await?;
            connection.send(&request).await?;
            Ok((connection.receive().await?, connection))
        };
        let answer = timeout(limit, asking).await;
        match answer.unwrap_or_else(|_| Err(io::Error::from(io::ErrorKind::TimedOut))) {
            Ok((Answer::Refused(reason), _)) => Err(ReviveError::Refused(reason)),
            Ok(answer) => Ok(answer),
            Err(error) => Err(ReviveError::NoService(self.socket.clone(), error)),
        }
    }

    /// Passes on the ends of containers, and connects again whenever the service or the engine was away.
    async fn listen(&self, mut since_s: u64, ends: &mpsc::Sender<NodeId>) {
        let mut missed = false;
        loop {
            match self.ask(Request::Ends(since_s), self.limits.look).await {
                Ok((_, mut connection)) => {
                    if std::mem::take(&mut missed) {
                        tracing::info!(
                            "the container engine answers: this node can bring others back"
                        );
                    }
                    while let Ok(Answer::Ended(node)) = connection.receive().await {
                        since_s = unix_ms() / 1000;
                        // If the queue is full, the failure detector still notices the end.
                        let _ = ends.try_send(node);
                    }
                }
                Err(why) => {
                    if !std::mem::replace(&mut missed, true) {
                        tracing::warn!("this node can bring no other back for now: {why}");
                    }
                }
            }
            tokio::time::sleep(RECONNECT).await;
        }
    }
}

impl Reviver for DockerReviver {
    fn name(&self) -> &'static str {
        "docker"
    }

    fn inspect(&self, node: NodeId) -> BoxFuture<'_, Evidence> {
        Box::pin(async move {
            let answer = self.ask(Request::Inspect(node), self.limits.look).await;
            match answer.map(|(answer, _)| answer) {
                Ok(Answer::Found(evidence)) => evidence,
                other => {
                    tracing::debug!(%node, ?other, "the container engine does not help");
                    Evidence::Unknown
                }
            }
        })
    }

    fn revive(&self, node: NodeId, kill: bool) -> BoxFuture<'_, Result<(), ReviveError>> {
        let request = if kill { Request::Restart(node) } else { Request::Start(node) };
        Box::pin(async move {
            match self.ask(request, self.limits.revive).await?.0 {
                Answer::Done => Ok(()),
                other => Err(ReviveError::Refused(format!("an unexpected answer: {other:?}"))),
            }
        })
    }

    /// Exit code 0 tells the engine that the stop was intended.
    fn retire(&self, _: NodeId) {}

    fn ends(self: Arc<Self>) -> mpsc::Receiver<NodeId> {
        let (ends, ended) = mpsc::channel(ENDS);
        let since_s = unix_ms() / 1000;
        tokio::spawn(async move {
            tokio::select! {
                () = self.listen(since_s, &ends) => {}
                () = ends.closed() => {}
            }
        });
        ended
    }
}
