//! Ways to bring a node back. The supervisor ([`cortado_membership::Supervisor`]) decides; a
//! reviver inspects and starts nodes.

mod docker;
mod none;
mod process;
mod reviver;
#[cfg(test)]
mod tests;

use std::path::Path;
use std::sync::Arc;

use anyhow::bail;

pub use docker::{DockerReviver, service};
pub use none::NoReviver;
pub use process::ProcessReviver;
pub use reviver::{Action, ReviveError, Reviver};

/// Makes the reviver that a node's settings name: `process` for nodes with folders beside `folder`,
/// `docker` for the containers of the [`service`] at `socket`.
///
/// # Errors
/// If the name is unknown, or the settings of its reviver are wrong.
pub fn named(name: &str, folder: &Path, socket: &Path) -> anyhow::Result<Arc<dyn Reviver>> {
    match name {
        "none" => Ok(Arc::new(NoReviver)),
        "process" => Ok(Arc::new(ProcessReviver::beside(folder)?)),
        "docker" => Ok(Arc::new(DockerReviver::new(&folder.join(socket)))),
        other => {
            bail!("reviver = \"{other}\": expected \"none\", \"process\" or \"docker\"")
        }
    }
}
