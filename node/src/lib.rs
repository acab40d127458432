//! The Cortado daemon: one binary for every role.
//!
//! This crate is the shell around the pure core (`cortado-core`). It moves bytes and reads clocks
//! and files; the core decides. HTTP and the PostgreSQL port are served by `cortado-http`.

mod chaos;
mod compactor;
mod config;
mod driver;
mod network;
mod program;
mod start;
mod storage;
mod supervision;
mod system;
mod telemetry;
mod workers;

pub use program::main;
