//! The proof that all entries which this node held at one moment have enough copies. Later entries are not part of it,
//! so a proof ends also while clients write.

use std::collections::BTreeMap;

use cortado_protocol::topology::Topology;
use cortado_protocol::{Coverage, Edge, JobId, NodeId, SlotSet};

use super::{Handoff, Numbers, Proof, covered};
use crate::facts::Facts;
use crate::storage::ledger::index::JobIndex;

fn numbers_of(held: &JobIndex) -> Numbers {
    let mut numbers: BTreeMap<Edge, Coverage> = BTreeMap::new();
    for part in held.coverage(SlotSet::ALL, true) {
        numbers.entry(part.edge).or_default().union(&part.coverage);
    }
    numbers.into_iter().collect()
}

impl Handoff {
    /// The entries that are here now. Their owners get offers.
    fn offer_held(&mut self, facts: &Facts) -> Vec<(JobId, Numbers)> {
        let jobs: Vec<_> = facts.ledger.jobs().map(|(job, held)| (job, numbers_of(held))).collect();
        if !jobs.is_empty() {
            facts.members.live.iter().for_each(|owner| self.offer_to(facts, *owner));
        }
        jobs
    }

    /// Begins the proof for the next topology.
    pub(crate) fn begin_spreading(&mut self, facts: &Facts) {
        self.unspread = self.offer_held(facts);
    }

    /// Whether that proof is complete.
    pub(crate) fn is_spread(&mut self, facts: &Facts, next: &Topology) -> bool {
        let mut jobs = std::mem::take(&mut self.unspread);
        while jobs
            .pop_if(|(job, numbers)| self.has_copies(facts, next, *job, numbers, None))
            .is_some()
        {}
        jobs.last().into_iter().for_each(|(job, _)| self.ask_unheard_owners(facts, *job));
        self.unspread = jobs;
        self.unspread.is_empty()
    }

    /// Begins a proof for a member. One that `has_lost` data also needs its own copies.
    pub(crate) fn begin_proof(&mut self, facts: &Facts, member: NodeId, has_lost: bool) {
        let jobs = self.offer_held(facts);
        let refilled = (has_lost && member != facts.config.node).then_some(member);
        self.proofs.insert(member, Proof { refilled, jobs });
    }

    pub(crate) fn is_proved(&mut self, facts: &Facts, member: NodeId) -> bool {
        let Some(mut proof) = self.proofs.remove(&member) else { return false };
        // A member that is passed over for now will own slots again.
        let has_its_slots = proof.refilled.is_none_or(|node| {
            let members = &facts.members;
            members.live.contains(&node) || members.is_draining(node) || !facts.may_take_roles(node)
        });
        let has_copies = |(job, numbers): &mut (JobId, Numbers)| {
            facts
                .map
                .topologies()
                .all(|topology| self.has_copies(facts, topology, *job, numbers, proof.refilled))
        };
        while has_its_slots && proof.jobs.pop_if(has_copies).is_some() {}
        proof.jobs.last().into_iter().for_each(|(job, _)| self.ask_unheard_owners(facts, *job));
        let is_proved = proof.jobs.is_empty();
        self.proofs.insert(member, proof);
        is_proved
    }

    /// A job has no confirmations once it has ceased to be settled. Without new offers, a proof would wait for the next sweep.
    fn ask_unheard_owners(&mut self, facts: &Facts, job: JobId) {
        let Some(held) = facts.ledger.job(job).filter(|_| !self.settled.contains(&job)) else {
            return;
        };
        for (owner, _) in &facts.placement(job).by_owner {
            let is_asked = self.confirmed.contains_key(&(job, *owner))
                || self.open.contains_key(&(job, *owner));
            if !is_asked && !self.wanted_by(facts, job, *owner).and(held.all_slots()).is_empty() {
                self.offer_to(facts, *owner);
            }
        }
    }

    pub(crate) fn end_proof(&mut self, member: NodeId) {
        self.proofs.remove(&member);
    }

    /// Whether enough members have those of these entries that are still here, and the `refilled` member those of its slots.
    /// The others were handed off, are not needed any more, or are damaged, which makes this node recover.
    fn has_copies(
        &self,
        facts: &Facts,
        topology: &Topology,
        job: JobId,
        numbers: &Numbers,
        refilled: Option<NodeId>,
    ) -> bool {
        let Some(held) = facts.ledger.job(job) else { return true };
        let (placement, is_settled) = (facts.placement(job), self.settled.contains(&job));
        let needed = facts.expected_members().min(topology.min_copies(facts.first_min_copies()));
        let others = || placement.by_owner.iter().filter(|(owner, _)| *owner != facts.config.node);
        let placed = placement.by_owner.iter().fold(SlotSet::EMPTY, |all, (_, own)| all.or(*own));
        let parts = held.coverage(if placed.is_empty() { SlotSet::ALL } else { placed }, true);
        parts.into_iter().all(|mut part| {
            let at = numbers.binary_search_by_key(&part.edge, |(edge, _)| *edge);
            part.coverage = at.map(|at| part.coverage.and(&numbers[at].1)).unwrap_or_default();
            if part.coverage.is_empty() {
                return true;
            }
            let mut copies = vec![(facts.config.node, part.slots)];
            for (owner, owned) in others() {
                let has =
                    if is_settled { *owned } else { covered(self.held_by(job, *owner), &part) };
                if refilled == Some(*owner) && !has.contains_all(owned.and(part.slots)) {
                    return false;
                }
                copies.push((*owner, has));
            }
            topology.safe_slots(&copies, needed).contains_all(part.slots)
        })
    }
}
