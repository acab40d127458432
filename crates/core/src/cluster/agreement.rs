//! What the members agree on: the version of the protocol that is in force, R and W. The router keeps it among
//! the facts.
//!
//! Each node sends its [`Terms`] when a link is made. A version is *in force* once every member of the roster,
//! also one that is away, has promised to speak it. Only then do nodes use its messages and records. The first
//! job *fixes* the version: from then on it is on disk, is told to all members, and never falls. Until then no
//! record depends on it, and a new node that has not met all members yet binds nobody.
//!
//! A member that can't speak the version in force is a *misfit*, and so is one whose R or W differs from that
//! of most members that answer. A misfit takes no roles and is sent no data. It counts as away, so the cluster
//! treats it like a node behind a cut.
//!
//! After an upgrade with a stop, the fixed version may be one that this program no longer speaks. Its nodes are misfits
//! until most members answer, and none of these speaks that version. So one new node does not stop an older cluster that
//! still runs, and a dead member does not hold up the others.

use std::collections::BTreeMap;

use cortado_protocol::NodeId;
use cortado_protocol::version::{Outdated, Protocols, Terms};

/// The terms of the members, the version that is fixed, and the misfits.
pub(crate) struct Agreement {
    me: NodeId,
    /// The terms of this node and of the peers that it has heard; `None` for a peer that sent none.
    terms: BTreeMap<NodeId, Option<Terms>>,
    /// The versions that this node speaks.
    speaks: Protocols,
    fixed: Option<u32>,
    /// The misfits among the members that answer, and why.
    misfits: BTreeMap<NodeId, String>,
}

impl Agreement {
    /// A node that has heard nobody.
    pub(crate) fn new(me: NodeId, terms: Terms) -> Self {
        let (speaks, terms) = (terms.protocols, BTreeMap::from([(me, Some(terms))]));
        Self { me, terms, speaks, fixed: None, misfits: BTreeMap::new() }
    }

    /// A peer has greeted this node; returns whether its terms are new.
    pub(crate) fn hear(&mut self, peer: NodeId, terms: Option<Terms>) -> bool {
        if peer == self.me || self.terms.get(&peer) == Some(&terms) {
            return false;
        }
        self.terms.insert(peer, terms);
        true
    }

    /// The terms of a node, if it has sent any.
    pub(crate) fn terms(&self, node: NodeId) -> Option<&Terms> {
        self.terms.get(&node)?.as_ref()
    }

    /// The newest version that all of these members have promised; `None` if one has promised nothing.
    pub(crate) fn promised_by(&self, members: impl Iterator<Item = NodeId>) -> Option<u32> {
        members.map(|node| self.terms(node).map(|terms| terms.protocols.newest)).min()?
    }

    /// The version that is in force for good, if there is one.
    pub(crate) fn fixed(&self) -> Option<u32> {
        self.fixed
    }

    /// Fixes a version; returns whether it is newer than the one before.
    pub(crate) fn fix(&mut self, version: u32) -> bool {
        let is_newer = self.fixed < Some(version);
        self.fixed = self.fixed.max(Some(version));
        is_newer
    }

    /// Whether the fixed version is too old for this node, and none of these members, which answer, still speaks it.
    pub(crate) fn is_outgrown_by(&self, members: &[NodeId]) -> bool {
        self.fixed.is_some_and(|fixed| {
            let is_newer = |terms: &Terms| terms.protocols.oldest > fixed;
            self.speaks.oldest > fixed
                && members.iter().all(|node| self.terms(*node).is_some_and(is_newer))
        })
    }

    /// Finds the misfits among these members, which answer.
    pub(crate) fn judge(&mut self, members: &[NodeId]) {
        let heard = || members.iter().filter_map(|node| Some((*node, self.terms.get(node)?)));
        let mut votes: BTreeMap<(u8, u8), usize> = BTreeMap::new();
        for terms in heard().filter_map(|(_, terms)| terms.as_ref()) {
            *votes.entry((terms.min_copies, terms.replicas)).or_default() += 1;
        }
        // Of equal votes the last one wins, which has the most copies.
        let copies = votes.into_iter().max_by_key(|(_, votes)| *votes).map(|(copies, _)| copies);
        let misfit = |(node, terms): (NodeId, &Option<Terms>)| {
            Some((node, self.objection(terms.as_ref(), copies)?))
        };
        let misfits: BTreeMap<_, _> = heard().filter_map(misfit).collect();
        for (node, why) in misfits.iter().filter(|(node, _)| !self.misfits.contains_key(node)) {
            tracing::warn!(%node, "a member takes no roles: {why}");
        }
        self.misfits = misfits;
    }

