//! Disk statuses: tells the peers how far this node's disk has come, and notices when the disk of a peer has gone
//! backwards. The router calls it.
//!
//! A node counts up in a state file while it writes, and announces each count once it is on disk. A folder that was
//! put back from a copy lacks the count that the peers have heard last. Counts belong to a boot, so such a folder
//! can't catch up by further writes.
//!
//! A peer that was out during a refill, or has itself gone back to before it, still remembers the lost disk. So a node
//! also announces the boot of its last refill: what a peer has heard of earlier boots proves no further loss.
//!
//! A few *witnesses* hear each count at once. The other peers hear it ahead of their next message, at the latest a ping, so
//! the counts cost a node the same in a cluster of any size.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::refill::{DiskMark, DiskStatus};
use cortado_protocol::{NodeId, frame};

use crate::facts::Facts;

/// Shortest time between two writes of the file.
const SAVE_EVERY: Duration = Duration::from_secs(1);
/// Runs whose marks are kept.
const RUNS: usize = 16;
/// So many peers, the next ones by name, are witnesses.
const WITNESSES: usize = 4;

/// The marks of this node and of its peers.
#[derive(Default)]
pub(crate) struct DiskStatuses {
    own: Vec<DiskMark>,
    /// The own marks that are on disk.
    saved: Vec<DiskMark>,
    /// See [`DiskStatus::refilled_in`].
    refilled_in: u64,
    /// The last mark of each peer.
    heard: BTreeMap<NodeId, DiskMark>,
    /// The latest boot of each peer whose marks have gone back. A new disk takes its boots from a clock that may be behind.
    latest: BTreeMap<NodeId, u64>,
    /// The peers that were sent the present disk status, each with the losses of its link at that time.
    told: BTreeMap<NodeId, u64>,
    /// Those of them that lack only the last count.
    behind: BTreeSet<NodeId>,
    /// Like `told`, for the present map.
    told_map: BTreeMap<NodeId, u64>,
    has_written: bool,
    has_heard_news: bool,
    is_saving: bool,
    save_at: Duration,
}

