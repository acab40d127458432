//! What a node tells operators: its log, metrics, traces and health.

pub(crate) mod error_text;
pub(crate) mod health;
pub(crate) mod history;
pub(crate) mod log_throttle;
pub(crate) mod logging;
pub(crate) mod meters;
pub(crate) mod monitor;
pub(crate) mod traces;
pub(crate) mod watch;
