//! A stream with columns: an analyst creates, reads and queries its views, and a model checks all answers at the end.

mod analyst;
mod checks;
mod definitions;
mod journal;
mod model;
mod queries;
mod rows;
mod windows;

pub(crate) use analyst::Analyst;
pub(crate) use journal::Journal;
