//! Runs: sequences of bytes whose blocks are in memory or in scratch files.

use std::collections::VecDeque;
use std::fmt;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::{Bytes, BytesMut};
use cortado_protocol::content_hash;

use super::scratch::{ScratchError, ScratchFile};

/// Where the bytes of a block are.
#[derive(Clone)]
pub(super) enum Place {
    Memory(Bytes),
    File { file: Arc<dyn ScratchFile>, at: u64, len: usize, hash: u64 },
}

/// A part of a run. Clones share their bytes, so [`super::Spool::evict`] frees the memory of all of them.
#[derive(Clone)]
pub struct Block {
    place: Arc<Mutex<Place>>,
    /// The bytes of the place that belong to this block.
    range: Range<usize>,
}

impl Block {
    pub(super) fn new(place: Place, len: usize) -> Self {
        Self { place: Arc::new(Mutex::new(place)), range: 0..len }
    }

    /// Its length in bytes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.range.len()
    }

    /// Whether it has no bytes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.range.is_empty()
    }

    pub(super) fn place(&self) -> MutexGuard<'_, Place> {
        self.place.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether its bytes take memory.
    #[must_use]
    pub fn is_resident(&self) -> bool {
        matches!(*self.place(), Place::Memory(_))
    }

    /// Its bytes.
    ///
    /// # Errors
    /// If its file can't be read, or is damaged.
    pub fn read(&self) -> Result<Bytes, ScratchError> {
        let place = self.place().clone();
        let all = match place {
            Place::Memory(bytes) => bytes,
            Place::File { file, at, len, hash } => {
                let mut bytes = vec![0; len];
                file.read(at, &mut bytes)?;
                if content_hash(&bytes) != hash {
                    return Err(file.damaged());
                }
                bytes.into()
            }
        };
        Ok(all.slice(self.range.clone()))
    }
}

impl From<Bytes> for Block {
    fn from(bytes: Bytes) -> Self {
        let len = bytes.len();
        Self::new(Place::Memory(bytes), len)
    }
}

impl fmt::Debug for Block {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Block({} bytes)", self.len())
    }
}

/// A sequence of bytes of any length. Cloning, cutting and joining runs copies no bytes.
#[derive(Clone, Default)]
pub struct Run {
    blocks: VecDeque<Block>,
    len: u64,
}

impl Run {
    /// Its length in bytes.
    #[must_use]
    pub fn len(&self) -> u64 {
        self.len
    }

    /// Whether it has no bytes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Its blocks, in order.
    pub fn blocks(&self) -> impl Iterator<Item = &Block> {
        self.blocks.iter()
    }

    /// Appends a block.
    pub fn push(&mut self, block: Block) {
        if !block.is_empty() {
            self.len += block.len() as u64;
            self.blocks.push_back(block);
        }
    }

    /// Appends another run.
    pub fn append(&mut self, other: Self) {
        other.blocks.into_iter().for_each(|block| self.push(block));
    }

    /// The same run behind a head.
    #[must_use]
    pub fn behind(mut self, head: Vec<u8>) -> Self {
        self.push_front(Bytes::from(head).into());
        self
    }

    pub(super) fn pop_front(&mut self) -> Option<Block> {
        self.blocks.pop_front().inspect(|block| self.len -= block.len() as u64)
    }

    pub(super) fn push_front(&mut self, block: Block) {
        if !block.is_empty() {
            self.len += block.len() as u64;
            self.blocks.push_front(block);
        }
    }

    /// Removes and returns its first `len` bytes, or all if it has fewer.
    #[must_use]
    pub fn split_to(&mut self, len: u64) -> Self {
        let mut first = Self::default();
        while first.len < len
            && let Some(mut block) = self.pop_front()
        {
            let cut = block.range.start + (len - first.len).min(block.len() as u64) as usize;
            self.push_front(Block { range: cut..block.range.end, ..block.clone() });
            block.range.end = cut;
            first.push(block);
        }
        first
    }

    /// Cuts it into runs of `len` bytes; the last one may be shorter.
    pub fn chunks(mut self, len: usize) -> impl Iterator<Item = Self> {
        std::iter::from_fn(move || (!self.is_empty()).then(|| self.split_to(len.max(1) as u64)))
    }

    /// Its bytes, unless a file has to be read for them.
    #[must_use]
    pub fn in_memory(&self) -> Option<Bytes> {
        self.blocks.iter().all(Block::is_resident).then(|| self.read().ok())?
    }

    /// All its bytes.
    ///
    /// # Errors
    /// If a file can't be read, or is damaged.
    pub fn read(&self) -> Result<Bytes, ScratchError> {
        if self.blocks.len() == 1 {
            return self.blocks[0].read();
        }
        let mut all = BytesMut::with_capacity(self.len as usize);
        for block in &self.blocks {
            all.extend_from_slice(&block.read()?);
        }
        Ok(all.freeze())
    }
}

impl From<Bytes> for Run {
    fn from(bytes: Bytes) -> Self {
        [Block::from(bytes)].into_iter().collect()
    }
}

impl From<Vec<u8>> for Run {
    fn from(bytes: Vec<u8>) -> Self {
        Bytes::from(bytes).into()
    }
}

impl FromIterator<Block> for Run {
    fn from_iter<I: IntoIterator<Item = Block>>(blocks: I) -> Self {
        let mut run = Self::default();
        blocks.into_iter().for_each(|block| run.push(block));
        run
    }
}

impl fmt::Debug for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Run({} bytes)", self.len)
    }
}
