//! Works out which further failures the cluster can take now.

use std::collections::BTreeSet;

use cortado_protocol::NodeId;
use cortado_protocol::topology::Tolerance;

use super::remapping::{RISE_AT, due_copies};
use crate::facts::Facts;
use crate::maps::map_of;

pub(crate) fn of(facts: &Facts) -> Tolerance {
    // A voter that has lost its disk answers, but does not vote.
    let can_commit = !facts.catalog.is_in_force() || facts.catalog.leader(facts.now).is_some();
    let survives = |zone| margin(facts, |node| facts.zones.get(&node) != Some(zone)).is_some();
    let zones = BTreeSet::from_iter(facts.zones.values());
    let copies = facts.proved_copies();
    let rises_to = facts.map.rising().or_else(|| due_copies(facts));
    let full = Vec::from_iter(
        facts.members.live.iter().copied().filter(|node| facts.peers.full.contains(node)),
    );
    Tolerance {
        copies,
        rises_to,
        lacks_copies: rises_to.unwrap_or(copies).min_copies == 1 && facts.roster.size() >= RISE_AT,
        recovering: facts.recovering().collect(),
        lacks_room: !full.is_empty() && spare_owners(facts, &facts.members.live).is_none(),
        full,
        may_have_lost: facts.possible_loss().is_some(),
        losses: margin(facts, |_| true).filter(|_| can_commit).unwrap_or_default() as u16,
        survives_zone: can_commit && !zones.is_empty() && zones.into_iter().all(survives),
        map: facts.map.clone(),
        away: facts.roster.all().filter(|node| !facts.members.is_reachable(*node)).collect(),
        zones: map_of(
            facts.roster.all().filter_map(|node| Some((node, facts.zone_of(node)?.clone()))),
        ),
    }
}

/// How many of the members that are `left` may fail; `None` if reads, writes or majorities need more than these.
fn margin(facts: &Facts, left: impl Fn(NodeId) -> bool) -> Option<usize> {
    let works = |node| left(node) && !facts.members.is_lost(node) && facts.vouches(node);
    let working = Vec::from_iter(facts.roster.known().filter(|node| works(*node)));
    let owners = Vec::from_iter(facts.members.live.iter().copied().filter(|node| left(*node)));
    let (reads, writes) = (facts.spare_domains(&facts.map, works), spare_owners(facts, &owners));
    let majority = working.len().checked_sub(facts.expected_members() / 2 + 1);
    facts.catalog.spare_voters(&working).into_iter().chain([reads, writes, majority]).min()?
}

/// How many of these owners writes can do without; `None` if they need more. A member with a full disk stores nothing, and
/// still owns its slots.
fn spare_owners(facts: &Facts, owners: &[NodeId]) -> Option<usize> {
    let (full, with_room): (Vec<_>, Vec<_>) =
        owners.iter().copied().partition(|node| facts.peers.full.contains(node));
    let spare = facts.map.topologies().map(|topology| {
        let needed = topology.min_copies(facts.first_min_copies());
        // Some slot may have all the full ones among its owners.
        facts.replicas().checked_sub(needed + full.len())?;
        topology.domains(&with_room, needed).checked_sub(needed)
    });
    spare.min()?
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{enrol, facts_of, node};

    #[test]
    fn a_full_disk_counts_as_a_loss_for_writes() {
        for (members, full, losses, lacks_room) in
            [(3, 0, 1, false), (3, 1, 0, false), (3, 2, 0, true), (5, 1, 1, false), (5, 2, 0, true)]
        {
            let names = &["a", "b", "c", "d", "e"][..members];
            let mut facts = facts_of(names);
            enrol(&mut facts);
            names[..full].iter().for_each(|name| facts.peers.set_full(node(name), true));
            let tolerance = of(&facts);
            assert_eq!(
                (tolerance.losses, tolerance.lacks_room),
                (losses, lacks_room),
                "{full} of {members}"
            );
            assert_eq!(tolerance.full.len(), full);
        }
    }

    #[test]
    fn one_copy_among_three_members_is_too_few_unless_it_is_about_to_rise() {
        let mut facts = facts_of(&["a", "b", "c"]);
        enrol(&mut facts);
        facts.config.first_nodes = Some(1);
        assert_eq!((of(&facts).losses, of(&facts).lacks_copies), (0, false));
        facts.config.min_copies = 1;
        assert_eq!((of(&facts).losses, of(&facts).lacks_copies), (0, true));
    }
}
