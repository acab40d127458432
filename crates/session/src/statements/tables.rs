//! The statements that create and change tables.

pub(super) mod alter;
pub(crate) mod compaction;
mod conflicts;
pub(super) mod constraints;
mod identity;
pub(super) mod insert;
pub(crate) mod integrity;
pub(crate) mod job_rows;
mod replacing;
pub(crate) mod restoring;
pub(crate) mod resume;
pub(crate) mod returning;
pub(super) mod update;
