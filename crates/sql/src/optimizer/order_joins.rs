//! Orders inner joins. A semi join by equalities moves to the table that it filters.
//!
//! Where no [search](super::search_joins) finds the order, the two connected subplans with the smallest result are
//! joined first (Fegaras, "A New Heuristic for Optimizing Large Queries", 1998).

use cortado_expr::{Comparison, NodeId, Op, fuel};
use cortado_logical::{Join, JoinKind, Relation, Scalars};

use super::estimate::{Estimate, Statistics};
use super::joined::{Condition, Subplan, condition};
use super::search_joins;
use super::tree::{as_key, can_fail, columns};
use crate::Optimizer;

pub(super) fn apply(
    relation: &mut Relation,
    scalars: &mut Scalars,
    statistics: Statistics<'_>,
) -> Estimate {
    if fuel::is_spent() {
        return Estimate::default();
    }
    sink_semi_join(relation, scalars);
    // Conditions that can fail follow all the joins, where their rows do not depend on the order. A join that needs
    // one as its key keeps its sides.
    if let Relation::Join(join) = relation
        && is_plain_inner(join)
        && can_fail(join, scalars)
    {
        let (left, right) = (columns(&join.left), columns(&join.right));
        let is_key = |node: &NodeId| as_key(*node, &left, &right, scalars).is_some();
        if !join.conditions.iter().any(|node| scalars.is_fallible(*node) && is_key(node)) {
            let last = join.conditions.extract_if(.., |node| scalars.is_fallible(*node)).collect();
            *relation = relation.take().filter(last);
        }
    }
    if !matches!(relation, Relation::Join(join) if is_movable(join, scalars)) {
        let inputs = relation.inputs_mut().into_iter();
        let inputs = Vec::from_iter(inputs.map(|input| apply(input, scalars, statistics)));
        return statistics.of(relation, &inputs, scalars);
    }
    let (mut subplans, mut conditions, mut open) = (Vec::new(), Vec::new(), vec![relation.take()]);
    while let Some(mut next) = open.pop() {
        sink_semi_join(&mut next, scalars);
        match next {
            Relation::Join(join) if is_movable(&join, scalars) => {
                conditions.extend(join.conditions);
                open.extend([join.right, join.left]);
            }
            mut relation => {
                let estimate = apply(&mut relation, scalars, statistics);
                subplans.push(Subplan { columns: columns(&relation), relation, estimate });
            }
        }
    }
    share_distinct(&mut subplans, &conditions, scalars);
    let mut conditions =
        Vec::from_iter(conditions.into_iter().map(|node| condition(node, scalars)));
    let searched = (statistics.version >= Optimizer::V2)
        .then(|| search_joins::apply(&mut subplans, &conditions, scalars, statistics));
    let whole = searched.flatten().unwrap_or_else(|| {
        while let Some((first, second)) = best_pair(&subplans, &conditions, scalars, statistics) {
            let (right, left) = (subplans.remove(second), subplans.remove(first));
            subplans.insert(first, left.join(right, &mut conditions, scalars, statistics));
        }
        subplans.remove(0)
    });
    *relation = whole.relation;
    whole.estimate
}

fn is_plain_inner(join: &Join) -> bool {
    join.kind == JoinKind::Inner && join.keys.is_empty()
}

fn is_movable(join: &Join, scalars: &Scalars) -> bool {
    is_plain_inner(join) && !can_fail(join, scalars)
}

/// Moves a semi join by equalities below the inner join on its left, if it reads only one side of that.
fn sink_semi_join(relation: &mut Relation, scalars: &Scalars) {
    let Relation::Join(semi) = relation else { return };
    if semi.kind != JoinKind::Semi || !semi.keys.is_empty() || can_fail(semi, scalars) {
        return;
    }
    let Relation::Join(inner) = &mut semi.left else { return };
    if !is_movable(inner, scalars) {
        return;
    }
    let right = columns(&semi.right);
    let is_filtered = |side: &&mut Relation| {
        let left = columns(side);
        semi.conditions.iter().all(|node| as_key(*node, &left, &right, scalars).is_some())
    };
    let filtered = [&mut inner.left, &mut inner.right].into_iter().find(is_filtered);
    if let Some(side) = filtered {
        *side = side.take().join(JoinKind::Semi, semi.right.take(), semi.conditions.clone());
        *relation = semi.left.take();
    }
}

/// Columns that are equated have at most as many values as the one with the fewest.
fn share_distinct(subplans: &mut [Subplan], conditions: &[NodeId], scalars: &Scalars) {
    // The second round reaches the columns that are equal through a third one.
    for node in conditions.iter().chain(conditions) {
        let Op::Compare(Comparison::Equal, one, other) = *scalars.op(*node) else { continue };
        let (Some(one), Some(other)) = (scalars.as_column(one), scalars.as_column(other)) else {
            continue;
        };
        let known = subplans
            .iter()
            .flat_map(|subplan| [one, other].map(|id| subplan.estimate.distinct(id)));
        let least = known.flatten().fold(f64::INFINITY, f64::min);
        for subplan in &mut *subplans {
            subplan.estimate.limit_distinct(one, least);
            subplan.estimate.limit_distinct(other, least);
        }
    }
}

/// The places of the next two subplans to join, the lesser first. Subplans with a key between them come before all
/// others.
fn best_pair(
    subplans: &[Subplan],
    conditions: &[Condition],
    scalars: &Scalars,
    statistics: Statistics<'_>,
) -> Option<(usize, usize)> {
    if fuel::is_spent() {
        return None;
    }
    let mut pairs = Vec::new();
    for (first, left) in subplans.iter().enumerate() {
        let near: Vec<_> =
            conditions.iter().filter(|(_, read)| !read.is_disjoint(&left.columns)).collect();
        fuel::spend(conditions.len() + (subplans.len() - first) * (1 + near.len()));
        for (second, right) in subplans.iter().enumerate().skip(first + 1) {
            let between = near.iter().filter(|(_, read)| !read.is_disjoint(&right.columns));
            let key =
                |(node, _): &&(NodeId, _)| as_key(*node, &left.columns, &right.columns, scalars);
            let keys: Vec<_> = between.filter_map(key).collect();
            let rows = statistics.pairs([&left.estimate, &right.estimate], &keys, scalars);
            pairs.push((keys.is_empty(), rows, (first, second)));
        }
    }
    let best = pairs.into_iter().min_by(|a, b| a.0.cmp(&b.0).then(a.1.total_cmp(&b.1)));
    best.map(|(.., places)| places)
}
