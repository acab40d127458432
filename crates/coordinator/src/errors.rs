//! The refusals that several requests share.

use cortado_protocol::client::ClientError;

pub(crate) fn just_begun() -> ClientError {
    ClientError::unavailable("the stream's coordinator has just begun")
}

pub(crate) fn is_to_end() -> ClientError {
    ClientError::ended("the stream is to end")
}
