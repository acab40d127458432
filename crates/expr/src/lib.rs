//! Expressions: compiled once per plan into typed nodes, evaluated a batch at a time.
//!
//! The expressions of all queries over a table share one list of nodes, without duplicates of equal
//! subexpressions; a node comes after its operands. SQL's three-valued logic holds. An arithmetic
//! error (a result beyond 64 bits or 38 digits, a division by zero) is a fourth state of a row's value: it
//! passes through every operation, except an `and` with a false operand or an `or` with a true one.

#![expect(missing_docs, reason = "inside the engine, an item whose name says it all has none")]

mod aggregate;
mod apply;
mod arena;
mod arguments;
mod call;
mod case;
mod compile;
mod constant;
mod dialect;
mod error;
mod eval;
mod fault;
mod floats;
pub mod fuel;
mod function;
mod generic;
mod kernels;
mod matcher;
mod registry;
mod remarks;

mod parse;
mod pattern;
mod program;
mod rewrite;
mod shown;
mod signature;
pub mod suggestion;
mod time_pattern;
mod unit;

pub use aggregate::*;
pub use call::{argument_list, has_only_arguments};
pub use compile::conditions::comparison_of;
pub use compile::context::PERFORMED;
pub use compile::rows::row_fields;
pub use compile::sets::is_set_function;
pub use compile::times::BIN_ORIGIN;
pub use compile::type_names::{Declared, spelling_of};
pub use compile::{Compiled, Compiler, Names};
pub use dialect::Metered;
pub use error::CompileError;
pub use eval::Evaluation;
pub use fault::{fault_text, with_all_causes};
pub use function::{Function, Unit};
pub use generic::Parameters;
pub use kernels::texts::quotes::name as identifier;
pub use parse::{is_operator, parse_sql};
pub use program::{Arithmetic, Comparison, DatePart, NodeId, Op, Program};
pub use registry::function_names;
pub use remarks::{Correction, Remarks};
