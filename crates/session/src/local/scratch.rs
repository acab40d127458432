//! Scratch files of a job in this process: files without names in the temporary folder.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use cortado_engine::sql::Diagnostic;
use cortado_engine::{Block, Scratch, ScratchError, ScratchFile, Spool};
use cortado_sdk::Error;
use tokio::time::Instant;

use crate::port::Port;
use crate::temporary;

/// A brief job is given up once it has made so many chunks and has taken so long. The time alone may be that of others.
const BRIEF: (u32, Duration) = (64, Duration::from_millis(50));

/// Makes scratch files until its job is given up. Then their writes fail, which ends the job.
#[derive(Clone)]
pub(crate) struct TemporaryFiles {
    pub(super) folder: PathBuf,
    /// Says whether the folder has room.
    port: Option<Arc<dyn Port>>,
    is_given_up: Arc<AtomicBool>,
    /// The start of a job that has to be brief, and the chunks that it has made.
    brief: Option<Arc<(Instant, AtomicU32)>>,
}

/// Gives up a job when it is dropped.
pub(super) struct GiveUp(pub(super) TemporaryFiles);

impl Drop for GiveUp {
    fn drop(&mut self) {
        self.0.give_up();
    }
}

impl TemporaryFiles {
    pub(crate) fn new(folder: &Path, port: Option<Arc<dyn Port>>) -> Self {
        Self { folder: folder.to_owned(), port, is_given_up: Arc::default(), brief: None }
    }

    /// Gives the job up if it needs a file, or takes long.
    pub(crate) fn brief(self) -> Self {
        Self { brief: Some(Arc::new((Instant::now(), AtomicU32::new(0)))), ..self }
    }

    /// Moves a block to the file of a spool.
    pub(crate) fn evict(&self, spool: &Spool, block: &Block) -> Result<(), Error> {
        self.check_room(block.len()).map_err(temporary::failed(&self.folder))?;
        spool.evict(self, block).map_err(|error| Error::ended(error.to_string()))
    }

    fn give_up(&self) {
        self.is_given_up.store(true, Ordering::Relaxed);
    }

    pub(super) fn check_room(&self, bytes: usize) -> io::Result<()> {
        self.port.as_ref().map_or(Ok(()), |port| port.check_room(bytes as u64))
    }

    /// Fails once the job is given up.
    pub(super) fn check_wanted(&self) -> Result<(), Error> {
        match self.is_given_up() {
            true => Err(Error::Ended(Diagnostic::cancelled("the query was cancelled"))),
            false => Ok(()),
        }
    }

    pub(super) fn is_given_up(&self) -> bool {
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
        if let Some((began, chunks)) = self.brief.as_deref()
            && chunks.fetch_add(1, Ordering::Relaxed) >= BRIEF.0
            && began.elapsed() >= BRIEF.1
        {
            self.give_up();
        }
        self.attempt(|| Ok(()))
    }

    fn create(&self) -> Result<Arc<dyn ScratchFile>, ScratchError> {
        if self.brief.is_some() {
            self.give_up();
        }
        Ok(Arc::new(TemporaryFile {
            file: self.attempt(|| tempfile::tempfile_in(&self.folder))?,
            files: self.clone(),
        }))
    }
}

struct TemporaryFile {
    file: File,
    files: TemporaryFiles,
}

impl ScratchFile for TemporaryFile {
    fn write(&self, at: u64, bytes: &[u8]) -> Result<(), ScratchError> {
        self.files.attempt(|| {
            self.files.check_room(bytes.len())?;
            self.file.write_all_at(bytes, at)
        })
    }

    fn read(&self, at: u64, into: &mut [u8]) -> Result<(), ScratchError> {
        self.file
            .read_exact_at(into, at)
            .map_err(|error| ScratchError(format!("a temporary file can't be read: {error}")))
    }
}
