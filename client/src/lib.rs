//! The Cortado client as a library: upload, results, local cluster, generators.
//!
//! [`Cluster`] sends requests to a cluster's nodes, [`sql`] runs statements, [`generate`] makes datasets, and `local`
//! (only on Linux) runs a cluster of processes on this machine. [`cli`] is the command `cortado`, a thin layer on top.
//! Tests and tools use the library, too.

pub mod access;
mod authorities;
pub mod chaos;
pub mod cli;
mod cluster;
mod copies;
mod durability;
pub mod events;
mod files;
pub mod generate;
pub mod history;
pub mod init;
pub mod job;
mod letters;
#[cfg(target_os = "linux")]
pub mod local;
mod page;
mod parts;
pub mod publish;
mod replay;
pub mod result;
pub mod sql;
pub mod stream;
mod timing;
mod upload;
pub mod verify;
mod views;

use cortado_features as _;

pub use cortado_dataset as dataset;

pub use cluster::{Cluster, DEFAULT_PATIENCE, Target};
pub use cortado_sdk::{Error, Observer, Progress};
pub use dataset::TableWork;
pub use durability::Durability;
pub use timing::Timing;
pub use upload::upload;
