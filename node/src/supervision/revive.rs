//! Ways to bring a node back. The supervisor ([`cortado_membership::Supervisor`]) decides; a
//! reviver inspects and starts nodes.

mod docker;
mod process;
mod reviver;
#[cfg(test)]
mod tests;

use std::path::Path;
use std::sync::Arc;

use anyhow::bail;

pub(crate) use docker::{DockerReviver, service};
pub(crate) use process::ProcessReviver;
pub(crate) use reviver::{ReviveError, Reviver};

/// Makes the reviver that a node's settings name: `process` for nodes with folders beside `folder`,
/// `docker` for the containers of the [`service`] at `socket`. With `none`, systemd, Kubernetes or a person
/// brings nodes back.
///
/// # Errors
/// If the name is unknown, or the settings of its reviver are wrong.
pub(crate) fn named(
    name: &str,
    folder: &Path,
    socket: &Path,
) -> anyhow::Result<Option<Arc<dyn Reviver>>> {
    match name {
        "none" => Ok(None),
        "process" => Ok(Some(Arc::new(ProcessReviver::beside(folder)?))),
        "docker" => Ok(Some(Arc::new(DockerReviver::new(&folder.join(socket))))),
        other => bail!("reviver = \"{other}\": expected \"none\", \"process\" or \"docker\""),
    }
}
