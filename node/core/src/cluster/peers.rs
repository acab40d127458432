//! What the peers say about themselves in their hellos, and which links are up. The router keeps it
//! among the facts.
//!
//! The file on disk says which log each peer had, and which peers have lost one. Without it, a lost disk
//! would go unnoticed if all nodes were restarted before its node returned.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::peer::Hello;
use cortado_protocol::{LogId, NodeId, frame};
use serde::{Deserialize, Serialize};

/// Time with all members present after which the copies that a member lost with its log are restored.
const REPLACED_AFTER: Duration = Duration::from_secs(10);

/// How a hello differs from the peer's last one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IdentityChange {
    /// The first hello of this peer.
    New,
    /// Nothing changed.
    Same,
    /// The process was started again on its own disk.
    Restarted,
    /// The peer lost its disk: its earlier acknowledgements do not count any more.
    OtherLog,
}

/// The content of the file for the next process of this node.
#[derive(Serialize, Deserialize)]
struct PeersFile {
    logs: BTreeMap<NodeId, LogId>,
    lost: BTreeSet<NodeId>,
    is_blank: bool,
}

/// The identities of the peers, and the links that are up.
#[derive(Default)]
pub(crate) struct Peers {
    /// The generation of each peer's current run, once the peer has sent a hello.
    boots: BTreeMap<NodeId, u64>,
    /// The last log of each peer that this node or its earlier processes know.
    logs: BTreeMap<NodeId, LogId>,
    linked: BTreeSet<NodeId>,
    /// Members that have lost their log, and whose copies may not be restored yet, each with the time when
    /// this node learned of it.
    lost: BTreeMap<NodeId, Duration>,
    /// Since when no member is away.
    complete_since: Option<Duration>,
    /// Whether this node started with an empty log and was not linked to all members since: one of them
    /// may know another log of this node.
    is_blank: bool,
    /// Whether [`PeersFile`] has changed since it was written.
    is_changed: bool,
}

impl Peers {
    /// Reads the file of an earlier process.
    ///
    /// # Errors
    /// If it is not what [`Self::encode`] wrote.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, frame::FrameError> {
        let PeersFile { logs, lost, is_blank } = frame::from_postcard(bytes)?;
        let lost = lost.into_iter().map(|node| (node, Duration::ZERO)).collect();
        Ok(Self { logs, lost, is_blank, ..Self::default() })
    }

    /// The file for the next process.
    pub(crate) fn encode(&self) -> Bytes {
        let (logs, lost) = (self.logs.clone(), self.lost.keys().copied().collect());
        frame::to_postcard(&PeersFile { logs, lost, is_blank: self.is_blank })
    }

    /// Whether the file has to be written again. Returns true once for each change.
    pub(crate) fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.is_changed)
    }

    /// This node's log was read, and is empty.
    pub(crate) fn log_is_empty(&mut self) {
        self.is_changed |= !self.is_blank;
        self.is_blank = true;
    }

    /// Whether this node started with an empty log, and some member may know another log of it.
    pub(crate) fn is_blank(&self) -> bool {
        self.is_blank
    }

    /// Stores a peer's identity; returns how it differs from the last one.
    pub(crate) fn identify(&mut self, hello: &Hello, now: Duration) -> IdentityChange {
        let boot = self.boots.insert(hello.node, hello.boot);
        let log = self.logs.insert(hello.node, hello.log);
        self.is_changed |= log != Some(hello.log);
        match boot {
            _ if log.is_some_and(|log| log != hello.log) => {
                self.has_lost_log(hello.node, now);
                IdentityChange::OtherLog
            }
            None => IdentityChange::New,
            Some(boot) if boot == hello.boot => IdentityChange::Same,
            Some(_) => IdentityChange::Restarted,
        }
    }

    /// A member, perhaps this node, has begun again with an empty log.
    pub(crate) fn has_lost_log(&mut self, node: NodeId, now: Duration) {
        self.is_changed |= !self.lost.contains_key(&node);
        self.lost.entry(node).or_insert(now);
        self.complete_since = None;
    }

    /// Members whose copies may be lost and not restored yet, and since when this node knows that.
    pub(crate) fn lost(&self) -> &BTreeMap<NodeId, Duration> {
        &self.lost
    }

    /// Drops the list of lost logs once all members were present for [`REPLACED_AFTER`]. Once all are
    /// linked, this node is not blank any more: a member that knew another log of it would have said so.
    pub(crate) fn look(&mut self, now: Duration, all_there: bool, all_linked: bool) {
        if !all_there {
            self.complete_since = None;
            return;
        }
        if self.is_blank && all_linked {
            (self.is_blank, self.is_changed) = (false, true);
        }
        if now >= *self.complete_since.get_or_insert(now) + REPLACED_AFTER {
            self.is_changed |= !self.lost.is_empty();
            self.lost.clear();
        }
    }

    /// The id of a peer's log, once the peer has sent a hello.
    pub(crate) fn log_of(&self, peer: NodeId) -> Option<LogId> {
        self.logs.get(&peer).copied().filter(|_| self.boots.contains_key(&peer))
    }

    /// The link to a peer is up or broken.
    pub(crate) fn set_linked(&mut self, peer: NodeId, linked: bool) {
        if linked {
            self.linked.insert(peer);
        } else {
            self.linked.remove(&peer);
        }
    }

    /// Whether the link to the peer is up.
    pub(crate) fn is_linked(&self, peer: NodeId) -> bool {
        self.linked.contains(&peer)
    }
}

#[cfg(test)]
mod tests {
    use cortado_protocol::PROTOCOL_VERSION;

    use super::*;

    fn hello(boot: u64, log: u128) -> Hello {
        let (version, cluster, node) = (PROTOCOL_VERSION, "c".to_owned(), "p".parse().unwrap());
        Hello { version, cluster, node, boot, log: LogId(log), seq: 0 }
    }

    #[test]
    fn a_lost_disk_is_distinguished_from_a_restart() {
        let mut peers = Peers::default();
        let mut identify = |hello: &Hello| peers.identify(hello, Duration::ZERO);
        assert_eq!(identify(&hello(1, 1)), IdentityChange::New);
        assert_eq!(identify(&hello(1, 1)), IdentityChange::Same);
        assert_eq!(identify(&hello(2, 1)), IdentityChange::Restarted);
        assert_eq!(identify(&hello(3, 2)), IdentityChange::OtherLog);
    }

    /// Seed 100381858: all nodes were restarted between the loss of a disk and the return of its node, so no
    /// node knew of the loss.
    #[test]
    fn a_lost_disk_is_noticed_and_remembered_by_later_processes() {
        let mut peers = Peers::default();
        peers.log_is_empty();
        peers.identify(&hello(1, 1), Duration::ZERO);
        assert!(peers.take_changed() && !peers.take_changed());
        let mut next = Peers::decode(&peers.encode()).unwrap();
        assert!(next.is_blank() && next.lost().is_empty());
        next.look(Duration::ZERO, true, true);
        assert!(next.take_changed() && !next.is_blank());
        assert_eq!(next.identify(&hello(1, 1), Duration::ZERO), IdentityChange::New);
        assert!(!next.take_changed());
        let mut last = Peers::decode(&next.encode()).unwrap();
        assert_eq!(last.identify(&hello(2, 7), Duration::ZERO), IdentityChange::OtherLog);
        assert!(last.take_changed());
        let mut last = Peers::decode(&last.encode()).unwrap();
        assert_eq!(last.lost().len(), 1);
        last.look(Duration::ZERO, true, true);
        last.look(REPLACED_AFTER, true, true);
        assert!(last.take_changed() && last.lost().is_empty());
    }
}
