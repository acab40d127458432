//! Scratch space that fills up, or damages what it holds.

use std::sync::Arc;

use cortado_engine::{MemoryScratch, Scratch, ScratchError, ScratchFile};

/// What is wrong with the scratch space of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BadScratch {
    /// A file takes so many bytes at most.
    Full(usize),
    /// Each file has a flipped bit at this offset.
    Damaged(u64),
}

struct DamagedFile {
    file: Arc<dyn ScratchFile>,
    offset: u64,
}

impl ScratchFile for DamagedFile {
    fn write(&self, at: u64, bytes: &[u8]) -> Result<(), ScratchError> {
        let mut bytes = bytes.to_vec();
        if let Some(byte) = self.offset.checked_sub(at).and_then(|at| bytes.get_mut(at as usize)) {
            *byte ^= 1;
        }
        self.file.write(at, &bytes)
    }

    fn read(&self, at: u64, into: &mut [u8]) -> Result<(), ScratchError> {
        self.file.read(at, into)
    }
}

/// Makes a scratch file.
pub(crate) fn create(bad: Option<BadScratch>) -> Result<Arc<dyn ScratchFile>, ScratchError> {
    let file = |size| MemoryScratch::new(size).create();
    match bad {
        None => file(usize::MAX),
        Some(BadScratch::Full(size)) => file(size),
        Some(BadScratch::Damaged(offset)) => {
            Ok(Arc::new(DamagedFile { file: file(usize::MAX)?, offset }))
        }
    }
}
