//! The Cortado daemon: one binary for every role.
//!
//! This crate is the shell around the pure core (`cortado-core`). It moves bytes and reads clocks
//! and files; the core decides. The binary `cortado-node` uses it.

pub mod chaos;
mod compactor;
pub mod config;
pub mod driver;
pub mod http;
pub mod network;
pub mod reading;
mod session;
pub mod start;
pub mod storage;
pub mod supervision;
pub mod system;
pub mod telemetry;
pub mod workers;
