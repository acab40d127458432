//! Moves conditions toward the scans, and simplifies the joins that they pass.
//!
//! A condition that can fail moves only into the filter or inner join directly below it. There it sees the same rows,
//! and its guards are beside it or further down. Only a copy that lets the failing rows pass goes below the join. No
//! condition that can fail passes a projection, and only leakproof ones pass that of a view which is a barrier.

use std::collections::BTreeMap;

use cortado_expr::{Comparison, NodeId, Op, fuel};
use cortado_logical::{ColumnId, Join, JoinKind, Relation, Scalars};

use super::factor_disjunctions::{conjuncts, implied};
use super::tree::{Columns, as_key, columns, reads_only, rejects_nulls};
use crate::Optimizer;

/// In a plan with more expression nodes, no condition is rewritten for a move.
const MOST_NODES: usize = 32_768;

pub(super) fn apply(relation: &mut Relation, scalars: &mut Scalars, version: Optimizer) {
    *relation = push(relation.take(), Vec::new(), scalars, version);
}

fn add(conditions: &mut Vec<NodeId>, more: Vec<NodeId>, scalars: &Scalars) {
    for node in
        more.into_iter().take_while(|_| !fuel::is_spent()).flat_map(|node| conjuncts(node, scalars))
    {
        fuel::spend(conditions.len() / 256);
        if *scalars.op(node) != Op::Number(1) && !conditions.contains(&node) {
            conditions.push(node);
        }
    }
}

/// Takes out the conditions that can't fail and read only these columns.
fn take_over(conditions: &mut Vec<NodeId>, columns: &Columns, scalars: &Scalars) -> Vec<NodeId> {
    let moves =
        |node: &mut NodeId| !scalars.is_fallible(*node) && reads_only(*node, columns, scalars);
    conditions.extract_if(.., moves).collect()
}

/// The conditions for one side of a join: those that move there, and the copies of those that can fail.
fn for_side(conditions: &mut Vec<NodeId>, side: &Columns, scalars: &mut Scalars) -> Vec<NodeId> {
    let mut taken = take_over(conditions, side, scalars);
    for node in conditions {
        if reads_only(*node, side, scalars) {
            taken.push(scalars.program.may_hold(*node));
        }
    }
    taken
}

/// Whether one of the topmost inner joins has the equality as a key, and no key among `all` that can't fail.
fn needs_key(relation: &Relation, equality: NodeId, all: &[NodeId], scalars: &Scalars) -> bool {
    let Relation::Join(join) = relation else { return false };
    if join.kind != JoinKind::Inner || join.is_dependent || fuel::is_spent() {
        return false;
    }
    let (left, right) = (columns(&join.left), columns(&join.right));
    let is_key = |node| as_key(node, &left, &right, scalars).is_some();
    if is_key(equality) {
        return !all
            .iter()
            .chain(&join.conditions)
            .any(|node| !scalars.is_fallible(*node) && is_key(*node));
    }
    relation.inputs().into_iter().any(|input| needs_key(input, equality, all, scalars))
}

/// Takes out the conditions that can be written over the expressions of these columns.
fn take_through(
    conditions: &mut Vec<NodeId>,
    computed: &[(ColumnId, NodeId)],
    scalars: &mut Scalars,
) -> Vec<NodeId> {
    if scalars.program.nodes.len() > MOST_NODES {
        return Vec::new();
    }
    let safe: BTreeMap<_, _> =
        computed.iter().copied().filter(|(_, node)| !scalars.is_fallible(*node)).collect();
    let is_barrier = computed.iter().any(|(column, _)| scalars.barriers.contains(column));
    let held = Vec::from_iter(
        conditions.extract_if(.., |node| is_barrier && !scalars.is_leakproof(*node)),
    );
    let taken = take_over(conditions, &safe.keys().copied().collect(), scalars);
    conditions.extend(held);
    let below = |node| scalars.program.substitute(node, |column| safe.get(&column).copied());
    taken.into_iter().map(below).collect()
}

/// The rows of the relation for which the conditions hold.
fn push(
    mut relation: Relation,
    above: Vec<NodeId>,
    scalars: &mut Scalars,
    version: Optimizer,
) -> Relation {
    if fuel::is_spent() {
        return relation.filter(above);
    }
    let mut conditions = Vec::new();
    add(&mut conditions, above, scalars);
    let below = match relation {
        Relation::Filter { input, conditions: own } => {
            return push(*input, [own, conditions].concat(), scalars, version);
        }
        Relation::Join(join) => return push_join(join, conditions, scalars, version),
        Relation::Union { ref columns, ref mut inputs } => {
            let mut left_over = conditions.clone();
            let taken = take_over(&mut left_over, &columns.iter().copied().collect(), scalars);
            for (input, named) in inputs {
                let nodes: BTreeMap<_, _> =
                    columns.iter().zip(named).map(|(id, own)| (*id, scalars.read(*own))).collect();
                if scalars.program.nodes.len() > MOST_NODES || fuel::is_spent() {
                    left_over.clone_from(&conditions);
                    apply(input, scalars, version);
                    continue;
                }
                let own =
                    |node: &_| scalars.program.substitute(*node, |id| nodes.get(&id).copied());
                *input = push(input.take(), taken.iter().map(own).collect(), scalars, version);
            }
            return relation.filter(left_over);
        }
        Relation::Project { ref columns, .. } => take_through(&mut conditions, columns, scalars),
        Relation::Aggregate { ref keys, .. } if !keys.is_empty() => {
            take_through(&mut conditions, keys, scalars)
        }
        Relation::Window { ref window, .. } => {
            take_over(&mut conditions, &window.partition.iter().copied().collect(), scalars)
        }
        Relation::Top { ref top, .. } => {
            take_over(&mut conditions, &top.per.iter().copied().collect(), scalars)
        }
        Relation::Expand { ref input, .. } => for_side(&mut conditions, &columns(input), scalars),
        Relation::Recursive(ref mut recursion) => {
            recursion.inputs.iter_mut().for_each(|(input, _)| apply(input, scalars, version));
            return relation.filter(conditions);
        }
        _ => Vec::new(),
    };
    if let Some(input) = relation.inputs_mut().pop() {
        *input = push(input.take(), below, scalars, version);
    }
    relation.filter(conditions)
}

