//! Materialized views: folding and merging give the rows of the plain query.

mod bench;
mod folding;
mod history;
mod reading;
mod statements;
mod stored;
mod windows;
