//! Decorrelates a subquery whose only correlated parts are conditions, by moving them up into the join.
//!
//! The operators that a condition passes see more rows than before, so none of their expressions may be able to fail.

use cortado_expr::{Comparison, Function, NodeId, Op, fuel};
use cortado_logical::{ColumnId, Join, JoinKind, Relation, Scalars};

use super::tree::{Columns, as_key, can_fail, columns, correlated, expressions, reads};

/// The relation without the conditions that read `outer` columns, and those conditions. It may have more columns.
pub(super) fn pull(
    mut relation: Relation,
    outer: &Columns,
    scalars: &mut Scalars,
) -> Option<(Relation, Vec<NodeId>)> {
    fuel::check().ok()?;
    if correlated(&mut relation, outer, scalars).is_empty() {
        return Some((relation, Vec::new()));
    }
    let is_plain = is_plain(&mut relation, outer, scalars);
    match relation {
        Relation::Filter { input, conditions } => {
            let (input, mut pulled) = pull(*input, outer, scalars)?;
            let kept = split(conditions, &mut pulled, outer, scalars);
            Some((input.filter(kept), pulled))
        }
        Relation::Project { input, columns: mut projected } if is_plain => {
            let (input, pulled) = pull(*input, outer, scalars)?;
            let mut missing = &scalars.columns_of(pulled.iter().copied()) & &columns(&input);
            missing.retain(|column| projected.iter().all(|(id, _)| id != column));
            projected.extend(scalars.passed(missing));
            Some((input.project(projected), pulled))
        }
        Relation::Aggregate { input, mut keys, aggregates } if is_plain && !keys.is_empty() => {
            let (input, pulled) = pull_as_keys(*input, &mut keys, outer, scalars)?;
            Some((Relation::Aggregate { input: Box::new(input), keys, aggregates }, pulled))
        }
        Relation::Join(mut join) if join.kind == JoinKind::Inner && join.keys.is_empty() => {
            let (left, mut pulled) = pull(join.left.take(), outer, scalars)?;
            let (right, more) = pull(join.right.take(), outer, scalars)?;
            pulled.extend(more);
            let kept = split(join.conditions, &mut pulled, outer, scalars);
            Some((left.join(JoinKind::Inner, right, kept), pulled))
        }
        Relation::Join(mut join)
            if is_plain
                && matches!(join.kind, JoinKind::Left | JoinKind::Semi | JoinKind::Anti)
                && !can_fail(&join, scalars) =>
        {
            if !correlated(&mut join.right, outer, scalars).is_empty() {
                return None;
            }
            let (left, pulled) = pull(join.left.take(), outer, scalars)?;
            join.left = left;
            Some((Relation::Join(join), pulled))
        }
        _ => None,
    }
}

/// Turns a join with an aggregate without keys into a left join with one that is grouped by the correlated columns.
pub(super) fn scalar_aggregate(
    join: &mut Join,
    outer: &Columns,
    scalars: &mut Scalars,
) -> Option<Relation> {
    if !is_plain(&mut join.right, outer, scalars) {
        return None;
    }
    let Relation::Aggregate { input, mut keys, mut aggregates } = join.right.clone() else {
        return None;
    };
    let (input, conditions) = pull_as_keys(*input, &mut keys, outer, scalars)?;
    let mut projected = scalars.passed(join.left.columns());
    projected.extend(scalars.zero_counts(&mut aggregates));
    let grouped = Relation::Aggregate { input: Box::new(input), keys, aggregates };
    Some(join.left.take().join(JoinKind::Left, grouped, conditions).project(projected))
}

/// Whether the topmost operator neither reads outer columns nor can fail.
fn is_plain(relation: &mut Relation, outer: &Columns, scalars: &Scalars) -> bool {
    reads(relation, scalars).is_disjoint(outer)
        && expressions(relation).iter().all(|node| !scalars.is_fallible(**node))
}

/// Returns the conditions that stay. One that can fail follows its guards.
fn split(
    conditions: Vec<NodeId>,
    pulled: &mut Vec<NodeId>,
    outer: &Columns,
    scalars: &Scalars,
) -> Vec<NodeId> {
    let (kept, moved): (Vec<_>, Vec<_>) = conditions.into_iter().partition(|node| {
        !scalars.is_fallible(*node) && scalars.columns_of([*node]).is_disjoint(outer)
    });
    pulled.extend(moved);
    kept
}

/// Pulls equalities out of an aggregate's input. Their inner sides become keys.
fn pull_as_keys(
    input: Relation,
    keys: &mut Vec<(ColumnId, NodeId)>,
    outer: &Columns,
    scalars: &mut Scalars,
) -> Option<(Relation, Vec<NodeId>)> {
    let (input, pulled) = pull(input, outer, scalars)?;
    let inner = columns(&input);
    let mut conditions = Vec::new();
    for condition in pulled {
        let key = as_key(condition, outer, &inner, scalars)?;
        if scalars.is_fallible(condition) {
            return None;
        }
        // An aligned number is fit only for comparisons, so its operand is the key.
        let (value, factor) = match *scalars.op(key.right) {
            Op::Align(value, factor) => (value, Some(factor)),
            _ => (key.right, None),
        };
        let name = scalars.as_column(value).map_or("key", |column| scalars.name(column)).to_owned();
        let column = scalars.declare(name, scalars.ty(value));
        keys.push((column, value));
        let (mut right, ty) = (scalars.read(column), scalars.ty(key.right));
        if let Some(factor) = factor {
            right = scalars.program.apply(Op::Align(right, factor), ty);
        }
        let equal = if key.nulls_match {
            Op::Call(Function::Same, [key.left, right].into())
        } else {
            Op::Compare(Comparison::Equal, key.left, right)
        };
        conditions.push(scalars.logic(equal));
    }
    Some((input, conditions))
}
