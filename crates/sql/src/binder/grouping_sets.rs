//! Lowers grouping sets to one aggregation. Each row is repeated for every set. The number of the set is one more key,
//! and the keys that the set lacks are null.

use std::collections::BTreeSet;

use cortado_expr::{Arithmetic, Comparison, Function, NodeId, Op, fuel};
use cortado_logical::{ColumnId, JoinKind, Relation, Scalars, Set};
use cortado_types::{SqlState, Type};
use sqlparser::tokenizer::Span;

use super::error::{Binding, coded};

/// The grouping sets of a `SELECT`.
#[derive(Default)]
pub(super) struct GroupingSets {
    /// The keys of each.
    pub(super) all: Vec<BTreeSet<NodeId>>,
    /// The calls of `grouping`, with their arguments.
    calls: Vec<(ColumnId, Vec<NodeId>, Span)>,
    /// The column with the number of the set, once the rows are repeated.
    number: Option<ColumnId>,
}

impl GroupingSets {
    /// The value of `grouping`.
    pub(super) fn bits(&mut self, scalars: &mut Scalars, keys: Vec<NodeId>, at: Span) -> NodeId {
        if let Some((known, ..)) = self.calls.iter().find(|(_, others, _)| *others == keys) {
            return scalars.read(*known);
        }
        let column = scalars.declare("grouping", Type::Int);
        self.calls.push((column, keys, at));
        scalars.read(column)
    }

    /// Checks that `grouping` is asked only about these keys.
    pub(super) fn check(&self, keys: &[NodeId]) -> Binding<()> {
        let stray = self.calls.iter().find(|(_, own, _)| own.iter().any(|key| !keys.contains(key)));
        let message = "the arguments of 'grouping' must be keys of the GROUP BY of its query";
        stray.map_or(Ok(()), |(.., at)| Err(coded(SqlState::GROUPING, message, *at)))
    }

    /// Repeats the rows if there are several sets, and gives the key that tells the copies apart.
    pub(super) fn repeat(
        &mut self,
        scalars: &mut Scalars,
        rows: &mut Relation,
    ) -> Option<(ColumnId, NodeId)> {
        if self.all.len() < 2 {
            return None;
        }
        let [number, ordinality] =
            ["grouping set", "ordinality"].map(|name| scalars.declare(name, Type::Int));
        let series =
            Set::Series([0, self.all.len() - 1, 1].map(|number| constant(scalars, number)));
        *rows = rows.take().expand(vec![(number, series)], ordinality);
        self.number = Some(number);
        Some((number, scalars.read(number)))
    }

    /// A key, or null in the copies for the sets that lack it.
    pub(super) fn masked(&self, scalars: &mut Scalars, key: NodeId) -> NodeId {
        self.has(scalars, key).map_or(key, |has| scalars.only_if(has, key))
    }

    /// Whether the set of a row has a key; `None` if all have it.
    fn has(&self, scalars: &mut Scalars, key: NodeId) -> Option<NodeId> {
        let mut operands = vec![scalars.read(self.number.filter(|_| !fuel::is_spent())?)];
        fuel::spend(self.all.len());
        let with_key = self.all.iter().enumerate().filter(|(_, set)| set.contains(&key));
        operands.extend(with_key.map(|(number, _)| constant(scalars, number)));
        (operands.len() <= self.all.len())
            .then(|| scalars.logic(Op::Call(Function::In, operands.into())))
    }

    /// Completes the aggregation, whose last key is that of [`Self::repeat`].
    pub(super) fn finish(mut self, scalars: &mut Scalars, groups: Relation) -> Relation {
        let groups = self.with_totals(scalars, groups);
        if self.calls.is_empty() {
            return groups;
        }
        let (mut columns, zero) = (scalars.passed(groups.columns()), constant(scalars, 0));
        for (column, keys, _) in &self.calls {
            let mut bits = zero;
            for (place, key) in keys.iter().rev().enumerate() {
                let Some(has) = self.has(scalars, *key) else { continue };
                let bit = Op::Call(Function::If, [has, zero, constant(scalars, 1 << place)].into());
                let bit = scalars.program.apply(bit, Type::Int);
                bits = scalars.program.apply(Op::Arithmetic(Arithmetic::Add, bits, bit), Type::Int);
            }
            columns.push((*column, bits));
        }
        groups.project(columns)
    }

    /// A set without keys has its group even if there are no rows.
    fn with_totals(&mut self, scalars: &mut Scalars, mut groups: Relation) -> Relation {
        let (Some(number), Relation::Aggregate { keys, aggregates, .. }) =
            (&mut self.number, &mut groups)
        else {
            return groups;
        };
        let empty = self.all.iter().enumerate().filter(|(_, set)| set.is_empty());
        let rows: Vec<_> = empty.map(|(number, _)| vec![constant(scalars, number)]).collect();
        if rows.is_empty() {
            return groups;
        }
        let total = scalars.declare("total", Type::Int);
        let (found, wanted) = (scalars.read(*number), scalars.read(total));
        *number = scalars.declare("grouping set", Type::Int);
        let mut columns = scalars.passed(keys.iter().map(|(column, _)| *column));
        columns.extend(scalars.zero_counts(aggregates));
        columns.push((*number, scalars.program.apply(Op::Coalesce(found, wanted), Type::Int)));
        let is_found = scalars.logic(Op::Compare(Comparison::Equal, found, wanted));
        let totals = Relation::Values { columns: vec![total], rows };
        groups.join(JoinKind::Full, totals, vec![is_found]).project(columns)
    }
}

fn constant(scalars: &mut Scalars, number: usize) -> NodeId {
    scalars.integer(number as i128)
}
