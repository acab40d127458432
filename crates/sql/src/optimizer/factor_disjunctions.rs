//! Finds the conditions that a disjunction implies, so that they can become join keys or reach a scan.

use cortado_expr::{NodeId, Op, fuel};
use cortado_logical::Scalars;

use super::tree::{Columns, reads_only};

/// Larger disjunctions stay as they are.
const MOST_BRANCHES: usize = 16;

/// The conjuncts of a condition, and those that all branches of a disjunction share: `(a and b) or (a and c)` gives `a`.
pub(super) fn conjuncts(condition: NodeId, scalars: &Scalars) -> Vec<NodeId> {
    let mut found = scalars.conjuncts(condition);
    for conjunct in found.clone() {
        if let Some([first, others @ ..]) = branches(conjunct, scalars).as_deref() {
            fuel::spend(first.len() * others.iter().map(Vec::len).sum::<usize>() / 256);
            let is_shared = |node: &&NodeId| others.iter().all(|branch| branch.contains(node));
            found.extend(first.iter().filter(is_shared));
        }
    }
    found
}

/// What a disjunction over both sides of a join says about one side alone.
pub(super) fn implied(condition: NodeId, side: &Columns, scalars: &mut Scalars) -> Option<NodeId> {
    let mut branches = branches(condition, scalars)?;
    for branch in &mut branches {
        branch.retain(|node| reads_only(*node, side, scalars));
    }
    if branches.iter().any(Vec::is_empty) {
        return None;
    }
    let mut combine = |nodes: Vec<NodeId>, op: fn(NodeId, NodeId) -> Op| {
        nodes.into_iter().reduce(|all, node| scalars.logic(op(all, node)))
    };
    let branches = branches.into_iter().filter_map(|branch| combine(branch, Op::And)).collect();
    combine(branches, Op::Or)
}

/// For each branch of a disjunction, its conjuncts that can't fail.
fn branches(condition: NodeId, scalars: &Scalars) -> Option<Vec<Vec<NodeId>>> {
    let (mut open, mut found) = (vec![condition], Vec::new());
    while let Some(node) = open.pop() {
        if let Op::Or(left, right) = *scalars.op(node) {
            open.extend([right, left]);
        } else {
            let mut branch = scalars.conjuncts(node);
            branch.retain(|node| !scalars.is_fallible(*node));
            found.push(branch);
        }
        if found.len() + open.len() > MOST_BRANCHES || fuel::is_spent() {
            return None;
        }
    }
    (found.len() > 1).then_some(found)
}
