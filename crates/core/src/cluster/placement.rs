//! Placement: the owners of each slot, computed from this node's view. The router keeps it among
//! the facts.
//!
//! Rendezvous hashing orders the members by a hash of member and key. With zones, the owners come from the
//! zones in turn. The first owner of each key stays the same then, and so do the coordinators.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use cortado_membership::{Clocks, Member, MemberState, View, ring};
use cortado_protocol::client::MemberView;
use cortado_protocol::topology::{Zones, in_turns};
use cortado_protocol::{JobId, META_SLOT, NodeId, Slot, SlotSet};

mod workers;

/// The membership as the core needs it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members {
    /// Grows with each change.
    pub version: u64,
    /// Members that take roles, ordered by id.
    pub live: Vec<NodeId>,
    /// Members that answer: the live ones and those that drain, ordered by id.
    pub reachable: Vec<NodeId>,
    /// All known members, for listings, ordered by id.
    pub views: Vec<MemberView>,
    /// All members in the view, whether they answer or not, ordered by id.
    pub known: Vec<NodeId>,
    /// Members that answer and report that they can't work, ordered by id.
    pub ill: Vec<NodeId>,
    /// For each member, the nodes that report that they do not reach it.
    pub unreached: BTreeMap<NodeId, Vec<NodeId>>,
    /// The clocks of the other members that answer.
    pub clocks: Clocks,
}

impl Members {
    /// A cluster of this node only.
    #[must_use]
    pub fn alone(me: NodeId) -> Self {
        Self { live: vec![me], reachable: vec![me], known: vec![me], ..Self::default() }
    }

    /// The members of a view.
    #[must_use]
    pub fn of(view: &View) -> Self {
        let reason = |member: &Member| match member.state {
            MemberState::Ill(ill) => Some(ill.to_string()),
            _ => member.identity.starting.then(|| "it reads its log".to_owned()),
        };
        let views = view.members.iter().map(|member| MemberView {
            id: member.identity.id,
            state: member.state.into(),
            client_addr: member.identity.client_addr(),
            http_addr: member.identity.http_addr,
            generation: member.identity.generation,
            jobs: None,
            reason: reason(member),
            is_recovering: false,
        });
        let ill = view.members.iter().filter(|member| member.state.is_unfit());
        Self {
            version: view.version,
            live: view.live(),
            reachable: view.reachable(),
            views: views.collect(),
            known: view.members.iter().map(|member| member.identity.id).collect(),
            ill: ill.map(|member| member.identity.id).collect(),
            unreached: view.unreached.clone(),
            clocks: view.clocks.clone(),
        }
    }

    /// Whether a member hands over in order to leave.
    pub(crate) fn is_draining(&self, node: NodeId) -> bool {
        let drains = cortado_protocol::client::MemberState::Draining;
        self.views.iter().any(|view| view.id == node && view.state == drains)
    }

    /// The member's generation, if the view has it.
    #[must_use]
    pub fn generation(&self, node: NodeId) -> Option<u64> {
        let at = self.views.binary_search_by_key(&node, |view| view.id).ok()?;
        Some(self.views[at].generation)
    }

    /// Whether to ask others for what this member was asked for: it can't be reached, or it is ill and has no
    /// roles, so that it may never answer.
    #[must_use]
    pub fn is_lost(&self, node: NodeId) -> bool {
        self.ill.binary_search(&node).is_ok() && !self.is_live(node) || !self.is_reachable(node)
    }

    /// Whether the member takes roles.
    pub(crate) fn is_live(&self, node: NodeId) -> bool {
        self.live.binary_search(&node).is_ok()
    }

    /// Whether messages can be sent to the member.
    #[must_use]
    pub fn is_reachable(&self, node: NodeId) -> bool {
        self.reachable.binary_search(&node).is_ok()
    }
}

