//! Makes an inner join of a left join whose rows without a match find no match in a join further up (Galindo-Legaria and
//! Rosenthal, "Outerjoin Simplification and Reordering for Query Optimization", 1997). Inner joins can change their order.
//!
//! Nothing on the way may fail, because it would see fewer rows.

use cortado_expr::{NodeId, fuel};
use cortado_logical::{JoinKind, Relation, Scalars};

use super::tree::{can_fail, columns, rejects_nulls};

pub(super) fn apply(relation: &mut Relation, scalars: &Scalars) {
    below(relation, &[], scalars);
}

/// A row of the relation has no effect unless all conditions `above` hold.
fn below(relation: &mut Relation, above: &[NodeId], scalars: &Scalars) {
    fuel::spend(1 + above.len());
    match relation {
        _ if fuel::is_spent() => {}
        Relation::Join(join)
            if join.kind != JoinKind::Full && !join.is_dependent && !can_fail(join, scalars) =>
        {
            if join.kind == JoinKind::Left {
                let right = columns(&join.right);
                if above.iter().any(|node| rejects_nulls(*node, &right, scalars)) {
                    join.kind = JoinKind::Inner;
                }
            }
            let both = [above, &join.conditions].concat();
            let [left, right] = match join.kind {
                JoinKind::Inner => [&both[..], &both],
                JoinKind::Semi => [&both[..], &join.conditions],
                // A second match fails the query, whatever becomes of its row.
                JoinKind::Single => [&[][..], &join.conditions],
                _ => [above, &join.conditions],
            };
            below(&mut join.left, left, scalars);
            below(&mut join.right, right, scalars);
        }
        _ => relation.inputs_mut().into_iter().for_each(|input| apply(input, scalars)),
    }
}
