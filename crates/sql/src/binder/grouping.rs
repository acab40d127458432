//! What the expressions of a `SELECT` need below them: joins with subqueries, and aggregates.

use std::collections::BTreeSet;

use cortado_expr::{Aggregate, AggregateKind, Comparison, NodeId, Op, RowOrder, Selection, fuel};
use cortado_logical::{ColumnId, Join, JoinKind, Relation, Scalars};
use cortado_types::{ColumnType, SqlState, Type};
use sqlparser::tokenizer::Span;

use super::Binder;
use super::error::{Binding, coded, wrong};
use super::grouping_sets::GroupingSets;
use super::scope::{Read, depends};
use super::windowing::{Windows, result_type};

/// A join whose left side is not known yet.
pub(super) struct Joined {
    pub(super) kind: JoinKind,
    pub(super) right: Relation,
    pub(super) conditions: Vec<NodeId>,
    /// The columns that are named inside `right`.
    pub(super) reads: Vec<Read>,
}

impl Joined {
    pub(super) const fn new(kind: JoinKind, right: Relation, reads: Vec<Read>) -> Self {
        Self { kind, right, conditions: Vec::new(), reads }
    }

    pub(super) fn onto(self, left: Relation) -> Relation {
        let Self { kind, right, conditions, reads } = self;
        let is_dependent = depends(&reads, &left);
        Relation::Join(Box::new(Join { is_dependent, ..Join::new(kind, left, right, conditions) }))
    }
}

pub(super) fn with_joins(relation: Relation, joins: Vec<Joined>) -> Relation {
    joins.into_iter().fold(relation, |left, joined| joined.onto(left))
}

/// A clause that filters. The conditions without subqueries come first, and so guard the others.
#[derive(Default)]
pub(super) struct Conditions {
    pub(super) plain: Vec<NodeId>,
    pub(super) joins: Vec<Joined>,
    pub(super) late: Vec<NodeId>,
}

impl Conditions {
    /// Lets the subqueries guard the plain conditions, too. An equality that may be the key of a join stays.
    pub(super) fn defer_errors(&mut self, scalars: &mut Scalars) {
        for node in &mut self.plain {
            let varies = |side| !scalars.columns_of([side]).is_empty();
            let may_join = matches!(*scalars.op(*node), Op::Compare(Comparison::Equal, l, r) if varies(l) && varies(r));
            if scalars.is_fallible(*node) && !may_join {
                self.late.push(*node);
                *node = scalars.program.may_hold(*node);
            }
        }
    }

    pub(super) fn apply(self, relation: Relation) -> Relation {
        with_joins(relation.filter(self.plain), self.joins).filter(self.late)
    }
}

/// The aggregates of a `SELECT`.
#[derive(Default)]
pub(super) struct Grouping {
    /// For the subqueries of keys and arguments.
    pub(super) joins: Vec<Joined>,
    /// Functions over the rows of each group, which aggregates read.
    pub(super) windows: Windows,
    pub(super) aggregates: Vec<(ColumnId, Aggregate)>,
    pub(super) sets: GroupingSets,
}

impl Grouping {
    /// The value of an aggregate.
    pub(super) fn add(
        &mut self,
        scalars: &mut Scalars,
        kind: AggregateKind,
        arg: Option<NodeId>,
        order: Option<RowOrder>,
    ) -> NodeId {
        let ty = arg.map_or(Type::Int, |arg| scalars.ty(arg));
        let input = ColumnType { ty, nullable: arg.is_some() };
        let output = result_type(kind, ty);
        self.insert(scalars, Aggregate { kind, arg, order, input, output, selection: None })
    }

    /// The value of an aggregate over some values of its argument.
    pub(super) fn add_selected(
        &mut self,
        scalars: &mut Scalars,
        kind: AggregateKind,
        arg: NodeId,
        selection: Selection,
    ) -> NodeId {
        let input = ColumnType { ty: scalars.ty(arg), nullable: true };
        let plain = Aggregate::new(kind, arg, None, input);
        self.insert(scalars, Aggregate { selection: Some(selection), ..plain })
    }

    /// Equal aggregates are computed once.
    fn insert(&mut self, scalars: &mut Scalars, aggregate: Aggregate) -> NodeId {
        let known = self.aggregates.iter().find(|(_, other)| *other == aggregate);
        let column = known.map(|(column, _)| *column).unwrap_or_else(|| {
            let column = scalars.declare(aggregate.kind.rule().name, aggregate.output.ty);
            self.aggregates.push((column, aggregate));
            column
        });
        scalars.read(column)
    }

    /// The aggregates alone, without joins and windows.
    pub(super) fn over(self, input: Relation, keys: Vec<(ColumnId, NodeId)>) -> Relation {
        Relation::Aggregate { input: Box::new(input), keys, aggregates: self.aggregates }
    }