impl DiskStatuses {
    /// Reads the file of an earlier process.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, frame::FrameError> {
        let ((own, heard), (refilled_in, latest)): ((Vec<_>, _), _) =
            frame::with_optional_tail(bytes)?;
        Ok(Self { saved: own.clone(), own, refilled_in, heard, latest, ..Self::default() })
    }

    pub(crate) fn encode(&self) -> Bytes {
        frame::to_postcard_with_tail(
            &(&self.own, &self.heard),
            &(self.refilled_in, self.latest.clone()),
        )
    }

    /// This process has made good a loss of its own.
    pub(crate) fn is_refilled(&mut self, boot: u64) {
        self.refilled_in = boot;
        self.wrote();
    }

    /// This node has stored something that a copy of its folder would lack.
    pub(crate) fn wrote(&mut self) {
        self.has_written = true;
    }

    /// Counts up if that is due. Returns whether the file has to be written; [`Self::saved`] follows that.
    pub(crate) fn tick(&mut self, facts: &Facts) -> bool {
        let boot = facts.config.boot;
        if self.is_saving || facts.now < self.save_at {
            return false;
        }
        match self.own.last_mut().filter(|mark| mark.boot == boot) {
            Some(mark) => mark.count += u64::from(self.has_written),
            None => self.own.push(DiskMark { boot, count: 0 }),
        }
        self.own.drain(..self.own.len().saturating_sub(RUNS));
        self.has_written = false;
        self.is_saving = std::mem::take(&mut self.has_heard_news) || self.own != self.saved;
        if self.is_saving {
            self.save_at = facts.now + SAVE_EVERY;
        }
        self.is_saving
    }

    /// The file is on disk.
    pub(crate) fn saved(&mut self) {
        self.is_saving = false;
        let boot = |marks: &[DiskMark]| marks.last().map(|mark| mark.boot);
        if boot(&self.saved) != boot(&self.own) {
            self.changed();
        } else if self.saved != self.own {
            self.behind = self.told.keys().copied().collect();
        }
        self.saved.clone_from(&self.own);
    }

    /// All peers have to hear this node's disk status again.
    pub(crate) fn changed(&mut self) {
        self.told.clear();
    }

    /// All peers have to hear of a new map before any other message.
    pub(crate) fn map_changed(&mut self) {
        self.told_map.clear();
        self.changed();
    }

    /// A peer has a new process, which has heard nothing.
    pub(crate) fn after_restart(&mut self, peer: NodeId) {
        self.told.remove(&peer);
        self.told_map.remove(&peer);
    }

    /// The peers that can't wait for this node's next message to hear its disk status. `losses` are those of [`Self::due`].
    pub(crate) fn urgent(&self, facts: &Facts, losses: impl Fn(NodeId) -> u64) -> Vec<NodeId> {
        let mut peers = Vec::from_iter(facts.others());
        peers.sort_unstable_by_key(|&to| (!facts.peers.is_linked(to), to < facts.config.node, to));
        let others = peers.split_off(peers.len().min(WITNESSES));
        peers.extend(others.into_iter().filter(|peer| self.told.get(peer) != Some(&losses(*peer))));
        peers
    }

    /// This node's disk status, if the peer has to be sent it. Its link has dropped messages `losses` times.
    pub(crate) fn due(&mut self, facts: &Facts, peer: NodeId, losses: u64) -> Option<DiskStatus> {
        if self.told.get(&peer) == Some(&losses) && !self.behind.contains(&peer) {
            return None;
        }
        self.behind.remove(&peer);
        self.told.insert(peer, losses);
        let lacks_map = facts.map.epoch > 0 && self.told_map.insert(peer, losses) != Some(losses);
        Some(DiskStatus {
            marks: self.saved.clone(),
            refilled_in: self.refilled_in,
            vouches: facts.vouches(facts.config.node),
            zone: facts.config.zone.clone(),
            pg_addr: facts.config.pg_addr,
            map: lacks_map.then(|| facts.map.clone().into()),
            has_lost: facts.peers.losses.has(facts.config.node),
            losses: facts.peers.losses.count(),
            is_full: facts.peers.full.contains(&facts.config.node),
        })
    }

    /// Whether this node has heard a peer only before the boot of its refill.
    pub(crate) fn has_missed_refill(&self, peer: NodeId, refilled_in: u64) -> bool {
        self.latest_boot(peer).is_some_and(|boot| boot < refilled_in)
    }

    fn latest_boot(&self, peer: NodeId) -> Option<u64> {
        self.heard.get(&peer).map(|mark| mark.boot).max(self.latest.get(&peer).copied())
    }

    /// A peer sends its marks. Returns whether its disk has gone backwards.
    pub(crate) fn hear(&mut self, peer: NodeId, marks: &[DiskMark]) -> bool {
        let is_later = |boot: &u64| marks.last().is_none_or(|last| last.boot < *boot);
        self.latest.extend(self.latest_boot(peer).filter(is_later).map(|boot| (peer, boot)));
        let before = match marks.last() {
            Some(last) => self.heard.insert(peer, *last),
            None => self.heard.remove(&peer),
        };
        self.has_heard_news |= before.as_ref() != marks.last();
        before.is_some_and(|before| {
            let has_it = |mark: &DiskMark| mark.boot == before.boot && mark.count >= before.count;
            let is_too_old = marks.len() >= RUNS && before.boot < marks[0].boot;
            !is_too_old && !marks.iter().any(has_it)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{facts_of, node};

    #[test]
    fn a_disk_has_gone_backwards_if_it_lacks_the_mark_that_an_earlier_process_has_heard() {
        let after = |marks: &[(u64, u64)]| {
            let mut disk_statuses = DiskStatuses::default();
            assert!(!disk_statuses.hear(node("b"), &[DiskMark { boot: 5, count: 3 }]));
            let marks = marks.iter().map(|&(boot, count)| DiskMark { boot, count });
            DiskStatuses::decode(&disk_statuses.encode())
                .unwrap()
                .hear(node("b"), &Vec::from_iter(marks))
        };
        assert!(!after(&[(5, 3)]) && !after(&[(4, 1), (5, 4), (6, 0)]));
        assert!(after(&[]) && after(&[(5, 2)]) && after(&[(5, 2), (6, 99)]));
        assert!(after(&[(4, 9), (6, 9)]), "the copy is older than that run");
        assert!(!after(&Vec::from_iter((6..).zip([0; RUNS]))), "that run is forgotten");
    }

    #[test]
    fn only_witnesses_hear_a_count_unasked_and_all_peers_hear_other_news() {
        let mut facts = facts_of(&["a", "b", "c", "d", "e", "f", "g"]);
        let mut disk_statuses = DiskStatuses::default();
        for expected in [6, WITNESSES] {
            facts.now += SAVE_EVERY;
            disk_statuses.wrote();
            assert!(disk_statuses.tick(&facts));
            disk_statuses.saved();
            let peers = disk_statuses.urgent(&facts, |_| 0).into_iter();
            assert_eq!(
                peers.filter_map(|peer| disk_statuses.due(&facts, peer, 0)).count(),
                expected
            );
        }
        assert_eq!(
            disk_statuses.due(&facts, node("g"), 0).unwrap().marks,
            [DiskMark { boot: 1, count: 1 }]
        );
        disk_statuses.changed();
        assert_eq!(disk_statuses.urgent(&facts, |_| 0).len(), 6);
    }

    #[test]
    fn a_mark_is_announced_once_it_is_on_disk_and_an_idle_node_writes_none() {
        let (mut facts, mut disk_statuses) = (facts_of(&["a", "b"]), DiskStatuses::default());
        let due = |statuses: &mut DiskStatuses, facts: &Facts| {
            Some(statuses.due(facts, node("b"), 0)?.marks)
        };
        assert!(disk_statuses.tick(&facts));
        assert_eq!(due(&mut disk_statuses, &facts), Some(Vec::new()));
        disk_statuses.saved();
        assert_eq!(due(&mut disk_statuses, &facts), Some(vec![DiskMark { boot: 1, count: 0 }]));
        facts.now += SAVE_EVERY;
        assert!(!disk_statuses.tick(&facts) && due(&mut disk_statuses, &facts).is_none());
        assert!(disk_statuses.due(&facts, node("b"), 1).is_some(), "the link has dropped messages");
        disk_statuses.wrote();
        assert!(disk_statuses.tick(&facts));
        disk_statuses.saved();
        assert_eq!(due(&mut disk_statuses, &facts), Some(vec![DiskMark { boot: 1, count: 1 }]));
    }
}
