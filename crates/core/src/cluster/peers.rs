//! What the peers say about themselves in their hellos, which links are up, and which members are recovering. The
//! router keeps it among the facts.
//!
//! The file on disk says which log each peer had, and which members have lost data. Without it, a lost disk
//! would go unnoticed if all nodes were restarted before its node returned.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use bytes::Bytes;
use cortado_protocol::peer::Hello;
use cortado_protocol::topology::Zone;
use cortado_protocol::{LogId, NodeId, frame};
use serde::{Deserialize, Serialize};

use super::losses::Losses;
use crate::maps::SmallMap;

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

/// The content of the file for the next process of this node. [`Losses`] follow it, if there are any.
#[derive(Serialize, Deserialize)]
struct PeersFile {
    logs: BTreeMap<NodeId, LogId>,
    lost: BTreeSet<NodeId>,
    is_unproved: bool,
}

/// The identities of the peers, and the links that are up.
#[derive(Default)]
pub(crate) struct Peers {
    /// The generation and the log of each peer's current run, once the peer has sent a hello.
    runs: SmallMap<NodeId, (u64, LogId)>,
    /// The log of each peer, as this node or its earlier processes know it. [`Self::adopt_log`] replaces it.
    logs: BTreeMap<NodeId, LogId>,
    linked: BTreeSet<NodeId>,
    /// The zone of each peer that has sent its disk status to this process.
    pub(crate) zones: SmallMap<NodeId, Option<Zone>>,
    /// Members that have lost data: this node until it is refilled, and a peer until it has begun its refill.
    lost: BTreeSet<NodeId>,
    /// Peers that say that they are recovering. They tell each new process again. One that takes it back is
    /// not cleared of a loss of which it knows nothing.
    pub(crate) reported: BTreeSet<NodeId>,
    /// Whether this node is recovering without knowing of a loss of its own: it has started with an empty log, or a
    /// member has gone without handing over.
    is_unproved: bool,
    /// Whether the only reason for that is that this process has begun on an empty disk.
    is_blank: bool,
    /// Whether [`PeersFile`] has changed since it was written.
    is_changed: bool,
    /// Where PostgreSQL clients reach each peer, by its last disk status.
    pub(crate) pg_addrs: SmallMap<NodeId, Option<SocketAddr>>,
    /// The members whose disks are at their reserve, this node among them.
    pub(crate) full: BTreeSet<NodeId>,
    /// Only [`Self::change_losses`] changes them.
    pub(crate) losses: Losses,
}

