//! The temporary files that hold rows.

use cortado_sdk::Error;

use std::io;
use std::path::Path;

use tempfile::{NamedTempFile, TempDir};

use crate::port::{FileCharge, Port};

const PREFIX: &str = "cortado-";

/// What a file takes of its caller's share, if there are shares.
#[derive(Debug, Default)]
pub(crate) struct Charge(Option<Box<dyn FileCharge>>);

impl Charge {
    /// That of a new file.
    pub(crate) fn of(port: Option<&dyn Port>) -> Result<Self, Error> {
        port.map_or(Ok(None), Port::charge_file).map(Self)
    }

    /// Counts bytes that are about to be written.
    pub(crate) fn grow(&self, bytes: u64) -> Result<(), Error> {
        self.0.as_ref().map_or(Ok(()), |charge| charge.grow(bytes))
    }
}

/// Makes an empty file that vanishes when it is dropped.
pub(crate) fn file(within: &Path) -> Result<NamedTempFile, Error> {
    NamedTempFile::with_prefix_in(PREFIX, within).map_err(failed(within))
}

/// Makes an empty folder that vanishes when it is dropped.
pub(crate) fn folder(within: &Path) -> Result<TempDir, Error> {
    TempDir::with_prefix_in(PREFIX, within).map_err(failed(within))
}

/// Words the error of a temporary file that can't be written.
pub(crate) fn failed(within: &Path) -> impl Fn(io::Error) -> Error + Copy {
    move |source| Error::io("write a temporary file in", within, source)
}
