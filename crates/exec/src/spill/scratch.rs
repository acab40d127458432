//! What operators need from the machine in order to spill.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// Why a scratch file can't be written or read, as a sentence that says what to do.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ScratchError(pub String);

/// Provides scratch files.
pub trait Scratch {
    /// Makes an empty file, which vanishes when it is dropped.
    ///
    /// # Errors
    /// If no file can be made.
    fn create(&self) -> Result<Arc<dyn ScratchFile>, ScratchError>;

    /// An operator is between two blocks: the thread may do other work now.
    ///
    /// # Errors
    /// If nobody wants the task's result any more. That ends the task.
    fn between(&self) -> Result<(), ScratchError> {
        Ok(())
    }
}

/// A file without a name.
pub trait ScratchFile: Send + Sync {
    /// Writes bytes at an offset, which is the end of the file.
    ///
    /// # Errors
    /// If the disk is full or fails.
    fn write(&self, at: u64, bytes: &[u8]) -> Result<(), ScratchError>;

    /// Fills `into` with the bytes from an offset on.
    ///
    /// # Errors
    /// If the disk fails.
    fn read(&self, at: u64, into: &mut [u8]) -> Result<(), ScratchError>;

    /// The error for bytes that differ from those that were written.
    fn damaged(&self) -> ScratchError {
        ScratchError("a scratch file is damaged".to_owned())
    }
}

/// Scratch files in memory, on a disk of a given size: for simulations and tests.
#[derive(Clone, Debug)]
pub struct MemoryScratch {
    size: usize,
    used: Arc<AtomicUsize>,
}

struct MemoryFile {
    disk: MemoryScratch,
    bytes: Mutex<Vec<u8>>,
}

impl MemoryScratch {
    /// An empty disk of so many bytes.
    #[must_use]
    pub fn new(size: usize) -> Self {
        Self { size, used: Arc::default() }
    }

    /// Bytes in the files that exist now.
    #[must_use]
    pub fn used(&self) -> usize {
        self.used.load(Ordering::Relaxed)
    }
}

impl Scratch for MemoryScratch {
    fn create(&self) -> Result<Arc<dyn ScratchFile>, ScratchError> {
        Ok(Arc::new(MemoryFile { disk: self.clone(), bytes: Mutex::default() }))
    }
}

impl ScratchFile for MemoryFile {
    fn write(&self, _at: u64, bytes: &[u8]) -> Result<(), ScratchError> {
        let (used, size) = (self.disk.used(), self.disk.size);
        if bytes.len() > size.saturating_sub(used) {
            return Err(ScratchError(format!("scratch files take {used} of {size} bytes")));
        }
        self.disk.used.fetch_add(bytes.len(), Ordering::Relaxed);
        self.bytes.lock().unwrap_or_else(PoisonError::into_inner).extend_from_slice(bytes);
        Ok(())
    }

    fn read(&self, at: u64, into: &mut [u8]) -> Result<(), ScratchError> {
        let bytes = self.bytes.lock().unwrap_or_else(PoisonError::into_inner);
        let found = bytes.get(at as usize..).and_then(|rest| rest.get(..into.len()));
        into.copy_from_slice(found.ok_or_else(|| ScratchError("a scratch file is short".into()))?);
        Ok(())
    }
}

impl Drop for MemoryFile {
    fn drop(&mut self) {
        let bytes = self.bytes.get_mut().unwrap_or_else(PoisonError::into_inner);
        self.disk.used.fetch_sub(bytes.len(), Ordering::Relaxed);
    }
}
