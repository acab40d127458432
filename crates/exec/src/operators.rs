//! The operators. Each takes chunks and emits chunks, and spills what does not fit its memory.
//!
//! Invariant: the rows that an operator emits depend neither on the order of its input nor on its memory.

pub mod aggregate;
pub mod bloom;
mod cutoff;
pub mod expand;
pub mod expressions;
pub mod filter;
pub mod grouping_sets;
pub mod join;
mod key_set;
pub mod pack;
pub mod project;
pub mod pushdown;
pub mod recursion;
pub mod sort;
pub mod top;
pub mod window;
