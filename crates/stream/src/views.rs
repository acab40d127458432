//! Materialized views: what the owners of slots and the coordinator compute for a stream that has columns.

mod folded;

pub use folded::{Counts, FoldRequest, Folded, FoldedView, Partial, Scope};
