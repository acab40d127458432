//! The refusals that several requests share.

use bytes::Bytes;
use cortado_core::coordinator::{Origin, Outbox};
use cortado_protocol::client::{ClientError, ClientResponse, ErrorKind};

/// Answers a client that waits with an error.
pub(crate) fn refuse(out: &mut Outbox, origin: Origin, kind: ErrorKind, message: &str) {
    out.answer(origin, ClientResponse::error(kind, message), Bytes::new());
}

pub(crate) fn just_begun() -> ClientError {
    ClientError::unavailable("the stream's coordinator has just begun")
}

pub(crate) fn is_to_end() -> ClientError {
    ClientError::ended("the stream is to end")
}
