//! The receivers of result files.

use cortado_protocol::job::ResultFile;

use crate::Error;

/// Name of the receipt's file.
pub(crate) const RECEIPT: &str = "receipt.json";

/// Receives a result, file by file.
pub(crate) trait Sink {
    /// Starts the next file.
    ///
    /// # Errors
    /// An error ends the fetch.
    fn begin(&mut self, file: &ResultFile) -> Result<(), Error>;
    /// Takes more bytes of the current file.
    ///
    /// # Errors
    /// An error ends the fetch.
    fn write(&mut self, bytes: &[u8]) -> Result<(), Error>;
}
