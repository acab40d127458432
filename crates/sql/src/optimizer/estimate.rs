//! Estimates the sizes of relations. Values are taken as uniform and independent, and an equality between two tables as
//! one between a key and a foreign key.
//!
//! The estimates come from the numbers and types of columns, the numbers of rows and, for stored tables, the ranges of
//! columns.

use std::collections::BTreeMap;

use cortado_expr::{Comparison, Function, NodeId, Op, fuel};
use cortado_logical::{ColumnId, Files, JoinKey, JoinKind, Relation, Scalars, Set, Table};

use super::tree::as_key;
use crate::Optimizer;

/// The share of rows that pass an equality with a column of unknown values.
const EQUAL: f64 = 0.05;
/// The share of rows that pass any other condition of which nothing is known.
const OTHER: f64 = 0.4;
/// A condition on groups mostly looks for the unusual ones, so only this part of its share passes.
const HAVING: f64 = 0.2;
/// The size of a set of which nothing is known, and the rounds of a recursion.
const SEVERAL: f64 = 10.0;
/// No estimate is greater, so that products stay finite.
const MOST_ROWS: f64 = 1e30;

/// What is known of a plan's tables, and the version of the estimates.
#[derive(Clone, Copy)]
pub(super) struct Statistics<'a> {
    pub(super) files: &'a [Files],
    pub(super) tables: &'a [Table],
    pub(super) version: Optimizer,
}

/// The size of a relation.
#[derive(Clone, Default)]
pub(super) struct Estimate {
    pub(super) rows: f64,
    origins: BTreeMap<ColumnId, Origin>,
}

/// A column in its table, before any filter.
#[derive(Clone, Copy)]
pub(super) struct Origin {
    pub(super) rows: f64,
    /// At most so many values are different.
    pub(super) distinct: f64,
    range: Option<(f64, f64)>,
}

impl Origin {
    fn new(rows: f64, range: Option<(i64, i64)>) -> Self {
        let range = range.map(|(least, greatest)| (least as f64, greatest as f64));
        let distinct = range.map_or(rows, |(least, greatest)| rows.min(greatest - least + 1.0));
        Self { rows: rows.max(1.0), distinct: distinct.max(1.0), range }
    }

    /// Whether all its numbers have 64 bits. A range ends there at the latest.
    pub(super) fn is_narrow(self) -> bool {
        self.range.is_some_and(|(least, greatest)| greatest.max(-least) < i64::MAX as f64)
    }
}

/// The pairs of rows with equal keys, by the numbers of their different values.
fn pairs_by_values([left, right]: [f64; 2], keys: impl Iterator<Item = [Origin; 2]>) -> f64 {
    let (mut values, mut most) = (1.0_f64, 1.0_f64);
    for [left, right] in keys {
        values *= left.distinct.min(right.distinct);
        // Several columns together are at most a key of the smaller table.
        most = most.max(left.rows.min(right.rows));
    }
    left * right / values.min(most)
}

/// A bound of these pairs by one key. A row finds at most one match in a smaller table whose values may all differ, and a filter of that
/// table leaves some rows without one.
fn most_pairs([left, right]: [f64; 2], key: [Origin; 2]) -> f64 {
    let (rows, matches, small) =
        if key[0].rows < key[1].rows { (right, left, key[0]) } else { (left, right, key[1]) };
    let has_repeats = small.range.is_some_and(|(least, most)| most - least + 1.0 < small.rows);
    if has_repeats { MOST_ROWS } else { rows * (matches / small.rows).max(OTHER) }
}

