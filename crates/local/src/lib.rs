//! The processes of a local cluster: which nodes run, and which were stopped on purpose.
//!
//! Each node has a folder ([`NodeDir`]) with its configuration, log and process id. The command line
//! starts and stops nodes there, and so do nodes that bring back their peers. Each of them holds
//! the folder's lock while it starts a node, so a node is started only once.
//!
//! Processes are found through `/proc` and pidfds, so that part exists only on Linux.

#[cfg(target_os = "linux")]
mod node_dir;
#[cfg(target_os = "linux")]
mod process;
mod refused;

#[cfg(target_os = "linux")]
pub use node_dir::{By, NodeDir, Start};
#[cfg(target_os = "linux")]
pub use process::ProcessId;
pub use refused::{explain_panics, explained};
