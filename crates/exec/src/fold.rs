//! Folds the groups of one partition, by an operation that is commutative and associative.

mod groups;
mod keys;
mod spilled;
mod states;

use cortado_types::wire::{DeltaError, Reader};

pub use self::groups::Grouping;
use self::groups::Groups;
use self::states::Pending;
use crate::chunk::{Builder, Emit};
use crate::error::FinalError;
use crate::spill::{ScratchError, Sorter, Space};

/// Bytes after which a list of drained groups ends.
const LIST_BYTES: usize = 4 << 10;

/// Folds lists of groups, in any order.
pub(crate) struct Fold<'g> {
    grouping: &'g Grouping,
    groups: Groups,
    /// The groups that did not fit in memory.
    spilled: Sorter,
}

impl<'g> Fold<'g> {
    /// A fold without groups.
    pub(crate) fn new(grouping: &'g Grouping) -> Self {
        Self { grouping, groups: Groups::new(grouping), spilled: Sorter::default() }
    }

    pub(crate) fn plant_float_sums(&mut self) {
        self.groups.states.plant_float_sums();
    }

    /// Adds lists of groups, each with its number of entries.
    pub(crate) fn merge(&mut self, lists: &[(u64, impl AsRef<[u8]>)]) -> Result<(), DeltaError> {
        // An entry has at least one byte, whatever number its section gives.
        let most = lists.iter().map(|(entries, list)| list.as_ref().len().min(*entries as usize));
        self.groups.expect(most.sum());
        let mut run = Pending::default();
        for (entries, list) in lists {
            if !self.groups.add(*entries, Reader(list.as_ref()), &mut run)?.is_empty() {
                return Err(DeltaError::Malformed("trailing bytes"));
            }
        }
        Ok(())
    }

    /// Visits the groups as lists for [`Fold::merge`], and forgets them.
    pub(crate) fn drain(
        &mut self,
        mut visit: impl FnMut(u64, &[u8]) -> Result<(), ScratchError>,
    ) -> Result<(), ScratchError> {
        let (Groups { keys, states, .. }, mut list, mut entries) = (self.take(), Vec::new(), 0);
        for group in 0..keys.len() {
            list.extend_from_slice(keys.encoded.get(group));
            states.all.iter().for_each(|state| state.encode(group, &mut list));
            entries += 1;
            if list.len() >= LIST_BYTES {
                visit(std::mem::take(&mut entries), &list)?;
                list.clear();
            }
        }
        if entries > 0 { visit(entries, &list) } else { Ok(()) }
    }

    /// Visits the encoded key and states of each group, and forgets them.
    pub(crate) fn drain_each<E>(
        &mut self,
        mut visit: impl FnMut(&[u8], &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let (Groups { keys, states, .. }, mut encoded) = (self.take(), Vec::new());
        (0..keys.len()).try_for_each(|group| {
            encoded.clear();
            states.all.iter().for_each(|state| state.encode(group, &mut encoded));
            visit(keys.encoded.get(group), &encoded)
        })
    }

    /// The number of groups in memory.
    pub(crate) fn len(&self) -> usize {
        self.groups.keys.len()
    }

    fn take(&mut self) -> Groups {
        std::mem::replace(&mut self.groups, Groups::new(self.grouping))
    }

    /// Bytes of memory that the fold takes.
    pub(crate) fn bytes(&self) -> usize {
        self.groups.bytes()
    }

    /// Frees its memory: the groups go to a sorted run.
    pub(crate) fn spill(&mut self, space: &Space<'_>) -> Result<(), ScratchError> {
        spilled::put_groups(&self.take(), &mut self.spilled, space)
    }

    /// The groups are complete: appends the keys and these aggregates of each, and emits the chunks that get full.
    pub(crate) fn finish(
        mut self,
        aggregates: &[usize],
        space: &Space<'_>,
        builder: &mut Builder,
        emit: Emit<'_>,
    ) -> Result<(), FinalError> {
        let mut buffer = Vec::new();
        let mut rows = |Groups { keys, states, .. }: &Groups| {
            let mut reader = keys.encoded.reader();
            (0..keys.len()).try_for_each(|group| {
                builder.push_encoded(&keys.types, &mut reader)?;
                for (column, at) in (keys.types.len()..).zip(aggregates) {
                    builder.complete_row(column, states.all[*at].value(group, &mut buffer)?)?;
                }
                builder.emit_full(emit)
            })
        };
        if self.spilled.is_empty() {
            return rows(&self.groups);
        }
        self.spill(space)?;
        let mut records = std::mem::take(&mut self.spilled).finish(space)?;
        while records.peek().is_some() {
            let mut groups = self.take();
            spilled::merge_groups(&mut records, &mut groups, space)?;
            rows(&groups)?;
        }
        Ok(())
    }
}
