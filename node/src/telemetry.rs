//! What a node tells operators: its log, metrics, traces and health.

pub mod error_text;
pub mod health;
pub mod history;
pub mod log_throttle;
pub mod logging;
pub mod meters;
pub mod monitor;
pub mod traces;
pub mod watch;
