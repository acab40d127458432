//! Materialized views: folding and merging give the rows of the plain query.

mod bench;
mod folding;
mod reading;
mod statements;
mod stored;
mod windows;
