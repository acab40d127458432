//! Who takes part in the log: a node with one history of its disk.

use std::collections::BTreeSet;

use cortado_protocol::{NodeId, content_hash, frame};
use noraft::ClusterConfig;
use serde::{Deserialize, Serialize};

/// The id of a voter or learner. A node whose disk is new, or an older copy, takes a new one. So nobody counts on the
/// votes and entries that it has forgotten. The upper half is a hash of the node's name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct VoterId(pub(crate) u64);

impl VoterId {
    pub(crate) fn new(node: NodeId, entropy: u64) -> Self {
        Self(hash(&node) << 32 | hash(&entropy) >> 32)
    }

    /// Its node, if that is one of these.
    pub(crate) fn among(self, nodes: &[NodeId]) -> Option<NodeId> {
        nodes.iter().copied().find(|node| hash(node) << 32 == self.0 >> 32 << 32)
    }

    pub(crate) const fn id(self) -> noraft::NodeId {
        noraft::NodeId::new(self.0)
    }
}

pub(crate) fn hash(value: &impl Serialize) -> u64 {
    content_hash(&frame::to_postcard(value))
}

/// The voters and learners of a Raft group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Configuration {
    pub(crate) voters: BTreeSet<VoterId>,
    /// The next voters, during a joint consensus.
    pub(crate) next: BTreeSet<VoterId>,
    pub(crate) learners: BTreeSet<VoterId>,
}

impl Configuration {
    pub(crate) fn votes(&self, voter_id: VoterId) -> bool {
        self.voters.contains(&voter_id) || self.next.contains(&voter_id)
    }

    pub(crate) fn voters_among(&self, nodes: &[NodeId]) -> impl Iterator<Item = NodeId> {
        self.voters.union(&self.next).filter_map(|voter_id| voter_id.among(nodes))
    }

    /// Whether the voters with some property can decide.
    pub(crate) fn is_majority(&self, counts: impl Fn(VoterId) -> bool) -> bool {
        let decides = |all: &BTreeSet<VoterId>| {
            2 * all.iter().filter(|voter_id| counts(**voter_id)).count() > all.len()
        };
        decides(&self.voters) && (self.next.is_empty() || decides(&self.next))
    }

    /// Whether nothing can be committed without the voters with some property. The next voters need nobody else to end a
    /// joint consensus.
    pub(crate) fn need(&self, counts: impl Fn(VoterId) -> bool) -> bool {
        let voters = if self.next.is_empty() { &self.voters } else { &self.next };
        2 * voters.iter().filter(|voter_id| counts(**voter_id)).count() >= voters.len()
    }
}

impl From<&ClusterConfig> for Configuration {
    fn from(config: &ClusterConfig) -> Self {
        let [voters, next, learners] = [&config.voters, &config.new_voters, &config.non_voters]
            .map(|ids| ids.iter().map(|id| VoterId(id.get())).collect());
        Self { voters, next, learners }
    }
}

impl From<&Configuration> for ClusterConfig {
    fn from(config: &Configuration) -> Self {
        let [voters, new_voters, non_voters] = [&config.voters, &config.next, &config.learners]
            .map(|ids| ids.iter().map(|voter_id| voter_id.id()).collect());
        Self { voters, new_voters, non_voters }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_of_two_voters_is_needed_until_a_third_is_proposed() {
        let mut config =
            Configuration { voters: [1, 2].map(VoterId).into(), ..Configuration::default() };
        assert!(
            config.need(|voter_id| voter_id == VoterId(1))
                && !config.need(|voter_id| voter_id == VoterId(3))
        );
        config.next = [1, 2, 3].map(VoterId).into();
        assert!(!config.need(|voter_id| voter_id == VoterId(1)));
    }
}
