//! Answers that a node gives its clients from its own facts: the members, the owners of slots, and
//! whether a member may be forgotten. The router calls these functions.

use cortado_protocol::client::{
    ClientError, ClientResponse, ClusterView, ErrorKind, MemberState, Overdue, RingView,
};
use cortado_protocol::{JobId, META_SLOT, NodeId, Slot};

use crate::cluster::placement::names_of;
use crate::cluster::tolerance;
use crate::facts::Facts;
use crate::jobs::expiry::{self, Works};
use crate::maps::map_of;
use crate::tables::surroundings;

/// The members, as this node sees them. Its own refill waits for the `awaited` ones.
pub(crate) fn cluster(facts: &Facts, works: Works<'_>, awaited: &[NodeId]) -> ClusterView {
    let config = &facts.config;
    let mut members = facts.told.views.clone();
    let away: Vec<_> = facts.unreached().collect();
    for member in &mut members {
        if member.id == config.node {
            member.jobs = Some(facts.held_jobs().count() as u32);
        }
        let by = facts.reach.unreached_by(config.node, &facts.told, member.id);
        let serves = facts.members.live.contains(&member.id);
        if member.state == MemberState::Alive && !serves && !by.is_empty() {
            member.state = MemberState::Ill;
            member.reason = Some(format!("{} can not reach its data port", names_of(&by)));
        }
        if let Some(why) = facts.agreement.incompatibility(member.id) {
            member.state = MemberState::Ill;
            member.reason = Some(format!("does not fit, and takes no roles: {why}"));
        }
        if member.state == MemberState::Alive && facts.roster.is_new(member.id) {
            let needed = facts.min_copies();
            member.reason =
                Some(format!("new, takes no roles until {needed} older members know it"));
        }
        if member.state != MemberState::Alive || member.reason.is_some() {
            member.is_recovering = false;
            continue;
        }
        member.is_recovering = !facts.vouches(member.id);
        member.reason = if member.is_recovering {
            Some(being_refilled(if member.id == config.node { awaited } else { &away }))
        } else if !facts.may_take_roles(member.id) {
            Some("takes no roles until the catalog has let it in".to_owned())
        } else if let Some(lag) = facts.catalog.lag_of(member.id, facts.now) {
            member.state = MemberState::Ill;
            Some(lag.to_string())
        } else {
            let is_full = facts.peers.full.contains(&member.id);
            is_full.then(|| "its disk is full, and takes no new data".to_owned())
        };
    }
    // The first members prove to each other that they have nothing. Until then none of them may fail.
    let is_forming = facts.recovering().next().is_some() && !facts.has_begun() && away.is_empty();
    let away = facts.lacks_members();
    let overdue = away.map(|away| Overdue { jobs: expiry::overdue(facts, works), away });
    let overdue = overdue.filter(|overdue| overdue.jobs > 0);
    let terms = |node: &NodeId| Some((*node, facts.agreement.terms(*node)?.clone()));
    let others = facts.peers.pg_addrs.iter().filter(|(node, _)| *node != config.node);
    let pg_addrs = others.map(|(node, addr)| (*node, *addr)).chain([(config.node, config.pg_addr)]);
    ClusterView {
        cluster: config.cluster.clone(),
        answered_by: config.node,
        replicas: facts.proved_copies().replicas,
        min_copies: facts.proved_copies().min_copies,
        slots: config.slots,
        expected_nodes: facts.expected_members() as u16,
        formed: facts.roster.size() >= facts.expected_members() && !is_forming,
        members,
        supervisor: None,
        crash_looping: Vec::new(),
        overdue,
        terms: map_of(facts.told.known.iter().filter_map(terms)),
        pg_addrs: map_of(pg_addrs.filter_map(|(node, addr)| Some((node, addr?)))),
        catalog: surroundings::catalog_status(facts),
        tolerance: tolerance::of(facts),
    }
}

fn being_refilled(awaited: &[NodeId]) -> String {
    let waits = (!awaited.is_empty()).then(|| format!("; waits for {}", names_of(awaited)));
    format!("being refilled, counts for no quorum{}", waits.unwrap_or_default())
}

/// Adds the cause to the answer "unavailable", if a quorum is missing because of recovering members.
pub(crate) fn explain_recovery(facts: &Facts, response: &mut ClientResponse) {
    let ClientResponse::Error(error) = response else { return };
    let (recovering, away) =
        (Vec::from_iter(facts.recovering()), Vec::from_iter(facts.unreached()));
    let is_cause = facts.misses_too_many() && !recovering.is_empty() && !away.is_empty();
    if error.kind == ErrorKind::Unavailable && is_cause {
        let (recovering, away) = (names_of(&recovering), names_of(&away));
        error.message += &format!(
            "; {recovering} must be refilled, so start {away}: the last copy of some data may be there"
        );
    }
}

/// The owners of each slot; `moves` are the entries still to be moved, by job and owner.
pub(crate) fn ring(facts: &Facts, moves: Vec<(JobId, NodeId, u64)>) -> RingView {
    // Owners depend on the job; the nil job stands for jobs in general.
    let placement = facts.placement(JobId(0));
    let slots = (0..facts.config.slots).map(Slot).chain([META_SLOT]);
    let slots = slots.map(|slot| (slot, placement.owners(slot).collect())).collect();
    RingView { version: facts.members.version, slots, moves }
}

/// Checks whether a member can be forgotten for good. A minority of members must not do that,
/// because the member may be alive on the other side of a cut.
pub(crate) fn may_forget(facts: &Facts, node: NodeId) -> Result<(), ClientError> {
    let here = facts.roster.known().filter(|n| facts.members.is_reachable(*n)).count();
    let known = facts.roster.size();
    if !facts.roster.is_known(node) {
        let names: Vec<_> = facts.roster.known().collect();
        let names = names_of(&names);
        let message = format!("there is no node '{node}'; there are {names}");
        Err(ClientError::not_found(message))
    } else if node == facts.config.node || facts.told.is_reachable(node) {
        let message = format!(
            "{node} lives, and only a dead node can be forgotten: `cortado drain {node}` moves \
             everything off it and lets it leave"
        );
        Err(ClientError::bad_input(message))
    } else if 2 * here <= known {
        let message = format!(
            "{here} of {known} members answer here, and it takes more than half to forget one: \
             start the others first"
        );
        Err(ClientError::bad_input(message))
    } else {
        Ok(())
    }
}
