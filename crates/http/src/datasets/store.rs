//! The state that all requests about datasets share.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use axum::http::StatusCode;

use super::disk::DiskSpace;
use super::locks::FileLocks;
use super::reading::ReaderPool;
use crate::answer::Refused;

/// The datasets that were sent to this node.
pub(crate) struct Datasets {
    pub(super) root: PathBuf,
    /// Free space that is never used, in bytes.
    reserve: u64,
    pub(super) locks: FileLocks,
    /// The processes that read them.
    pub(crate) reads: Arc<ReaderPool>,
}

impl Datasets {
    pub(crate) fn new(root: PathBuf, reserve: u64, reader_bytes: u64) -> Self {
        let reads = Arc::new(ReaderPool::new(reader_bytes));
        Self { root, reserve, locks: FileLocks::default(), reads }
    }

    /// Refuses bytes that would leave too little space for batches. A client may also not use more than it
    /// leaves for the others; `used` are the bytes that it has already.
    pub(crate) fn check_space(&self, bytes: u64, used: u64) -> Result<(), Refused> {
        let free = self.disk()?.free;
        // The job that reads the dataset needs space, too.
        let kept = 2 * self.reserve;
        if free >= bytes.saturating_add(used).saturating_add(kept) {
            return Ok(());
        }
        let [bytes, free, kept, used] =
            [bytes, free, kept, used].map(|bytes| bytes.div_ceil(1 << 20));
        let message = format!(
            "there is no room for {bytes} MiB: this node has {free} MiB free, keeps {kept} MiB, and gives a \
             client no more than it leaves to others (you have {used} MiB there); ask another node, or delete \
             a dataset"
        );
        Err(Refused::new(StatusCode::INSUFFICIENT_STORAGE, message))
    }

    /// The bytes that temporary files may still take.
    pub(crate) fn room(&self) -> io::Result<u64> {
        Ok(self.disk()?.free.saturating_sub(2 * self.reserve))
    }

    /// The space of the disk with the datasets.
    pub(super) fn disk(&self) -> io::Result<DiskSpace> {
        DiskSpace::of(self.root.parent().unwrap_or(&self.root))
    }
}
