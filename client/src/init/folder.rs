//! What the folders of all nodes have in common.

use std::fs;
use std::path::{Path, PathBuf};

use cortado_protocol::NodeId;

use super::settings::{Settings, marked};
use crate::authorities::{Authorities, internal};
use crate::{Error, files};

/// The name of a node's configuration in its folder.
pub(super) const CONFIG: &str = "node.toml";

/// Ports of every node; nodes have different addresses.
pub(super) const GOSSIP_PORT: u16 = 7400;
pub(super) const PEER_PORT: u16 = 7401;
/// The port for clients.
pub(crate) const CLIENT_PORT: u16 = 7402;
/// The TCP port of HTTP.
pub(super) const HTTP_PORT: u16 = 7403;

/// Makes a node's folder, with this configuration and a new certificate for the names in it.
pub(super) fn write_node(
    folder: &Path,
    node: NodeId,
    authorities: &Authorities,
    config: &str,
) -> Result<(), Error> {
    let settings = Settings::parse(marked(config)).map_err(internal)?;
    files::private_folder(folder)?;
    authorities.write_node(folder, node, &settings.names())?;
    let file = folder.join(CONFIG);
    fs::write(&file, settings.text()).map_err(|source| Error::io("write", &file, source))
}

/// The folders in `dir` that have a node's configuration, ordered by name.
pub(super) fn node_folders(dir: &Path) -> Result<Vec<PathBuf>, Error> {
    let entries = fs::read_dir(dir).map_err(|source| Error::io("read", dir, source))?;
    let folders = entries.flatten().map(|entry| entry.path());
    let mut folders: Vec<_> = folders.filter(|folder| folder.join(CONFIG).is_file()).collect();
    folders.sort();
    Ok(folders)
}

/// Hidden files do not count, nor do empty folders such as an engine makes for a mount.
pub(super) fn check_empty(dir: &Path) -> Result<(), Error> {
    let counts = |entry: fs::DirEntry| {
        let hidden = entry.file_name().as_encoded_bytes().starts_with(b".");
        let empty = fs::read_dir(entry.path()).is_ok_and(|mut within| within.next().is_none());
        !hidden && !empty
    };
    if fs::read_dir(dir).is_ok_and(|entries| entries.flatten().any(counts)) {
        return Err(Error::bad_input(format!(
            "{} is not empty; choose another folder, or remove what is in it",
            dir.display()
        )));
    }
    Ok(())
}
