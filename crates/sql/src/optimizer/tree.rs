//! What the rules ask of operators and expressions, and how they rename columns.

use std::collections::{BTreeMap, BTreeSet};

use cortado_expr::{Comparison, Function, NodeId, Op, fuel};
use cortado_logical::{ColumnId, Join, JoinKey, JoinKind, Relation, Scalars, Set};

use crate::SqlError;

pub(super) type Columns = BTreeSet<ColumnId>;

/// Fails if the budget of steps is spent.
pub(super) fn check_fuel() -> Result<(), SqlError> {
    Ok(fuel::check()?)
}

pub(super) fn columns(relation: &Relation) -> Columns {
    let columns = relation.columns();
    fuel::spend(1 + columns.len() / 4);
    columns.into_iter().collect()
}

/// The expressions of the topmost operator.
pub(super) fn expressions(relation: &mut Relation) -> Vec<&mut NodeId> {
    match relation {
        Relation::Values { rows, .. } => rows.iter_mut().flatten().collect(),
        Relation::Expand { expansion, .. } => expansion.arguments().collect(),
        Relation::Filter { conditions, .. } => conditions.iter_mut().collect(),
        Relation::Project { columns, .. } => columns.iter_mut().map(|(_, node)| node).collect(),
        Relation::Aggregate { keys, aggregates, .. } => {
            let arguments = aggregates.iter_mut().flat_map(|(_, own)| {
                own.arg.iter_mut().chain(own.order.iter_mut().map(|order| &mut order.node))
            });
            keys.iter_mut().map(|(_, node)| node).chain(arguments).collect()
        }
        Relation::Join(join) => {
            let keys = join.keys.iter_mut().flat_map(|key| [&mut key.left, &mut key.right]);
            keys.chain(&mut join.conditions).collect()
        }
        _ => Vec::new(),
    }
}

/// The columns that the topmost operator reads without an expression.
pub(super) fn references(relation: &mut Relation) -> Vec<&mut ColumnId> {
    match relation {
        Relation::Top { top, .. } => {
            top.per.iter_mut().chain(top.by.iter_mut().map(|key| &mut key.column)).collect()
        }
        Relation::Recursive(recursion) => {
            recursion.inputs.iter_mut().flat_map(|(_, named)| named).collect()
        }
        Relation::Bloom { keys, .. } => keys.iter_mut().collect(),
        Relation::Union { inputs, .. } => inputs.iter_mut().flat_map(|(_, named)| named).collect(),
        Relation::Window { window, .. } => {
            let order = window.order.iter_mut().map(|key| &mut key.column);
            let mut found: Vec<_> = window.partition.iter_mut().chain(order).collect();
            for call in &mut window.calls {
                found.extend(call.function.arguments(&mut call.frame));
            }
            found
        }
        _ => Vec::new(),
    }
}

/// The columns that the topmost operator names as its own.
pub(super) fn definitions(relation: &mut Relation) -> Vec<&mut ColumnId> {
    fn ids<T>(columns: &mut [(ColumnId, T)]) -> impl Iterator<Item = &mut ColumnId> {
        columns.iter_mut().map(|(id, _)| id)
    }
    match relation {
        Relation::Values { columns, .. } | Relation::Union { columns, .. } => {
            columns.iter_mut().collect()
        }
        Relation::Files { columns, .. }
        | Relation::Stored { columns, .. }
        | Relation::Previous { columns, .. }
        | Relation::Upload { columns, .. } => ids(columns).collect(),
        Relation::Expand { expansion, .. } => {
            ids(&mut expansion.sets).chain([&mut expansion.ordinality]).collect()
        }
        Relation::Recursive(recursion) => {
            recursion.columns.iter_mut().chain([&mut recursion.round]).collect()
        }
        Relation::Project { columns, .. } => ids(columns).collect(),
        Relation::Aggregate { keys, aggregates, .. } => ids(keys).chain(ids(aggregates)).collect(),
        Relation::Window { window, .. } => {
            window.calls.iter_mut().map(|call| &mut call.column).collect()
        }
        Relation::Join(join) => match &mut join.kind {
            JoinKind::Mark(mark) => vec![mark],
            _ => Vec::new(),
        },
        Relation::Filter { .. } | Relation::Bloom { .. } | Relation::Top { .. } => Vec::new(),
    }
}

/// Calls `visit` for every operator, inputs first.
pub(super) fn bottom_up(relation: &mut Relation, visit: &mut dyn FnMut(&mut Relation)) {
    for input in relation.inputs_mut() {
        bottom_up(input, visit);
    }
    fuel::spend(4);
    visit(relation);
}

