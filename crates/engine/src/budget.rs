//! Estimates of the memory that the engine takes, and the errors when that is too much. Mapping
//! checks them before it evaluates a batch.

use cortado_protocol::limits::{ENTRY_BYTES, EVENTS_PER_BATCH};

use crate::expr::{Aggregate, State};
use crate::plan::{Plan, Shape};
use crate::types::Type;

/// Most memory for the evaluation of one batch, in bytes. It is the same on every node, so all
/// nodes accept the same batches.
pub const MAP_BYTES: usize = 256 << 20;

/// Why a batch can't be turned into deltas. The same batch and plan give the same error on every
/// node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum MapError {
    /// The deltas are larger than an entry may be.
    #[error(
        "this plan makes more than {limit} of a batch of {payload}, and no more can be stored: let its \
         queries keep fewer columns, groups or aggregates",
        limit = mebi(ENTRY_BYTES),
        payload = mebi(*.0)
    )]
    Output(usize),
    /// A batch of events has too many lines.
    #[error("a batch of events has at most {limit} lines, not {0}", limit = EVENTS_PER_BATCH)]
    Events(usize),
    /// The columns of the expressions would take too much memory.
    #[error(
        "this plan needs {needed} of memory for a batch of {rows} rows, and gets at most {limit}: use \
         fewer expressions over this table",
        needed = mebi(*.bytes),
        limit = mebi(MAP_BYTES)
    )]
    Memory {
        /// Bytes needed.
        bytes: usize,
        /// Rows of the batch.
        rows: usize,
    },
    /// The functions of the expressions would make too many texts.
    #[error(
        "the functions of this plan make more texts of a batch of {rows} rows than fit in {limit} of \
         memory: use fewer functions of texts over this table, or let them make shorter ones",
        limit = mebi(MAP_BYTES)
    )]
    Texts {
        /// Rows of the batch.
        rows: usize,
    },
    /// A batch begins like one of columns, and is none.
    #[error("a batch of columns is malformed: send it with the client of this release")]
    Columns,
}

impl MapError {
    /// Whether the limit of memory is the cause.
    #[must_use]
    pub fn takes_memory(&self) -> bool {
        matches!(self, Self::Memory { .. } | Self::Texts { .. })
    }
}

/// A size as text.
#[must_use]
pub fn mebi(bytes: usize) -> String {
    format!("{:.1} MiB", bytes as f64 / f64::from(1 << 20))
}

/// Most bytes that the evaluation of `rows` rows of a table takes: a column for each expression,
/// the groups, and the states of the aggregates, one query at a time.
pub(crate) fn map_bytes(plan: &Plan, table: usize, rows: usize) -> usize {
    let columns = plan.program(table).nodes.len() * COLUMN_ROW;
    let aggregates = |shape: &Shape| match shape {
        Shape::Rows(_) | Shape::Stored(_) => 0,
        Shape::Groups { aggregates, .. } => aggregates.iter().map(state_row).sum(),
    };
    let pipelines = plan.pipelines().iter().filter(|pipeline| pipeline.table == table);
    let states = pipelines.map(|pipeline| aggregates(&pipeline.shape)).max().unwrap_or(0);
    rows * (columns + states + GROUP_ROW)
}

/// A value and its state.
const COLUMN_ROW: usize = 9;
/// The state of an aggregate for a group of one row: a count, and what else is kept.
fn state_row(aggregate: &Aggregate) -> usize {
    /// A sum, or the span of a text.
    const NUMBER: usize = 16;
    /// A sum of floats or of squares, with its exponent.
    const EXACT: usize = 34;
    let state = match aggregate.kind.rule().state {
        State::Sum if aggregate.input.ty == Type::Float => EXACT,
        State::Nothing | State::Sum | State::Least | State::Greatest => NUMBER,
        State::First | State::Last => 2 * NUMBER,
        State::Moments => 2 * EXACT,
        // A value in the list of all, and its place in a hash table.
        State::Distinct => 4 * NUMBER,
    };
    size_of::<u64>() + state
}
/// Row number, hash, group, and the table of groups.
const GROUP_ROW: usize = 48;
