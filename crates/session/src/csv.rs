//! The bytes of a result: in memory while they are few, and otherwise in a temporary file.

use std::io::{self, Write};
use std::path::Path;

use bytes::Bytes;
use tempfile::NamedTempFile;

use cortado_sdk::Error;

use crate::temporary;

#[derive(Debug)]
pub(crate) enum Csv {
    Memory(Bytes),
    File(NamedTempFile),
}

impl Csv {
    /// Most bytes in memory.
    pub(crate) const MEMORY_BYTES: u64 = 256 << 10;

    /// What stands for it in errors, if it is no file.
    pub(crate) fn path(&self) -> &Path {
        match self {
            Self::Memory(_) => Path::new("the result"),
            Self::File(file) => file.path(),
        }
    }

    pub(crate) fn in_memory(&self) -> Option<&[u8]> {
        match self {
            Self::Memory(bytes) => Some(bytes),
            Self::File(_) => None,
        }
    }

    pub(crate) fn read(&self) -> Result<Bytes, Error> {
        match self {
            Self::Memory(bytes) => Ok(bytes.clone()),
            Self::File(file) => std::fs::read(file)
                .map(Bytes::from)
                .map_err(|source| Error::io("read", file.path(), source)),
        }
    }
}

pub(crate) struct CsvWriter<'p> {
    folder: &'p Path,
    bytes: Vec<u8>,
    file: Option<NamedTempFile>,
}

impl<'p> CsvWriter<'p> {
    /// A writer of so many bytes, whose file would be in `folder`.
    pub(crate) fn new(folder: &'p Path, bytes: u64) -> Result<Self, Error> {
        let file = (bytes > Csv::MEMORY_BYTES).then(|| temporary::file(folder)).transpose()?;
        Ok(Self { folder, bytes: Vec::new(), file })
    }

    /// A file takes the bytes only if its disk has room.
    pub(crate) fn write(
        &mut self,
        bytes: &[u8],
        check_room: impl FnOnce() -> io::Result<()>,
    ) -> Result<(), Error> {
        match &mut self.file {
            Some(file) => check_room().and_then(|()| file.write_all(bytes)),
            None => self.bytes.write_all(bytes),
        }
        .map_err(temporary::failed(self.folder))
    }

    pub(crate) fn finish(self) -> Csv {
        self.file.map_or_else(|| Csv::Memory(self.bytes.into()), Csv::File)
    }
}
