//! Turns the equalities between the sides of a join into keys.

use cortado_logical::{Join, JoinKind, Relation, Scalars};

use super::tree::{as_key, bottom_up, columns, reads_only};

pub(super) fn apply(relation: &mut Relation, scalars: &Scalars) {
    bottom_up(relation, &mut |operator| {
        if let Relation::Join(join) = operator {
            find(join, scalars);
        }
    });
}

fn find(join: &mut Join, scalars: &Scalars) {
    let (left, right) = (columns(&join.left), columns(&join.right));
    join.conditions.retain(|node| {
        let key = as_key(*node, &left, &right, scalars).filter(|_| !scalars.is_fallible(*node));
        join.keys.extend(key);
        key.is_none()
    });
    if !join.keys.is_empty() {
        return;
    }
    // A key is computed for all rows of its side. So one that can fail is the last resort, and is not taken if a
    // condition over that side may be its guard. The guards of an inner join are below it.
    let is_safe = |node, side| {
        !scalars.is_fallible(node)
            || join.kind == JoinKind::Inner
            || !join.conditions.iter().any(|condition| reads_only(*condition, side, scalars))
    };
    let found = join.conditions.iter().enumerate().find_map(|(at, node)| {
        let key = as_key(*node, &left, &right, scalars)?;
        (is_safe(key.left, &left) && is_safe(key.right, &right)).then_some((at, key))
    });
    if let Some((at, key)) = found {
        join.conditions.remove(at);
        join.keys.push(key);
    }
}
