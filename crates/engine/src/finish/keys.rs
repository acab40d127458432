//! The keys for which joins need the rows of reference tables.

use std::collections::{BTreeMap, BTreeSet};

use cortado_protocol::limits::LOOKUP_KEYS_BYTES;
use cortado_protocol::{Slot, SlotSet};

use crate::error::FinalError;
use crate::lookup::{KEY_BYTES, every_key};
use crate::operators::join::put_key;
use crate::operators::{Relation, value};
use crate::plan::{Join, Plan, slot_of};
use crate::spill::Space;

/// Rows that are needed of a reference table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LookupRequest {
    /// The table's index in the plan.
    pub table: usize,
    /// The keys in order, by the slot that holds them; see [`crate::LookupFold`]. The keys of one
    /// slot may need several requests.
    pub keys: Vec<(Slot, Vec<Vec<u8>>)>,
}

/// The keys of one round of lookups. If they do not fit in memory, all rows of their table are requested.
pub(super) struct WantedKeys {
    slots: usize,
    /// By keying; `None` stands for all keys.
    keys: BTreeMap<usize, Option<BTreeSet<Vec<u8>>>>,
    /// Bytes that further keys may take.
    room: usize,
}

impl WantedKeys {
    pub(super) fn new(slots: usize, space: &Space<'_>) -> Self {
        Self { slots, keys: BTreeMap::new(), room: space.working() / 4 }
    }

    /// Adds the keys that these rows have for a join.
    pub(super) fn add(&mut self, join: &Join, rows: &Relation) -> Result<(), FinalError> {
        let wanted = self.keys.entry(join.keying).or_insert_with(|| Some(BTreeSet::new()));
        let (mut scan, mut key) = (rows.clone().scan(), Vec::new());
        while let Some(keys) = wanted
            && let Some(row) = scan.row()?
        {
            let Some(value) = value(row, &rows.types, join.left)? else { continue };
            put_key(&mut key, join.keying, value);
            if keys.contains(&key) {
                continue;
            }
            match self.room.checked_sub(key.len() + KEY_BYTES) {
                Some(room) => {
                    self.room = room;
                    keys.insert(key.clone());
                }
                None => {
                    self.room += keys.iter().map(|key| key.len() + KEY_BYTES).sum::<usize>();
                    *wanted = None;
                }
            }
        }
        Ok(())
    }

    pub(super) fn requests(self, plan: &Plan) -> Vec<LookupRequest> {
        let mut tables: BTreeMap<usize, BTreeMap<Slot, BTreeSet<Vec<u8>>>> = BTreeMap::new();
        for (keying, keys) in self.keys {
            let slots = tables.entry(plan.keyings()[keying].table).or_default();
            let mut want = |slot, key| slots.entry(slot).or_default().extend([key]);
            match keys {
                Some(keys) => keys.into_iter().for_each(|key| want(slot_of(&key, self.slots), key)),
                None => {
                    SlotSet::first(self.slots).iter().for_each(|slot| want(slot, every_key(keying)))
                }
            }
        }
        let of_table = |(table, slots)| {
            let parts = key_parts(slots, LOOKUP_KEYS_BYTES).into_iter();
            parts.map(move |keys| LookupRequest { table, keys })
        };
        tables.into_iter().flat_map(of_table).collect()
    }
}

/// Cuts keys into parts of at most `most` bytes each.
fn key_parts(
    slots: BTreeMap<Slot, BTreeSet<Vec<u8>>>,
    most: usize,
) -> Vec<Vec<(Slot, Vec<Vec<u8>>)>> {
    /// Length before each key on the wire.
    const KEY_OVERHEAD: usize = 5;
    let (mut parts, mut part, mut bytes) = (Vec::new(), Vec::new(), 0);
    for (slot, keys) in slots {
        let mut of_slot = Vec::new();
        for key in keys {
            let more = key.len() + KEY_OVERHEAD;
            if bytes + more > most && bytes > 0 {
                if !of_slot.is_empty() {
                    part.push((slot, std::mem::take(&mut of_slot)));
                }
                parts.push(std::mem::take(&mut part));
                bytes = 0;
            }
            bytes += more;
            of_slot.push(key);
        }
        if !of_slot.is_empty() {
            part.push((slot, of_slot));
        }
    }
    if !part.is_empty() {
        parts.push(part);
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_cut_into_parts_that_fit() {
        let keys = |slot: u8| (0..10u8).map(|n| vec![slot, n, 0, 0, 0]).collect::<BTreeSet<_>>();
        let slots: BTreeMap<_, _> = [1, 2].map(|slot| (Slot(slot), keys(slot))).into();
        let parts = key_parts(slots.clone(), 60);
        assert_eq!(parts.len(), 4);
        let mut all: BTreeMap<Slot, BTreeSet<Vec<u8>>> = BTreeMap::new();
        for part in parts {
            assert!(part.iter().map(|(_, keys)| keys.len() * 10).sum::<usize>() <= 60);
            for (slot, keys) in part {
                all.entry(slot).or_default().extend(keys);
            }
        }
        assert_eq!(all, slots);
        // A key that is too long is a part of its own.
        assert_eq!(key_parts(slots, 1).len(), 20);
    }
}
