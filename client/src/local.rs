//! A cluster of real node processes on this machine, without containers. `cortado local` and tests
//! use it.
//!
//! A cluster is a folder: `cluster.toml` (the options), `authority/` (both certificate
//! authorities), `node-K/` (configuration, certificate, data, log and process id of each node) and,
//! at the top, the profile that clients use (`--cluster DIR`). Nodes continue to run after the
//! command that started them has ended. Only the owner can enter the folder.

mod down;
mod folder;
mod grow;
mod logs;
mod nodes;
mod page;
mod ports;
mod restart;
mod up;

pub(crate) use crate::durability::Durability;
pub use cortado_local::ProcessId;
pub(crate) use down::{down, stop};
pub use folder::Folder;
pub(crate) use grow::CLIENT_NAME;
pub use nodes::NodeFolder;
pub(crate) use page::page_token;
pub use ports::PortClaim;
pub(crate) use restart::restart;
pub(crate) use up::{UpReport, add, start, up};