impl Statistics<'_> {
    /// The pairs of rows with equal keys, of two relations with so many rows.
    pub(super) fn pairs_of(
        self,
        rows: [f64; 2],
        keys: impl Iterator<Item = [Origin; 2]> + Clone,
    ) -> f64 {
        let bounds = keys.clone().filter(|_| self.version >= Optimizer::V2);
        bounds.map(|key| most_pairs(rows, key)).fold(pairs_by_values(rows, keys), f64::min)
    }

    /// The same for the sides of a join.
    pub(super) fn pairs(
        self,
        [left, right]: [&Estimate; 2],
        keys: &[JoinKey],
        scalars: &Scalars,
    ) -> f64 {
        let origins =
            |key: &JoinKey| [left.origin(key.left, scalars), right.origin(key.right, scalars)];
        self.pairs_of([left.rows, right.rows], keys.iter().map(origins))
    }

    pub(super) fn of_tree(self, relation: &Relation, scalars: &Scalars) -> Estimate {
        let inputs = relation.inputs().into_iter().map(|input| self.of_tree(input, scalars));
        self.of(relation, &Vec::from_iter(inputs), scalars)
    }

    /// The size of an operator whose inputs have these sizes.
    pub(super) fn of(
        self,
        relation: &Relation,
        inputs: &[Estimate],
        scalars: &Scalars,
    ) -> Estimate {
        fuel::spend(inputs.iter().map(|input| input.origins.len()).sum());
        if fuel::is_spent() {
            return Estimate::default();
        }
        let mut estimate = inputs.first().cloned().unwrap_or_default();
        match relation {
            Relation::Values { rows, .. } => estimate.rows = rows.len() as f64,
            Relation::Files { table, .. } => estimate.rows = self.files[*table].rows as f64,
            Relation::Stored { table, columns } => {
                let table = &self.tables[*table];
                let rows = table.rows() as f64;
                let origin = |(id, at): &(_, usize)| (*id, Origin::new(rows, table.range(*at)));
                estimate = Estimate { rows, origins: columns.iter().map(origin).collect() };
            }
            Relation::Upload { .. } | Relation::Bloom { .. } | Relation::Window { .. } => {}
            Relation::Filter { input, conditions } => {
                let is_having =
                    scalars.program.is_corrected() && matches!(**input, Relation::Aggregate { .. });
                estimate.rows *=
                    estimate.share(conditions, scalars) * if is_having { HAVING } else { 1.0 };
            }
            Relation::Project { columns, .. } => {
                estimate.origins = estimate.passed(columns, scalars)
            }
            Relation::Aggregate { keys, .. } => {
                let distinct =
                    keys.iter().map(|(_, node)| estimate.origin(*node, scalars).distinct);
                estimate.rows = estimate.rows.min(distinct.product());
                estimate.origins = estimate.passed(keys, scalars);
            }
            Relation::Top { top, .. } if top.per.is_empty() => {
                estimate.rows = estimate.rows.min(top.n as f64);
            }
            Relation::Top { .. } => estimate.rows *= OTHER,
            Relation::Expand { expansion, .. } => {
                let sizes = expansion.sets.iter().map(|(_, set)| size_of_set(*set, scalars));
                estimate.rows *= sizes.fold(1.0, f64::max);
            }
            Relation::Previous { .. } => estimate.rows = SEVERAL,
            Relation::Recursive(_) => estimate.rows = SEVERAL * (inputs[0].rows + inputs[1].rows),
            Relation::Union { .. } => {
                let rows = inputs.iter().map(|input| input.rows).sum();
                estimate = Estimate { rows, origins: BTreeMap::new() };
            }
            Relation::Join(join) => {
                let (left, right) = (&inputs[0], &inputs[1]);
                let sides = [left, right].map(|side| side.origins.keys().copied().collect());
                let (mut keys, mut others) = (join.keys.clone(), Vec::new());
                for node in &join.conditions {
                    match as_key(*node, &sides[0], &sides[1], scalars) {
                        Some(key) => keys.push(key),
                        None => others.push(*node),
                    }
                }
                estimate.origins.extend(&right.origins);
                let pairs =
                    self.pairs([left, right], &keys, scalars) * estimate.share(&others, scalars);
                estimate.rows = match join.kind {
                    JoinKind::Inner => pairs,
                    JoinKind::Left => pairs.max(left.rows),
                    JoinKind::Full => pairs.max(left.rows + right.rows),
                    JoinKind::Semi => pairs.min(left.rows),
                    JoinKind::Anti => (left.rows - pairs).max(left.rows * OTHER),
                    JoinKind::Single | JoinKind::Mark(_) => left.rows,
                };
            }
        }
        estimate.rows = estimate.rows.clamp(1.0, MOST_ROWS);
        let unknown = Origin::new(estimate.rows, None);
        let origin = |id| (id, estimate.origins.get(&id).copied().unwrap_or(unknown));
        estimate.origins = relation.columns().into_iter().map(origin).collect();
        estimate
    }
}

fn size_of_set(set: Set, scalars: &Scalars) -> f64 {
    let Set::Series(arguments) = set else { return SEVERAL };
    match arguments.map(|node| scalars.op(node)) {
        [Op::Number(start), Op::Number(end), Op::Number(step)] if *step != 0 => {
            (*end as f64 - *start as f64) / *step as f64 + 1.0
        }
        _ => SEVERAL,
    }
}

impl Estimate {
    /// Notes that a column is joined with one of so many values.
    pub(super) fn limit_distinct(&mut self, column: ColumnId, most: f64) {
        self.origins.entry(column).and_modify(|origin| origin.distinct = origin.distinct.min(most));
    }

