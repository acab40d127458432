//! Scratch files, to which tasks spill. They have no name, so they vanish when they are dropped, and in a crash.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use cortado_engine::{ScratchError, ScratchFile, mebi};
use cortado_protocol::NodeId;
use cortado_session::lock;
use cortado_session::shares::{Share, Shares};

/// Bytes of a file from which on another thread closes it: the kernel frees its blocks during that call.
const CLOSE_ASIDE_BYTES: u64 = 16 << 20;

/// The scratch files of a node.
pub(crate) struct ScratchSpace {
    node: NodeId,
    folder: PathBuf,
    /// Bytes that stay free: the log's reserve, and as much again for the batches of other jobs.
    kept: u64,
    /// Bytes in the files that exist, by the [accounts](cortado_core::task::Task::account) of their tasks.
    used: Arc<Shares>,
}

struct Unnamed {
    space: Arc<ScratchSpace>,
    share: Mutex<Share>,
    /// `None` only while it is dropped.
    file: Option<File>,
    len: AtomicU64,
}

impl ScratchSpace {
    /// Scratch files in this folder, on a disk whose log keeps a reserve of so many bytes.
    pub(crate) fn new(node: NodeId, folder: PathBuf, reserve: u64) -> Arc<Self> {
        Arc::new(Self { node, folder, kept: reserve.saturating_mul(2), used: Arc::default() })
    }

    /// Makes an empty file, whose bytes count against the share of an account.
    pub(crate) fn create(
        self: &Arc<Self>,
        account: u64,
    ) -> Result<Arc<dyn ScratchFile>, ScratchError> {
        let file =
            tempfile::tempfile_in(&self.folder).map_err(|error| self.failed("make", &error))?;
        Ok(Arc::new(Unnamed {
            space: Arc::clone(self),
            share: self.used.nothing(&account.to_string()).into(),
            file: Some(file),
            len: AtomicU64::new(0),
        }))
    }

    fn failed(&self, action: &str, error: &io::Error) -> ScratchError {
        let node = self.node;
        ScratchError(format!(
            "{node} can't {action} a scratch file: {error}; check its disk, and run the job again"
        ))
    }

    fn take_room(&self, share: &mut Share, bytes: u64) -> Result<(), ScratchError> {
        let disk = rustix::fs::statvfs(&self.folder)
            .map_err(|error| self.failed("write", &error.into()))?;
        let free = disk.f_bavail.saturating_mul(disk.f_frsize);
        let mut used = 0;
        let left = |all| {
            used = all;
            free.checked_sub(self.kept.saturating_add(bytes))
        };
        if share.grow(bytes, left) {
            return Ok(());
        }
        let [used, free, kept] = [used, free, self.kept].map(|bytes| mebi(bytes as usize));
        Err(ScratchError(format!(
            "the job does not fit in memory, and the disk of {} is full: scratch files take {used}, {free} are free, \
             and {kept} must stay free (twice disk_reserve_mib), beside a quarter of what the job's owner takes; free \
             space there, or raise memory_mib",
            self.node
        )))
    }
}

impl Unnamed {
    fn file(&self) -> io::Result<&File> {
        self.file.as_ref().ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}

impl ScratchFile for Unnamed {
    fn write(&self, at: u64, bytes: &[u8]) -> Result<(), ScratchError> {
        let len = bytes.len() as u64;
        self.space.take_room(&mut lock(&self.share), len)?;
        let written = self.file().and_then(|file| file.write_all_at(bytes, at));
        written.map_err(|error| self.space.failed("write", &error))?;
        self.len.fetch_add(len, Ordering::Relaxed);
        Ok(())
    }

    fn read(&self, at: u64, into: &mut [u8]) -> Result<(), ScratchError> {
        let read = self.file().and_then(|file| file.read_exact_at(into, at));
        read.map_err(|error| self.space.failed("read", &error))
    }

    fn damaged(&self) -> ScratchError {
        self.space.failed("read", &io::Error::other("its checksum is wrong"))
    }
}

impl Drop for Unnamed {
    fn drop(&mut self) {
        let (file, len) = (self.file.take(), *self.len.get_mut());
        if len >= CLOSE_ASIDE_BYTES {
            // The event loop may drop a file. If the system refuses a thread, the file is closed here.
            let _ =
                std::thread::Builder::new().name("scratch".to_owned()).spawn(move || drop(file));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_has_no_name_and_leaves_the_reserve_free() {
        let folder = tempfile::tempdir().unwrap();
        let space =
            |reserve| ScratchSpace::new("n1".parse().unwrap(), folder.path().to_owned(), reserve);
        let file = space(0).create(1).unwrap();
        file.write(0, b"abcd").unwrap();
        let mut read = [0; 2];
        file.read(1, &mut read).unwrap();
        assert_eq!((&read, std::fs::read_dir(folder.path()).unwrap().count()), (b"bc", 0));
        let error = space(1 << 60).create(1).unwrap().write(0, b"a").unwrap_err().0;
        assert!(error.contains("the disk of n1 is full: scratch files take 0.0 MiB"), "{error}");
    }
}
