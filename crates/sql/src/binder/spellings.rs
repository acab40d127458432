//! Groups values that are equal but spelled otherwise, such as `1 day` and `24 hours`. A group shows one of its spellings.

use cortado_expr::{AggregateKind, NodeId};
use cortado_logical::{ColumnId, Relation, Scalars};
use cortado_types::Choice;

use super::Binder;
use super::grouping::Grouping;

/// The columns of some keys, and the aggregates that give their values.
#[derive(Default)]
pub(super) struct Spellings(Vec<(ColumnId, NodeId)>);

impl Binder<'_> {
    /// Replaces each key that has spellings by what equal values have in common. A materialized view is read by its keys, and keeps them.
    pub(super) fn merge_spellings(
        &mut self,
        grouping: &mut Grouping,
        keys: &mut [(ColumnId, NodeId)],
    ) -> Spellings {
        let mut all = Spellings::default();
        for (column, value) in keys {
            if self.has(Choice::Revised) && !self.is_view && self.ty(*value).has_spellings() {
                let least =
                    grouping.add(&mut self.plan.scalars, AggregateKind::Min, Some(*value), None);
                all.0.push((*column, least));
                *value = self.compiler().comparison_key(*value);
                *column = self.plan.scalars.declare("key", self.ty(*value));
            }
        }
        all
    }

    /// The different rows of a relation.
    pub(super) fn distinct(&mut self, relation: Relation) -> Relation {
        let columns = relation.columns();
        self.grouped(Grouping::default(), relation, columns)
    }

    /// Groups rows by some of their columns.
    pub(super) fn grouped(
        &mut self,
        mut grouping: Grouping,
        rows: Relation,
        by: Vec<ColumnId>,
    ) -> Relation {
        let mut keys = self.plan.scalars.passed(by);
        let spellings = self.merge_spellings(&mut grouping, &mut keys);
        spellings.restore(&mut self.plan.scalars, grouping.over(rows, keys))
    }
}

impl Spellings {
    /// Gives the groups the columns of their keys.
    pub(super) fn restore(self, scalars: &mut Scalars, groups: Relation) -> Relation {
        if self.0.is_empty() {
            return groups;
        }
        let passed = scalars.passed(groups.columns());
        groups.project([passed, self.0].concat())
    }
}
