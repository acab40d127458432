//! The Cortado daemon: one binary for every role.
//!
//! This crate is the shell around the pure core (`cortado-core`). It moves bytes and reads clocks
//! and files; the core decides. HTTP and the PostgreSQL port are served by `cortado-http`.

pub mod chaos;
mod compactor;
pub mod config;
pub mod driver;
pub mod network;
mod program;
pub mod start;
pub mod storage;
pub mod supervision;
pub mod system;
pub mod telemetry;
pub mod workers;

pub use program::main;
