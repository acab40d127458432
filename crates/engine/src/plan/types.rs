//! The parts of a compiled plan: pipelines, keyings and the steps after them.

use cortado_expr::{Aggregate, NodeId, Program};
use cortado_logical::{SortKey, Top};
use cortado_types::ColumnType;

/// Most queries of a plan, and most entries of any list in it.
pub(super) const LIST_LIMIT: usize = 64;
/// Most different subexpressions over one table: each takes a column of memory per batch.
pub(super) const NODES: usize = 1_024;

/// What is computed over the rows of one table.
#[derive(Clone, Debug)]
pub(crate) struct Pipeline {
    pub(crate) table: usize,
    pub(crate) filter: Option<NodeId>,
    pub(crate) shape: Shape,
    /// The pipeline that folds what this one makes: itself, or the first one of a query over several
    /// tables.
    pub(crate) into: usize,
}

/// The output of a pipeline, for the rows that pass its filter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Shape {
    /// One row of these values for each row.
    Rows(Vec<NodeId>),
    /// One row for all rows with equal keys: the keys, then the aggregates.
    Groups { keys: Vec<NodeId>, aggregates: Vec<Aggregate> },
    /// These values of each row, as a batch of a stored table.
    Stored(Vec<NodeId>),
}

impl Shape {
    /// The keys of its groups, or the values of its rows.
    pub(crate) fn keys(&self) -> &[NodeId] {
        let (Self::Rows(nodes) | Self::Stored(nodes) | Self::Groups { keys: nodes, .. }) = self;
        nodes
    }
}

/// Columns of a reference table with the key column that finds them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Keying {
    pub(crate) table: usize,
    pub(crate) key: usize,
    pub(crate) columns: Vec<usize>,
}

/// The steps from a pipeline's rows to a result file. They name columns by their places in `columns`.
#[derive(Clone, Debug)]
pub(crate) struct Query {
    pub(crate) output: String,
    pub(crate) pipeline: usize,
    /// Positions in the pipeline's rows of the query's first columns.
    pub(crate) base: Vec<usize>,
    /// Names and types: the base, then the columns that each join adds.
    pub(crate) columns: Vec<(String, ColumnType)>,
    pub(crate) having: Option<Having>,
    pub(crate) top: Option<Top>,
    pub(crate) joins: Vec<Join>,
    pub(crate) select: Vec<(String, usize)>,
    pub(crate) order: Vec<SortKey>,
    pub(crate) limit: Option<u64>,
}

/// The condition on a query's groups.
#[derive(Clone, Debug)]
pub(crate) struct Having {
    /// Its expressions, over the query's columns before joins.
    pub(crate) program: Program,
    pub(crate) filter: NodeId,
}

/// Columns of a reference table, added to a query's rows.
#[derive(Clone, Debug)]
pub(crate) struct Join {
    pub(crate) keying: usize,
    /// The query's column with the keys to look up.
    pub(crate) left: usize,
    /// Positions in the keying's columns.
    pub(crate) picks: Vec<usize>,
    /// Whether rows without a match are dropped; otherwise they get nulls.
    pub(crate) inner: bool,
}

/// The place of the first item of a list that `is_same` as a new one. If there is none, the new one is appended.
pub(super) fn place_in<T>(list: &mut Vec<T>, new: T, is_same: impl Fn(&T, &T) -> bool) -> usize {
    list.iter().position(|old| is_same(old, &new)).unwrap_or_else(|| {
        list.push(new);
        list.len() - 1
    })
}
