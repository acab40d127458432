//! Estimates the memory that mapping takes. Mapping checks it before it evaluates a batch.

use cortado_expr::{Aggregate, State};
use cortado_types::Type;
use cortado_types::numeric::sum::Sum;

use crate::plan::{Plan, Shape};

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
        State::Sum if aggregate.input.ty.is_numeric() => size_of::<Sum>(),
        State::Nothing | State::Sum | State::Least | State::Greatest => NUMBER,
        State::First | State::Last => 2 * NUMBER,
        State::Moments if aggregate.input.ty.is_numeric() => 4 * EXACT,
        State::Moments => 2 * EXACT,
        State::Pairs => 5 * EXACT,
        // A value in the list of all, and its place in a hash table.
        State::Distinct | State::List => 4 * NUMBER,
    };
    size_of::<u64>() + state
}
/// Row number, hash, group, and the table of groups.
const GROUP_ROW: usize = 48;
