//! The audit file of a stream, as SQLite: its valid events, its metrics, and the events that count
//! in each metric.
//!
//! | table | has |
//! |---|---|
//! | `events_in` | every valid event, copies and contradictions too: `event_id`, `timestamp` (UTC), the columns that the plan names, `payload_json`, `publisher`, `batch`, `position` (line in the batch), `generation` of the publisher, `contribution_type` (`counted`, `duplicate`, `conflict` or `too_late`) |
//! | `metrics_out` | every row of the plan's roll-ups, all revisions: `metric_id`, `date`, the fields that a row is for, `revision`, `cut`, `metrics_json` |
//! | `trace` | `event_id`, `metric_id`, `contribution_type`: a metric's events are those with `counted` |
//! | `publishers` | how far each publisher was read: `next_batch` |
//!
//! Each transaction contains the events of some batches and the publisher's new position. So a file
//! can be continued after any interruption, and contains each event once. Rows are added only after
//! the events that they include.
//!
//! Nodes keep no such file, because their logs already hold every event. `event_id` has no index,
//! which would slow the writing.

mod corrections;
mod counts;
mod error;
mod events;
mod export;
mod file;
#[cfg(test)]
mod golden_tests;
mod ids;
mod labels;
mod late;
mod pruning;
mod query;
mod rekeying;
mod rows;
#[cfg(test)]
mod tests;

pub use counts::AuditCounts;
pub use error::AuditError;
pub use file::AuditFile;
pub use late::LateLetters;
pub use query::{Table, query};