/// The columns that the topmost operator reads.
pub(super) fn reads(relation: &mut Relation, scalars: &Scalars) -> Columns {
    let mut found = scalars.columns_of(expressions(relation).into_iter().map(|node| *node));
    found.extend(references(relation).into_iter().map(|column| *column));
    found
}

/// Those of the `outer` columns that any operator of the tree reads.
pub(super) fn correlated(relation: &mut Relation, outer: &Columns, scalars: &Scalars) -> Columns {
    let mut found = Columns::new();
    bottom_up(relation, &mut |operator| found.extend(reads(operator, scalars).intersection(outer)));
    found
}

/// Makes the topmost operator read other columns.
pub(super) fn redirect(
    relation: &mut Relation,
    to: &BTreeMap<ColumnId, ColumnId>,
    scalars: &mut Scalars,
) {
    let read = reads(relation, scalars);
    let nodes: BTreeMap<_, _> =
        read.iter().filter_map(|old| Some((*old, scalars.read(*to.get(old)?)))).collect();
    for node in expressions(relation).into_iter().take_while(|_| !fuel::is_spent()) {
        *node = scalars.program.substitute(*node, |column| nodes.get(&column).copied());
    }
    for column in references(relation) {
        *column = to.get(column).copied().unwrap_or(*column);
    }
}

pub(super) fn reads_only(node: NodeId, columns: &Columns, scalars: &Scalars) -> bool {
    !fuel::is_spent() && scalars.columns_of([node]).is_subset(columns)
}

/// The condition as a key, if it equates an expression over some of `left` with one over some of `right`.
pub(super) fn as_key(
    condition: NodeId,
    left: &Columns,
    right: &Columns,
    scalars: &Scalars,
) -> Option<JoinKey> {
    let (one, other, nulls_match) = match scalars.op(condition) {
        _ if fuel::is_spent() => return None,
        Op::Compare(Comparison::Equal, one, other) => (*one, *other, false),
        Op::Call(Function::Same, operands) => (operands[0], operands[1], true),
        _ => return None,
    };
    let is_over = |node, side| {
        let read = scalars.columns_of([node]);
        !read.is_empty() && read.is_subset(side)
    };
    [(one, other), (other, one)]
        .into_iter()
        .find(|(one, other)| is_over(*one, left) && is_over(*other, right))
        .map(|(left, right)| JoinKey { left, right, nulls_match })
}

/// Whether the condition can't be true when these columns are null.
pub(super) fn rejects_nulls(condition: NodeId, nulls: &Columns, scalars: &Scalars) -> bool {
    let is_null = |node| scalars.as_column(node).is_some_and(|column| nulls.contains(&column));
    let is_null = |node| match *scalars.op(node) {
        Op::Align(inner, _) => is_null(inner),
        _ => is_null(node),
    };
    match scalars.op(condition) {
        Op::Compare(_, left, right) => is_null(*left) || is_null(*right),
        Op::Call(Function::In | Function::Like(_), operands) => is_null(operands[0]),
        Op::Not(inner) => matches!(*scalars.op(*inner), Op::IsNull(value) if is_null(value)),
        _ => is_null(condition),
    }
}

/// Whether a key or condition of the join can fail.
pub(super) fn can_fail(join: &Join, scalars: &Scalars) -> bool {
    let keys = join.keys.iter().flat_map(|key| [key.left, key.right]);
    keys.chain(join.conditions.iter().copied()).any(|node| scalars.is_fallible(node))
}

/// Whether the topmost operator can fail for some rows.
pub(super) fn is_fallible(relation: &mut Relation, scalars: &Scalars) -> bool {
    let may_stand_still = |(_, set): &(_, Set)| match set {
        Set::Series([.., step]) => !matches!(scalars.op(*step), Op::Number(..=-1 | 1..)),
        Set::Items(_) => false,
    };
    matches!(relation, Relation::Expand { expansion, .. } if expansion.sets.iter().any(may_stand_still))
        || matches!(relation, Relation::Join(join) if join.kind == JoinKind::Single && may_have_several_rows(&join.right))
        || expressions(relation).iter().any(|node| scalars.is_fallible(**node))
}

/// Whether the relation always has exactly one row.
pub(super) fn has_one_row(relation: &Relation) -> bool {
    match relation {
        Relation::Values { rows, .. } => rows.len() == 1,
        Relation::Aggregate { keys, .. } => keys.is_empty(),
        Relation::Project { input, .. } => has_one_row(input),
        _ => false,
    }
}

fn may_have_several_rows(relation: &Relation) -> bool {
    match relation {
        Relation::Top { top, .. } => !top.per.is_empty() || top.n > 1 || top.all_ties,
        Relation::Project { input, .. } | Relation::Filter { input, .. } => {
            may_have_several_rows(input)
        }
        _ => !has_one_row(relation),
    }
}