fn push_join(
    mut join: Box<Join>,
    mut above: Vec<NodeId>,
    scalars: &mut Scalars,
    version: Optimizer,
) -> Relation {
    let (left, right) = (columns(&join.left), columns(&join.right));
    if let JoinKind::Mark(mark) = join.kind
        && let Some((at, is_set)) = find_mark(&above, mark, scalars)
    {
        above.remove(at);
        join.kind = if is_set { JoinKind::Semi } else { JoinKind::Anti };
        let mut projected = scalars.passed(join.left.columns());
        projected.push((mark, scalars.logic(Op::Number(is_set.into()))));
        return push(Relation::Join(join).project(projected), above, scalars, version);
    }
    if join.kind == JoinKind::Left
        && !join.is_dependent
        && above.iter().any(|node| rejects_nulls(*node, &right, scalars))
    {
        join.kind = JoinKind::Inner;
    }
    let mut own = Vec::new();
    add(&mut own, std::mem::take(&mut join.conditions), scalars);
    let is_inner = join.kind == JoinKind::Inner && !join.is_dependent;
    if is_inner {
        add(&mut own, std::mem::take(&mut above), scalars);
    }
    let (mut to_left, mut to_right) = (Vec::new(), Vec::new());
    if is_inner {
        // Without its key, a join would make all pairs.
        let all = own.clone();
        for (side, to) in [(&join.left, &mut to_left), (&join.right, &mut to_right)] {
            to.extend(own.extract_if(.., |node| {
                scalars.is_fallible(*node) && needs_key(side, *node, &all, scalars)
            }));
        }
    }
    if join.kind != JoinKind::Full {
        to_left.extend(for_side(&mut above, &left, scalars));
        if matches!(join.kind, JoinKind::Inner | JoinKind::Semi) {
            to_left.extend(for_side(&mut own, &left, scalars));
        }
        to_right.extend(for_side(&mut own, &right, scalars));
    }
    if is_inner && scalars.program.nodes.len() <= MOST_NODES {
        for node in &own {
            to_left.extend(implied(*node, &left, scalars));
            to_right.extend(implied(*node, &right, scalars));
        }
    }
    if (version >= Optimizer::V3 || !scalars.barriers.is_empty()) && !join.is_dependent {
        if matches!(join.kind, JoinKind::Inner | JoinKind::Left | JoinKind::Semi | JoinKind::Anti) {
            to_right.extend(across(&to_left, &own, &right, scalars));
        }
        if is_inner {
            to_left.extend(across(&to_right, &own, &left, scalars));
        }
    }
    join.left = push(join.left.take(), to_left, scalars, version);
    join.right = push(join.right.take(), to_right, scalars, version);
    join.conditions = own;
    Relation::Join(join).filter(above)
}

/// The conditions `column = constant` of one side of a join, for the columns of the `other` side that its `keys` equate with theirs.
/// So both sides are looked up, and a view that hides rows computes nothing for the partners of those.
fn across(
    conditions: &[NodeId],
    keys: &[NodeId],
    other: &Columns,
    scalars: &mut Scalars,
) -> Vec<NodeId> {
    let equated = |node: &NodeId| match *scalars.op(*node) {
        Op::Compare(Comparison::Equal, a, b) if !scalars.is_fallible(*node) => vec![(a, b), (b, a)],
        _ => Vec::new(),
    };
    let mut found = Vec::new();
    for (column, constant) in conditions.iter().flat_map(equated) {
        fuel::spend(keys.len());
        if scalars.as_column(column).is_none() || !scalars.columns_of([constant]).is_empty() {
            continue;
        }
        let partners = keys.iter().flat_map(equated).filter(|(own, partner)| {
            *own == column
                && scalars.ty(*partner) == scalars.ty(column)
                && scalars.as_column(*partner).is_some_and(|partner| other.contains(&partner))
        });
        found
            .extend(partners.map(|(_, partner)| Op::Compare(Comparison::Equal, partner, constant)));
    }
    found.into_iter().map(|op| scalars.logic(op)).collect()
}

/// The place of the condition that is the mark or its negation, and whether it is the mark.
fn find_mark(conditions: &[NodeId], mark: ColumnId, scalars: &Scalars) -> Option<(usize, bool)> {
    conditions.iter().enumerate().find_map(|(at, node)| match *scalars.op(*node) {
        Op::Column(column) if column == mark => Some((at, true)),
        Op::Not(inner) if scalars.as_column(inner) == Some(mark) => Some((at, false)),
        _ => None,
    })
}
