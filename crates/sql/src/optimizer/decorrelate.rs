//! Removes dependent joins, the innermost first: by [`pull_conditions`] where that is possible, and otherwise by a
//! join with the [`domain`] of the outer columns.

use cortado_logical::{JoinKind, Relation, Scalars};

use super::tree::{check_fuel, columns, correlated, has_one_row};
use super::{domain, expand_in_place, pull_conditions};
use crate::SqlError;

/// `room` is the number of operators that may still be copied.
pub(super) fn apply(
    relation: &mut Relation,
    scalars: &mut Scalars,
    room: &mut usize,
) -> Result<(), SqlError> {
    for input in relation.inputs_mut() {
        apply(input, scalars, room)?;
    }
    remove(relation, scalars, room)
}

fn remove(
    relation: &mut Relation,
    scalars: &mut Scalars,
    room: &mut usize,
) -> Result<(), SqlError> {
    check_fuel()?;
    let Relation::Join(join) = relation else { return Ok(()) };
    let is_scalar = matches!(join.kind, JoinKind::Single | JoinKind::Left | JoinKind::Inner)
        && join.keys.is_empty()
        && join.conditions.is_empty()
        && has_one_row(&join.right);
    if join.kind == JoinKind::Single && has_one_row(&join.right) {
        join.kind = JoinKind::Left;
    }
    if !join.is_dependent {
        return Ok(());
    }
    let outer = correlated(&mut join.right, &columns(&join.left), scalars);
    if is_scalar && let Relation::Project { input, columns } = &mut join.right {
        // Every left row has its match, so the projection can follow the join.
        let mut projected = scalars.passed(join.left.columns());
        projected.append(columns);
        join.right = input.take();
        remove(relation, scalars, room)?;
        *relation = relation.take().project(projected);
        return Ok(());
    }
    join.is_dependent = false;
    if outer.is_empty() {
        return Ok(());
    }
    if is_scalar && let Some(grouped) = pull_conditions::scalar_aggregate(join, &outer, scalars) {
        *relation = grouped;
    } else if let Some(expanded) = expand_in_place::apply(join, &outer) {
        *relation = expanded;
    } else if let Some((right, conditions)) =
        pull_conditions::pull(join.right.clone(), &outer, scalars)
    {
        join.right = right;
        join.conditions.extend(conditions);
    } else {
        domain::unnest(join, &outer, scalars, room)?;
    }
    Ok(())
}