    /// Why a node with these terms is a misfit in a cluster with this W and R, and what to do.
    fn objection(&self, terms: Option<&Terms>, copies: Option<(u8, u8)>) -> Option<String> {
        let Some(Terms { protocols, replicas, min_copies, .. }) = terms else {
            return Some("its program is too old to run beside this one; update it".to_owned());
        };
        let needed =
            self.fixed.map_or(self.speaks, |fixed| Protocols { oldest: fixed, newest: fixed });
        if needed.newest < self.speaks.oldest.min(protocols.oldest) {
            return Some(Outdated { in_force: needed.newest }.to_string());
        }
        if !protocols.overlaps(needed) {
            let cure = match protocols.newest < needed.oldest {
                true => "update it, or raise its max_protocol",
                false => "update the other nodes first",
            };
            return Some(format!(
                "it speaks protocol {protocols}, and the cluster {needed}; {cure}"
            ));
        }
        let (w, r) = copies.filter(|copies| *copies != (*min_copies, *replicas))?;
        Some(format!(
            "it has replicas = {replicas} and min_copies = {min_copies}, and the cluster {r} and {w}; \
             give all nodes the same"
        ))
    }

    /// Why a member takes no roles, if it is a misfit.
    pub(crate) fn misfit(&self, node: NodeId) -> Option<&str> {
        self.misfits.get(&node).map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::node;

    fn terms((oldest, newest): (u32, u32), (replicas, min_copies): (u8, u8)) -> Terms {
        let protocols = Protocols { oldest, newest };
        Terms { program: "p".to_owned(), protocols, replicas, min_copies }
    }

    /// Node `a`, which has the first terms and has heard the others from `b`, `c` and so on.
    fn of(all: &[Terms]) -> (Agreement, Vec<NodeId>) {
        let nodes: Vec<_> =
            ["a", "b", "c", "d"][..all.len()].iter().map(|name| node(name)).collect();
        let mut agreement = Agreement::new(nodes[0], all[0].clone());
        for (peer, terms) in nodes.iter().zip(all).skip(1) {
            assert!(agreement.hear(*peer, Some(terms.clone())));
            assert!(!agreement.hear(*peer, Some(terms.clone())));
        }
        (agreement, nodes)
    }

    fn misfits(agreement: &mut Agreement, nodes: &[NodeId]) -> String {
        agreement.judge(nodes);
        agreement.misfits.keys().map(NodeId::as_str).collect()
    }

    #[test]
    fn the_members_have_promised_what_the_oldest_speaks_and_nothing_while_one_is_unheard() {
        let (agreement, nodes) = of(&[terms((22, 24), (3, 2)), terms((22, 23), (3, 2))]);
        assert_eq!(agreement.promised_by(nodes.iter().copied()), Some(23));
        assert_eq!(agreement.promised_by(nodes.into_iter().chain([node("z")])), None);
    }

    #[test]
    fn a_member_that_does_not_speak_the_fixed_version_is_a_misfit_whether_older_or_newer() {
        let all = [(22, 23), (22, 22), (23, 24), (24, 25)].map(|range| terms(range, (3, 2)));
        let (mut agreement, nodes) = of(&all);
        assert_eq!(misfits(&mut agreement, &nodes), "d");
        assert!(agreement.fix(22));
        assert_eq!(misfits(&mut agreement, &nodes), "cd");
        assert!(agreement.fix(23) && !agreement.fix(22));
        assert_eq!(misfits(&mut agreement, &nodes), "bd");
        let why = agreement.misfit(node("b")).unwrap();
        assert!(why.starts_with("it speaks protocol 22, and the cluster 23; update it"), "{why}");
    }

    #[test]
    fn the_copies_of_most_members_count_and_of_equally_many_the_safer_ones() {
        let judged = |copies: &[(u8, u8)]| {
            let all: Vec<_> = copies.iter().map(|copies| terms((22, 23), *copies)).collect();
            let (mut agreement, nodes) = of(&all);
            misfits(&mut agreement, &nodes)
        };
        assert_eq!(judged(&[(3, 2), (3, 2), (3, 2)]), "");
        assert_eq!(judged(&[(3, 2), (3, 3), (3, 2)]), "b");
        assert_eq!(judged(&[(2, 2), (3, 2), (3, 2)]), "a");
        assert_eq!(judged(&[(3, 1), (3, 2)]), "a");
        assert_eq!(judged(&[(3, 2), (3, 1)]), "b");
    }

    #[test]
    fn a_peer_without_terms_is_a_misfit_until_it_sends_some() {
        let (mut agreement, _) = of(&[terms((22, 23), (3, 2))]);
        let nodes = [node("a"), node("b")];
        assert_eq!(misfits(&mut agreement, &nodes), "");
        agreement.hear(node("b"), None);
        assert_eq!(misfits(&mut agreement, &nodes), "b");
        agreement.hear(node("b"), Some(terms((22, 23), (3, 2))));
        assert_eq!(misfits(&mut agreement, &nodes), "");
    }
}
