//! A sort-merge join of a query's rows with the rows of a reference table. The matches of one key are a run,
//! so they need not fit in memory.

use super::relation::{Relation, value};
use crate::error::FinalError;
use crate::plan::{Join, Plan};
use crate::spill::{Merge, Run, ScratchError, Sorter, Space, Writer};
use crate::types::ColumnType;
use crate::wire::{DeltaError, put_uint};

/// Makes `key` the key of an encoded value: the number of the keying, and the value.
fn put_key(key: &mut Vec<u8>, keying: usize, value: &[u8]) {
    key.clear();
    put_uint(key, keying as u64);
    key.extend_from_slice(value);
}

/// Makes `key` the key of a query's row. Null has the empty key, which matches nothing.
pub(crate) fn put_key_of(
    key: &mut Vec<u8>,
    join: &Join,
    row: &[u8],
    types: &[ColumnType],
) -> Result<(), DeltaError> {
    match value(row, types, join.left)? {
        Some(value) => put_key(key, join.keying, value),
        None => key.clear(),
    }
    Ok(())
}

/// The columns that a join adds, sorted by their keys.
pub(crate) struct Reference<'j> {
    picks: &'j [usize],
    types: Vec<ColumnType>,
    picked: Vec<u8>,
    sorter: Sorter,
}

impl<'j> Reference<'j> {
    pub(crate) fn new(plan: &Plan, join: &'j Join) -> Self {
        let types = plan.keying_columns(&plan.keyings()[join.keying]);
        Self { picks: &join.picks, types, picked: Vec::new(), sorter: Sorter::default() }
    }

    /// Adds a row with all columns of the join's keying.
    pub(crate) fn add(
        &mut self,
        key: &[u8],
        row: &[u8],
        space: &Space<'_>,
    ) -> Result<(), FinalError> {
        self.picked.clear();
        for pick in self.picks {
            let value = value(row, &self.types, *pick)?;
            self.picked.push(u8::from(value.is_some()));
            self.picked.extend_from_slice(value.unwrap_or_default());
        }
        Ok(self.sorter.push(space, key, &self.picked)?)
    }
}

/// Repeats each row for each match. A row without a match stays once with nulls, or is dropped.
pub(crate) fn join(
    plan: &Plan,
    join: &Join,
    input: Relation,
    mut reference: Reference<'_>,
    space: &Space<'_>,
) -> Result<Relation, FinalError> {
    reference.sorter.flush(space)?;
    let added = plan.joined_types(join);
    let (types, nulls) = ([&input.types[..], &added].concat(), vec![0; added.len()]);
    let mut left = by_key(join, input, space)?.finish(space)?;
    let mut right = reference.sorter.finish(space)?;
    let (mut count, mut joined) = (0, Writer::default());
    let mut put = |row: &[u8], added: &[u8]| {
        count += 1;
        joined.buffer.extend_from_slice(row);
        joined.buffer.extend_from_slice(added);
        joined.wrote(space)
    };
    let mut matches = Matches { types: added, ..Matches::default() };
    while let Some((key, row)) = left.peek() {
        matches.seek(key, &mut right, space)?;
        if matches.count > 0 {
            matches.for_each(|added| put(row, added))?;
        } else if !join.inner {
            put(row, &nulls)?;
        }
        left.advance()?;
    }
    Ok(Relation::new(types, count, joined.finish(space)?))
}

/// The rows with their keys.
fn by_key(join: &Join, input: Relation, space: &Space<'_>) -> Result<Sorter, FinalError> {
    let (types, mut scan) = (input.types.clone(), input.scan());
    let (mut sorter, mut key) = (Sorter::default(), Vec::new());
    while let Some(row) = scan.row()? {
        put_key_of(&mut key, join, row, &types)?;
        sorter.push(space, &key, row)?;
    }
    Ok(sorter)
}

/// The matches of one key.
#[derive(Default)]
struct Matches {
    types: Vec<ColumnType>,
    key: Vec<u8>,
    count: u64,
    /// Most keys have one match, which needs no run.
    first: Vec<u8>,
    others: Run,
}

impl Matches {
    /// Reads the matches of a key, which is not smaller than the last one.
    fn seek(&mut self, key: &[u8], right: &mut Merge, space: &Space<'_>) -> Result<(), FinalError> {
        if self.key == key {
            return Ok(());
        }
        key.clone_into(&mut self.key);
        self.count = 0;
        let mut others = Writer::default();
        while let Some((other, added)) = right.peek().filter(|(other, _)| *other <= key) {
            if other == key {
                if self.count == 0 {
                    added.clone_into(&mut self.first);
                } else {
                    others.buffer.extend_from_slice(added);
                    others.wrote(space)?;
                }
                self.count += 1;
            }
            right.advance()?;
        }
        self.others = others.finish_in_memory();
        Ok(())
    }

    fn for_each(
        &self,
        mut visit: impl FnMut(&[u8]) -> Result<(), ScratchError>,
    ) -> Result<(), FinalError> {
        visit(&self.first)?;
        if self.types.is_empty() {
            return Ok((1..self.count).try_for_each(|_| visit(&[]))?);
        }
        if self.count > 1 {
            let mut others =
                Relation::new(self.types.clone(), self.count - 1, self.others.clone()).scan();
            while let Some(added) = others.row()? {
                visit(added)?;
            }
        }
        Ok(())
    }
}
