//! Works out which further failures the cluster can take now.

use std::collections::BTreeSet;

use cortado_protocol::NodeId;
use cortado_protocol::topology::Tolerance;

use crate::facts::Facts;

pub(crate) fn of(facts: &Facts) -> Tolerance {
    let survives = |zone| margin(facts, |node| facts.zones.get(&node) != Some(zone)).is_some();
    let zones = BTreeSet::from_iter(facts.zones.values());
    Tolerance {
        losses: margin(facts, |_| true).unwrap_or_default() as u16,
        survives_zone: !zones.is_empty() && zones.into_iter().all(survives),
        map: facts.map.clone(),
        away: facts.roster.all().filter(|node| !facts.members.is_reachable(*node)).collect(),
        zones: facts
            .roster
            .all()
            .filter_map(|node| Some((node, facts.zone_of(node)?.clone())))
            .collect(),
    }
}

/// How many of the members that are `left` may fail; `None` if reads, writes or majorities need more than these.
fn margin(facts: &Facts, left: impl Fn(NodeId) -> bool) -> Option<usize> {
    let min_copies = usize::from(facts.config.min_copies);
    let works = |node| left(node) && !facts.members.is_lost(node) && facts.vouches(node);
    let working = Vec::from_iter(facts.roster.known().filter(|node| works(*node)));
    let owners = Vec::from_iter(facts.members.live.iter().copied().filter(|node| left(*node)));
    let reads = min_copies.checked_sub(1 + facts.silent_domains(&facts.map, works));
    let writes = facts
        .map
        .topologies()
        .map(|topology| topology.domains(&owners, min_copies).checked_sub(min_copies));
    let majority = working.len().checked_sub(facts.expected_members() / 2 + 1);
    writes.chain(facts.catalog.spare_voters(&working)).chain([reads, majority]).min()?
}
