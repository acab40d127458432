//! Lowers aggregations.

use std::sync::Arc;

use cortado_expr::{Aggregate, CompileError, Function, NodeId, Op, fuel};
use cortado_logical::{ColumnId, Relation, Set};
use cortado_types::{ColumnType, Type};

use super::flow::{Flow, lost_column};
use super::lowering::{Lowering, Needed};
use crate::dataflow::{Does, Sends};
use crate::fold::Grouping;
use crate::operators::expressions::Expressions;
use crate::operators::grouping_sets::GroupingSets;

/// Rows that are repeated more often are not taken for grouping sets.
const MOST_SETS: i128 = 4_096;

/// An aggregation of rows that are repeated for each grouping set, without that repetition.
struct Unrepeated<'r> {
    input: &'r Relation,
    keys: Vec<NodeId>,
    sets: Vec<Vec<bool>>,
}

impl Lowering<'_> {
    pub(super) fn aggregate(
        &mut self,
        relation: &Relation,
        needed: &Needed,
    ) -> Result<Flow, CompileError> {
        let Relation::Aggregate { input, keys, aggregates } = relation else {
            return Err(lost_column());
        };
        let shared = self.shared.iter().position(|(other, _)| *other == relation);
        let (mut columns, keys): (Vec<ColumnId>, Vec<_>) = keys.iter().copied().unzip();
        let wanted = aggregates.iter().filter(|(id, _)| shared.is_some() || needed.contains(id));
        let (ids, mut aggregates): (Vec<ColumnId>, Vec<_>) = wanted.copied().unzip();
        columns.extend(ids);
        if columns.is_empty() {
            columns.push(self.scalars.declare("count", Type::Int));
            aggregates.push(Aggregate::count());
        }
        if self.is_local() {
            let (flow, grouping, expressions) = self.grouped(input, &keys, &aggregates)?;
            let does = |input| Does::LocalGroups(input, grouping.into(), expressions);
            return Ok(flow.then(self.scalars, columns, does));
        }
        let groups = match shared.and_then(|at| self.dataflow.add_same(self.shared[at].1?)) {
            Some(groups) => groups,
            None => self.send_groups(input, &keys, &aggregates)?,
        };
        if let Some(at) = shared {
            self.shared[at].1.get_or_insert(groups.0);
        }
        Ok(self.complete(groups, (0..aggregates.len()).collect(), columns))
    }

    /// Ends a fragment with the first half of an aggregation. Returns its exchange, and what the groups are.
    fn send_groups(
        &mut self,
        input: &Relation,
        keys: &[NodeId],
        aggregates: &[Aggregate],
    ) -> Result<(usize, Arc<Grouping>), CompileError> {
        let unrepeated = self.unrepeated(input, keys, aggregates);
        let (input, own) =
            unrepeated.as_ref().map_or((input, keys), |sets| (sets.input, &sets.keys));
        let (flow, finest, expressions) = self.grouped(input, own, aggregates)?;
        let grouping = Arc::new(Grouping { keys: self.key_types(keys), ..finest.clone() });
        let sends = match unrepeated {
            None => Sends::Groups(flow.operator, Arc::clone(&grouping), expressions),
            Some(Unrepeated { sets, .. }) => Sends::GroupingSets(
                flow.operator,
                Arc::clone(&grouping),
                GroupingSets::new(finest, expressions, sets),
            ),
        };
        Ok((self.dataflow.add_fragment(sends, flow.reads)?, grouping))
    }

    fn grouped(
        &mut self,
        input: &Relation,
        keys: &[NodeId],
        aggregates: &[Aggregate],
    ) -> Result<(Flow, Grouping, Expressions), CompileError> {
        let nodes = Vec::from_iter(
            keys.iter().copied().chain(aggregates.iter().flat_map(Aggregate::arguments)),
        );
        let flow = self.lower(input, &self.scalars.columns_of(nodes.iter().copied()))?;
        let expressions = self.expressions(&nodes, &flow.columns)?;
        let root = |node| {
            nodes.iter().position(|other| *other == node).map_or(node, |at| expressions.roots[at])
        };
        let aggregates = aggregates.iter().map(|aggregate| aggregate.over(root)).collect();
        Ok((flow, Grouping { keys: self.key_types(keys), aggregates }, expressions))
    }

    fn key_types(&self, keys: &[NodeId]) -> Vec<ColumnType> {
        keys.iter().map(|key| ColumnType { ty: self.scalars.ty(*key), nullable: true }).collect()
    }

    /// Recognizes grouping sets: the last key numbers the copies of each row from 0, and that number does nothing else
    /// than to make other keys null.
    fn unrepeated<'r>(
        &self,
        input: &'r Relation,
        keys: &[NodeId],
        aggregates: &[Aggregate],
    ) -> Option<Unrepeated<'r>> {
        let op = |node| self.scalars.op(node);
        let Relation::Expand { input, expansion } = input else { return None };
        let [(column, Set::Series(series))] = expansion.sets[..] else { return None };
        let [Op::Number(0), &Op::Number(last @ 0..MOST_SETS), Op::Number(1)] = series.map(op)
        else {
            return None;
        };
        let (&number, masked) = keys.split_last()?;
        if masked.is_empty() || *op(number) != Op::Column(column) {
            return None;
        }
        let (mut keys, mut sets) = (Vec::new(), vec![vec![true; masked.len()]; last as usize + 1]);
        fuel::spend(sets.len() * masked.len() / 8);
        for (at, &key) in masked.iter().enumerate() {
            if let Op::Call(Function::If, choice) = op(key)
                && let (Op::Call(Function::In, list), Op::Null) = (op(choice[0]), op(choice[2]))
                && let Some(with_key @ [_, ..]) = list.strip_prefix(&[number])
            {
                sets.iter_mut().for_each(|set| set[at] = false);
                for set in with_key {
                    let Op::Number(set) = *op(*set) else { return None };
                    sets.get_mut(usize::try_from(set).ok()?)?[at] = true;
                }
                keys.push(choice[1]);
            } else {
                keys.push(key);
            }
        }
        let read = self.scalars.columns_of(
            keys.iter().copied().chain(aggregates.iter().flat_map(Aggregate::arguments)),
        );
        expansion.columns().all(|own| !read.contains(&own)).then_some(Unrepeated {
            input,
            keys,
            sets,
        })
    }
}
