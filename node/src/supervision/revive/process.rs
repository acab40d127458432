//! Nodes as processes of this machine, each with a folder beside the others' (`cortado local`).

use std::collections::BTreeMap;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use cortado_local::{By, NodeDir, ProcessId, Start};
use cortado_membership::Evidence;
use cortado_protocol::NodeId;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use tokio::sync::mpsc;

use super::reviver::{Action, ENDS, ReviveError, Reviver};
use crate::system::priority::Launcher;
use crate::telemetry::health::{self, Health};

/// Pause between two looks for processes that were started.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Starts nodes whose folders lie beside this one's.
#[derive(Debug)]
pub struct ProcessReviver {
    folder: PathBuf,
    daemon: PathBuf,
    launcher: Launcher,
}

impl ProcessReviver {
    /// Revives nodes with folders beside `own`, with the program of this process.
    ///
    /// # Errors
    /// If `own` has no parent folder, or the system does not name the running program.
    pub fn beside(own: &Path) -> anyhow::Result<Self> {
        let own = std::path::absolute(own)?;
        let folder = own.parent().with_context(|| format!("{} has no parent", own.display()))?;
        let daemon = std::env::current_exe().context("can't tell which program this is")?;
        Ok(Self::new(folder, &daemon))
    }

    /// Revives nodes with a folder in `folder`, with the program `daemon` and the priority of this thread.
    #[must_use]
    pub fn new(folder: &Path, daemon: &Path) -> Self {
        Self { folder: folder.to_owned(), daemon: daemon.to_owned(), launcher: Launcher::new() }
    }

    /// The folder of a node. A name of dots only is no node's folder.
    fn node_dir(&self, node: NodeId) -> Option<NodeDir> {
        let name = node.as_str();
        let named = name.bytes().any(|byte| byte != b'.');
        named.then(|| NodeDir::new(self.folder.join(name))).filter(NodeDir::is_node)
    }

    /// Runs a blocking action on the node's folder in another thread.
    fn with<T: Send + 'static>(
        &self,
        node: NodeId,
        act: impl FnOnce(Option<NodeDir>, PathBuf) -> T + Send + 'static,
        failed: impl FnOnce() -> T + Send + 'static,
    ) -> Action<'static, T> {
        let (node_dir, daemon) = (self.node_dir(node), self.daemon.clone());
        let acting = tokio::task::spawn_blocking(move || act(node_dir, daemon));
        Box::pin(async move { acting.await.unwrap_or_else(|_| failed()) })
    }

    fn act(
        &self,
        node: NodeId,
        act: impl FnOnce(&NodeDir, &Path) -> std::io::Result<Start> + Send + 'static,
    ) -> Action<'static, Result<(), ReviveError>> {
        let launcher = self.launcher.clone();
        let acted = move |node_dir: Option<NodeDir>, daemon: PathBuf| {
            let node_dir = node_dir.ok_or(ReviveError::NoFolder(node))?;
            match launcher.call(move || act(&node_dir, &daemon))? {
                Start::Started | Start::Running => Ok(()),
                Start::Retired => Err(ReviveError::Retired),
            }
        };
        self.with(node, acted, || Err(std::io::Error::other("the attempt failed").into()))
    }

    /// The nodes beside this one that run and are not watched, with their processes.
    fn unwatched(&self, watched: &Watched) -> BTreeMap<NodeId, ProcessId> {
        let entries = std::fs::read_dir(&self.folder).into_iter().flatten().flatten();
        let names = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
        let new = names.filter(|node| !watched.0.contains_key(node));
        new.filter_map(|node| Some((node, self.node_dir(node)?.process()?))).collect()
    }
}

impl Reviver for ProcessReviver {
    fn name(&self) -> &'static str {
        "process"
    }

    fn inspect(&self, node: NodeId) -> Action<'_, Evidence> {
        let inspect = |node_dir: Option<NodeDir>, _| {
            let Some(node_dir) = node_dir else { return Evidence::Unknown };
            if node_dir.process().is_none() {
                return if node_dir.is_retired() { Evidence::Retired } else { Evidence::Exited };
            }
            let Some(data) = data_folder(&node_dir) else { return Evidence::Unknown };
            match health::check(&data) {
                Health::Ok | Health::NotReady(_) => Evidence::Healthy,
                Health::Starting => Evidence::Starting,
                Health::Ill(_) => Evidence::Ill,
            }
        };
        self.with(node, inspect, || Evidence::Unknown)
    }

    fn start(&self, node: NodeId) -> Action<'_, Result<(), ReviveError>> {
        self.act(node, |node_dir, daemon| node_dir.start(daemon, By::Peer))
    }

    fn restart(&self, node: NodeId) -> Action<'_, Result<(), ReviveError>> {
        self.act(node, |node_dir, daemon| node_dir.restart(daemon, By::Peer))
    }

    fn retire(&self, me: NodeId) {
        if let Some(node_dir) = self.node_dir(me)
            && let Err(error) = node_dir.retire()
        {
            tracing::warn!(%error, "peers may start this node again: can't note that it ends");
        }
    }

    fn ends(self: Arc<Self>) -> mpsc::Receiver<NodeId> {
        let (ends, ended) = mpsc::channel(ENDS);
        // Read before this function returns, so that an end right after the call is noticed.
        let mut watched = Watched::default();
        watched.add(self.unwatched(&watched));
        let watching =
            std::thread::Builder::new().name("process-ends".to_owned()).spawn(move || {
                while !ends.is_closed() {
                    for node in watched.next_ends(LOOK_EVERY) {
                        // If the queue is full, the failure detector still notices the end.
                        let _ = ends.try_send(node);
                    }
                    watched.add(self.unwatched(&watched));
                }
            });
        if let Err(error) = watching {
            tracing::warn!(%error, "dead nodes are noticed later: can't start a thread that awaits their ends");
        }
        ended
    }
}

/// Processes whose ends are awaited, each with its pidfd.
#[derive(Default)]
struct Watched(BTreeMap<NodeId, OwnedFd>);

impl Watched {
    /// Awaits the ends of these processes, too.
    fn add(&mut self, runs: BTreeMap<NodeId, ProcessId>) {
        self.0.extend(runs.into_iter().filter_map(|(node, process)| Some((node, process.open()?))));
    }

    /// Waits until processes end, but no longer than `limit`; returns their nodes.
    fn next_ends(&mut self, limit: Duration) -> Vec<NodeId> {
        let handles = self.0.values().map(|handle| PollFd::new(handle, PollFlags::IN));
        let mut handles: Vec<_> = handles.collect();
        let timeout =
            Timespec { tv_sec: limit.as_secs() as i64, tv_nsec: limit.subsec_nanos().into() };
        // A signal may interrupt it, which does no harm.
        if poll(&mut handles, Some(&timeout)).is_err_and(|error| error != Errno::INTR) {
            std::thread::sleep(limit);
        }
        let ended = self.0.keys().zip(&handles).filter(|(_, handle)| !handle.revents().is_empty());
        let ended: Vec<_> = ended.map(|(node, _)| *node).collect();
        ended.iter().for_each(|node| drop(self.0.remove(node)));
        ended
    }
}

/// A node's data folder, as its configuration names it.
fn data_folder(node_dir: &NodeDir) -> Option<PathBuf> {
    let text = std::fs::read_to_string(node_dir.config()).ok()?;
    let config: toml::Table = text.parse().ok()?;
    Some(node_dir.path().join(config.get("data")?.as_str()?))
}
