//! Computes a subquery that can fail only for the rows that need its value.
//!
//! A subquery is a join below the operator that reads it. If it stands in a branch of `CASE`, or behind `AND`, `OR` or
//! `coalesce`, the left side gets a column that says whether the row comes to that place. Each operator of the subquery
//! that can fail gets a filter by this *guard*, so the subquery becomes a correlated one.
//!
//! Such a subquery reads the tables of its outer query once more.

use std::collections::BTreeMap;

use cortado_expr::{Function, NodeId, Op, fuel};
use cortado_logical::{Join, JoinKind, Relation, Scalars};
use cortado_types::Type;

use super::tree::{Columns, bottom_up, columns, expressions, is_fallible, reads_only};

/// Which rows need a subquery for an expression that reads it.
#[derive(Clone, Copy)]
enum Need {
    Always,
    Where(NodeId),
}

pub(super) fn apply(relation: &mut Relation, scalars: &mut Scalars) {
    bottom_up(relation, &mut |operator| {
        let is_filter = matches!(operator, Relation::Filter { .. });
        let mut readers: Vec<_> = expressions(operator).into_iter().map(|node| *node).collect();
        let [input @ Relation::Join(_)] = &mut operator.inputs_mut()[..] else { return };
        if is_filter {
            let all = readers.into_iter().reduce(|before, next| {
                let before = scalars.program.may_hold(before);
                scalars.logic(Op::And(before, next))
            });
            readers = Vec::from_iter(all);
        }
        guard_joins(input, readers, scalars);
    });
}

/// Guards the topmost joins, if they are subqueries of these expressions.
fn guard_joins(relation: &mut Relation, mut readers: Vec<NodeId>, scalars: &mut Scalars) {
    if fuel::is_spent() {
        return;
    }
    let mut can_fail = is_fallible(relation, scalars);
    let Relation::Join(join) = relation else { return };
    let made = match join.kind {
        JoinKind::Single => columns(&join.right),
        JoinKind::Mark(mark) => [mark].into(),
        JoinKind::Semi | JoinKind::Anti => Columns::new(),
        JoinKind::Inner | JoinKind::Left | JoinKind::Full => return,
    };
    bottom_up(&mut join.right, &mut |operator| can_fail |= is_fallible(operator, scalars));
    let need = can_fail.then(|| need(&readers, &made, &columns(&join.left), scalars)).flatten();
    readers.extend(&join.conditions);
    guard_joins(&mut join.left, readers, scalars);
    if let Some(Need::Where(condition)) = need {
        guard(join, condition, scalars);
    }
}

/// The rows for which the expressions need one of the `made` columns, as far as the `known` ones tell.
fn need(
    readers: &[NodeId],
    made: &Columns,
    known: &Columns,
    scalars: &mut Scalars,
) -> Option<Need> {
    let mut needs = BTreeMap::new();
    for node in scalars.program.below(readers.iter().copied()) {
        let op = scalars.op(node).clone();
        let (operands, mut all) = (op.operands(), Vec::new());
        all.extend(
            matches!(op, Op::Column(column) if made.contains(&column)).then_some(Need::Always),
        );
        for (at, operand) in operands.iter().enumerate() {
            let Some(&need) = needs.get(operand) else { continue };
            let is_decided = at > 0 && reads_only(operands[0], known, scalars);
            all.push(match (is_decided.then(|| comes_to(&op, at, scalars)).flatten(), need) {
                (None, need) => need,
                (Some(comes), Need::Always) => Need::Where(comes),
                (Some(comes), Need::Where(inner)) => {
                    Need::Where(scalars.logic(Op::And(comes, inner)))
                }
            });
        }
        needs.extend(any(all, scalars).map(|need| (node, need)));
    }
    any(readers.iter().filter_map(|node| needs.get(node).copied()), scalars)
}

/// The condition under which an operation needs this operand, if its first operand decides that.
fn comes_to(op: &Op, operand: usize, scalars: &mut Scalars) -> Option<NodeId> {
    let (first, ends_at) = match *op {
        Op::Call(Function::If, ref operands) if operand == 1 => return Some(operands[0]),
        Op::Coalesce(first, _) => return Some(scalars.logic(Op::IsNull(first))),
        Op::Call(Function::If, ref operands) => (operands[0], true),
        Op::Or(first, _) => (first, true),
        Op::And(first, _) => (first, false),
        _ => return None,
    };
    let ends_at = scalars.logic(Op::Number(ends_at.into()));
    let ends = scalars.logic(Op::Call(Function::Same, [first, ends_at].into()));
    Some(scalars.logic(Op::Not(ends)))
}

fn any(needs: impl IntoIterator<Item = Need>, scalars: &mut Scalars) -> Option<Need> {
    needs.into_iter().reduce(|one, other| match (one, other) {
        (Need::Where(one), Need::Where(other)) => Need::Where(scalars.logic(Op::Or(one, other))),
        _ => Need::Always,
    })
}

fn guard(join: &mut Join, condition: NodeId, scalars: &mut Scalars) {
    let (column, mut projected) =
        (scalars.declare("guard", Type::Bool), scalars.passed(join.left.columns()));
    projected.push((column, scalars.program.may_hold(condition)));
    join.left = join.left.take().project(projected);
    let guard = scalars.read(column);

    bottom_up(&mut join.right, &mut |operator| {
        if !is_fallible(operator, scalars) {
            return;
        }
        join.is_dependent = true;
        if let Relation::Values { rows, .. } = operator {
            rows.iter_mut().flatten().for_each(|node| *node = scalars.only_if(guard, *node));
        }
        for input in operator.inputs_mut() {
            *input = input.take().filter(vec![guard]);
        }
    });
    join.conditions.push(guard);
}
