//! A member that is away for a short time is expected back with its copies. Until then, the nodes that own
//! its slots in its place get new entries only, as long as W other nodes have the earlier ones.

use cortado_protocol::{JobId, NodeId, Slot, SlotSet};

use super::{Handoff, SETTLED_AFTER};
use crate::facts::Facts;

impl Handoff {
    /// The slots of which an owner is to have all entries.
    pub(super) fn wanted_by(&self, facts: &Facts, job: JobId, owner: NodeId) -> SlotSet {
        let owned = facts.placement(job).slots_of(owner);
        owned.minus(self.postponed(facts, job, owner))
    }

    /// The slots of which an owner needs no old entries yet.
    pub(super) fn postponed(&self, facts: &Facts, job: JobId, owner: NodeId) -> SlotSet {
        let Some(lasting) = facts.lasting_placement(job).filter(|_| !self.draining) else {
            return SlotSet::EMPTY;
        };
        let placement = facts.placement(job);
        let stands_in = placement.slots_of(owner).minus(lasting.slots_of(owner));
        // Right after a change no owner has answered yet. The owners are asked first.
        let is_fresh = facts.now < self.changed_at + SETTLED_AFTER;
        let has_all = |owner: NodeId, slot| {
            let known = self.confirmed.get(&(job, owner));
            owner == facts.config.node || known.is_some_and(|known| known.whole.contains(slot))
        };
        let enough = |slot: &Slot| {
            let owners = placement.owners(*slot);
            let owners = owners.filter(|owner| lasting.slots_of(*owner).contains(*slot));
            facts.suffice(owners.filter(|owner| is_fresh || has_all(*owner, *slot)))
        };
        stands_in.iter().filter(enough).collect()
    }
}
