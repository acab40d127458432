//! Losses that copies may not cover. [`Peers`](super::peers::Peers) keeps them on disk.
//!
//! A refill restores what some member still has. If W failure domains lose data before the first of them is refilled, an
//! acknowledged batch may have been only there. Nothing that is left need show that, since the last batches of a publisher
//! leave no gap. So each member that sees such a loss counts it, and sends the count ahead of its next answer. Streams answer
//! again once an admin has accepted as many losses as were counted.
//!
//! A folder that is only known to be a copy has lost nothing here, unless a peer has seen a later state of it.

use std::collections::BTreeSet;

use cortado_protocol::NodeId;
use cortado_protocol::refill::LossCount;
use cortado_protocol::topology::Topology;
use serde::{Deserialize, Serialize};

/// The members that have lost data, and how often they were too many.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Losses {
    /// The members that have lost data or were forgotten, until their copies are made anew.
    members: BTreeSet<NodeId>,
    count: LossCount,
}

impl Losses {
    /// A member has lost data, all of which had `min_copies` copies by this topology.
    pub(crate) fn add(&mut self, member: NodeId, topology: &Topology, min_copies: usize) {
        if !self.members.insert(member) || topology.out.contains(&member) {
            return;
        }
        let members = Vec::from_iter(self.members.iter().copied());
        if topology.domains(&members, min_copies) >= min_copies {
            self.count.noticed = self.count.noticed.max(self.count.accepted.saturating_add(1));
        }
    }

    /// The copies of some members are made anew.
    pub(crate) fn remove(&mut self, is_refilled: impl Fn(NodeId) -> bool) {
        self.members.retain(|member| !is_refilled(*member));
    }

    pub(crate) fn has(&self, member: NodeId) -> bool {
        self.members.contains(&member)
    }

    pub(crate) const fn count(&self) -> LossCount {
        self.count
    }

    /// Takes in the count of a peer.
    pub(crate) fn hear(&mut self, LossCount { noticed, accepted }: LossCount) {
        self.count.noticed = self.count.noticed.max(noticed);
        self.count.accepted = self.count.accepted.max(accepted);
    }

    pub(crate) fn accept(&mut self) {
        self.count.accepted = self.count.accepted.max(self.count.noticed);
    }

    pub(crate) const fn is_unaccepted(&self) -> bool {
        self.count.noticed > self.count.accepted
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::node;

    fn lose(losses: &mut Losses, name: &str) -> bool {
        losses.add(node(name), &Topology::default(), 2);
        losses.is_unaccepted()
    }

    #[test]
    fn two_of_two_copies_are_a_loss_unless_a_refill_lies_between_them() {
        let mut losses = Losses::default();
        assert!(!lose(&mut losses, "a") && !lose(&mut losses, "a"));
        losses.remove(|member| member == node("a"));
        assert!(!lose(&mut losses, "b") && lose(&mut losses, "c"));
        losses.remove(|_| true);
        assert!(losses.is_unaccepted(), "a refill brings back only what is left");
    }

    #[test]
    fn an_acceptance_reaches_peers_and_covers_no_later_loss() {
        let (mut here, mut there) = (Losses::default(), Losses::default());
        assert!(!lose(&mut here, "a") && lose(&mut here, "b"));
        there.hear(here.count());
        assert!(there.is_unaccepted());
        there.accept();
        here.hear(there.count());
        assert!(!lose(&mut here, "b") && lose(&mut here, "c"));
        here.hear(there.count());
        assert!(here.is_unaccepted());
    }
}