/// The owners of a job's slots: the first R live members of each slot's list, in which the zones take turns.
#[derive(Debug)]
pub struct Placement {
    slots: usize,
    /// Owners of a slot: R, or all members if there are fewer.
    each: usize,
    /// Owners of each slot below the job's count, and of the meta slot at the end, as places in
    /// `by_owner`.
    owners: Box<[u16]>,
    /// The slots of each owner, ordered by id.
    pub(crate) by_owner: Box<[(NodeId, SlotSet)]>,
    /// For each slot, the place of its first worker among its owners. Only streams need it.
    workers: OnceLock<Vec<u8>>,
}

impl Placement {
    pub(crate) fn new(
        job: JobId,
        slots: u8,
        replicas: usize,
        live: &[NodeId],
        zones: &Zones,
    ) -> Self {
        let each = replicas.min(live.len());
        let mut owners = Vec::with_capacity((usize::from(slots) + 1) * each);
        let mut owned = vec![SlotSet::EMPTY; live.len()];
        let mut first = Vec::with_capacity(each);
        for slot in (0..slots).map(Slot).chain([META_SLOT]) {
            let ranked = if zones.is_empty() { each } else { live.len() };
            ring::first_owners(ring::slot_key(job, slot), live, ranked, &mut first);
            if ranked > each {
                first = in_turns(first, |(_, at)| zones.get(&live[*at]));
            }
            for (_, at) in &first[..each] {
                owned[*at].insert(slot);
                owners.push(*at);
            }
        }
        let (mut by_owner, mut places) = (Vec::new(), Vec::with_capacity(live.len()));
        for (member, slots) in live.iter().zip(owned) {
            places.push(by_owner.len() as u16);
            if !slots.is_empty() {
                by_owner.push((*member, slots));
            }
        }
        let owners = owners.iter().map(|at| places[*at]).collect();
        Self {
            slots: usize::from(slots),
            each,
            owners,
            by_owner: by_owner.into(),
            workers: OnceLock::new(),
        }
    }

    /// Bytes of memory that it takes.
    fn bytes(&self) -> usize {
        size_of::<Self>() + size_of_val(&*self.owners) + size_of_val(&*self.by_owner)
    }

    /// The owners of a slot, the first one first.
    pub fn owners(&self, slot: Slot) -> impl ExactSizeIterator<Item = NodeId> + Clone {
        let at = if slot == META_SLOT { self.slots } else { self.slots.min(slot.0.into()) };
        let places = &self.owners[at * self.each..][..self.each];
        places.iter().map(|place| self.by_owner[usize::from(*place)].0)
    }

    /// The owners of a slot in the order in which they are asked to work on it. The first ones of all slots have even loads.
    pub fn workers(&self, slot: Slot) -> impl Iterator<Item = NodeId> + Clone {
        let choose = || workers::choose(&self.owners, self.each, self.by_owner.len());
        let first = self.workers.get_or_init(choose).get(usize::from(slot.0)).copied().unwrap_or(0);
        self.owners(slot).cycle().skip(first.into()).take(self.each)
    }

    /// Whether a node owns all slots, as each does in a small cluster.
    #[must_use]
    pub fn is_whole_at(&self, node: NodeId) -> bool {
        self.slots_of(node).contains_all(SlotSet::first(self.slots))
    }

    pub(crate) fn slots_of(&self, node: NodeId) -> SlotSet {
        let found = self.by_owner.binary_search_by_key(&node, |(owner, _)| *owner);
        found.map_or(SlotSet::EMPTY, |at| self.by_owner[at].1)
    }
}

/// The placements of jobs that are not done, computed once for each view. A round of offers needs all of them.
#[derive(Default)]
pub(crate) struct Placements {
    kept: BTreeMap<JobId, Arc<Placement>>,
    bytes: usize,
    /// Of the jobs that are done only the last one: a round asks for it once for each peer.
    done: Option<(JobId, Arc<Placement>)>,
}

/// Above this, all placements are dropped, also those of jobs whose end this node never stored. With five
/// members and 64 slots it is enough for 3,000 jobs.
const KEPT_BYTES: usize = 2_304 << 10;

impl Placements {
    /// Drops all placements, for example because the view has changed.
    pub(crate) fn clear(&mut self) {
        *self = Self::default();
    }

