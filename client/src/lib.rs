//! The client of Cortado: its command line, and the code behind the public library.
//!
//! [`cli`] is the command `cortado`. The crate `cortado` exports the few items that programs may rely on. What else is
//! public here serves the tests: `local` (only on Linux) runs a cluster of processes, and [`generate`] makes events.

mod access;
mod authorities;
mod chaos;
pub mod cli;
mod cluster;
mod copies;
mod durability;
mod events;
mod files;
pub mod generate;
mod history;
mod init;
pub mod job;
mod letters;
#[cfg(target_os = "linux")]
pub mod local;
mod page;
mod parts;
pub mod publish;
mod replay;
mod result;
pub mod sql;
pub mod stream;
mod timing;
mod up_options;
mod upload;
mod verify;
mod views;

use cortado_dataset as dataset;
pub use cortado_sdk::{Error, Observer, Progress};

pub use cluster::{Cluster, Target};
use timing::Timing;
pub use upload::upload;
