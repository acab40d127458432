//! The tables of an inner join while their order is chosen.

use cortado_expr::NodeId;
use cortado_logical::{JoinKind, Relation, Scalars};

use super::estimate::{Estimate, Statistics};
use super::tree::Columns;

/// A condition, and the columns that it reads.
pub(super) type Condition = (NodeId, Columns);

pub(super) fn condition(node: NodeId, scalars: &Scalars) -> Condition {
    (node, scalars.columns_of([node]))
}

/// Some joined tables.
pub(super) struct Subplan {
    pub(super) relation: Relation,
    pub(super) columns: Columns,
    pub(super) estimate: Estimate,
}

impl Subplan {
    /// Joins another subplan, and takes those of the `open` conditions that read only these two.
    pub(super) fn join(
        self,
        right: Self,
        open: &mut Vec<Condition>,
        scalars: &Scalars,
        statistics: Statistics<'_>,
    ) -> Self {
        let columns = &self.columns | &right.columns;
        let own = open.extract_if(.., |(_, read)| read.is_subset(&columns)).map(|(node, _)| node);
        let relation = self.relation.join(JoinKind::Inner, right.relation, own.collect());
        let estimate = statistics.of(&relation, &[self.estimate, right.estimate], scalars);
        Self { relation, columns, estimate }
    }
}
