//! The tests of the engine: one program, since linking is what their build spends its time on.
//! `cargo test -p cortado-engine --test engine plans::` runs one file.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod aggregates;
mod brief;
mod budget;
mod coffee;
mod columns;
mod converted;
mod csv;
mod dialects;
mod duckdb;
mod equivalence;
mod expressions;
mod functions;
mod groups;
mod guards;
mod hostile;
mod optimizers;
mod planner;
mod plans;
mod receipt;
mod relations;
mod stages;
mod support;
mod tpch;
mod types;
mod views;
mod wide;
