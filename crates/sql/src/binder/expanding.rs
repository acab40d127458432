//! Collects the set-returning functions of a `SELECT`. Those that are nested equally deep share an operator.

use std::collections::BTreeSet;

use cortado_expr::{NodeId, fuel};
use cortado_logical::{ColumnId, Relation, Scalars, Set};
use cortado_types::Type;

use super::error::Binding;
use super::grouping::{Groups, Joined, with_joins};

/// A column of a set-returning function.
pub(super) struct SetColumn {
    pub(super) name: String,
    pub(super) ty: Type,
    pub(super) set: Set,
}

struct Pending {
    column: ColumnId,
    set: Set,
    /// For the subqueries in its arguments.
    joins: Vec<Joined>,
    /// The columns that its arguments read.
    reads: BTreeSet<ColumnId>,
    level: usize,
}

/// The calls of set-returning functions in one `SELECT`.
#[derive(Default)]
pub(super) struct Sets {
    /// Each may read those before it.
    calls: Vec<Pending>,
    /// By level.
    ordinalities: Vec<ColumnId>,
}

impl Sets {
    /// The values of a set. Equal sets are made once.
    pub(super) fn add(
        &mut self,
        scalars: &mut Scalars,
        SetColumn { name, ty, mut set }: SetColumn,
        joins: Vec<Joined>,
    ) -> NodeId {
        fuel::spend(self.calls.len());
        if let Some(known) = self.calls.iter().find(|call| call.set == set) {
            return scalars.read(known.column);
        }
        let compared = joins.iter().flat_map(|joined| &joined.conditions);
        let reads = scalars.columns_of(set.arguments().iter().chain(compared).copied());
        let inner = self.calls.iter().filter(|call| reads.contains(&call.column));
        let level = inner.map(|call| call.level + 1).max().unwrap_or(0);
        if level == self.ordinalities.len() {
            self.ordinalities.push(scalars.declare("ordinality", Type::Int));
        }
        let column = scalars.declare(name, ty);
        self.calls.push(Pending { column, set, joins, reads, level });
        scalars.read(column)
    }

    /// Whether an expression reads one of the sets.
    pub(super) fn vary(&self, scalars: &Scalars, node: NodeId) -> bool {
        let reads = scalars.columns_of([node]);
        self.calls.iter().any(|call| reads.contains(&call.column))
    }

    /// The columns that order the copies of a row, with their levels.
    pub(super) fn order(&self) -> Vec<(usize, ColumnId)> {
        let levels = BTreeSet::from_iter(self.calls.iter().map(|call| call.level));
        levels.into_iter().map(|level| (level, self.ordinalities[level])).collect()
    }

    /// Takes out the sets that are needed for these columns.
    pub(super) fn take(&mut self, scalars: &mut Scalars, mut needed: BTreeSet<ColumnId>) -> Self {
        for call in self.calls.iter().rev() {
            if needed.contains(&call.column) {
                needed.extend(&call.reads);
            }
        }
        let own = self.ordinalities.iter().map(|_| scalars.declare("ordinality", Type::Int));
        let calls = self.calls.extract_if(.., |call| needed.contains(&call.column)).collect();
        Self { calls, ordinalities: own.collect() }
    }

    /// Lets the arguments read groups.
    pub(super) fn over(&mut self, groups: &mut Groups<'_>) -> Binding<()> {
        self.calls.iter_mut().try_for_each(|call| {
            groups.nodes(call.set.arguments())?;
            groups.joins(&mut call.joins)
        })
    }

    pub(super) fn apply(mut self, mut relation: Relation) -> Relation {
        for (level, ordinality) in self.order() {
            let mut sets = Vec::new();
            for call in self.calls.extract_if(.., |call| call.level == level) {
                relation = with_joins(relation, call.joins);
                sets.push((call.column, call.set));
            }
            relation = relation.expand(sets, ordinality);
        }
        relation
    }
}
