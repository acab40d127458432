//! What the folders of all nodes have in common.

use std::fs;
use std::path::Path;

use cortado_protocol::NodeId;

use crate::Error;
use crate::authorities::Authorities;

/// The name of a node's configuration in its folder.
pub(super) const CONFIG: &str = "node.toml";

/// Ports of every node; nodes have different addresses.
pub(super) const GOSSIP_PORT: u16 = 7400;
pub(super) const PEER_PORT: u16 = 7401;
/// The port for clients.
pub const CLIENT_PORT: u16 = 7402;
/// The TCP port of HTTP.
pub(super) const HTTP_PORT: u16 = 7403;

/// Makes a node's folder, with a new certificate and this configuration.
pub(super) fn write_node(
    folder: &Path,
    node: NodeId,
    authorities: &Authorities,
    config: &str,
) -> Result<(), Error> {
    fs::create_dir_all(folder).map_err(|source| Error::io("create", folder, source))?;
    authorities.write_node(folder, node, &[], &[])?;
    let file = folder.join(CONFIG);
    fs::write(&file, config).map_err(|source| Error::io("write", &file, source))
}

/// Hidden files do not count, nor do empty folders such as an engine makes for a mount.
pub(super) fn check_empty(dir: &Path) -> Result<(), Error> {
    let counts = |entry: fs::DirEntry| {
        let hidden = entry.file_name().as_encoded_bytes().starts_with(b".");
        let empty = fs::read_dir(entry.path()).is_ok_and(|mut within| within.next().is_none());
        !hidden && !empty
    };
    if fs::read_dir(dir).is_ok_and(|entries| entries.flatten().any(counts)) {
        return Err(Error::BadInput(format!(
            "{} is not empty; choose another folder, or remove what is in it",
            dir.display()
        )));
    }
    Ok(())
}
