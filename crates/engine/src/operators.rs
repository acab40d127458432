//! The operators. Each takes chunks and emits chunks, and spills what does not fit its memory.
//!
//! Invariant: the rows that an operator emits depend neither on the order of its input nor on its memory.

pub(crate) mod aggregate;
pub(crate) mod bloom;
pub(crate) mod expressions;
pub(crate) mod filter;
pub(crate) mod join;
pub(crate) mod project;
pub(crate) mod sort;
pub(crate) mod top;
pub(crate) mod window;
