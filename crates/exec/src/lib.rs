//! Execution: the physical plan and its operators.
//!
//! [`lower`] turns a logical plan into a [`dataflow`] of [`operators`]. They pass rows as a [`chunk`] at a time, and
//! [`spill`] what does not fit their memory.

#![expect(missing_docs, reason = "inside the engine, an item whose name says it all has none")]

pub mod accumulate;
pub mod brief;
pub mod chunk;
pub mod dataflow;
pub mod error;
mod exact;
pub mod fold;
pub mod group;
pub mod lower;
mod nearest;
pub mod operators;
pub mod partial;
pub mod report;
pub mod sections;
pub mod short_states;
mod sort_key;
pub mod spill;
pub mod stored;
pub mod typed_rows;
