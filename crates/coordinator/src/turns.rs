//! Counts the owners that have failed at each slot, so that its work goes to the next one.

use std::collections::BTreeMap;

use cortado_core::coordinator::Facts;
use cortado_protocol::{Slot, SlotSet};

/// For each slot, how many owners could not do its work. A full disk is a cause: it can't take what is missing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Turns(BTreeMap<Slot, usize>);

impl Turns {
    /// These slots begin with the owner of this number.
    pub(crate) fn beginning_at(slots: SlotSet, turn: usize) -> Self {
        Self(slots.iter().map(|slot| (slot, turn)).collect())
    }

    /// The number of the owner whose turn it is. It grows beyond the number of owners.
    pub(crate) fn of(&self, slot: Slot) -> usize {
        self.0.get(&slot).copied().unwrap_or(0)
    }

    /// Some slots go to their next owners.
    pub(crate) fn pass_on(&mut self, slots: SlotSet) {
        slots.iter().for_each(|slot| *self.0.entry(slot).or_default() += 1);
    }

    /// Goes on with the turns of a round that began with these.
    pub(crate) fn follow(&mut self, later: Self) {
        self.0.extend(later.0);
    }

    /// The slots at which all owners have failed.
    pub(crate) fn exhausted(&self, facts: &Facts) -> SlotSet {
        let owners = facts.replicas();
        self.0.iter().filter(|(_, turn)| **turn >= owners).map(|(slot, _)| *slot).collect()
    }

    /// Whether one of these slots has just been at the last of its owners.
    pub(crate) fn have_come_round(&self, facts: &Facts, slots: SlotSet) -> bool {
        let mut turns = slots.iter().filter_map(|slot| self.0.get(&slot));
        turns.any(|turn| turn.is_multiple_of(facts.replicas()))
    }
}
