//! Removes the columns, aggregates and window calls that nothing reads.
//!
//! All input columns of a `Top` or `Window` break its ties. The first pass settles which these are, and the later ones
//! keep them. So the copies that decorrelation makes of such an operator choose the same rows.

use cortado_expr::fuel;
use cortado_logical::{JoinKind, Relation, Scalars};

use super::tree::{Columns, columns, correlated, reads};

/// When the rule is applied.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Pass {
    First,
    Between,
    /// It also drops columns before each join, so that exchanges carry few.
    Last,
}

/// Afterwards the relation has those of the `needed` columns that it had, and maybe others.
pub(super) fn apply(relation: &mut Relation, needed: &Columns, pass: Pass, scalars: &mut Scalars) {
    fuel::spend(needed.len());
    if fuel::is_spent() {
        return;
    }
    drop_unread(relation, needed);
    let is_passing = match &*relation {
        Relation::Project { input, columns: projected } => {
            let own = columns(input);
            projected
                .iter()
                .all(|(id, node)| scalars.as_column(*node) == Some(*id) && own.contains(id))
        }
        Relation::Window { window, .. } => window.calls.is_empty(),
        _ => false,
    };
    if is_passing && let Some(input) = relation.inputs_mut().pop() {
        let needed = needed & &columns(input);
        *relation = input.take();
        return apply(relation, &needed, pass, scalars);
    }
    let mut below = reads(relation, scalars);
    let has_ties = matches!(relation, Relation::Top { .. } | Relation::Window { .. });
    let is_join = matches!(relation, Relation::Join(_));
    if has_ties || is_join || matches!(relation, Relation::Filter { .. } | Relation::Expand { .. })
    {
        below.extend(needed);
    }
    // The right side of a join comes first, since it may read the left one.
    if let Relation::Join(join) = relation {
        apply(&mut join.right, &below, pass, scalars);
        if join.is_dependent {
            below.extend(correlated(&mut join.right, &columns(&join.left), scalars));
        }
        apply(&mut join.left, &below, pass, scalars);
    }
    for input in relation.inputs_mut() {
        if has_ties && pass != Pass::First {
            below.extend(input.columns());
        }
        if !is_join {
            apply(input, &(&below & &columns(input)), pass, scalars);
        }
        if has_ties || (is_join && pass == Pass::Last) {
            narrow(input, &below, scalars);
        }
    }
}

/// Removes the columns of the topmost operator that are not needed.
fn drop_unread(relation: &mut Relation, needed: &Columns) {
    fn retain<T>(items: &mut Vec<T>, kept: &[bool]) {
        let mut kept = kept.iter();
        items.retain(|_| kept.next() == Some(&true));
    }
    let kept: Vec<_> = relation.columns().iter().map(|column| needed.contains(column)).collect();
    match relation {
        Relation::Values { columns, rows } => {
            retain(columns, &kept);
            rows.iter_mut().for_each(|row| retain(row, &kept));
        }
        Relation::Union { columns, inputs } => {
            retain(columns, &kept);
            inputs.iter_mut().for_each(|(_, named)| retain(named, &kept));
        }
        Relation::Files { columns, .. }
        | Relation::Stored { columns, .. }
        | Relation::Previous { columns, .. }
        | Relation::Upload { columns, .. }
        | Relation::Project { columns, .. } => retain(columns, &kept),
        Relation::Aggregate { keys, aggregates, .. } => {
            aggregates.retain(|(column, _)| needed.contains(column));
            if keys.is_empty() && aggregates.is_empty() {
                *relation = Relation::unit();
            }
        }
        Relation::Window { window, .. } => {
            window.calls.retain(|call| needed.contains(&call.column))
        }
        Relation::Join(join) => {
            if matches!(join.kind, JoinKind::Mark(mark) if !needed.contains(&mark)) {
                *relation = join.left.take();
                drop_unread(relation, needed);
            }
        }
        Relation::Filter { .. }
        | Relation::Bloom { .. }
        | Relation::Top { .. }
        | Relation::Expand { .. }
        | Relation::Recursive(_) => {}
    }
}

/// Drops all other columns.
fn narrow(relation: &mut Relation, needed: &Columns, scalars: &mut Scalars) {
    let all = relation.columns();
    if all.iter().any(|column| !needed.contains(column)) {
        let passed = scalars.passed(all.into_iter().filter(|column| needed.contains(column)));
        *relation = relation.take().project(passed);
    }
}
