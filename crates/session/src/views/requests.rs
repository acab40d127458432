//! Requests about the views of one stream.

use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::JobId;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::stream::{StreamRequest, StreamResponse};
use cortado_protocol::version::Versions;
use cortado_protocol::view::{ViewRequest, ViewResponse, ViewStatus};

use crate::Error;
use crate::listener::{Event, Listener};
use crate::requests::{Requests, status_after};

/// Pause between two looks at a view that is being filled.
pub(super) const LOOK_EVERY: Duration = Duration::from_millis(50);

/// The answer and its tail; `None` if the stream or the view was dropped.
pub(crate) async fn ask(
    cluster: &dyn Requests,
    stream: JobId,
    request: ViewRequest,
) -> Result<Option<(ViewResponse, Bytes)>, Error> {
    // A page also fails for a row that can't be computed.
    let is_page = matches!(
        request,
        ViewRequest::Page(_)
            | ViewRequest::UnfilteredPage(_)
            | ViewRequest::PageOfColumns(..)
            | ViewRequest::UnfilteredPageOfColumns(..)
    );
    match cluster.ask(ClientRequest::Stream(stream, StreamRequest::View(request))).await {
        Ok((ClientResponse::Stream(StreamResponse::View(answer)), tail)) => {
            Ok(Some((answer, tail)))
        }
        Ok(_) => Err(Error::unexpected()),
        Err(Error::NotFound(_)) => Ok(None),
        Err(Error::Ended(_)) if !is_page => Ok(None),
        Err(error) => Err(error),
    }
}

/// Whether all nodes know the requests and the records of release 0.3.0.
pub(crate) async fn has_protocol_25(cluster: &dyn Requests) -> Result<bool, Error> {
    let (_, versions) = cluster.ask(ClientRequest::Cluster).await?;
    Ok(Versions::decode(&versions).usable() >= 25)
}

/// Creates or drops a view, and returns once that is durable.
pub(crate) async fn record(
    cluster: &dyn Requests,
    stream: JobId,
    request: ViewRequest,
) -> Result<(), Error> {
    status_after(cluster, ClientRequest::Stream(stream, StreamRequest::View(request)))
        .await
        .map(drop)
}

/// The views of a stream.
pub(crate) async fn list(cluster: &dyn Requests, stream: JobId) -> Result<Vec<ViewStatus>, Error> {
    match ask(cluster, stream, ViewRequest::List).await {
        Ok(Some((ViewResponse::Views(views), _))) => Ok(views),
        Ok(Some(_)) => Err(Error::unexpected()),
        // A stream without columns refuses the request.
        Ok(None) | Err(Error::BadInput(_)) => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// Repeats a [`ViewRequest::Replace`] until the successor has taken the view's place.
pub(crate) async fn replace(
    cluster: &dyn Requests,
    (stream, view): (JobId, &str),
    request: ViewRequest,
    listener: &dyn Listener,
) -> Result<(), Error> {
    let (request, mut total) = (ClientRequest::Stream(stream, StreamRequest::View(request)), None);
    loop {
        match cluster.ask(request.clone()).await?.0 {
            ClientResponse::Stream(StreamResponse::View(ViewResponse::Filling(left))) => {
                let total = *total.insert(left.max(total.unwrap_or(0)));
                listener.tell(Event::Filling { view, batches: total - left, total });
                tokio::time::sleep(LOOK_EVERY).await;
            }
            ClientResponse::Status(_) if total.is_none() => total = Some(0),
            ClientResponse::Status(_) => return Ok(()),
            _ => return Err(Error::unexpected()),
        }
    }
}
