//! Follows the columns that only pass on the values of a table's column, or collect them in an array.

use std::collections::BTreeMap;

use cortado_expr::{AggregateKind, Declared, Function, NodeId, Op};
use cortado_logical::{ColumnId, Logical, Relation, Table};
use cortado_types::Type;

/// What a table says about a column.
type Declaration = (Type, Option<Declared>);

/// What the items of a query's lists say about their values. `None` if an item with that value is no cast, or another one.
pub(crate) type Casts = BTreeMap<NodeId, Option<(Type, Declared)>>;

pub(crate) fn declarations(plan: &Logical, relation: &Relation) -> BTreeMap<ColumnId, Declaration> {
    declarations_with(plan, relation, &Casts::new())
}

/// The same, if some values of the plan are known to be casts.
pub(crate) fn declarations_with(
    plan: &Logical,
    relation: &Relation,
    casts: &Casts,
) -> BTreeMap<ColumnId, Declaration> {
    let mut lineage = Lineage { plan, casts, types: BTreeMap::new(), starts: BTreeMap::new() };
    lineage.follow(relation);
    lineage.types
}

struct Lineage<'p> {
    plan: &'p Logical,
    casts: &'p Casts,
    types: BTreeMap<ColumnId, Declaration>,
    /// The columns of each recursion's start.
    starts: BTreeMap<usize, &'p [ColumnId]>,
}

impl<'p> Lineage<'p> {
    fn follow(&mut self, relation: &'p Relation) {
        if let Relation::Recursive(recursion) = relation {
            self.starts.insert(recursion.number, &recursion.inputs[0].1);
        }
        for input in relation.inputs() {
            self.follow(input);
        }
        let computed = |(id, node): &(ColumnId, NodeId)| Some((*id, self.of_node(*node)?));
        let found: Vec<_> = match relation {
            Relation::Stored { table, columns } => {
                let Table::Stored(table) = &self.plan.tables[*table] else { return };
                let declared =
                    |at: usize| table.columns.get(at).map(|column| (column.ty, column.declared));
                columns.iter().filter_map(|(id, at)| Some((*id, declared(*at)?))).collect()
            }
            Relation::Project { columns, .. } => columns.iter().filter_map(computed).collect(),
            Relation::Aggregate { keys, aggregates, .. } => {
                let lists = aggregates
                    .iter()
                    .filter(|(_, aggregate)| aggregate.kind == AggregateKind::List);
                let items = lists.filter_map(|(id, aggregate)| {
                    Some((*id, *self.plan.scalars.op(aggregate.arg?).operands().first()?))
                });
                keys.iter().copied().chain(items).filter_map(|pair| computed(&pair)).collect()
            }
            Relation::Union { columns, inputs } => self.united(columns, inputs),
            Relation::Recursive(recursion) => self.united(&recursion.columns, &recursion.inputs),
            Relation::Previous { number, columns } => columns
                .iter()
                .filter_map(|(id, at)| {
                    Some((*id, *self.types.get(self.starts.get(number)?.get(*at)?)?))
                })
                .collect(),
            _ => return,
        };
        self.types.extend(found);
    }

    fn united(
        &self,
        columns: &[ColumnId],
        inputs: &[(Relation, Vec<ColumnId>)],
    ) -> Vec<(ColumnId, Declaration)> {
        let shared = |at: usize| {
            inputs
                .iter()
                .map(|(_, ids)| self.types.get(&ids[at]))
                .reduce(|one, other| one.filter(|_| one == other))?
        };
        columns.iter().enumerate().filter_map(|(at, id)| Some((*id, *shared(at)?))).collect()
    }

    fn of_node(&self, mut node: NodeId) -> Option<Declaration> {
        let scalars = &self.plan.scalars;
        loop {
            if let Some(Some((ty, declared))) = self.casts.get(&node) {
                return Some((*ty, Some(*declared)));
            }
            node = match scalars.op(node) {
                Op::Column(id) => return self.types.get(id).copied(),
                Op::Call(Function::Relabel, operands) => operands[0],
                Op::Call(Function::If, operands) if *scalars.op(operands[2]) == Op::Null => {
                    operands[1]
                }
                _ => return None,
            };
        }
    }
}
