//! The memory and the scratch files of one task.

use std::borrow::Cow;
use std::cell::Cell;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use cortado_protocol::content_hash;
use cortado_protocol::limits::CHUNK_BYTES;

use super::run::{Block, Place, Run};
use super::scratch::{Scratch, ScratchError, ScratchFile};

/// Bytes after which the next file begins, so that a merge frees the disk while it reads.
const FILE_BYTES: u64 = 256 << 20;
/// Most working memory of an operator: offsets into its buffers have 32 bits.
const WORKING_BYTES: usize = 2 << 30;
/// Runs that are merged at once. A block of each takes half of the working memory.
pub(super) const FAN_IN: usize = 64;

/// A file and its length.
type OpenFile = (Arc<dyn ScratchFile>, u64);

/// Appends blocks to scratch files. Clones append to the same file.
#[derive(Clone, Default)]
pub struct Spool(Arc<Mutex<Option<OpenFile>>>);

impl Spool {
    /// Moves a block from memory to a file.
    ///
    /// # Errors
    /// If the disk is full or fails.
    pub fn evict(&self, scratch: &dyn Scratch, block: &Block) -> Result<(), ScratchError> {
        let Place::Memory(bytes) = block.place().clone() else { return Ok(()) };
        let written = self.write(scratch, &bytes)?;
        *block.place() = written;
        Ok(())
    }

    fn write(&self, scratch: &dyn Scratch, bytes: &[u8]) -> Result<Place, ScratchError> {
        let mut open = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (file, at) = match open.take().filter(|(_, len)| *len < FILE_BYTES) {
            Some(open) => open,
            None => (scratch.create()?, 0),
        };
        file.write(at, bytes)?;
        *open = Some((Arc::clone(&file), at + bytes.len() as u64));
        Ok(Place::File { file, at, len: bytes.len(), hash: content_hash(bytes) })
    }
}

impl fmt::Debug for Spool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Spool")
    }
}

/// The memory and the scratch files of one task. Its operators work in half of the memory. A quarter keeps the
/// first blocks that they write, and the rest is left to the task's input.
pub struct Space<'a> {
    memory: usize,
    /// Bytes of blocks that may still stay in memory.
    resident: Cell<usize>,
    scratch: Option<&'a dyn Scratch>,
    spool: Spool,
}

impl<'a> Space<'a> {
    /// For a task with so many bytes of memory.
    #[must_use]
    pub fn new(memory: usize, scratch: &'a dyn Scratch) -> Self {
        Self {
            memory,
            resident: Cell::new(memory / 4),
            scratch: Some(scratch),
            spool: Spool::default(),
        }
    }

    /// For a process that keeps everything in memory.
    #[must_use]
    pub fn unlimited() -> Self {
        Self { memory: usize::MAX, resident: Cell::new(0), scratch: None, spool: Spool::default() }
    }

    /// Bytes that operators may take before they spill.
    #[must_use]
    pub fn working(&self) -> usize {
        (self.memory / 2).min(WORKING_BYTES)
    }

    /// Lets the thread do other work, and ends a task that was given up.
    pub fn between(&self) -> Result<(), ScratchError> {
        self.scratch.map_or(Ok(()), Scratch::between)
    }

    /// Bytes after which a block ends.
    pub fn block_bytes(&self) -> usize {
        (self.working() / (2 * FAN_IN)).clamp(32, CHUNK_BYTES)
    }

    /// Keeps bytes in memory while there is room, and then in a file.
    pub fn keep<'b>(&self, bytes: impl Into<Cow<'b, [u8]>>) -> Result<Block, ScratchError> {
        self.between()?;
        let bytes = bytes.into();
        let len = bytes.len();
        let place = match (self.resident.get().checked_sub(len), self.scratch) {
            (None, Some(scratch)) => self.spool.write(scratch, &bytes)?,
            (left, _) => {
                self.resident.set(left.unwrap_or(0));
                Place::Memory(bytes.into_owned().into())
            }
        };
        Ok(Block::new(place, len))
    }
}

/// Writes a run, block by block.
#[derive(Default)]
pub(crate) struct Writer {
    run: Run,
    /// Bytes that are in no block yet. Call [`Writer::wrote`] after each record.
    pub(crate) buffer: Vec<u8>,
}

impl Writer {
    /// Makes a block of the buffer if it is full.
    #[inline]
    pub(crate) fn wrote(&mut self, space: &Space<'_>) -> Result<(), ScratchError> {
        if self.buffer.len() >= space.block_bytes() { self.flush(space) } else { Ok(()) }
    }

    fn flush(&mut self, space: &Space<'_>) -> Result<(), ScratchError> {
        if !self.buffer.is_empty() {
            self.run.push(space.keep(&self.buffer)?);
            self.buffer.clear();
        }
        Ok(())
    }

    pub(crate) fn finish(mut self, space: &Space<'_>) -> Result<Run, ScratchError> {
        self.flush(space)?;
        Ok(self.run)
    }
}
