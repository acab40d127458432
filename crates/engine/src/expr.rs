//! Expressions: compiled once per plan into typed nodes, evaluated a batch at a time.
//!
//! The expressions of all queries over a table share one list of nodes, without duplicates of equal
//! subexpressions; a node comes after its operands. SQL's three-valued logic holds. An arithmetic
//! error (a result beyond 64 bits or 38 digits, a division by zero) is a fourth state of a row's value: it
//! passes through every operation, except an `and` with a false operand or an `or` with a true one.

mod aggregate;
mod apply;
mod arena;
mod call;
mod case;
mod compile;
mod constant;
mod dialect;
mod eval;
mod floats;
mod function;
mod functions;
mod kernels;
mod matcher;
mod numbers;
mod parse;
mod pattern;
mod program;
mod rewrite;
mod shown;
mod time_pattern;
mod unit;

pub(crate) use aggregate::{
    Aggregate, AggregateKind, Nearest, Outcome, Rank, RowOrder, Selection, Spread, State,
    parse_aggregate,
};
pub(crate) use compile::casts::spelling_of;
pub(crate) use compile::times::BIN_ORIGIN;
pub(crate) use compile::{Compiled, Compiler, Names, parse_sql};
pub(crate) use dialect::Metered;
pub(crate) use eval::Evaluation;
pub(crate) use function::{Function, Unit};
pub(crate) use parse::is_operator;
pub(crate) use program::{Arithmetic, Comparison, DatePart, NodeId, Op, Program};