    /// Groups the rows. `reads` say where the query names columns outside of aggregates.
    pub(super) fn apply<'g>(
        mut self,
        binder: &'g mut Binder<'_>,
        input: Relation,
        keys: &[NodeId],
        reads: &'g [Read],
    ) -> (Relation, Groups<'g>) {
        let scalars = &mut binder.plan.scalars;
        let mut input = with_joins(input, std::mem::take(&mut self.joins));
        let mut sets = std::mem::take(&mut self.sets);
        let number = sets.repeat(scalars, &mut input);
        let masked = keys.iter().map(|key| sets.masked(scalars, *key));
        let masked: Vec<_> = masked.chain(number.map(|(_, node)| node)).collect();
        let mut partitions = Vec::from_iter(masked.iter().map(|key| (0, *key)));
        binder.merge_spellings(&mut Self::default(), &mut partitions);
        let (scalars, partitions) =
            (&mut binder.plan.scalars, Vec::from_iter(partitions.iter().map(|(_, key)| *key)));
        let input = std::mem::take(&mut self.windows).apply(scalars, input, &partitions);
        let mut lost = BTreeSet::from_iter(input.columns());
        let (mut named, mut varying, mut constants) = (Vec::new(), Vec::new(), Vec::new());
        for (&key, masked) in keys.iter().zip(masked) {
            let kept = scalars.as_column(key).filter(|column| lost.remove(column));
            let column = kept.unwrap_or_else(|| scalars.declare("key", scalars.ty(key)));
            named.push((column, masked));
            // A constant stays one, since some functions need that.
            if !scalars.columns_of([key]).is_empty() {
                varying.push((key, scalars.read(column)));
            } else if masked != key {
                constants.push((key, scalars.read(column)));
            }
        }
        named.extend(number);
        let (spellings, scalars) =
            (binder.merge_spellings(&mut self, &mut named), &mut binder.plan.scalars);
        let groups = sets.finish(scalars, self.over(input, named));
        let groups = spellings.restore(scalars, groups);
        (groups, Groups { scalars, keys: varying, constants, lost, reads })
    }
}

/// Turns expressions over rows into expressions over their groups.
pub(super) struct Groups<'g> {
    scalars: &'g mut Scalars,
    /// Each key, and the node that reads it from the groups.
    keys: Vec<(NodeId, NodeId)>,
    /// The same for the constant keys that a grouping set lacks.
    constants: Vec<(NodeId, NodeId)>,
    /// The columns that the groups lack.
    lost: BTreeSet<ColumnId>,
    reads: &'g [Read],
}

impl Groups<'_> {
    /// A selected expression.
    pub(super) fn item(&mut self, node: &mut NodeId) -> Binding<()> {
        if let Some((_, read)) = self.constants.iter().find(|(key, _)| key == node) {
            *node = *read;
        }
        self.nodes([node])
    }

    pub(super) fn nodes<'n>(
        &mut self,
        nodes: impl IntoIterator<Item = &'n mut NodeId>,
    ) -> Binding<()> {
        for node in nodes {
            let key = |node| {
                fuel::spend(self.keys.len() / 64);
                self.keys.iter().find(|(key, _)| *key == node).map(|(_, read)| *read)
            };
            let program = &mut self.scalars.program;
            let mut over_groups = program.with_replaced(*node, key);
            let check_fuel = || fuel::check().map_err(|message| wrong(message, Span::empty()));
            check_fuel()?;
            for (part, _) in &self.keys {
                check_fuel()?;
                over_groups = program.with_part(over_groups, *part);
            }
            *node = program.with_replaced(over_groups, key);
            for column in self.scalars.columns_of([*node]) {
                self.check(column, self.reads)?;
            }
        }
        Ok(())
    }

    pub(super) fn joins(&mut self, joins: &mut [Joined]) -> Binding<()> {
        for Joined { conditions, reads, .. } in joins {
            reads.iter().try_for_each(|read| self.check(read.column, reads))?;
            self.nodes(conditions)?;
        }
        Ok(())
    }

    pub(super) fn conditions(&mut self, conditions: &mut Conditions) -> Binding<()> {
        self.nodes(conditions.plain.iter_mut().chain(&mut conditions.late))?;
        self.joins(&mut conditions.joins)
    }

    fn check(&self, column: ColumnId, reads: &[Read]) -> Binding<()> {
        if !self.lost.contains(&column) {
            return Ok(());
        }
        let at =
            reads.iter().find(|read| read.column == column).map_or(Span::empty(), |read| read.at);
        let name = self.scalars.name(column);
        let message = format!("column '{name}' must be in GROUP BY, or inside an aggregate");
        Err(coded(SqlState::GROUPING, message, at))
    }
}
