//! Sends the rows of a query from one of its stages to the next, each to the partition that needs it.

use cortado_protocol::Slot;

use super::graph::{Stage, Stages, path};
use super::piece::Content;
use super::sink::Sink;
use crate::error::FinalError;
use crate::operators::join::put_key_of;
use crate::operators::{Relation, order, value};
use crate::plan::slot_of;
use crate::spill::{Space, put_record};

/// Adds what a stage has made of the query with this place in the plan.
pub(super) fn route(
    stages: &Stages,
    (from, at): (Stage, usize),
    rows: Relation,
    sink: &mut Sink,
    space: &Space<'_>,
) -> Result<(), FinalError> {
    let query = &stages.plan.queries()[at];
    let next =
        path(&stages.plan, query).into_iter().find(|next| *next > from).unwrap_or(Stage::Merge);
    let (to, content, mut key) = (stages.number(next), Content::Rows(at), Vec::new());
    if next == Stage::Merge {
        let (mut lines, mut record) = (order::lines(query, rows, space)?, Vec::new());
        for _ in 0..query.most_rows() {
            let Some((key, line)) = lines.peek() else { break };
            record.clear();
            put_record(&mut record, key, line);
            sink.put((to, Slot(0), content), 1, &record, space)?;
            lines.advance()?;
        }
        return Ok(());
    }
    let (types, mut scan) = (rows.types.clone(), rows.scan());
    while let Some(row) = scan.row()? {
        if let Stage::Join(join) = next {
            put_key_of(&mut key, &query.joins[join], row, &types)?;
            // Any partition can tell that null has no match, and null may be frequent.
            if key.is_empty() {
                key.extend_from_slice(row);
            }
        } else {
            key.clear();
            for column in query.top.iter().flat_map(|top| &top.per) {
                key.extend_from_slice(value(row, &types, *column)?.unwrap_or_default());
            }
        }
        sink.put((to, slot_of(&key, stages.partitions), content), 1, row, space)?;
    }
    Ok(())
}
