//! A sort-merge join of a query's rows with the rows that lookups have found. The matches of one key are a run,
//! so they need not fit in memory.

use cortado_protocol::Slot;

use super::relation::{Relation, value};
use crate::error::FinalError;
use crate::lookup::{for_each_found, put_key};
use crate::plan::{Join, Plan, slot_of};
use crate::spill::{Merge, Run, ScratchError, Sorter, Space, Writer};
use crate::types::ColumnType;
use crate::wire::DeltaError;

/// What a slot has found of a reference table.
pub(super) struct Answer {
    pub(super) table: usize,
    pub(super) slot: Slot,
    pub(super) rows: Run,
}

/// The columns that a join adds, sorted by their keys.
pub(super) fn found(
    plan: &Plan,
    slots: usize,
    join: &Join,
    answers: &[Answer],
    space: &Space<'_>,
) -> Result<Sorter, FinalError> {
    let keying = &plan.keyings()[join.keying];
    let (types, mut found, mut picked) =
        (plan.keying_columns(keying), Sorter::default(), Vec::new());
    for answer in answers.iter().filter(|answer| answer.table == keying.table) {
        for_each_found(plan, answer.table, answer.rows.clone(), |of, key, row| {
            if slot_of(key, slots) != answer.slot {
                return Err(DeltaError::Malformed("rows of another slot").into());
            }
            if of != join.keying {
                return Ok(());
            }
            picked.clear();
            for pick in &join.picks {
                let value = value(row, &types, *pick)?;
                picked.push(u8::from(value.is_some()));
                picked.extend_from_slice(value.unwrap_or_default());
            }
            Ok(found.push(space, key, &picked)?)
        })?;
    }
    found.flush(space)?;
    Ok(found)
}

/// Repeats each row for each match. A row without a match stays once with nulls, or is dropped.
pub(super) fn join(
    plan: &Plan,
    join: &Join,
    input: Relation,
    found: Sorter,
    space: &Space<'_>,
) -> Result<Relation, FinalError> {
    let columns = plan.keying_columns(&plan.keyings()[join.keying]);
    let added: Vec<_> =
        join.picks.iter().map(|pick| ColumnType { nullable: true, ..columns[*pick] }).collect();
    let (types, nulls) = ([&input.types[..], &added].concat(), vec![0; added.len()]);
    let mut left = by_key(join, input, space)?.finish(space)?;
    let mut right = found.finish(space)?;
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

/// The rows with their keys. Null has the empty key, which matches nothing.
fn by_key(join: &Join, input: Relation, space: &Space<'_>) -> Result<Sorter, FinalError> {
    let (types, mut scan) = (input.types.clone(), input.scan());
    let (mut sorter, mut key) = (Sorter::default(), Vec::new());
    while let Some(row) = scan.row()? {
        match value(row, &types, join.left)? {
            Some(value) => put_key(&mut key, join.keying, value),
            None => key.clear(),
        }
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
