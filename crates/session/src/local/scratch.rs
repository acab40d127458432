//! Scratch files of a job in this process: files without names in the temporary folder.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cortado_engine::{Scratch, ScratchError, ScratchFile};

/// Makes scratch files until its job is given up. Then all of them fail, which ends the job.
#[derive(Clone, Default)]
pub(super) struct TemporaryFiles {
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
    pub(super) fn is_given_up(&self) -> bool {
        self.is_given_up.load(Ordering::Relaxed)
    }

    fn attempt<T>(&self, work: impl FnOnce() -> io::Result<T>) -> Result<T, ScratchError> {
        if self.is_given_up() {
            return Err(ScratchError("the job was cancelled".to_owned()));
        }
        work().map_err(|error| {
            ScratchError(format!(
                "the query does not fit the memory, and can't use {}: {error}; set TMPDIR to a folder with room",
                std::env::temp_dir().display()
            ))
        })
    }
}

impl Scratch for TemporaryFiles {
    fn between(&self) -> Result<(), ScratchError> {
        self.attempt(|| Ok(()))
    }

    fn create(&self) -> Result<Arc<dyn ScratchFile>, ScratchError> {
        Ok(Arc::new(TemporaryFile { file: self.attempt(tempfile::tempfile)?, of: self.clone() }))
    }
}

struct TemporaryFile {
    file: File,
    of: TemporaryFiles,
}

impl ScratchFile for TemporaryFile {
    fn write(&self, at: u64, bytes: &[u8]) -> Result<(), ScratchError> {
        self.of.attempt(|| self.file.write_all_at(bytes, at))
    }

    fn read(&self, at: u64, into: &mut [u8]) -> Result<(), ScratchError> {
        self.of.attempt(|| self.file.read_exact_at(into, at))
    }
}
