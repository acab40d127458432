//! The rows that a slot sends for one query: those that pass `having` and can be among the top.

use super::keys::Encoded;
use super::pipeline::PipelineFold;
use crate::having::Failure;
use crate::plan::Query;
use crate::rows::{Rows, text_rank};
use crate::spill::{Run, ScratchError, Space, Writer};
use crate::wire::Reader;

/// See the module's description.
#[derive(Default)]
pub(super) struct Output {
    count: u64,
    rows: Run,
    /// What is sent instead, so that the job fails.
    failure: Option<Failure>,
}

impl Output {
    /// Adds the rows of a pipeline, in an order that does not depend on the order of deltas.
    pub(super) fn add(
        &mut self,
        query: &Query,
        pipeline: &PipelineFold,
        space: &Space<'_>,
    ) -> Result<(), ScratchError> {
        if self.failure.is_some() {
            return Ok(());
        }
        let rows = match selected(query, pipeline) {
            Ok(rows) => rows,
            Err(failure) => {
                self.failure = Some(failure);
                return Ok(());
            }
        };
        let mut order: Vec<_> =
            (0..rows.len()).map(|at| (text_rank(rows.get(at)), rows.get(at))).collect();
        if query.top.is_none() {
            order.sort_unstable();
        }
        let mut written = Writer::default();
        for (_, row) in order {
            written.buffer.extend_from_slice(row);
            written.wrote(space)?;
        }
        self.count += rows.len() as u64;
        self.rows.append(written.finish(space)?);
        Ok(())
    }

    /// The number of rows, and the rows.
    pub(super) fn finish(self) -> (u64, Run) {
        self.failure.map_or((self.count, self.rows), |(count, row)| (count, row.into()))
    }
}

fn selected(query: &Query, pipeline: &PipelineFold) -> Result<Encoded, Failure> {
    let held = query.having.as_ref().map(|having| {
        let encode = |at, row: &mut Vec<u8>| pipeline.query_row(query, at, row);
        having.groups(pipeline.keys.len(), &query.base_types(), encode)
    });
    let held = held.transpose()?;
    let (mut selected, mut rows, mut row) =
        (Encoded::default(), Rows::new(query.base_types()), Vec::new());
    for at in (0..pipeline.keys.len()).filter(|at| held.as_ref().is_none_or(|held| held[*at])) {
        row.clear();
        pipeline.query_row(query, at, &mut row);
        if query.top.is_none() {
            selected.push(&row);
        } else if rows.push_encoded(&mut Reader(&row)).is_err() {
            // The keys were checked, so only a result that is too large can't be read again.
            return Err((1, row));
        }
    }
    for place in query.top.iter().flat_map(|top| rows.top(top)) {
        row.clear();
        rows.encode(place, &mut row);
        selected.push(&row);
    }
    Ok(selected)
}