impl Peers {
    /// Reads the file of an earlier process.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, frame::FrameError> {
        let (PeersFile { logs, lost, is_unproved }, losses) = frame::with_optional_tail(bytes)?;
        Ok(Self { logs, lost, is_unproved, losses, ..Self::default() })
    }

    /// The file for the next process.
    pub(crate) fn encode(&self) -> Bytes {
        let (logs, lost) = (self.logs.clone(), self.lost.clone());
        let file = PeersFile { logs, lost, is_unproved: self.is_unproved };
        frame::to_postcard_with_tail(&file, &self.losses)
    }

    /// Changes the losses; returns whether they are others now.
    pub(crate) fn change_losses(&mut self, change: impl FnOnce(&mut Losses)) -> bool {
        let before = self.losses.clone();
        change(&mut self.losses);
        self.is_changed |= self.losses != before;
        self.losses != before
    }

    /// A member's disk is full, or has room.
    pub(crate) fn set_full(&mut self, member: NodeId, is_full: bool) {
        if is_full {
            self.full.insert(member);
        } else {
            self.full.remove(&member);
        }
    }

    /// Whether the file has to be written again. Returns true once for each change.
    pub(crate) fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.is_changed)
    }

    /// This node is recovering, although it may have lost nothing.
    pub(crate) fn needs_proof(&mut self) {
        self.is_changed |= !self.is_unproved;
        (self.is_unproved, self.is_blank) = (true, false);
    }

    /// This process has begun on an empty disk, so it can't know whether its node had another one.
    pub(crate) fn begins_empty(&mut self) {
        self.needs_proof();
        self.is_blank = true;
    }

    /// Whether nothing else makes this node recover.
    pub(crate) fn is_blank(&self, me: NodeId) -> bool {
        self.is_blank && !self.lost.contains(&me)
    }

    /// Whether this node is recovering for that reason. It may not know all members then.
    pub(crate) fn is_unproved(&self) -> bool {
        self.is_unproved
    }

    /// Stores a peer's identity; returns how it differs from the last one.
    pub(crate) fn identify(&mut self, hello: &Hello) -> IdentityChange {
        self.is_changed |= !self.logs.contains_key(&hello.node);
        let known = *self.logs.entry(hello.node).or_insert(hello.log);
        let before = self.runs.insert(hello.node, (hello.boot, hello.log));
        match before {
            _ if before.map_or(known, |(_, log)| log) != hello.log => IdentityChange::OtherLog,
            None => IdentityChange::New,
            Some((boot, _)) if boot == hello.boot => IdentityChange::Same,
            Some(_) => IdentityChange::Restarted,
        }
    }

    /// Whether a peer runs on another log than this node knows of it.
    pub(crate) fn has_other_log(&self, peer: NodeId) -> bool {
        self.log_of(peer).is_some_and(|log| self.logs.get(&peer) != Some(&log))
    }

    /// Remembers the log of a peer's current run. Returns whether the peer had another one.
    pub(crate) fn adopt_log(&mut self, peer: NodeId) -> bool {
        let is_other = self.has_other_log(peer);
        self.logs.extend(self.log_of(peer).map(|log| (peer, log)));
        self.is_changed |= is_other;
        is_other
    }

    /// A member, perhaps this node, has lost its log or a part of it.
    pub(crate) fn has_lost_data(&mut self, node: NodeId) {
        self.is_changed |= self.lost.insert(node);
    }

    /// The members whose loss this node has to remember.
    pub(crate) fn lost(&self) -> &BTreeSet<NodeId> {
        &self.lost
    }

    /// A process of a peer is being refilled. Returns whether the peer knows of every loss that this node has seen;
    /// from then on the peer remembers it.
    pub(crate) fn begins_refill(&mut self, peer: NodeId, boot: u64, has_lost: bool) -> bool {
        let is_current = self.runs.get(&peer).is_some_and(|(current, _)| *current == boot);
        if has_lost && is_current && self.lost.remove(&peer) {
            self.reported.insert(peer);
            self.is_changed = true;
        }
        !self.lost.contains(&peer)
    }

    /// This node's recovery is over.
    pub(crate) fn is_refilled(&mut self, me: NodeId) {
        self.lost.remove(&me);
        (self.is_unproved, self.is_changed) = (false, true);
    }

    /// The id of a peer's log, once the peer has sent a hello.
    pub(crate) fn log_of(&self, peer: NodeId) -> Option<LogId> {
        self.runs.get(&peer).map(|(_, log)| *log)
    }

    /// What a peer has said about its zone; `None` before its first disk status.
    pub(crate) fn zone_of(&self, peer: NodeId) -> Option<Option<&Zone>> {
        self.zones.get(&peer).map(Option::as_ref)
    }

    /// The link to a peer is up or broken.
    pub(crate) fn set_linked(&mut self, peer: NodeId, linked: bool) {
        if linked {
            self.linked.insert(peer);
        } else {
            self.linked.remove(&peer);
        }
    }

    pub(crate) fn is_linked(&self, peer: NodeId) -> bool {
        self.linked.contains(&peer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing;

    fn hello(boot: u64, log: u128) -> Hello {
        Hello { boot, ..testing::hello("p", log) }
    }

    #[test]
    fn a_lost_disk_is_distinguished_from_a_restart() {
        let mut peers = Peers::default();
        let mut identify = |hello: &Hello| peers.identify(hello);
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
        peers.needs_proof();
        peers.identify(&hello(1, 1));
        assert!(peers.take_changed() && !peers.take_changed());
        let mut next = Peers::decode(&peers.encode()).unwrap();
        assert!(next.is_unproved() && next.lost().is_empty());
        next.is_refilled("me".parse().unwrap());
        assert!(next.take_changed() && !next.is_unproved());
        assert_eq!(next.identify(&hello(1, 1)), IdentityChange::New);
        assert!(!next.take_changed());
        let mut last = Peers::decode(&next.encode()).unwrap();
        assert_eq!(last.identify(&hello(2, 7)), IdentityChange::OtherLog);
        let peer = hello(2, 7).node;
        assert!(last.adopt_log(peer) && !last.adopt_log(peer) && last.take_changed());
        last.has_lost_data(peer);
        let mut last = Peers::decode(&last.encode()).unwrap();
        assert_eq!(last.lost().len(), 1);
        last.identify(&hello(2, 7));
        assert!(last.begins_refill(peer, 2, true));
        assert!(last.take_changed() && last.lost().is_empty());
    }
}
