//! Groups that do not fit in memory: aggregation by sorting.
//!
//! A spilled group is a record with its key and its states. Each distinct value is a record of its own, whose key
//! is the group's key, the number of the aggregate, and the value. The merge brings the records of a group
//! together, and equal values follow each other. So a group may have more distinct values than fit in memory.

use cortado_types::wire::{DeltaError, Reader, put_uint};

use super::groups::Groups;
use crate::chunk::{ROW_BYTES, too_wide};
use crate::error::FinalError;
use crate::spill::{Merge, ScratchError, Sorter, Space};

/// States of fewer bytes have no long text.
const LONG_BYTES: usize = 4 << 10;

/// Adds all groups as sorted runs.
pub(super) fn put_groups(
    groups: &Groups,
    sorter: &mut Sorter,
    space: &Space<'_>,
) -> Result<(), ScratchError> {
    let mut record = Vec::new();
    for group in 0..groups.keys.len() {
        let key = groups.keys.encoded.get(group);
        record.clear();
        let others = groups.states.all.iter().filter(|state| !state.is_distinct());
        others.for_each(|state| state.encode(group, &mut record));
        sorter.push(space, key, &record)?;
        for (number, state) in groups.states.all.iter().enumerate() {
            for value in state.distinct_values(group) {
                key.clone_into(&mut record);
                put_uint(&mut record, number as u64);
                record.extend_from_slice(value);
                sorter.push(space, &record, &[])?;
            }
        }
    }
    sorter.flush(space)
}

/// Fills an empty table with as many of the next groups as fit. Each of them is complete.
pub(super) fn merge_groups(
    records: &mut Merge,
    groups: &mut Groups,
    space: &Space<'_>,
) -> Result<(), FinalError> {
    let mut last = Vec::new();
    while let Some((key, states)) = records.peek() {
        let mut rest = Reader(key);
        let is_next = groups.keys.len() > 0
            && !key.starts_with(groups.keys.encoded.get(groups.keys.len() - 1));
        // The merge takes half of the memory, and the rows of these groups are copied twice.
        if is_next && groups.bytes() > space.working() / 8 {
            break;
        }
        let group = groups.keys.group(&mut rest)? as usize;
        groups.states.all.iter_mut().for_each(|state| state.resize(group + 1));
        if rest.is_empty() {
            let (mut states, all) = (Reader(states), groups.states.all.iter_mut());
            all.filter(|state| !state.is_distinct())
                .try_for_each(|state| state.merge(group, &mut states))?;
        } else if key != last {
            key.clone_into(&mut last);
            let state = groups.states.all.get_mut(rest.uint()? as usize);
            state.ok_or(DeltaError::Malformed("value of no aggregate"))?.count_distinct(group);
        }
        // Each aggregate of one group may keep a long text of another row.
        if states.len() > LONG_BYTES && groups.bytes() > space.working() / 2 + 8 * ROW_BYTES {
            return Err(too_wide("row"));
        }
        records.advance()?;
    }
    Ok(())
}
