//! Top n: the best rows of each group of rows.

use super::relation::Relation;
use crate::error::FinalError;
use crate::plan::Top;
use crate::spill::{Merge, Run, Sorter, Space, Writer};
use crate::wire::{Reader, put_uint};

/// Takes the top of each part that fits in memory, and then the top of these tops.
pub(crate) fn top(top: &Top, input: Relation, space: &Space<'_>) -> Result<Relation, FinalError> {
    let (types, mut scan, mut tops) = (input.types.clone(), input.scan(), Sorter::default());
    let per = top.per_order();
    loop {
        let rows = scan.rows(space)?;
        let ties = rows.total_order(&top.ties);
        // A value says where the group and the rank end in its key, and then has the row.
        tops.push_sorted(space, rows.top(top), |row, key, value| {
            rows.put_sort_key(&per, row, key);
            put_uint(value, key.len() as u64);
            rows.put_sort_key(&top.by, row, key);
            put_uint(value, key.len() as u64);
            rows.put_sort_key(&ties, row, key);
            rows.encode(row, value);
        })?;
        if scan.is_over() {
            let (count, rows) = select(top, tops.finish(space)?, space)?;
            return Ok(Relation::new(types, count, rows));
        }
    }
}

fn select(top: &Top, mut sorted: Merge, space: &Space<'_>) -> Result<(u64, Run), FinalError> {
    let (mut count, mut taken) = (0, Writer::default());
    // The group and rank of the last row that was taken, and how many rows its group has had.
    let (mut last, mut of_group) = (Vec::new(), 0);
    while let Some((key, value)) = sorted.peek() {
        let mut row = Reader(value);
        let group = Reader(key).take(row.uint()?)?;
        let rank = Reader(key).take(row.uint()?)?;
        if !last.starts_with(group) {
            of_group = 0;
        }
        if of_group < top.n || top.all_ties && last == rank {
            rank.clone_into(&mut last);
            (count, of_group) = (count + 1, of_group + 1);
            taken.buffer.extend_from_slice(row.0);
            taken.wrote(space)?;
        }
        sorted.advance()?;
    }
    Ok((count, taken.finish(space)?))
}
