//! The way from a publisher to its stream.

use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::JobId;
use cortado_protocol::client::{ClientError, ClientResponse, ErrorKind};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::stream::{StreamRequest, StreamResponse, StreamStatus};
use tokio::time::Instant;

use crate::ambient::Reading;

/// Pause between two attempts.
pub(crate) const PAUSE: Duration = Duration::from_millis(100);

/// Carries the requests and batches of a publisher. Its futures may be dropped at any time.
pub trait Port: Sync {
    /// The stream.
    fn job(&self) -> JobId;

    /// How long a request is repeated while the answer is [`ErrorKind::Unavailable`].
    fn patience(&self) -> Duration;

    /// Sends a request; returns the answer and its tail.
    fn ask(
        &self,
        request: StreamRequest,
    ) -> impl Future<Output = Result<(ClientResponse, Bytes), ClientError>> + Send;

    /// Sends one batch until there is an outcome. After [`ErrorKind::Unavailable`] a part of the batch may be on
    /// some disk; after any other error, none is.
    fn send(
        &self,
        header: BatchHeader,
        payload: Bytes,
    ) -> impl Future<Output = Result<Outcome, ClientError>> + Send;

    /// Like [`Requests::check_clock`](crate::Requests::check_clock).
    fn check_clock(
        &self,
        _reading: Reading,
    ) -> impl Future<Output = Result<(), ClientError>> + Send {
        async { Ok(()) }
    }

    /// Tells the user why the publisher waits.
    fn waits(&self, _reason: &str) {}
}

/// What became of a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It is durable.
    Durable {
        /// Number of its lines that are dead letters.
        rejected: u32,
    },
    /// The generation or the stream takes no more batches. A seal says whether this one counts.
    Closed,
    /// The stream takes no events for now, for this reason. No part of the batch is stored.
    Held(String),
}

/// The error for a refused batch. Another attempt `may_have_stored` it, for example at a node with another clock. Then the
/// outcome is unknown, unless the whole stream is gone.
#[must_use]
pub fn refused_batch(refusal: ClientError, may_have_stored: bool) -> ClientError {
    let is_gone = matches!(refusal.kind, ErrorKind::NotFound | ErrorKind::Ended);
    if may_have_stored && !is_gone { ClientError::unavailable(refusal.message) } else { refusal }
}

/// Sends a request until the answer is something else than "not now", or the port's patience is over.
pub(crate) async fn ask_patiently(
    port: &impl Port,
    request: StreamRequest,
) -> Result<(ClientResponse, Bytes), ClientError> {
    let deadline = Instant::now() + port.patience();
    loop {
        match port.ask(request.clone()).await {
            Err(error) if error.kind == ErrorKind::Unavailable && Instant::now() < deadline => {
                tokio::time::sleep(PAUSE).await;
            }
            answer => return answer,
        }
    }
}

/// The status of the stream.
pub(crate) async fn status(port: &impl Port) -> Result<StreamStatus, ClientError> {
    status_in(ask_patiently(port, StreamRequest::Status).await?.0)
}

/// The status that an answer has.
pub(crate) fn status_in(answer: ClientResponse) -> Result<StreamStatus, ClientError> {
    match answer {
        ClientResponse::Stream(StreamResponse::Status(status)) => Ok(*status),
        _ => Err(unexpected()),
    }
}

/// The error for an answer of the wrong kind.
pub(crate) fn unexpected() -> ClientError {
    ClientError::unavailable("the node answered something else")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_whose_repetition_is_refused_has_an_unknown_outcome() {
        for (refusal, may_have_stored, kind) in [
            (ClientError::bad_input("the clock"), false, ErrorKind::BadInput),
            (ClientError::bad_input("the clock"), true, ErrorKind::Unavailable),
            (ClientError::ended("the stream"), true, ErrorKind::Ended),
        ] {
            assert_eq!(refused_batch(refusal, may_have_stored).kind, kind);
        }
    }
}
