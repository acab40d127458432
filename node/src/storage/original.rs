//! Tells a data folder from its copies, which may lack acknowledged writes.
//!
//! One file holds its own inode and time of creation, which no copy has. The node replaces that file while it writes,
//! so an old copy also shows if it is put back in place, as by rsync. Only a snapshot of the file system does not show.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

/// That file of a data folder.
#[derive(Clone)]
pub(super) struct Original(PathBuf);

impl Original {
    pub(super) fn of(folder: &Path) -> Self {
        Self(folder.join("original"))
    }

    /// Whether the file is there, and is not the one that a node wrote.
    pub(super) fn is_copy(&self) -> io::Result<bool> {
        match fs::read(&self.0) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            read => Ok(read? != identity(&self.0)?.as_bytes()),
        }
    }

    /// Replaces the file. A crash or a full disk leaves the old one, which still names itself.
    pub(super) fn renew(&self) -> io::Result<()> {
        let next = self.0.with_extension("tmp");
        let replace = || {
            let mut file = File::create(&next)?;
            file.write_all(identity(&next)?.as_bytes())?;
            file.sync_all()?;
            fs::rename(&next, &self.0)
        };
        match replace() {
            Err(error) if error.kind() == io::ErrorKind::StorageFull => Ok(()),
            replaced => replaced,
        }
    }
}

fn identity(file: &Path) -> io::Result<String> {
    let metadata = file.metadata()?;
    let created = metadata.created().ok().and_then(|at| at.duration_since(UNIX_EPOCH).ok());
    Ok(format!("{} {}\n", metadata.ino(), created.unwrap_or_default().as_nanos()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_shows_in_another_folder_and_when_it_is_put_back_in_place() {
        let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let [own, copy] = folders.each_ref().map(|folder| Original::of(folder.path()));
        assert!(!own.is_copy().unwrap());
        own.renew().unwrap();
        fs::copy(&own.0, &copy.0).unwrap();
        own.renew().unwrap();
        assert!(copy.is_copy().unwrap() && !own.is_copy().unwrap());
        fs::copy(&copy.0, &own.0).unwrap();
        assert!(own.is_copy().unwrap());
    }
}
