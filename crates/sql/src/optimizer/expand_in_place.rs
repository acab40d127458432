//! Decorrelates a function in `FROM`: it expands the rows of the left side where they are, without a join.

use cortado_logical::{Expansion, Join, JoinKind, Relation};

use super::tree::{Columns, columns};

/// The rows of a dependent join, if its right side only expands the `outer` columns.
pub(super) fn apply(join: &mut Join, outer: &Columns) -> Option<Relation> {
    let (function, filters) = match &join.right {
        Relation::Filter { input, conditions } => (&**input, &conditions[..]),
        other => (other, &[][..]),
    };
    let Relation::Expand { input, expansion } = function else { return None };
    if **input != Relation::unit() || !join.keys.is_empty() {
        return None;
    }
    let conditions = [filters, &join.conditions].concat();
    let keeps_empty = match join.kind {
        JoinKind::Inner => expansion.keeps_empty,
        JoinKind::Left if conditions.is_empty() => true,
        _ => return None,
    };
    expand(&mut join.left, Expansion { keeps_empty, ..expansion.clone() }, outer);
    Some(join.left.take().filter(conditions))
}

/// It goes below cross joins, since the new columns may become their keys.
fn expand(relation: &mut Relation, expansion: Expansion, outer: &Columns) {
    if let Relation::Join(join) = relation
        && join.kind == JoinKind::Inner
        && join.keys.is_empty()
        && join.conditions.is_empty()
        && let Some(side) = [&mut join.left, &mut join.right]
            .into_iter()
            .find(|side| outer.is_subset(&columns(side)))
    {
        return expand(side, expansion, outer);
    }
    *relation = Relation::Expand { input: Box::new(relation.take()), expansion };
}
