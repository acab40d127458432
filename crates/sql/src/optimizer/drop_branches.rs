//! Drops the branches of a union that have no rows. A condition on a column that tells the branches apart leaves such ones.

use cortado_logical::{JoinKind, Relation, Scalars};

use super::tree::bottom_up;

pub(super) fn apply(relation: &mut Relation, scalars: &mut Scalars) {
    bottom_up(relation, &mut |operator| {
        let Relation::Union { columns, inputs } = operator else { return };
        let mut left = inputs.len();
        inputs.retain(|(input, _)| {
            // A recursion needs the operator that reads its last round.
            let goes = left > 1 && is_empty(input, scalars) && input.open_recursions().is_empty();
            left -= usize::from(goes);
            !goes
        });
        if let [(only, named)] = &mut inputs[..] {
            let values = named.iter().map(|column| scalars.read(*column));
            *operator = only.take().project(columns.iter().copied().zip(values).collect());
        }
    });
}

fn is_empty(relation: &Relation, scalars: &Scalars) -> bool {
    match relation {
        Relation::Filter { input, conditions } => {
            conditions.iter().any(|node| scalars.program.never_holds(*node))
                || is_empty(input, scalars)
        }
        Relation::Project { input, .. }
        | Relation::Window { input, .. }
        | Relation::Top { input, .. } => is_empty(input, scalars),
        Relation::Aggregate { input, keys, .. } => !keys.is_empty() && is_empty(input, scalars),
        Relation::Join(join) => {
            join.kind != JoinKind::Full && is_empty(&join.left, scalars)
                || join.kind == JoinKind::Inner && is_empty(&join.right, scalars)
        }
        _ => false,
    }
}
