//! Slots, the fixed shards of a job, and sets of slots. All crates that place or fold
//! data use them.

use serde::{Deserialize, Serialize};

use crate::limits::SLOTS;
use crate::{JobId, content_hash};

/// One shard of a job's batches or keys. Slots below the job's slot count hold rows; [`META_SLOT`] holds
/// records *about* batches and jobs.
///
/// Decoding refuses numbers above [`META_SLOT`], which no set of slots can hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "u8")]
pub struct Slot(pub u8);

impl TryFrom<u8> for Slot {
    type Error = &'static str;

    fn try_from(number: u8) -> Result<Self, Self::Error> {
        if number <= META_SLOT.0 { Ok(Self(number)) } else { Err("there is no such slot") }
    }
}

/// The slot of everything that is not a row: batch summaries, the job log, results. Its owners are
/// the owners of the job; the first live one is the job's coordinator.
pub const META_SLOT: Slot = Slot(SLOTS as u8);

/// The slot that stores a batch whole, in a job with so many slots. The batches of a table take the slots in turn,
/// and each table begins at another one.
#[must_use]
pub fn home_slot(job: JobId, table: u16, number: u64, slots: u8) -> Slot {
    let offset = content_hash(&[&job.0.to_le_bytes()[..], &table.to_le_bytes()].concat());
    let slots = u64::from(slots).clamp(1, SLOTS as u64);
    Slot(((offset % slots + number % slots) % slots) as u8)
}

/// A set of slots, the meta slot included. Decoding refuses sets of more than [`SlotSet::ALL`].
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
#[serde(try_from = "u128")]
pub struct SlotSet(pub u128);

impl TryFrom<u128> for SlotSet {
    type Error = &'static str;

    fn try_from(bits: u128) -> Result<Self, Self::Error> {
        let set = Self(bits);
        if Self::ALL.contains_all(set) { Ok(set) } else { Err("there are no such slots") }
    }
}

impl SlotSet {
    /// No slot.
    pub const EMPTY: Self = Self(0);
    /// Only the meta slot.
    pub const META: Self = Self(1 << SLOTS);
    /// All possible slots.
    pub const ALL: Self = Self((1 << (SLOTS + 1)) - 1);

    /// Slots 0 to `count - 1`.
    #[must_use]
    pub const fn first(count: usize) -> Self {
        assert!(count <= SLOTS);
        Self((1 << count) - 1)
    }

    /// A set of one slot.
    #[must_use]
    pub const fn one(slot: Slot) -> Self {
        Self(1 << slot.0)
    }

    /// Adds a slot.
    pub const fn insert(&mut self, slot: Slot) {
        self.0 |= 1 << slot.0;
    }

    /// Whether the slot is in the set.
    #[must_use]
    pub const fn contains(self, slot: Slot) -> bool {
        self.0 >> slot.0 & 1 == 1
    }

    /// Whether every slot of `other` is in this set.
    #[must_use]
    pub const fn contains_all(self, other: Self) -> bool {
        other.0 & !self.0 == 0
    }

    /// Slots in both.
    #[must_use]
    pub const fn and(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    /// Slots in either.
    #[must_use]
    pub const fn or(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Slots of this set that are not in `other`.
    #[must_use]
    pub const fn minus(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    /// Whether there is no slot in it.
    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// How many slots are in it.
    #[must_use]
    pub const fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    /// Its slots in ascending order.
    pub fn iter(self) -> impl Iterator<Item = Slot> {
        let mut rest = self.0;
        std::iter::from_fn(move || {
            if rest == 0 {
                return None;
            }
            let slot = rest.trailing_zeros() as u8;
            rest &= rest - 1;
            Some(Slot(slot))
        })
    }
}

impl FromIterator<Slot> for SlotSet {
    fn from_iter<I: IntoIterator<Item = Slot>>(slots: I) -> Self {
        let mut set = Self::EMPTY;
        for slot in slots {
            set.insert(slot);
        }
        set
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sets_contain_what_they_are_made_of() {
        let set: SlotSet = [Slot(3), Slot(0), META_SLOT, Slot(63)].into_iter().collect();
        assert_eq!(set.len(), 4);
        assert_eq!(set.iter().collect::<Vec<_>>(), [Slot(0), Slot(3), Slot(63), META_SLOT]);
        assert!(SlotSet::ALL.contains(META_SLOT));
        assert!(!SlotSet::first(64).contains(META_SLOT));
    }

    /// Stored batches are found by these numbers.
    #[test]
    fn the_batches_of_a_table_take_the_slots_in_turn() {
        let homes =
            |table, slots| [0, 1, 2, 64].map(|number| home_slot(JobId(7), table, number, slots).0);
        assert_eq!(
            [homes(0, 64), homes(1, 64), homes(0, 3)],
            [[22, 23, 24, 22], [25, 26, 27, 25], [2, 0, 1, 0]]
        );
    }

    #[test]
    fn slots_that_do_not_exist_are_refused() {
        let slot = |number: u8| crate::frame::from_postcard::<Slot>(&[number]);
        assert_eq!(slot(META_SLOT.0), Ok(META_SLOT));
        // From 128 on a shift by the number would overflow.
        assert!(slot(META_SLOT.0 + 1).is_err() && slot(128).is_err() && slot(255).is_err());
        let set = |set: SlotSet| crate::frame::from_postcard(&crate::frame::to_postcard(&set));
        assert_eq!(set(SlotSet::ALL), Ok(SlotSet::ALL));
        assert!(set(SlotSet(1 << (SLOTS + 1))).is_err());
    }
}
