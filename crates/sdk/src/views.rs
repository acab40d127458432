//! Requests about the views of streams.

use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::JobId;
use cortado_protocol::job::{JobState, ListedJob};
use cortado_protocol::stream::{StreamRequest, StreamResponse};
use cortado_protocol::view::{ViewRequest, ViewResponse, ViewStatus, Worker};
use futures_util::{StreamExt, stream};
use tokio::time::{Instant, timeout, timeout_at};

use crate::Error;
use crate::requests::{Requests, ask_stream, change_stream};

/// How long the ring waits for its streams. People look at it while nodes fail.
const WORKERS_PATIENCE: Duration = Duration::from_secs(1);
const WORKERS_AT_ONCE: usize = 16;

/// The answer and its tail; `None` if the stream or the view was dropped.
pub async fn ask(
    cluster: &dyn Requests,
    stream: JobId,
    request: ViewRequest,
) -> Result<Option<(ViewResponse, Bytes)>, Error> {
    // A page also fails for a row that can't be computed.
    let is_page = request.snapshot().is_some();
    match ask_stream(cluster, stream, StreamRequest::View(request)).await {
        Ok((StreamResponse::View(answer), tail)) => Ok(Some((answer, tail))),
        Ok(_) => Err(Error::unexpected()),
        Err(Error::NotFound(_)) => Ok(None),
        Err(Error::Ended(_)) if !is_page => Ok(None),
        Err(error) => Err(error),
    }
}

/// Creates or drops a view, and returns once that is durable.
pub async fn record(
    cluster: &dyn Requests,
    stream: JobId,
    request: ViewRequest,
) -> Result<(), Error> {
    change_stream(cluster, stream, StreamRequest::View(request)).await
}

/// The views of a stream.
pub async fn list(cluster: &dyn Requests, stream: JobId) -> Result<Vec<ViewStatus>, Error> {
    match ask(cluster, stream, ViewRequest::List).await {
        Ok(Some((ViewResponse::Views(views), _))) => Ok(views),
        Ok(Some(_)) => Err(Error::unexpected()),
        // A stream without columns refuses the request.
        Ok(None) | Err(Error::BadInput(_)) => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// What each node does for each running stream of a list; `None` for a stream whose coordinator does not say that soon.
/// There is no list if the listing fails or is slow.
pub async fn workers<E>(
    cluster: &dyn Requests,
    listing: impl Future<Output = Result<Vec<ListedJob>, E>>,
) -> Option<Vec<(ListedJob, Option<Vec<Worker>>)>> {
    let mut running = timeout(WORKERS_PATIENCE, listing).await.ok()?.ok()?;
    running.retain(|job| job.is_stream && job.state == JobState::Running);
    let deadline = Instant::now() + WORKERS_PATIENCE;
    let of = |job| async move {
        match timeout_at(deadline, ask(cluster, job, ViewRequest::Workers)).await {
            Ok(Ok(Some((ViewResponse::Workers(workers), _)))) => Some(workers),
            _ => None,
        }
    };
    let ids = Vec::from_iter(running.iter().map(|stream| stream.job));
    let answers: Vec<_> = stream::iter(ids).map(of).buffered(WORKERS_AT_ONCE).collect().await;
    Some(running.into_iter().zip(answers).collect())
}
