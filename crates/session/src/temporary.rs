//! The temporary files that hold rows.

use cortado_sdk::Error;

use std::io;
use std::path::Path;

use tempfile::{NamedTempFile, TempDir};

const PREFIX: &str = "cortado-";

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
