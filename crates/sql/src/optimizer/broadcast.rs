//! Chooses the side of each join that is small enough to go to all tasks of the other.

use cortado_logical::{Relation, Scalars, Side};

use super::estimate::{Estimate, Statistics};

/// A side of so many rows is always broadcast.
const SMALL: f64 = 20_000.0;
/// A side of more rows never is, unless the join has no keys.
const LARGE: f64 = 1_000_000.0;
/// Between these sizes, the other side has to be so many times larger, in rows and in bytes.
const RATIO: f64 = 8.0;
/// A text costs as much as so many numbers.
const TEXT: f64 = 8.0;

pub(super) fn apply(
    relation: &mut Relation,
    scalars: &Scalars,
    statistics: Statistics<'_>,
) -> Estimate {
    let inputs: Vec<_> =
        relation.inputs_mut().into_iter().map(|input| apply(input, scalars, statistics)).collect();
    if let Relation::Join(join) = relation {
        let (left, right) = (inputs[0].rows, inputs[1].rows);
        let pays = |side, rows: f64, other: f64| {
            let (own, others) = (&join.left, &join.right);
            let (own, others) = if side == Side::Left { (own, others) } else { (others, own) };
            let wider = || (width(own, scalars) / width(others, scalars)).max(1.0);
            join.keys.is_empty() || is_broadcast(rows, other, wider)
        };
        join.broadcast = [(Side::Right, right, left), (Side::Left, left, right)]
            .into_iter()
            .filter(|(side, rows, other)| !join.kind.tracks(*side) && pays(*side, *rows, *other))
            .min_by(|one, other| one.1.total_cmp(&other.1))
            .map(|(side, ..)| side);
    }
    statistics.of(relation, &inputs, scalars)
}

/// Whether a side of so many rows goes to the tasks of the other one. Its rows are so many times `wider`.
pub(super) fn is_broadcast(rows: f64, other: f64, wider: impl Fn() -> f64) -> bool {
    rows <= SMALL || (rows <= LARGE && rows * RATIO * wider() <= other)
}

/// The cost of a row, in numbers.
pub(super) fn width(relation: &Relation, scalars: &Scalars) -> f64 {
    let columns = if scalars.program.is_corrected() { relation.columns() } else { Vec::new() };
    let cost = |column| if scalars.column_type(column).is_bytes() { TEXT } else { 1.0 };
    columns.into_iter().map(cost).sum::<f64>().max(1.0)
}
