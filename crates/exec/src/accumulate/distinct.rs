//! The different values of each group.

use cortado_protocol::content_hash;
use cortado_types::wire::{Cell, DeltaError, Reader};
use hashbrown::HashTable;
use hashbrown::hash_table::Entry;

use crate::group::mix;

/// Marks the end of a group's list.
const NONE: u32 = u32::MAX;

/// Sets of values, one for each group. All values are in one list, in the order in which they came.
#[derive(Default)]
pub(super) struct Distinct {
    /// Finds a value by its group and bytes.
    table: HashTable<u32>,
    entries: Vec<Value>,
    /// The values as in deltas.
    bytes: Vec<u8>,
    /// The last value of each group.
    last: Vec<u32>,
}

struct Value {
    /// Where its bytes end.
    end: usize,
    group: u32,
    /// The value of the same group before it.
    before: u32,
}

impl Distinct {
    pub(super) fn bytes(&self) -> usize {
        // A value's number and a byte of its hash, plus the free room of a hash table.
        self.table.capacity() * (size_of::<u32>() + 1) * 8 / 7
            + self.entries.capacity() * size_of::<Value>()
            + self.bytes.capacity()
            + self.last.capacity() * size_of::<u32>()
    }

    pub(super) fn resize(&mut self, groups: usize) {
        self.last.resize(groups, NONE);
    }

    /// Adds a value to a group; whether the group did not have it.
    pub(super) fn insert(&mut self, group: usize, value: Cell<'_>) -> bool {
        let start = self.bytes.len();
        // The value is written behind all others, and removed if it is there already.
        value.put(&mut self.bytes);
        let (entries, bytes) = (&self.entries, &self.bytes);
        let stored = |at: u32| {
            let entry = &entries[at as usize];
            let start = at.checked_sub(1).map_or(0, |before| entries[before as usize].end);
            (entry.group as usize, &bytes[start..entry.end])
        };
        let hash = |(group, value): (usize, &[u8])| mix(content_hash(value) ^ group as u64);
        let new = (group, &bytes[start..]);
        match self.table.entry(hash(new), |at| stored(*at) == new, |at| hash(stored(*at))) {
            Entry::Occupied(_) => {
                self.bytes.truncate(start);
                false
            }
            Entry::Vacant(entry) => {
                let at = self.entries.len() as u32;
                entry.insert(at);
                let before = std::mem::replace(&mut self.last[group], at);
                self.entries.push(Value { end: self.bytes.len(), group: group as u32, before });
                true
            }
        }
    }

    /// The encoded values of a group, in an order that follows from the order of its rows.
    pub(super) fn of(&self, group: usize) -> impl Iterator<Item = &[u8]> {
        let mut at = self.last[group];
        std::iter::from_fn(move || {
            let value = self.entries.get(at as usize)?;
            let start = at.checked_sub(1).map_or(0, |before| self.entries[before as usize].end);
            at = value.before;
            Some(&self.bytes[start..value.end])
        })
    }

    /// Adds `count` values of [`Distinct::of`]; returns how many of them the
    /// group did not have.
    pub(super) fn merge(
        &mut self,
        group: usize,
        count: u64,
        is_bytes: bool,
        reader: &mut Reader<'_>,
    ) -> Result<u64, DeltaError> {
        let mut new = 0;
        for _ in 0..count {
            new += u64::from(self.insert(group, reader.cell(is_bytes)?));
        }
        Ok(new)
    }
}
