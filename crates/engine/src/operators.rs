//! The operators on rows: top n, join and order. Each reads and writes runs, so its input may have any size.

pub(crate) mod join;
pub(crate) mod order;
mod relation;
pub(crate) mod top;
pub(crate) mod window;

pub(crate) use relation::{Relation, value};
