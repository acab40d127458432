//! Scratch files of a job in this process: files without names in the temporary folder.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cortado_engine::{Scratch, ScratchError, ScratchFile};

use crate::Error;
use crate::port::Port;

/// Makes scratch files until its job is given up. Then their writes fail, which ends the job.
#[derive(Clone)]
pub(crate) struct TemporaryFiles {
    pub(super) folder: PathBuf,
    /// Says whether the folder has room.
    port: Option<Arc<dyn Port>>,
    is_given_up: Arc<AtomicBool>,
}

/// Gives up a job when it is dropped.
pub(super) struct GiveUp(pub(super) TemporaryFiles);

impl Drop for GiveUp {
    fn drop(&mut self) {
        self.0.is_given_up.store(true, Ordering::Relaxed);
    }
}

impl TemporaryFiles {
    pub(crate) fn new(folder: &Path, port: Option<Arc<dyn Port>>) -> Self {
        Self { folder: folder.to_owned(), port, is_given_up: Arc::default() }
    }

    pub(super) fn check_room(&self, bytes: usize) -> io::Result<()> {
        self.port.as_ref().map_or(Ok(()), |port| port.check_room(bytes as u64))
    }

    /// Fails once the job is given up.
    pub(super) fn check_wanted(&self) -> Result<(), Error> {
        match self.is_given_up() {
            true => Err(Error::Ended("the query was cancelled".to_owned())),
            false => Ok(()),
        }
    }

    fn is_given_up(&self) -> bool {
        self.is_given_up.load(Ordering::Relaxed)
    }

    fn attempt<T>(&self, work: impl FnOnce() -> io::Result<T>) -> Result<T, ScratchError> {
        if self.is_given_up() {
            return Err(ScratchError("the job was cancelled".to_owned()));
        }
        work().map_err(|error| {
            ScratchError(format!(
                "the query does not fit the memory, and can't use the temporary folder: {error}; run `cortado sql` \
                 with TMPDIR set to a folder with room"
            ))
        })
    }
}

impl Scratch for TemporaryFiles {
    fn between(&self) -> Result<(), ScratchError> {
        self.attempt(|| Ok(()))
    }

    fn create(&self) -> Result<Arc<dyn ScratchFile>, ScratchError> {
        Ok(Arc::new(TemporaryFile {
            file: self.attempt(|| tempfile::tempfile_in(&self.folder))?,
            of: self.clone(),
        }))
    }
}

struct TemporaryFile {
    file: File,
    of: TemporaryFiles,
}

impl ScratchFile for TemporaryFile {
    fn write(&self, at: u64, bytes: &[u8]) -> Result<(), ScratchError> {
        self.of.attempt(|| {
            self.of.check_room(bytes.len())?;
            self.file.write_all_at(bytes, at)
        })
    }

    fn read(&self, at: u64, into: &mut [u8]) -> Result<(), ScratchError> {
        self.file
            .read_exact_at(into, at)
            .map_err(|error| ScratchError(format!("a temporary file can't be read: {error}")))
    }
}
