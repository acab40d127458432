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
use futures_util::future::BoxFuture;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use tokio::sync::mpsc;

use super::reviver::{ENDS, ReviveError, Reviver};
use crate::system::priority::Launcher;
use crate::telemetry::health::{self, Health};

/// Pause between two looks for processes that were started.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Starts nodes whose folders lie beside this one's.
#[derive(Debug)]
pub(crate) struct ProcessReviver {
    folder: PathBuf,
    daemon: PathBuf,
    launcher: Launcher,
}

impl ProcessReviver {
    /// Revives nodes with folders beside `own`, with the program of this process.
    ///
    /// # Errors
    /// If `own` has no parent folder, or the system does not name the running program.
    pub(crate) fn beside(own: &Path) -> anyhow::Result<Self> {
        let own = std::path::absolute(own)?;
        let folder = own.parent().with_context(|| format!("{} has no parent", own.display()))?;
        let daemon = std::env::current_exe().context("can't tell which program this is")?;
        Ok(Self::new(folder, &daemon))
    }

    /// Revives nodes with a folder in `folder`, with the program `daemon` and the priority of this thread.
    pub(crate) fn new(folder: &Path, daemon: &Path) -> Self {
        Self { folder: folder.to_owned(), daemon: daemon.to_owned(), launcher: Launcher::new() }
    }

    /// The folder of a node. A name of dots only is no node's folder.
    fn node_dir(&self, node: NodeId) -> Option<NodeDir> {
        let name = node.as_str();
        let named = name.bytes().any(|byte| byte != b'.');
        named.then(|| NodeDir::new(self.folder.join(name))).filter(NodeDir::is_node)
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

    fn inspect(&self, node: NodeId) -> BoxFuture<'_, Evidence> {
        let node_dir = self.node_dir(node);
        let found = tokio::task::spawn_blocking(move || evidence(&node_dir?));
        Box::pin(async { found.await.ok().flatten().unwrap_or(Evidence::Unknown) })
    }

    fn revive(&self, node: NodeId, kill: bool) -> BoxFuture<'_, Result<(), ReviveError>> {
        let (node_dir, daemon, launcher) =
            (self.node_dir(node), self.daemon.clone(), self.launcher.clone());
        let revived = tokio::task::spawn_blocking(move || {
            let node_dir = node_dir.ok_or(ReviveError::NoFolder(node))?;
            let start = if kill { NodeDir::restart } else { NodeDir::start };
            match launcher.call(move || start(&node_dir, &daemon, By::Peer))? {
                Start::Started | Start::Running => Ok(()),
                Start::Retired => Err(ReviveError::Retired),
            }
        });
        Box::pin(async { revived.await.map_err(|_| std::io::Error::other("the attempt failed"))? })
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

/// How the node in a folder is; `None` if its configuration names no data folder. May block.
fn evidence(node_dir: &NodeDir) -> Option<Evidence> {
    if node_dir.process().is_none() {
        return Some(if node_dir.is_retired() { Evidence::Retired } else { Evidence::Exited });
    }
    let config: toml::Table = std::fs::read_to_string(node_dir.config()).ok()?.parse().ok()?;
    Some(match health::check(&node_dir.path().join(config.get("data")?.as_str()?)) {
        Health::Ok | Health::NotReady(_) => Evidence::Healthy,
        Health::Starting => Evidence::Starting,
        Health::Ill(_) => Evidence::Ill,
    })
}
