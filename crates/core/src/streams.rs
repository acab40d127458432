//! What every node knows of streams: their logs, its promises about them, and the tasks of their coordinator.

pub(crate) mod definition;
pub(crate) mod holdings;
pub(crate) mod log;
pub(crate) mod purge;
pub(crate) mod retention;
pub(crate) mod shard_work;
pub(crate) mod shipping;
pub(crate) mod task;
pub(crate) mod view_log;
pub(crate) mod vote;