    /// The owners of a job with so many slots.
    pub(crate) fn of(
        &mut self,
        job: JobId,
        slots: u8,
        replicas: usize,
        live: &[NodeId],
        zones: &Zones,
    ) -> Arc<Placement> {
        if let Some(kept) = self.kept.get(&job).filter(|kept| kept.slots == usize::from(slots)) {
            return Arc::clone(kept);
        }
        if let Some(other) = self.kept.remove(&job) {
            self.bytes -= other.bytes();
        }
        let make = || Arc::new(Placement::new(job, slots, replicas, live, zones));
        // A job that is done has only its meta slot.
        if slots == 0 {
            self.done.take_if(|(last, _)| *last != job);
            return Arc::clone(&self.done.get_or_insert_with(|| (job, make())).1);
        }
        let placement = make();
        if self.bytes + placement.bytes() > KEPT_BYTES {
            self.clear();
        }
        self.bytes += placement.bytes();
        self.kept.insert(job, Arc::clone(&placement));
        placement
    }
}

/// Formats names as `a`, `a and b`, `a, b and c`.
pub(crate) fn names_of(nodes: &[NodeId]) -> String {
    match nodes.split_last() {
        Some((last, rest)) if !rest.is_empty() => {
            format!("{} and {last}", NodeId::join(rest, ", "))
        }
        _ => NodeId::join(nodes, ""),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members(count: usize) -> Vec<NodeId> {
        (10..10 + count).map(|n| format!("node-{n}").parse().unwrap()).collect()
    }

    #[test]
    fn the_owners_of_a_slot_are_the_first_of_the_ring() {
        // With 40 members and few slots, most members own nothing.
        for (count, slots) in [(0, 4), (2, 4), (5, 64), (40, 4), (40, 0)] {
            let live = members(count);
            let placement = Placement::new(JobId(7), slots, 3, &live, &Zones::new());
            for slot in (0..slots).map(Slot).chain([META_SLOT]) {
                let mut expected = ring::owners(ring::slot_key(JobId(7), slot), &live);
                expected.truncate(3);
                assert_eq!(placement.owners(slot).collect::<Vec<_>>(), expected);
                let owns = |node: &NodeId| placement.slots_of(*node).contains(slot);
                assert!(live.iter().all(|node| owns(node) == expected.contains(node)));
            }
        }
    }

    #[test]
    fn a_second_round_over_thousands_of_jobs_computes_nothing() {
        let (live, mut placements) = (members(5), Placements::default());
        let mut round = || -> Vec<_> {
            (0..3_000).map(|job| placements.of(JobId(job), 64, 3, &live, &Zones::new())).collect()
        };
        assert!(round().iter().zip(&round()).all(|(first, second)| Arc::ptr_eq(first, second)));
    }

    #[test]
    fn a_job_that_is_done_takes_no_room_from_the_others() {
        let (live, mut placements) = (members(5), Placements::default());
        for slots in [64, 4, 0] {
            assert_eq!(
                placements.of(JobId(1), slots, 3, &live, &Zones::new()).slots,
                usize::from(slots)
            );
        }
        assert_eq!((placements.kept.len(), placements.bytes), (0, 0));
    }

    #[test]
    fn of_the_jobs_that_are_done_the_last_one_is_kept() {
        let (live, mut placements) = (members(5), Placements::default());
        let mut place = |job| placements.of(JobId(job), 0, 3, &live, &Zones::new());
        let first = place(1);
        assert!(Arc::ptr_eq(&first, &place(1)));
        assert!(!Arc::ptr_eq(&first, &place(2)));
        assert_eq!(Arc::strong_count(&first), 1, "the first one is dropped");
    }

    #[test]
    fn the_memory_is_bounded() {
        let (live, mut placements) = (members(40), Placements::default());
        let each =
            (0..1_500).map(|job| placements.of(JobId(job), 64, 3, &live, &Zones::new()).bytes());
        assert!(each.sum::<usize>() > KEPT_BYTES, "the test reaches the limit");
        assert!(placements.kept.values().map(|kept| kept.bytes()).sum::<usize>() <= KEPT_BYTES);
    }
}
