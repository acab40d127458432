//! The thread of the failure detector and the election. It has its own socket, so that bulk data
//! never delays a probe. [`cortado_membership::Membership`] decides; this module carries datagrams,
//! reads clocks, looks up seeds, and persists generations and known peers. The node's start creates
//! it.

mod driver;
mod generation_writer;
mod links;
mod seeds;
#[cfg(test)]
mod tests;
mod types;

use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use cortado_http::SideRuntime;
use cortado_membership::{Identity, Lead, Membership, Trouble, View};
use cortado_protocol::NodeId;
use cortado_protocol::health::Illness;
use tokio::runtime::Builder;
use tokio::sync::{mpsc, oneshot, watch};

use driver::{Driver, News};
use types::Command;
pub(crate) use types::{GossipConfig, GossipError, Memory, Refused};

/// Tells the membership about this node. Clones report for the same node.
#[derive(Clone)]
pub(crate) struct Reporter(mpsc::UnboundedSender<Command>);

impl Reporter {
    /// Has the detector's thread change the membership, at its present time.
    fn tell(&self, change: impl FnOnce(&mut Membership, Duration) + Send + 'static) {
        // If the thread has ended, the closed view channel shows it.
        let _ = self.0.send(Command::Change(Box::new(change)));
    }

    /// Reports that this cause of illness is present or not.
    pub(crate) fn set_ill(&self, illness: Illness, is_bad: bool) {
        self.tell(move |membership, now| membership.set_ill(now, illness, is_bad));
    }

    /// Reports the nodes which this node, as supervisor, had to revive.
    pub(crate) fn add_troubles(&self, troubles: Vec<Trouble>) {
        self.tell(move |membership, now| membership.add_troubles(now, &troubles));
    }
}

/// A running detector. Dropping it stops it without announcing a departure: other nodes see a
/// crash.
pub(crate) struct Gossip {
    /// The address it listens on, with the real port.
    #[cfg_attr(not(test), expect(dead_code, reason = "only tests leave the port to the system"))]
    local: SocketAddr,
    /// The current membership. The channel closes when the detector ends.
    pub(crate) views: watch::Receiver<View>,
    /// The current supervisor.
    pub(crate) leaders: watch::Receiver<Lead>,
    /// As of the detector's last timer, or of [`Gossip::leave`].
    pub(crate) refused: watch::Receiver<Refused>,
    pub(crate) reporter: Reporter,
    thread: Option<JoinHandle<Result<(), GossipError>>>,
}

impl Gossip {
    /// Starts the thread and returns once the port is bound.
    ///
    /// # Errors
    /// If the port or the certificates can't be used, or the system refuses a thread.
    pub(crate) fn start(config: GossipConfig, memory: impl Memory) -> Result<Self, GossipError> {
        let (commands, orders) = mpsc::unbounded_channel();
        let (showing, views) = watch::channel(View::default());
        let (electing, leaders) = watch::channel(Lead::default());
        let (counting, refused) = watch::channel(Refused::default());
        let (bound, binding) = std::sync::mpsc::sync_channel(1);
        let news = News { views: showing, leaders: electing, refused: counting };
        let run = move || {
            // A name lookup may still block at the end; the thread does not wait for it.
            let runtime = SideRuntime::new(&mut Builder::new_current_thread());
            runtime.map_err(GossipError::Thread)?.block_on(async {
                let driver = Driver::bind(config, Arc::new(memory), news)?;
                // `start` waits for this.
                let _ = bound.send(driver.local);
                driver.run(orders).await
            })
        };
        let thread = std::thread::Builder::new().name("gossip".into()).spawn(run);
        let thread = thread.map_err(GossipError::Thread)?;
        let Ok(local) = binding.recv() else {
            return Err(thread.join().ok().and_then(Result::err).unwrap_or(GossipError::Failed));
        };
        let (reporter, thread) = (Reporter(commands), Some(thread));
        Ok(Self { local, views, leaders, refused, reporter, thread })
    }

    /// Announces that this node, which joined while it was starting, serves at the ports of `me`. Returns
    /// once its own view shows that.
    pub(crate) async fn set_started(&self, me: Identity) {
        let Identity { id, peer_port, client_port, .. } = me;
        let serves = |view: &View| view.get(id).is_some_and(|me| !me.identity.starting);
        self.reporter
            .tell(move |membership, now| membership.set_started(now, peer_port, client_port));
        let _ = self.views.clone().wait_for(serves).await;
    }

    /// Announces that this node takes no new work, or takes it again.
    pub(crate) fn set_draining(&self, draining: bool) {
        self.reporter.tell(move |membership, now| membership.set_draining(now, draining));
    }

    /// Reports the members to which no data link works. `cut_off` says that this node itself is cut
    /// off.
    pub(crate) fn set_unreached(&self, nodes: Vec<NodeId>, cut_off: bool) {
        self.reporter.tell(move |membership, now| membership.set_unreached(now, nodes, cut_off));
    }

    /// Marks these nodes as gone for good, each up to a generation.
    pub(crate) fn forget(&self, nodes: Vec<(NodeId, u64)>) {
        self.reporter.tell(move |membership, now| membership.forget(now, &nodes));
    }

    /// Announces that this node leaves for good; returns once the announcement is sent. Call
    /// [`Gossip::stop`] afterwards.
    pub(crate) async fn leave(&self) {
        let (said, saying) = oneshot::channel();
        let _ = self.reporter.0.send(Command::Leave(said));
        // An error means that the thread has ended already.
        let _ = saying.await;
    }

    /// Stops the thread and waits for it, a few milliseconds at most.
    ///
    /// # Errors
    /// If the thread had failed before.
    pub(crate) fn stop(mut self) -> Result<(), GossipError> {
        self.end()
    }

    fn end(&mut self) -> Result<(), GossipError> {
        let _ = self.reporter.0.send(Command::Stop);
        let Some(thread) = self.thread.take() else { return Ok(()) };
        thread.join().unwrap_or(Err(GossipError::Failed))
    }
}

impl Drop for Gossip {
    fn drop(&mut self) {
        if let Err(error) = self.end() {
            tracing::error!(%error, "membership had failed");
        }
    }
}
