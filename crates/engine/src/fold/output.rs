//! The rows that a query gets of complete groups: those that pass `having` and can be among the top.

use super::pipeline::PipelineFold;
use crate::error::FinalError;
use crate::operators::Relation;
use crate::plan::Query;
use crate::rows::Rows;
use crate::spill::{Space, Writer};
use crate::wire::Reader;

/// Appends the rows of the query that has the place `at` in its plan.
pub(super) fn put_rows(
    (at, query): (usize, &Query),
    groups: &PipelineFold,
    to: &mut Relation,
    space: &Space<'_>,
) -> Result<(), FinalError> {
    let encode = |group, row: &mut Vec<u8>| groups.query_row(query, group, row);
    let held = query
        .having
        .as_ref()
        .map(|having| having.groups((at, groups.keys.len()), &to.types, encode));
    let held = held.transpose()?;
    let selected =
        (0..groups.keys.len()).filter(|group| held.as_ref().is_none_or(|held| held[*group]));
    let (mut count, mut written) = (0, Writer::default());
    let mut put = |encode: &dyn Fn(&mut Vec<u8>)| {
        count += 1;
        encode(&mut written.buffer);
        written.wrote(space)
    };
    if let Some(top) = &query.top {
        let (mut rows, mut row) = (Rows::new(to.types.clone()), Vec::new());
        for group in selected {
            row.clear();
            encode(group, &mut row);
            rows.push_encoded(&mut Reader(&row))?;
        }
        rows.top(top).into_iter().try_for_each(|place| put(&|out| rows.encode(place, out)))?;
    } else {
        selected.into_iter().try_for_each(|group| put(&|out| encode(group, out)))?;
    }
    to.append(count, written.finish(space)?);
    Ok(())
}
