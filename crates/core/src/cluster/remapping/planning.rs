//! Chooses the map that follows the present one.

use std::collections::BTreeSet;

use cortado_protocol::NodeId;
use cortado_protocol::topology::{MemberMap, Topology, Zones};

use crate::facts::Facts;

/// Going out leaves at least so many members, or R.
const FEWEST: u8 = 3;

/// The next map, if one is due. The `overdue` members have been silent for long, and others have `proved` the present map.
pub(super) fn successor(
    facts: &Facts,
    overdue: impl Iterator<Item = NodeId>,
    proved: &BTreeSet<NodeId>,
) -> Option<MemberMap> {
    let MemberMap { epoch, current, next } = &facts.map;
    let following = |current: &Topology, next| MemberMap {
        epoch: epoch.saturating_add(1),
        current: current.clone(),
        next,
    };
    match next {
        Some(_) if !may_end(facts, &facts.map) => Some(following(current, None)),
        Some(next) => may_decide(facts, &facts.map, proved).then(|| following(next, None)),
        None => wanted(facts, overdue)
            .map(|next| following(current, Some(next)))
            .find(|map| may_end(facts, map)),
    }
}

/// The other topologies that the members call for, the most urgent one first.
fn wanted(facts: &Facts, overdue: impl Iterator<Item = NodeId>) -> impl Iterator<Item = Topology> {
    let current = &facts.map.current;
    let out = BTreeSet::from_iter(
        current.out.iter().copied().filter(|node| !facts.roster.has_left(*node)),
    );
    let spare = facts.roster.size().saturating_sub(FEWEST.max(facts.config.replicas).into());
    let more = out.iter().copied().chain(overdue.take(spare)).collect();
    let fewer: BTreeSet<_> = out.iter().copied().filter(|node| !is_back(facts, *node)).collect();
    // If the members with roles are in too few zones for a proof, the others get roles first, and the zones follow.
    let lacks_zones = fewer != out || !facts.suffice(facts.members.live.iter().copied());
    let unzoned = lacks_zones.then(|| Topology { out: fewer.clone(), zones: Zones::new() });
    let topologies = [more, fewer, out]
        .into_iter()
        .map(|out| Topology { zones: zones_without(facts, &out), out });
    topologies.chain(unzoned).filter(move |next| next != current)
}

/// A recovering member would count as one more that is away.
fn is_back(facts: &Facts, node: NodeId) -> bool {
    let is_heard = node == facts.config.node || facts.peers.zone_of(node).is_some();
    is_heard
        && facts.told.live.contains(&node)
        && facts.members.is_reachable(node)
        && facts.vouches(node)
}

/// The zones of the members that are not `out`. There are none if a member says that it has none. If a member names another
/// zone than before, there are none for one epoch, since no placement may fit both.
fn zones_without(facts: &Facts, out: &BTreeSet<NodeId>) -> Zones {
    let (mut zones, before) = (Zones::new(), &facts.map.current.zones);
    for node in facts.roster.all().filter(|node| !out.contains(node)) {
        let is_unheard = node != facts.config.node && facts.peers.zone_of(node).is_none();
        match facts.zone_of(node) {
            Some(zone) if before.get(&node).is_none_or(|old| old == zone) => {
                _ = zones.insert(node, zone.clone())
            }
            None if is_unheard && !before.is_empty() => {}
            _ => return Zones::new(),
        }
    }
    // The catalog of a lone node has to stay empty, so that it gives way to that of a cluster.
    if zones.len() > 1 { zones } else { Zones::new() }
}

/// Whether a change still has its cause, and the members that answer can complete it.
fn may_end(facts: &Facts, map: &MemberMap) -> bool {
    let min_copies = usize::from(facts.config.min_copies);
    let answering = BTreeSet::from_iter(facts.members.reachable.iter().copied());
    let owners = Vec::from_iter(
        facts.members.live.iter().copied().filter(|node| map.counts(*node, min_copies)),
    );
    let needed = min_copies.min(facts.expected_members());
    map.leaving().all(|node| !answering.contains(&node))
        && map.returning().all(|node| is_back(facts, node) || facts.roster.has_left(node))
        && map.next.iter().all(|next| next.domains(&owners, needed) >= needed)
        && may_decide(facts, map, &answering)
}

/// Whether every writer and every reader has to meet one of these members, whichever topology of a map it obeys.
pub(super) fn may_decide(facts: &Facts, map: &MemberMap, nodes: &BTreeSet<NodeId>) -> bool {
    let vouching = facts.roster.all().filter(|node| nodes.contains(node) && facts.vouches(*node));
    facts.are_all(nodes)
        || facts.are_quorum(map, |node| nodes.contains(&node))
            && map.suffice(vouching, facts.config.min_copies.into())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::testing::{facts_of, node};

    /// The facts of `a` in a cluster of so many members, of which the last ones are silent.
    fn cluster(members: usize, silent: usize) -> Facts {
        let names = &["a", "b", "c", "d", "e"][..members];
        let mut facts = facts_of(&names[..members - silent]);
        facts.roster.see(Duration::ZERO, &facts_of(names).members, 0);
        facts
    }

    fn after(facts: &Facts, proved: &[&str]) -> Option<MemberMap> {
        successor(facts, facts.unreached(), &proved.iter().map(|name| node(name)).collect())
    }

    #[test]
    fn a_member_goes_out_once_all_others_have_proved_their_copies() {
        let mut facts = cluster(4, 1);
        facts.set_map(after(&facts, &[]).unwrap());
        assert_eq!((Vec::from_iter(facts.map.leaving()), facts.away()), (vec![node("d")], 1));
        assert_eq!(after(&facts, &["a", "b"]), None);
        facts.set_map(after(&facts, &["a", "b", "c"]).unwrap());
        assert_eq!((facts.map.out(), facts.away()), ([node("d")].into(), 0));
    }

    #[test]
    fn a_return_cancels_that() {
        let mut facts = cluster(4, 0);
        facts.set_map(after(&cluster(4, 1), &[]).unwrap());
        assert_eq!(
            after(&facts, &["a", "b", "c"]),
            Some(MemberMap { epoch: 2, ..MemberMap::default() })
        );
    }

    #[test]
    fn the_last_three_members_stay_and_so_do_those_that_may_have_the_only_copies() {
        let mut recovering = cluster(5, 1);
        recovering.peers.reported.insert(node("b"));
        for facts in [cluster(3, 1), cluster(5, 2), recovering] {
            assert_eq!(after(&facts, &[]), None);
        }
    }

    #[test]
    fn two_zones_return_together() {
        let mut facts = cluster(5, 0);
        let zone = |name: &str| name.to_owned().try_into().ok();
        facts.config.zone = zone("x");
        for (peer, name) in [("b", "x"), ("c", "x"), ("d", "y"), ("e", "z")] {
            facts.peers.zones.insert(node(peer), zone(name));
        }
        facts.told = facts.members.clone();
        let out = [node("d"), node("e")].into();
        facts.set_map(MemberMap {
            epoch: 1,
            current: Topology { zones: zones_without(&facts, &out), out },
            next: None,
        });
        for _ in 0..4 {
            facts.set_map(after(&facts, &["a", "b", "c", "d", "e"]).unwrap());
        }
        assert!(facts.map.current.demands_zones(2) && after(&facts, &[]).is_none());
    }
}
