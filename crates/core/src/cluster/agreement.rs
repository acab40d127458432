//! What the members agree on: R and W. The router keeps it among the facts.
//!
//! Each node sends its [`Terms`] when a link is made. A member whose R or W differs from that of most members that
//! answer is *incompatible*. It takes no roles and is sent no data. It counts as away, so the cluster treats it like a
//! node behind a cut.

use cortado_protocol::NodeId;
use cortado_protocol::topology::Copies;
use cortado_protocol::version::Terms;

use crate::maps::SmallMap;

/// The terms of the members, and which of them are incompatible.
pub(crate) struct Agreement {
    me: NodeId,
    /// The terms of this node and of the peers that it has heard.
    terms: SmallMap<NodeId, Terms>,
    /// The incompatible members among those that answer, and why.
    incompatible: SmallMap<NodeId, String>,
}

impl Agreement {
    /// A node that has heard nobody.
    pub(crate) fn new(me: NodeId, terms: Terms) -> Self {
        let mut all = SmallMap::default();
        all.insert(me, terms);
        Self { me, terms: all, incompatible: SmallMap::default() }
    }

    /// A peer has greeted this node; returns whether its terms are new.
    pub(crate) fn hear(&mut self, peer: NodeId, terms: Terms) -> bool {
        if peer == self.me || self.terms.get(&peer) == Some(&terms) {
            return false;
        }
        self.terms.insert(peer, terms);
        true
    }

    /// The terms of a node, if it has sent any.
    pub(crate) fn terms(&self, node: NodeId) -> Option<&Terms> {
        self.terms.get(&node)
    }

    /// Finds the incompatible ones among these members, which answer.
    pub(crate) fn judge(&mut self, members: &[NodeId]) {
        let heard = || members.iter().filter_map(|node| Some((*node, self.terms.get(node)?)));
        let votes = Vec::from_iter(heard().map(|(_, terms)| terms.copies));
        let count = |copies: &Copies| votes.iter().filter(|other| *other == copies).count();
        // Of equal votes, those for the most copies win.
        let common = votes.iter().max_by_key(|of| (count(of), of.min_copies, of.replicas));
        let mut incompatible = SmallMap::default();
        for (node, terms) in heard() {
            let Copies { replicas, min_copies } = terms.copies;
            let Some(common) = common.filter(|common| **common != terms.copies) else { continue };
            let (r, w) = (common.replicas, common.min_copies);
            let why = format!(
                "it has replicas = {replicas} and min_copies = {min_copies}, and the cluster {r} and {w}; \
                 give all nodes the same"
            );
            if !self.incompatible.contains_key(&node) {
                tracing::warn!(%node, "a member takes no roles: {why}");
            }
            incompatible.insert(node, why);
        }
        self.incompatible = incompatible;
    }

    /// Why a member takes no roles, if it is incompatible.
    pub(crate) fn incompatibility(&self, node: NodeId) -> Option<&str> {
        self.incompatible.get(&node).map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::node;

    fn terms((replicas, min_copies): (u8, u8)) -> Terms {
        Terms { program: "p".to_owned(), copies: Copies { replicas, min_copies } }
    }

    /// Node `a`, which has the first terms and has heard the others from `b`, `c` and so on.
    fn of(all: &[Terms]) -> (Agreement, Vec<NodeId>) {
        let nodes: Vec<_> =
            ["a", "b", "c", "d"][..all.len()].iter().map(|name| node(name)).collect();
        let mut agreement = Agreement::new(nodes[0], all[0].clone());
        for (peer, terms) in nodes.iter().zip(all).skip(1) {
            assert!(agreement.hear(*peer, terms.clone()));
            assert!(!agreement.hear(*peer, terms.clone()));
        }
        (agreement, nodes)
    }

    fn incompatible(agreement: &mut Agreement, nodes: &[NodeId]) -> String {
        agreement.judge(nodes);
        agreement.incompatible.keys().map(NodeId::as_str).collect()
    }

    #[test]
    fn the_copies_of_most_members_count_and_of_equally_many_the_safer_ones() {
        let judged = |copies: &[(u8, u8)]| {
            let all: Vec<_> = copies.iter().map(|copies| terms(*copies)).collect();
            let (mut agreement, nodes) = of(&all);
            incompatible(&mut agreement, &nodes)
        };
        assert_eq!(judged(&[(3, 2), (3, 2), (3, 2)]), "");
        assert_eq!(judged(&[(3, 2), (3, 3), (3, 2)]), "b");
        assert_eq!(judged(&[(2, 2), (3, 2), (3, 2)]), "a");
        assert_eq!(judged(&[(3, 1), (3, 2)]), "a");
        assert_eq!(judged(&[(3, 2), (3, 1)]), "b");
    }
}
