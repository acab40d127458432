//! Replaces the log and some state files of a folder at once, whatever crashes.
//!
//! The new files are written beside the old ones, under names with a prefix. Two empty files say how far the
//! replacement is; the directory is synced before and after each of them appears.
//!
//! | the folder has | what holds | the next start |
//! |---|---|---|
//! | neither | the old files are whole | deletes the staged files and begins again |
//! | `migration-committed` | the staged files are whole and durable | deletes the old files |
//! | `migration-cleared` | the old files are gone | gives the staged files their names |

use std::io;
use std::sync::Arc;

use cortado_log::Storage;

const PREFIX: &str = "staged-";
const COMMITTED: &str = "migration-committed";
const CLEARED: &str = "migration-cleared";

/// The staged files of a folder, as a folder of their own.
pub(crate) struct Staged(Arc<dyn Storage>);

impl Staged {
    /// A folder without files: what an earlier attempt has staged is deleted.
    pub(crate) fn empty(storage: &Arc<dyn Storage>) -> io::Result<Self> {
        let staged = Self(Arc::clone(storage));
        for (name, _) in staged.list()? {
            staged.delete(&name)?;
        }
        staged.sync_dir()?;
        Ok(staged)
    }
}

/// Declares the staged files whole. Their content must have been synced.
pub(crate) fn commit(storage: &dyn Storage) -> io::Result<()> {
    storage.sync_dir()?;
    storage.create(COMMITTED)
}

/// Completes a replacement that was committed, if there is one. `is_old` chooses the files that it deletes.
pub(crate) fn complete(
    storage: &Arc<dyn Storage>,
    is_old: impl Fn(&str) -> bool,
) -> io::Result<()> {
    let files = storage.list()?;
    let has = |wanted| files.iter().any(|(name, _)| name == wanted);
    if !has(COMMITTED) && !has(CLEARED) {
        return Ok(());
    }
    // A process that was killed may have left its last step in the page cache only.
    storage.sync_dir()?;
    if has(COMMITTED) {
        for (name, _) in files.iter().filter(|(name, _)| is_old(name)) {
            storage.delete(name)?;
        }
        storage.sync_dir()?;
        storage.rename(COMMITTED, CLEARED)?;
        storage.sync_dir()?;
    }
    for (name, _) in Staged(Arc::clone(storage)).list()? {
        storage.rename(&staged(&name), &name)?;
    }
    storage.sync_dir()?;
    storage.delete(CLEARED)?;
    storage.sync_dir()
}

fn staged(name: &str) -> String {
    format!("{PREFIX}{name}")
}

impl Storage for Staged {
    fn list(&self) -> io::Result<Vec<(String, u64)>> {
        let own = |(name, len): (String, u64)| Some((name.strip_prefix(PREFIX)?.to_owned(), len));
        Ok(self.0.list()?.into_iter().filter_map(own).collect())
    }

    fn create(&self, name: &str) -> io::Result<()> {
        self.0.create(&staged(name))
    }

    fn read_at(&self, name: &str, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read_at(&staged(name), offset, buffer)
    }

    fn write_at(&self, name: &str, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.0.write_at(&staged(name), offset, bytes)
    }

    fn resize(&self, name: &str, len: u64) -> io::Result<()> {
        self.0.resize(&staged(name), len)
    }

    fn sync(&self, name: &str) -> io::Result<()> {
        self.0.sync(&staged(name))
    }

    fn sync_dir(&self) -> io::Result<()> {
        self.0.sync_dir()
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.0.rename(&staged(from), &staged(to))
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        self.0.delete(&staged(name))
    }

    fn free_bytes(&self) -> io::Result<u64> {
        self.0.free_bytes()
    }
}
