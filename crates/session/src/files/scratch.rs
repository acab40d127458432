//! Scratch files of a job in this process: files without names in the temporary folder.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cortado_engine::sql::SqlState;
use cortado_engine::{Block, Scratch, ScratchError, ScratchFile, Spool, steps};
use cortado_sdk::Error;
use tokio::time::Instant;

use crate::lock::lock;
use crate::port::Port;
use crate::results::temporary::Charge;

/// When a job that has to be brief is given up.
struct Brevity {
    /// Once it has made so many chunks and has taken so long. The time alone may be that of others.
    chunks: u32,
    time: Duration,
    /// Before so many steps at once: a long value may take much memory, and many brief jobs run at a time.
    steps: usize,
}

const BRIEF: Brevity = Brevity { chunks: 64, time: Duration::from_millis(50), steps: 384 << 10 };
/// For a job that holds up connections.
const TINY: Brevity = Brevity { chunks: 16, time: Duration::from_micros(500), steps: 16 << 10 };

/// Makes scratch files until its job is given up. Then their writes fail, which ends the job.
#[derive(Clone, Default)]
pub(crate) struct TemporaryFiles {
    pub(crate) folder: PathBuf,
    /// The files count against its share.
    pub(crate) port: Option<Arc<dyn Port>>,
    is_given_up: Arc<AtomicBool>,
    /// Why the share has taken no more.
    refusal: Arc<Mutex<Option<Error>>>,
    /// The limits of a job that has to be brief, its start, and the chunks that it has made.
    brief: Option<Arc<(Brevity, Instant, AtomicU32)>>,
}

/// Gives up a job when it is dropped.
pub(crate) struct GiveUp(pub(crate) TemporaryFiles);

impl Drop for GiveUp {
    fn drop(&mut self) {
        self.0.give_up();
    }
}

impl TemporaryFiles {
    pub(crate) fn new(folder: &Path, port: Option<Arc<dyn Port>>) -> Self {
        Self { folder: folder.to_owned(), port, ..Self::default() }
    }

    /// Gives the job up if it needs a file, or takes long.
    pub(crate) fn brief() -> Self {
        Self::within(BRIEF)
    }

    /// The same, but much sooner.
    pub(crate) fn tiny() -> Self {
        Self::within(TINY)
    }

    fn within(limits: Brevity) -> Self {
        Self {
            brief: Some(Arc::new((limits, Instant::now(), AtomicU32::new(0)))),
            ..Self::default()
        }
    }

    /// Moves a block to the file of a spool.
    pub(crate) fn evict(&self, spool: &Spool, block: &Block) -> Result<(), Error> {
        let failed = |error: ScratchError| {
            lock(&self.refusal).take().unwrap_or_else(|| Error::ended(error.0))
        };
        spool.evict(self, block).map_err(failed)
    }

    /// Does some work whose kernels end soon after the job is given up.
    pub(crate) fn watched<T>(&self, work: impl FnOnce() -> T) -> Result<T, Error> {
        let files = self.clone();
        let goes_on = move |steps| {
            if files.brief.as_deref().is_some_and(|(limits, ..)| steps > limits.steps) {
                files.give_up();
            }
            files.between().is_ok()
        };
        steps::watched(goes_on, work).map_err(|_| cancelled())
    }

    fn give_up(&self) {
        self.is_given_up.store(true, Ordering::Relaxed);
    }

    fn charged<T>(&self, outcome: Result<T, Error>) -> Result<T, ScratchError> {
        outcome.map_err(|error| {
            let why = match &error {
                // The path is the node's own.
                Error::Io { source, .. } => no_folder(source),
                other => ScratchError(other.to_string()),
            };
            *lock(&self.refusal) = Some(error);
            why
        })
    }

    /// Fails once the job is given up.
    pub(crate) fn check_wanted(&self) -> Result<(), Error> {
        if self.is_given_up() { Err(cancelled()) } else { Ok(()) }
    }

    pub(crate) fn is_given_up(&self) -> bool {
        self.is_given_up.load(Ordering::Relaxed)
    }

    fn attempt<T>(&self, work: impl FnOnce() -> io::Result<T>) -> Result<T, ScratchError> {
        if self.is_given_up() {
            return Err(ScratchError("the job was cancelled".to_owned()));
        }
        work().map_err(|error| no_folder(&error))
    }
}

fn cancelled() -> Error {
    Error::Ended(SqlState::CANCELLED.with("the query was cancelled"))
}

fn no_folder(error: &io::Error) -> ScratchError {
    ScratchError(format!(
        "the query does not fit the memory, and can't use the temporary folder: {error}; run `cortado sql` \
         with TMPDIR set to a folder with room"
    ))
}

impl Scratch for TemporaryFiles {
    fn between(&self) -> Result<(), ScratchError> {
        if let Some((limits, began, chunks)) = self.brief.as_deref()
            && chunks.fetch_add(1, Ordering::Relaxed) >= limits.chunks
            && began.elapsed() >= limits.time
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
            charge: self.charged(Charge::of(self.port.as_deref()))?,
            files: self.clone(),
        }))
    }
}

struct TemporaryFile {
    file: File,
    charge: Charge,
    files: TemporaryFiles,
}

impl ScratchFile for TemporaryFile {
    fn write(&self, at: u64, bytes: &[u8]) -> Result<(), ScratchError> {
        self.files.charged(self.charge.grow(bytes.len() as u64))?;
        self.files.attempt(|| self.file.write_all_at(bytes, at))
    }

    fn read(&self, at: u64, into: &mut [u8]) -> Result<(), ScratchError> {
        self.file
            .read_exact_at(into, at)
            .map_err(|error| ScratchError(format!("a temporary file can't be read: {error}")))
    }
}
