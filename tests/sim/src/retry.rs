//! Which errors a simulated client takes for passing.

use cortado_engine::sql::SqlState;
use cortado_protocol::client::{ClientResponse, ErrorKind};

/// Disks get room again, so a client that hears of full ones tries again.
pub(crate) fn retried(response: ClientResponse) -> ClientResponse {
    match response {
        ClientResponse::Error(error)
            if SqlState::of_message(&error.message) == Some(SqlState::DISK_FULL) =>
        {
            ClientResponse::error(ErrorKind::Unavailable, error.message)
        }
        other => other,
    }
}
