//! Streams: their logs, their coordinator and its tasks, and their retention.

pub(crate) mod coordinator;
pub(crate) mod definition;
pub(crate) mod log;
pub(crate) mod retention;
pub(crate) mod task;
pub(crate) mod view_log;
pub(crate) mod vote;
