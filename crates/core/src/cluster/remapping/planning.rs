//! Chooses the map that follows the present one.

use std::collections::BTreeSet;

use cortado_protocol::NodeId;
use cortado_protocol::topology::{Copies, MemberMap, Topology, Zones};

use crate::facts::Facts;

/// Going out leaves at least so many members, or R.
const FEWEST: usize = 3;
/// The copies rise by themselves at so many members. With fewer, a second copy would let any failure stop all writes.
pub(crate) const RISE_AT: usize = 3;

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
        Some(_) if is_cancelled(facts) => Some(following(current, None)),
        Some(_) if awaits_voters(facts) => None,
        Some(next) => may_decide(facts, &facts.map, proved).then(|| following(next, None)),
        None => wanted(facts, overdue)
            .map(|next| following(current, Some(next)))
            .find(|map| may_end(facts, map))
            .or_else(|| raised(facts, due_copies(facts)?)),
    }
}

/// The copies that the operator wants and the members can hold, if these are more than there are.
pub(crate) fn due_copies(facts: &Facts) -> Option<Copies> {
    let (members, proved) = (facts.roster.size(), facts.proved_copies());
    let due = facts.config.wanted_copies().among(members).at_least(proved);
    (members >= RISE_AT && due != proved).then_some(due)
}

/// The map that begins to raise the copies, if no other change is under way and the members can complete this one.
pub(crate) fn raised(facts: &Facts, copies: Copies) -> Option<MemberMap> {
    let MemberMap { epoch, current, next: None } = &facts.map else { return None };
    let next = Topology { copies: Some(copies.at_least(facts.proved_copies())), ..current.clone() };
    let map =
        MemberMap { epoch: epoch.saturating_add(1), current: current.clone(), next: Some(next) };
    let all_work = facts.away() == 0 && facts.members.live.len() >= facts.expected_members();
    (all_work && may_end(facts, &map)).then_some(map)
}

/// The other topologies that the members call for, the most urgent one first.
fn wanted(facts: &Facts, overdue: impl Iterator<Item = NodeId>) -> impl Iterator<Item = Topology> {
    let current = &facts.map.current;
    let out = BTreeSet::from_iter(
        current.out.iter().copied().filter(|node| !facts.roster.has_left(*node)),
    );
    let spare = facts.roster.size().saturating_sub(FEWEST.max(facts.replicas()));
    let more = out.iter().copied().chain(overdue.take(spare)).collect();
    let fewer: BTreeSet<_> = out.iter().copied().filter(|node| !is_back(facts, *node)).collect();
    // If the members with roles are in too few zones for a proof, the others get roles first, and the zones follow.
    let lacks_zones = fewer != out || !facts.suffice(facts.members.live.iter().copied());
    let copies = current.copies;
    let unzoned = lacks_zones.then(|| Topology { out: fewer.clone(), zones: Zones::new(), copies });
    let topologies = [more, fewer, out].into_iter().map(move |out| Topology {
        zones: zones_without(facts, &out),
        out,
        copies,
    });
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

/// A rise waits for members that are away. Otherwise the copies that writers were told of meanwhile would be dropped.
fn is_cancelled(facts: &Facts) -> bool {
    match facts.map.rising() {
        Some(copies) => facts.expected_members() < copies.min_copies.into(),
        None => !may_end(facts, &facts.map),
    }
}

/// A rise promises that a disk may be lost, so the catalog has to be able to spare a voter, too.
fn awaits_voters(facts: &Facts) -> bool {
    let members = Vec::from_iter(facts.roster.known());
    facts.map.rising().is_some()
        && members.len() >= RISE_AT
        && facts.catalog.spare_voters(&members).into_iter().any(|spare| spare < Some(1))
}

/// Whether a change still has its cause, and the members that answer can complete it.
fn may_end(facts: &Facts, map: &MemberMap) -> bool {
    let first = facts.first_min_copies();
    let answering = BTreeSet::from_iter(facts.members.reachable.iter().copied());
    let owners =
        Vec::from_iter(facts.members.live.iter().copied().filter(|node| map.counts(*node, first)));
    let has_owners = |next: &Topology| {
        let needed = next.min_copies(first).min(facts.expected_members());
        next.domains(&owners, needed) >= needed
    };
    map.leaving().all(|node| !answering.contains(&node))
        && map.returning().all(|node| is_back(facts, node) || facts.roster.has_left(node))
        && map.next.iter().all(has_owners)
        && may_decide(facts, map, &answering)
}

/// Whether every writer and every reader has to meet one of these members, whichever topology of a map it obeys.
pub(super) fn may_decide(facts: &Facts, map: &MemberMap, nodes: &BTreeSet<NodeId>) -> bool {
    let vouching = facts.roster.all().filter(|node| nodes.contains(node) && facts.vouches(*node));
    facts.are_all(nodes)
        || facts.are_quorum(map, |node| nodes.contains(&node))
            && map.suffice(vouching, facts.first_min_copies())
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

    /// The same in a cluster that has begun with one node.
    fn grown(members: usize, silent: usize) -> Facts {
        let mut facts = cluster(members, silent);
        (facts.config.first_nodes, facts.config.expected_nodes) = (Some(1), 1);
        facts
    }

    #[test]
    fn copies_rise_at_three_members_and_readers_rely_on_them_after_all_proofs() {
        assert_eq!((after(&grown(2, 0), &[]), after(&grown(3, 1), &[])), (None, None));
        let (mut facts, two) = (grown(3, 0), [node("a"), node("b")].into());
        facts.set_map(after(&facts, &[]).unwrap());
        assert_eq!((facts.replicas(), facts.min_copies()), (3, 2));
        assert!(!facts.are_read_quorum(&two));
        assert_eq!(after(&facts, &["a", "b"]), None);
        facts.set_map(after(&facts, &["a", "b", "c"]).unwrap());
        assert!(facts.are_read_quorum(&two));
        assert_eq!((facts.proved_copies(), after(&facts, &[])), (Copies::default(), None));
    }

    #[test]
    fn copies_never_fall_and_chosen_ones_do_not_rise() {
        let mut facts = grown(3, 1);
        facts.set_map(after(&grown(3, 0), &[]).unwrap());
        assert_eq!(after(&facts, &["a", "b"]), None, "the rise waits for the third member");

        let mut chosen = cluster(3, 0);
        (chosen.config.replicas, chosen.config.min_copies) = (1, 1);
        assert_eq!(after(&chosen, &[]), None);
        chosen.set_map(raised(&chosen, Copies::default()).unwrap());
        chosen.set_map(after(&chosen, &["a", "b", "c"]).unwrap());
        assert_eq!((chosen.proved_copies(), after(&chosen, &[])), (Copies::default(), None));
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
            current: Topology { zones: zones_without(&facts, &out), out, copies: None },
            next: None,
        });
        for _ in 0..4 {
            facts.set_map(after(&facts, &["a", "b", "c", "d", "e"]).unwrap());
        }
        assert!(facts.map.current.demands_zones(2) && after(&facts, &[]).is_none());
    }
}
