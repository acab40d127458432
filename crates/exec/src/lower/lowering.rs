//! The state while a plan is lowered, and the steps that all relations use.

use std::collections::{BTreeMap, BTreeSet};

use cortado_expr::{CompileError, NodeId};
use cortado_logical::{ColumnId, Relation, Scalars, Table, Upload};
use cortado_types::ColumnType;

use super::flow::{Flow, Reads, lost_column};
use crate::dataflow::{Dataflow, Does, Kind, Scan, Sends};
use crate::fold::Grouping;
use crate::operators::expressions::Expressions;

/// What batches were mapped to.
pub enum Mapped {
    Rows(Vec<ColumnType>),
    Groups(Grouping),
    /// Batches of a stored table.
    Stored,
}

/// Gives the scans of an upload, and what they read.
pub(crate) type Uploads<'u> = &'u dyn Fn(Upload) -> (Vec<Scan>, Mapped);

/// The columns that later operators read. A flow may have more.
pub(super) type Needed = BTreeSet<ColumnId>;

pub(super) struct Lowering<'l> {
    pub(super) scalars: &'l mut Scalars,
    pub(super) tables: &'l [Table],
    pub(super) uploads: Uploads<'l>,
    pub(super) dataflow: Dataflow,
    /// Whether one task has all rows of the plan.
    pub(super) is_one_task: bool,
    /// The exchange of each Bloom filter.
    pub(super) blooms: BTreeMap<usize, usize>,
    /// The recursions around the operator that is being lowered, with their numbers and columns. Inside of one, all
    /// rows are in one task.
    pub(super) recursions: Vec<(usize, Vec<ColumnId>)>,
    /// The aggregations that stand in the plan several times, with their exchanges once they are lowered.
    pub(super) shared: Vec<(&'l Relation, Option<usize>)>,
}

impl<'l> Lowering<'l> {
    /// For a plan without uploads.
    pub(super) fn new(scalars: &'l mut Scalars, tables: &'l [Table]) -> Self {
        let (dataflow, is_one_task, blooms, recursions, shared) = Default::default();
        let uploads = &|_| (Vec::new(), Mapped::Rows(Vec::new()));
        Self { scalars, tables, uploads, dataflow, is_one_task, blooms, recursions, shared }
    }

    /// Whether the operator that is being lowered needs no exchange.
    pub(super) fn is_local(&self) -> bool {
        self.is_one_task || !self.recursions.is_empty()
    }

    pub(super) fn expressions(
        &self,
        nodes: &[NodeId],
        columns: &[ColumnId],
    ) -> Result<Expressions, CompileError> {
        Expressions::new(self.scalars, nodes, columns).ok_or_else(lost_column)
    }

    /// These columns, with those first that only copy another one.
    pub(super) fn project(
        &self,
        flow: Flow,
        columns: &[(ColumnId, NodeId)],
    ) -> Result<Flow, CompileError> {
        let (mut ids, mut kept, mut computed, mut nodes) =
            (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        for (id, node) in columns {
            if let Some(column) = self.scalars.as_column(*node) {
                ids.push(*id);
                kept.push(flow.place(column)?);
            } else {
                computed.push(*id);
                nodes.push(*node);
            }
        }
        if nodes.is_empty() {
            return Ok(flow.then(self.scalars, ids, |input| Does::Pick(input, kept)));
        }
        let expressions = self.expressions(&nodes, &flow.columns)?;
        Ok(flow.then(self.scalars, [ids, computed].concat(), |input| {
            Does::Project(input, kept, expressions)
        }))
    }

    /// Ends a fragment: its rows go to the partitions of their values in these columns.
    pub(super) fn hashed(&mut self, flow: Flow, by: &[ColumnId]) -> Result<usize, CompileError> {
        let by = flow.places(by)?;
        self.dataflow.add_fragment(Sends::Hashed(flow.operator, by), flow.reads)
    }

    /// The same rows, with those that are equal in these columns in one task.
    pub(super) fn exchanged(
        &mut self,
        flow: Flow,
        by: &[ColumnId],
        kind: Kind,
    ) -> Result<Flow, CompileError> {
        if self.is_local() {
            return Ok(flow);
        }
        let columns = flow.columns.clone();
        let exchange = self.hashed(flow, by)?;
        Ok(Flow::new(
            self.scalars,
            columns,
            Does::Receive(exchange),
            Reads::exchange(exchange, kind),
        ))
    }

    /// The rows of flows with the same types.
    pub(super) fn union(&self, columns: Vec<ColumnId>, inputs: Vec<Flow>) -> Flow {
        let (operators, reads): (Vec<_>, Vec<_>) =
            inputs.into_iter().map(|flow| (flow.operator, flow.reads)).unzip();
        Flow::new(
            self.scalars,
            columns,
            Does::Union(operators),
            reads.into_iter().fold(Reads::default(), Reads::and),
        )
    }
}
