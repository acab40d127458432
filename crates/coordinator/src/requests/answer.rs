//! The ways in which a stream's coordinator answers a client.

use bytes::Bytes;
use cortado_core::coordinator::{Answer, JobLog, NotReady, Outbox, Purpose, StreamTask};
use cortado_core::task::Task;
use cortado_protocol::JobId;
use cortado_protocol::client::{ClientError, ClientResponse};

/// The answer to a request whose text has to be planned first.
pub(super) fn once_planned(answer: Result<Answer, NotReady>) -> Answer {
    match answer {
        Ok(answer) => answer,
        Err(NotReady::Planning) => Answer::Planning,
        Err(NotReady::Refused(error)) => refused(error),
    }
}

pub(crate) fn refused(error: ClientError) -> Answer {
    now(ClientResponse::Error(error))
}

pub(super) fn now(response: ClientResponse) -> Answer {
    Answer::Now(Box::new(response), Bytes::new())
}

/// Lets a task answer.
pub(super) fn later(out: &mut Outbox, job: JobId, task: StreamTask, purpose: Purpose) -> Answer {
    out.run(Task::Stream(job, task), purpose);
    Answer::Later
}

/// Refuses requests after the stream's end.
pub(super) fn not_ended(log: &JobLog) -> Result<(), ClientError> {
    log.ended().map_or(Ok(()), Err)
}
