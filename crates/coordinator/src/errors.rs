//! The errors with which a coordinator refuses a client, one function for each kind.

use cortado_protocol::client::{ClientError, ErrorKind};

pub(crate) fn bad_input(why: impl Into<String>) -> ClientError {
    ClientError::new(ErrorKind::BadInput, why)
}

pub(crate) fn conflict(why: impl Into<String>) -> ClientError {
    ClientError::new(ErrorKind::Conflict, why)
}

pub(crate) fn not_found(why: impl Into<String>) -> ClientError {
    ClientError::new(ErrorKind::NotFound, why)
}

pub(crate) fn unavailable(why: impl Into<String>) -> ClientError {
    ClientError::new(ErrorKind::Unavailable, why)
}

pub(crate) fn just_begun() -> ClientError {
    unavailable("the stream's coordinator has just begun")
}

pub(crate) fn is_to_end() -> ClientError {
    ClientError::new(ErrorKind::Ended, "the stream is to end")
}
