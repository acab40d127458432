//! Owner and group of the files, where nodes do not run as the user of the clients: in containers.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, lchown};
use std::path::{Path, PathBuf};

use cortado_protocol::NodeId;

use crate::authorities::NodeFiles;
use crate::{Error, files};

/// Gives all files at these paths to the owner of `dir`, and lets the group read the folders and keys of `nodes`.
pub(super) fn share(
    dir: &Path,
    paths: &[PathBuf],
    nodes: &[NodeId],
    node_group: u32,
) -> Result<(), Error> {
    let failed = |source| Error::io("share the files in", dir, source);
    let folders = Vec::from_iter(nodes.iter().map(|node| dir.join(node.as_str())));
    let keys = Vec::from_iter(folders.iter().map(|folder| NodeFiles::default().key_in(folder)));
    // Before the files change their owner: only the owner may change the mode.
    for (folder, key) in folders.iter().zip(&keys) {
        files::set_folder_mode(folder, 0o750).map_err(failed)?;
        fs::set_permissions(key, Permissions::from_mode(0o640)).map_err(failed)?;
    }
    let owner = fs::metadata(dir).map_err(failed)?;
    for path in paths {
        give(path, path.is_dir(), owner.uid(), owner.gid()).map_err(failed)?;
    }
    for shared in folders.iter().chain(&keys) {
        lchown(shared, Some(owner.uid()), Some(node_group)).map_err(failed)?;
    }
    Ok(())
}

fn give(path: &Path, is_folder: bool, user: u32, group: u32) -> io::Result<()> {
    if is_folder {
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            give(&entry.path(), entry.file_type()?.is_dir(), user, group)?;
        }
    }
    lchown(path, Some(user), Some(group))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_of_the_nodes_may_read_their_keys_and_nothing_more() {
        let root = tempfile::tempdir().unwrap();
        let node: NodeId = "node-1".parse().unwrap();
        let folder = root.path().join("node-1");
        fs::create_dir(&folder).unwrap();
        for name in ["node.key", "node.pem"] {
            fs::write(folder.join(name), "").unwrap();
            fs::set_permissions(folder.join(name), Permissions::from_mode(0o600)).unwrap();
        }
        // Only root may choose a group that it is not in.
        let group = fs::metadata(root.path()).unwrap().gid();
        share(root.path(), &[root.path().to_owned()], &[node], group).unwrap();
        let mode = |name| fs::metadata(folder.join(name)).unwrap().mode() & 0o777;
        assert_eq!((mode("."), mode("node.key"), mode("node.pem")), (0o750, 0o640, 0o600));
        assert_eq!(fs::metadata(folder.join("node.key")).unwrap().gid(), group);
    }
}
