//! Jobs: their logs, their phases, and the tasks that compute them.

pub(crate) mod admission;
pub(crate) mod blame;
pub(crate) mod completion;
pub(crate) mod coordination;
pub(crate) mod crashes;
pub(crate) mod ends;
pub(crate) mod expiry;
pub(crate) mod kept;
pub(crate) mod log;
pub(crate) mod notices;
pub(crate) mod plan_cache;
pub(crate) mod progress;
pub(crate) mod purpose;
pub(crate) mod queries;
pub(crate) mod registry;
pub(crate) mod room;
pub(crate) mod slot_tasks;
pub mod slow;
pub(crate) mod sources;
pub(crate) mod stream_source;
pub mod task;
