//! The first or last value of each group by an order.

use std::cmp::Ordering;

use cortado_types::ColumnType;
use cortado_types::wire::{Cell, DeltaError, Reader};

use super::kept::Kept;

/// For each group the value of its first or last row. Rows that are equal in the order are ordered by
/// their values, so the result does not depend on the order in which rows come.
pub(super) struct Ordered {
    keys: Kept,
    values: Kept,
    descending: bool,
    /// [`Ordering::Less`] for the first row, [`Ordering::Greater`] for the last one.
    wanted: Ordering,
}

impl Ordered {
    pub(super) fn new(
        key: ColumnType,
        value: ColumnType,
        descending: bool,
        wanted: Ordering,
    ) -> Self {
        Self { keys: Kept::new(key), values: Kept::new(value), descending, wanted }
    }

    pub(super) fn bytes(&self) -> usize {
        self.keys.bytes() + self.values.bytes()
    }

    pub(super) fn resize(&mut self, groups: usize) {
        self.keys.resize(groups);
        self.values.resize(groups);
    }

    pub(super) fn get(&self, group: usize) -> Cell<'_> {
        self.values.get(group)
    }

    /// Takes a row into account; `empty` if it is the first of the group.
    pub(super) fn offer(&mut self, group: usize, empty: bool, key: Cell<'_>, value: Cell<'_>) {
        let by_key = key.cmp(&self.keys.get(group));
        let by_key = if self.descending { by_key.reverse() } else { by_key };
        if empty || by_key.then_with(|| value.cmp(&self.values.get(group))) == self.wanted {
            self.keys.set(group, key);
            self.values.set(group, value);
        }
    }

    pub(super) fn encode(&self, group: usize, out: &mut Vec<u8>) {
        self.keys.get(group).put(out);
        self.values.get(group).put(out);
    }

    pub(super) fn merge(
        &mut self,
        group: usize,
        empty: bool,
        reader: &mut Reader<'_>,
    ) -> Result<(), DeltaError> {
        let key = reader.cell(self.keys.is_bytes)?;
        let value = reader.cell(self.values.is_bytes)?;
        self.offer(group, empty, key, value);
        Ok(())
    }
}