    pub(super) fn distinct(&self, column: ColumnId) -> Option<f64> {
        self.origins.get(&column).map(|origin| origin.distinct)
    }

    pub(super) fn origin(&self, node: NodeId, scalars: &Scalars) -> Origin {
        let known = scalars.as_column(node).and_then(|column| self.origins.get(&column));
        known.copied().unwrap_or_else(|| Origin::new(self.rows, None))
    }

    fn passed(
        &self,
        columns: &[(ColumnId, NodeId)],
        scalars: &Scalars,
    ) -> BTreeMap<ColumnId, Origin> {
        columns.iter().map(|(id, node)| (*id, self.origin(*node, scalars))).collect()
    }

    /// The share of rows for which all conditions hold. Bounds of one column make one interval.
    fn share(&self, conditions: &[NodeId], scalars: &Scalars) -> f64 {
        let mut shares = BTreeMap::<NodeId, f64>::new();
        for node in scalars.program.below(conditions.iter().copied()) {
            let equal = |value| {
                let Origin { distinct, range, .. } = self.origin(value, scalars);
                if range.is_some() { 1.0 / distinct } else { EQUAL.max(1.0 / distinct) }
            };
            let share = match scalars.op(node) {
                Op::And(left, right) => shares[left] * shares[right],
                Op::Or(left, right) => shares[left] + shares[right] - shares[left] * shares[right],
                Op::Not(inner) => 1.0 - shares[inner],
                // A condition that has moved into a branch of a union may compare two literals.
                Op::Compare(Comparison::Equal, left, right)
                    if scalars.program.is_corrected()
                        && [left, right]
                            .iter()
                            .all(|operand| scalars.program.literal(**operand).is_some()) =>
                {
                    f64::from(left == right)
                }
                Op::Compare(Comparison::Equal, value, _) => equal(*value),
                Op::Compare(Comparison::NotEqual, value, _) => 1.0 - equal(*value),
                Op::Call(Function::In, list) => (equal(list[0]) * (list.len() - 1) as f64).min(1.0),
                Op::IsNull(_) | Op::Call(Function::Like(_), _) => EQUAL,
                _ => self.bounded(node, scalars).map_or(OTHER, |(_, share)| share),
            };
            shares.insert(node, share);
        }
        let (mut intervals, mut share) = (BTreeMap::new(), 1.0);
        for node in conditions {
            match self.bounded(*node, scalars) {
                Some((value, share)) => *intervals.entry(value).or_insert(1.0_f64) -= 1.0 - share,
                None => share *= shares[node],
            }
        }
        intervals.values().map(|share| share.max(0.001)).product::<f64>() * share
    }

    /// The column that the condition bounds by a number, and the share of its range that passes.
    fn bounded(&self, condition: NodeId, scalars: &Scalars) -> Option<(NodeId, f64)> {
        let Op::Compare(comparison, value, bound) = *scalars.op(condition) else { return None };
        let bound = match *scalars.op(bound) {
            Op::Number(bound) => bound as f64,
            Op::Align(inner, factor) => match *scalars.op(inner) {
                Op::Number(bound) => bound as f64 * factor as f64,
                _ => return None,
            },
            _ => return None,
        };
        let (least, greatest) = self.origin(value, scalars).range?;
        let below = ((bound - least) / (greatest - least).max(1.0)).clamp(0.0, 1.0);
        match comparison {
            Comparison::Less | Comparison::LessEqual => Some((value, below)),
            Comparison::Greater | Comparison::GreaterEqual => Some((value, 1.0 - below)),
            Comparison::Equal | Comparison::NotEqual => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filtered_calendar_lessens_the_sales_of_its_few_days_from_the_second_version_on() {
        let pairs = |version, days, calendar| {
            let key = [Origin::new(1e6, Some((1, 1_000))), Origin::new(50_000.0, Some(calendar))];
            Statistics { files: &[], tables: &[], version }.pairs_of([1e6, days], [key].into_iter())
        };
        assert_eq!(pairs(Optimizer::V1, 2_500.0, (1, 50_000)), 2.5e6);
        assert_eq!(pairs(Optimizer::V2, 2_500.0, (1, 50_000)), 4e5);
        assert_eq!(pairs(Optimizer::V2, 100.0, (1, 50_000)), 1e5);
        // Each day is there twice.
        assert_eq!(pairs(Optimizer::V2, 2_500.0, (1, 25_000)), 2.5e6);
    }
}
