//! Finds the rows of each view that a query needs, from the conditions on top of its scans.

use std::collections::BTreeMap;

use cortado_protocol::view::KeyRange;

use super::key;
use crate::expr::{Comparison, NodeId, Op};
use crate::logical::{ColumnId, Logical, Relation, Scalars, Table};
use crate::sql::ViewTable;
use crate::wire::Cell;

/// By the name of each view that an optimized plan scans, one range that serves all these scans.
pub(crate) fn key_ranges(plan: &Logical) -> BTreeMap<String, KeyRange> {
    let mut ranges = BTreeMap::new();
    let mut open: Vec<_> = plan.outputs.iter().map(|output| (&output.relation, &[][..])).collect();
    while let Some((relation, conditions)) = open.pop() {
        match relation {
            Relation::Filter { input, conditions } => open.push((input, conditions)),
            Relation::Stored { table, columns } => {
                let Table::View(view) = &plan.tables[*table] else { continue };
                let range = of_scan(view, columns, conditions, &plan.scalars);
                ranges
                    .entry(view.name.clone())
                    .and_modify(|all| widen(all, &range))
                    .or_insert(range);
            }
            _ => open.extend(relation.inputs().into_iter().map(|input| (input, &[][..]))),
        }
    }
    ranges
}

fn of_scan(
    view: &ViewTable,
    columns: &[(ColumnId, usize)],
    conditions: &[NodeId],
    scalars: &Scalars,
) -> KeyRange {
    let id = |place: usize| columns.iter().find(|(_, other)| *other == place).map(|(id, _)| *id);
    let fixed =
        |place: &usize| conditions.iter().find_map(|node| fixed_value(*node, id(*place)?, scalars));
    let mut range = KeyRange::ALL;
    for value in view.keys.iter().map_while(fixed) {
        key::put_value(&mut range.prefix, Some(value));
    }
    for (column, (least, most)) in conditions.iter().filter_map(|node| scalars.range(*node)) {
        if Some(column) == view.window.and_then(id) {
            range.windows = (range.windows.0.max(least), range.windows.1.min(most));
        }
    }
    range
}

/// The literal to which a condition equates a column.
fn fixed_value(condition: NodeId, column: ColumnId, scalars: &Scalars) -> Option<Cell<'_>> {
    let Op::Compare(Comparison::Equal, left, right) = *scalars.op(condition) else { return None };
    let (_, other) = [(left, right), (right, left)]
        .into_iter()
        .find(|(own, _)| scalars.as_column(*own) == Some(column))?;
    scalars.program.literal(other)
}

fn widen(all: &mut KeyRange, other: &KeyRange) {
    let shared = all.prefix.iter().zip(&other.prefix).take_while(|(a, b)| a == b).count();
    all.prefix.truncate(shared);
    all.windows = (all.windows.0.min(other.windows.0), all.windows.1.max(other.windows.1));
}
