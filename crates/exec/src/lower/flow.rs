//! A fragment that is being built, and the dataflow that takes it when it ends at an exchange.

use std::sync::Arc;

use cortado_expr::CompileError;
use cortado_logical::{ColumnId, Scalars};

use crate::dataflow::{Dataflow, Does, Fragment, Kind, Operator, Scan, Sends, Step};
use crate::fold::Grouping;
use crate::operators::expressions::fields;

/// Most stages of a job. Their numbers have eight bits.
const STAGES: u8 = 200;
/// Most operators on top of each other in a fragment. Tasks walk them by recursion.
const DEPTH: usize = 400;

/// An operator tree, and the plan's columns in its fields.
pub(super) struct Flow {
    pub(super) operator: Operator,
    pub(super) columns: Vec<ColumnId>,
    pub(super) reads: Reads,
}

/// What the leaves of a fragment read.
#[derive(Default)]
pub(super) struct Reads {
    pub(super) scans: Vec<usize>,
    /// Exchanges, each with the kind of its reader.
    pub(super) exchanges: Vec<(usize, Kind)>,
    depth: usize,
}

impl Reads {
    pub(super) fn scans(scans: Vec<usize>) -> Self {
        Self { scans, ..Self::default() }
    }

    pub(super) fn exchange(exchange: usize, kind: Kind) -> Self {
        Self { exchanges: vec![(exchange, kind)], ..Self::default() }
    }

    /// Checks the limits for a fragment of this stage.
    pub(super) fn check(&self, stage: u8) -> Result<(), CompileError> {
        if stage >= STAGES || self.depth > DEPTH {
            return Err(format!(
                "a query has at most {STAGES} stages of {DEPTH} steps each: store a part of it as a table first"
            ).into());
        }
        Ok(())
    }

    pub(super) fn and(mut self, other: Self) -> Self {
        self.scans.extend(other.scans);
        self.exchanges.extend(other.exchanges);
        Self { depth: self.depth.max(other.depth), ..self }
    }
}

impl Flow {
    pub(super) fn new(scalars: &Scalars, columns: Vec<ColumnId>, does: Does, reads: Reads) -> Self {
        let operator = Operator { fields: fields(scalars, &columns), does };
        Self { operator, columns, reads: Reads { depth: reads.depth + 1, ..reads } }
    }

    /// Puts an operator with these columns on top.
    pub(super) fn then(
        self,
        scalars: &Scalars,
        columns: Vec<ColumnId>,
        does: impl FnOnce(Box<Operator>) -> Does,
    ) -> Self {
        Self::new(scalars, columns, does(Box::new(self.operator)), self.reads)
    }

    pub(super) fn place(&self, column: ColumnId) -> Result<usize, CompileError> {
        self.columns.iter().position(|other| *other == column).ok_or_else(lost_column)
    }

    pub(super) fn places(&self, columns: &[ColumnId]) -> Result<Vec<usize>, CompileError> {
        columns.iter().map(|column| self.place(*column)).collect()
    }

    /// Exactly these columns.
    pub(super) fn pick(
        self,
        scalars: &Scalars,
        columns: Vec<ColumnId>,
    ) -> Result<Self, CompileError> {
        if self.columns == columns {
            return Ok(self);
        }
        let places = self.places(&columns)?;
        Ok(self.then(scalars, columns, |input| Does::Pick(input, places)))
    }
}

pub fn lost_column() -> CompileError {
    "the planner has lost a column of this query: please report the query as a fault".into()
}

impl Dataflow {
    pub(super) fn add_scan(&mut self, scan: Scan) -> usize {
        self.scans.push(scan);
        self.scans.len() - 1
    }

    /// Adds a fragment to the first stage that has all its input, and returns its exchange.
    pub(super) fn add_fragment(
        &mut self,
        sends: Sends,
        reads: Reads,
    ) -> Result<usize, CompileError> {
        let after = reads.exchanges.iter().map(|(exchange, _)| self.fragments[*exchange].stage + 1);
        let stage = after.max().unwrap_or(0);
        reads.check(stage)?;
        self.add_to_stage(stage, reads);
        self.fragments.push(Fragment { stage, to: stage, sends });
        Ok(self.fragments.len() - 1)
    }

    /// Lets the fragment that was added last also send these keys, and returns their exchange.
    pub(super) fn add_keys(&mut self, keys: Vec<usize>) -> usize {
        let stage = self.fragments.last().map_or(0, |fragment| fragment.stage);
        self.fragments.push(Fragment { stage, to: stage, sends: Sends::Keys(keys) });
        self.fragments.len() - 1
    }

    /// Lets the fragment of an exchange also send its groups to a new one. Returns that, and what the groups are.
    pub(super) fn add_same(&mut self, exchange: usize) -> Option<(usize, Arc<Grouping>)> {
        let Fragment {
            stage,
            sends: Sends::Groups(_, ref grouping, _) | Sends::GroupingSets(_, ref grouping, _),
            ..
        } = self.fragments[exchange]
        else {
            return None;
        };
        let grouping = Arc::clone(grouping);
        self.fragments.push(Fragment { stage, to: stage, sends: Sends::Same(exchange) });
        Some((self.fragments.len() - 1, grouping))
    }

    /// Adds the merge of these exchanges.
    pub(super) fn add_merge(&mut self, exchanges: impl Iterator<Item = usize>) {
        let exchanges = exchanges.map(|exchange| (exchange, Kind::Merge)).collect();
        self.add_to_stage(self.stages.len() as u8, Reads { exchanges, ..Reads::default() });
    }

    fn add_to_stage(&mut self, stage: u8, reads: Reads) {
        if self.stages.len() <= stage.into() {
            let kind =
                if reads.exchanges.is_empty() && stage == 0 { Kind::Scan } else { Kind::Merge };
            self.stages.push(Step { kind, inputs: Vec::new(), reads: Vec::new() });
        }
        let step = &mut self.stages[usize::from(stage)];
        for (exchange, kind) in reads.exchanges {
            self.fragments[exchange].to = stage;
            step.inputs.push(self.fragments[exchange].stage);
            step.kind = step.kind.min(kind);
        }
        step.inputs.sort_unstable();
        step.inputs.dedup();
        for scan in reads.scans {
            self.scans[scan].stage = stage;
            for source in &self.scans[scan].sources {
                if !step.reads.contains(source) {
                    step.reads.push(*source);
                }
            }
        }
    }
}
