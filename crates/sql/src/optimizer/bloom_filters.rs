//! Drops rows without a match before they are exchanged, by a Bloom filter of the keys of their join's other side
//! (the "Bloomjoin" of Mackert and Lohman, VLDB 1986). A filter passes no operator that can fail.

use cortado_logical::{ColumnId, Join, Relation, Scalars, Side};

use super::estimate::{Estimate, Statistics};
use super::tree::is_fallible;

/// Fewer rows are exchanged sooner than they wait for a filter.
const FEWEST_ROWS: f64 = 20_000.0;
/// More keys fill a filter of the largest size.
const MOST_KEYS: f64 = 6_000_000.0;
/// The greatest share of rows with a match at which a filter pays.
const MOST_MATCHING: f64 = 0.4;

/// `made` counts the plan's filters.
pub(super) fn apply(
    relation: &mut Relation,
    scalars: &Scalars,
    statistics: Statistics<'_>,
    made: &mut usize,
) -> Estimate {
    let inputs = relation.inputs_mut().into_iter();
    let inputs: Vec<_> = inputs.map(|input| apply(input, scalars, statistics, made)).collect();
    if let (Relation::Join(join), [left, right]) = (&mut *relation, &inputs[..]) {
        let (side, keys, rows) = match left.rows < right.rows {
            true => (Side::Right, left.rows, right.rows),
            false => (Side::Left, right.rows, left.rows),
        };
        let pays = rows >= FEWEST_ROWS
            && keys <= MOST_KEYS
            && statistics.pairs([left, right], &join.keys, scalars) <= MOST_MATCHING * rows
            && [&join.left, &join.right].iter().all(|side| side.open_recursions().is_empty());
        if pays && join.broadcast != Some(side) && filter(join, side, *made, scalars) {
            join.bloom = Some((side.other(), *made));
            *made += 1;
        }
    }
    statistics.of(relation, &inputs, scalars)
}

/// Puts a filter into a side. Returns whether it did.
fn filter(join: &mut Join, side: Side, number: usize, scalars: &Scalars) -> bool {
    let needs_match = join.kind.needs_match(side);
    let keys: Option<Vec<_>> =
        join.keys.iter().map(|key| scalars.as_column(key.of(side))).collect();
    let is_exchanged = join.broadcast != Some(side.other());
    let input = if side == Side::Left { &mut join.left } else { &mut join.right };
    needs_match && keys.is_some_and(|keys| sink(input, (number, keys), is_exchanged, scalars))
}

/// Puts a filter as far down as it can go, if an exchange lies between there and its join. Returns whether it did.
fn sink(
    relation: &mut Relation,
    (number, keys): (usize, Vec<ColumnId>),
    is_exchanged: bool,
    scalars: &Scalars,
) -> bool {
    if let Some((input, keys, exchanges)) = passage(relation, &keys, scalars) {
        return sink(input, (number, keys), is_exchanged || exchanges, scalars);
    }
    if is_exchanged {
        *relation = Relation::Bloom { input: Box::new(relation.take()), number, keys };
    }
    is_exchanged
}

/// The input that the keys come from, its columns for them, and whether the operator exchanges it.
fn passage<'r>(
    relation: &'r mut Relation,
    keys: &[ColumnId],
    scalars: &Scalars,
) -> Option<(&'r mut Relation, Vec<ColumnId>, bool)> {
    if is_fallible(relation, scalars) || is_part_of_scan(relation) {
        return None;
    }
    let is_aggregate = matches!(relation, Relation::Aggregate { .. });
    match relation {
        Relation::Filter { input, .. } | Relation::Bloom { input, .. } => {
            Some((input, keys.to_vec(), false))
        }
        Relation::Project { input, columns } | Relation::Aggregate { input, keys: columns, .. } => {
            let source = |key| scalars.as_column(columns.iter().find(|(id, _)| id == key)?.1);
            Some((input, keys.iter().map(source).collect::<Option<_>>()?, is_aggregate))
        }
        Relation::Join(join) => {
            let Join { kind, left, right, broadcast, .. } = &mut **join;
            // Without its match, a row of the other side would get nulls.
            let mut sides = [(Side::Left, left), (Side::Right, right)].into_iter();
            let (side, input) = sides.find(|(side, input)| {
                !kind.tracks(side.other()) && keys.iter().all(|key| input.columns().contains(key))
            })?;
            Some((input, keys.to_vec(), *broadcast != Some(side.other())))
        }
        _ => None,
    }
}

/// Whether the upload computes the operator, or the scan skips batches by it.
fn is_part_of_scan(relation: &Relation) -> bool {
    let mut chain = std::iter::successors(Some(relation), |relation| match relation.inputs()[..] {
        [input] => Some(input),
        _ => None,
    });
    matches!(relation, Relation::Filter { input, .. } if matches!(**input, Relation::Stored { .. }))
        || chain.any(|relation| matches!(relation, Relation::Files { .. }))
}
