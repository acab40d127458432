//! The ways in which a stream's coordinator answers a client.

use bytes::Bytes;
use cortado_catalog::Change;
use cortado_protocol::client::{ClientError, ClientResponse};
use cortado_protocol::job::JobEntry;

use crate::jobs::log::JobLog;
use crate::jobs::plan_cache::NotReady;

/// The answer to a request.
#[must_use]
pub(crate) enum Answer {
    /// The answer is known now, with its tail.
    Now(Box<ClientResponse>, Bytes),
    /// A task will answer.
    Later,
    /// The request is handled again when a task has planned its text.
    Planning,
    /// The job's status, once this entry of the job log is durable.
    Record(Box<JobEntry>),
    /// The request is handled again after this change of the catalog.
    Catalog(Box<Change>),
}

/// The answer to a request whose text has to be planned first.
pub(super) fn once_planned(answer: Result<Answer, NotReady>) -> Answer {
    match answer {
        Ok(answer) => answer,
        Err(NotReady::Planning) => Answer::Planning,
        Err(NotReady::Refused(refused)) => now(ClientResponse::Error(refused)),
    }
}

pub(super) fn now(response: ClientResponse) -> Answer {
    Answer::Now(Box::new(response), Bytes::new())
}

/// Refuses requests after the stream's end.
pub(super) fn not_ended(log: &JobLog) -> Result<(), ClientError> {
    log.ended().map_or(Ok(()), Err)
}
