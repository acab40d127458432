//! Refuses the requests that the catalog replaces.

use cortado_protocol::client::{ClientError, ErrorKind};

/// The answer to a client that goes on without the catalog.
pub(crate) fn outdated() -> ClientError {
    ClientError::new(
        ErrorKind::Conflict,
        "this cluster keeps its tables in a catalog: update the program cortado",
    )
}
