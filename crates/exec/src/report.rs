//! Result files.

use std::hash::Hasher as _;

use bytes::Bytes;
use cortado_protocol::ContentHasher;

use crate::spill::{Run, ScratchError};

/// A result file in memory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReportFile {
    /// Its name.
    pub name: String,
    /// Its content.
    pub bytes: Bytes,
    /// Data rows, the header line not counted; 0 for the receipt.
    pub rows: u64,
}

/// A result file of any size.
#[derive(Clone, Debug)]
pub struct Report {
    /// Its name.
    pub name: String,
    /// Its content.
    pub content: Run,
    /// Data rows, the header line not counted; 0 for the receipt.
    pub rows: u64,
}

impl Report {
    /// Reads it into memory.
    ///
    /// # Errors
    /// If a scratch file can't be read.
    pub fn load(&self) -> Result<ReportFile, ScratchError> {
        Ok(ReportFile { name: self.name.clone(), bytes: self.content.read()?, rows: self.rows })
    }
}

impl From<ReportFile> for Report {
    fn from(ReportFile { name, bytes, rows }: ReportFile) -> Self {
        Self { name, content: bytes.into(), rows }
    }
}

/// The [`cortado_protocol::content_hash`] of a run's bytes.
///
/// # Errors
/// If a scratch file can't be read.
pub fn hash_of(run: &Run) -> Result<u64, ScratchError> {
    let mut hash = ContentHasher::new();
    for block in run.blocks() {
        hash.write(&block.read()?);
    }
    Ok(hash.finish())
}
