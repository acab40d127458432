//! Aggregates one side of a join before the join, if that leaves far fewer rows (Yan and Larson, "Eager Aggregation and
//! Lazy Aggregation", VLDB 1995). The aggregation above the join adds up the partial results.
//!
//! The early groups have all columns of their side that are read above them. So a group matches exactly where each of its rows
//! would. Early groups also have rows without a match, so nothing in them may fail, not even a sum.

use cortado_expr::{Aggregate, AggregateKind, NodeId, Op, fuel};
use cortado_logical::{ColumnId, Join, JoinKind, Relation, Scalars, Side};
use cortado_types::{ColumnType, Type};

use super::estimate::{Estimate, Statistics};
use super::tree::{Columns, columns, reads_only};

/// Fewer rows are joined sooner than a further stage begins.
const FEWEST_ROWS: f64 = 100_000.0;
/// The rows of an early group, on average.
const ROWS_PER_GROUP: f64 = 4.0;
/// So many groups shrink within each chunk. More cost more than a join, and pay only if the last aggregation has as many.
const FEW_GROUPS: f64 = 2_000.0;

/// The side of a join that may be aggregated.
struct Early {
    side: Side,
    columns: Columns,
    /// Whether the join has rows with nulls in the place of this side.
    is_optional: bool,
    estimate: Estimate,
}

pub(super) fn apply(relation: &mut Relation, scalars: &mut Scalars, statistics: Statistics<'_>) {
    let result = choose(relation, scalars, statistics)
        .and_then(|(early, keys)| split(relation, &early, keys, scalars));
    for input in relation.inputs_mut().into_iter().take_while(|_| !fuel::is_spent()) {
        apply(input, scalars, statistics);
    }
    if let Some(columns) = result {
        *relation = relation.take().project(columns);
    }
}

/// The side that pays, and the keys of its groups.
fn choose(
    relation: &Relation,
    scalars: &Scalars,
    statistics: Statistics<'_>,
) -> Option<(Early, Columns)> {
    let Relation::Aggregate { input, keys, aggregates } = relation else { return None };
    let Relation::Join(join) = &**input else { return None };
    if !matches!(join.kind, JoinKind::Inner | JoinKind::Left) || !input.open_recursions().is_empty()
    {
        return None;
    }
    let sides = [&join.left, &join.right].map(|side| statistics.of_tree(side, scalars));
    let joined = statistics.of(input, &sides, scalars);
    let last_groups = statistics.of(relation, std::slice::from_ref(&joined), scalars).rows;
    let [left, right] = sides;
    let (side, own, estimate, other) = match left.rows < right.rows {
        true => (Side::Right, &join.right, right, left),
        false => (Side::Left, &join.left, left, right),
    };
    let is_optional = join.kind.tracks(side.other());
    let early = Early { side, columns: columns(own), is_optional, estimate };
    let mut read = Vec::from_iter(keys.iter().map(|(_, node)| *node));
    read.extend(join.keys.iter().map(|key| key.of(side)).chain(join.conditions.iter().copied()));
    for (_, late) in aggregates.iter().filter(|(_, own)| !early.takes(own, scalars)) {
        let ignores_repeats =
            [AggregateKind::Min, AggregateKind::Max, AggregateKind::CountDistinct];
        read.push(late.arg.filter(|_| ignores_repeats.contains(&late.kind))?);
    }
    let keys = &scalars.columns_of(read) & &early.columns;
    let (rows, groups) = (early.estimate.rows, early.groups(&keys, join, &other, scalars));
    let pays = rows >= FEWEST_ROWS.max(ROWS_PER_GROUP * groups)
        && 2.0 * joined.rows >= rows
        && groups <= FEW_GROUPS.max(2.0 * last_groups);
    // Without keys, no rows would still make a group.
    let is_sound =
        !keys.is_empty() && keys.iter().all(|key| has_one_form(scalars.column_type(*key)));
    (pays && is_sound).then_some((early, keys))
}

/// Whether no expression can tell equal values of this type apart.
fn has_one_form(ty: Type) -> bool {
    use Type::{Bool, Date, Decimal, Int, LocalTimestamp, Text, Timestamp, Uuid};
    matches!(ty, Int | Decimal(_) | Text | Date | Timestamp | LocalTimestamp | Bool | Uuid)
}

impl Early {
    /// Whether the early groups can compute a part of an aggregate.
    fn takes(&self, aggregate: &Aggregate, scalars: &Scalars) -> bool {
        let Some(value) = aggregate.arg else { return aggregate.kind == AggregateKind::Count };
        let can_be_split = match (aggregate.kind, aggregate.input.ty) {
            (AggregateKind::Count | AggregateKind::Min | AggregateKind::Max, _) => true,
            // No sum of numbers of 64 bits outgrows a decimal.
            (AggregateKind::Sum, Type::Int) => aggregate.output.ty == Type::Decimal(0),
            (AggregateKind::Sum, Type::Decimal(_)) => {
                self.estimate.origin(value, scalars).is_narrow()
            }
            _ => false,
        };
        // An expression may make a value of the nulls of an outer join.
        can_be_split
            && reads_only(value, &self.columns, scalars)
            && !scalars.is_fallible(value)
            && (!self.is_optional || scalars.as_column(value).is_some())
    }

    /// The number of groups. A key of the join has no more values than on the `other` side.
    fn groups(&self, keys: &Columns, join: &Join, other: &Estimate, scalars: &Scalars) -> f64 {
        let values = |column: &ColumnId| {
            let own = join
                .keys
                .iter()
                .filter(|key| scalars.as_column(key.of(self.side)) == Some(*column));
            let limits = own.map(|key| other.origin(key.of(self.side.other()), scalars).distinct);
            limits.fold(self.estimate.distinct(*column).unwrap_or(self.estimate.rows), f64::min)
        };
        keys.iter().map(values).product()
    }
}

/// Returns the columns of the former aggregation, as expressions over the new one.
fn split(
    relation: &mut Relation,
    early: &Early,
    keys: Columns,
    scalars: &mut Scalars,
) -> Option<Vec<(ColumnId, NodeId)>> {
    let Relation::Aggregate { input, keys: last_keys, aggregates } = relation else { return None };
    let Relation::Join(join) = &mut **input else { return None };
    let (mut result, mut partial) =
        (scalars.passed(last_keys.iter().map(|(id, _)| *id)), Vec::new());
    for last in aggregates {
        let (id, aggregate) = *last;
        if !early.takes(&aggregate, scalars) {
            result.push((id, scalars.read(id)));
            continue;
        }
        let column = scalars.twin(id);
        partial.push((column, aggregate));
        // A count becomes a sum, which is null without rows.
        result.extend(scalars.zero_counts(std::slice::from_mut(last)));
        let (mut value, mut kind) = (scalars.read(column), aggregate.kind);
        if kind == AggregateKind::Count {
            kind = AggregateKind::Sum;
            if aggregate.arg.is_none() && early.is_optional {
                let one = scalars.integer(1);
                value = scalars.program.apply(Op::Coalesce(value, one), Type::Int);
            }
        }
        let input = ColumnType { ty: scalars.ty(value), nullable: true };
        last.1 = Aggregate::new(kind, value, None, input);
    }
    let own = if early.side == Side::Left { &mut join.left } else { &mut join.right };
    let (input, keys) = (Box::new(own.take()), scalars.passed(keys));
    *own = Relation::Aggregate { input, keys, aggregates: partial };
    Some(result)
}
