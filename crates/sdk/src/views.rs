//! Requests about the views of one stream.

use bytes::Bytes;
use cortado_protocol::JobId;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::stream::{StreamRequest, StreamResponse};
use cortado_protocol::view::{ViewRequest, ViewResponse, ViewStatus};

use crate::Error;
use crate::requests::{Requests, status_after};

/// The answer and its tail; `None` if the stream or the view was dropped.
pub async fn ask(
    cluster: &dyn Requests,
    stream: JobId,
    request: ViewRequest,
) -> Result<Option<(ViewResponse, Bytes)>, Error> {
    // A page also fails for a row that can't be computed.
    let is_page = request.page().is_some();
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
pub async fn has_protocol_25(cluster: &dyn Requests) -> Result<bool, Error> {
    Ok(cluster.cluster_view().await?.1.usable() >= 25)
}

/// Creates or drops a view, and returns once that is durable.
pub async fn record(
    cluster: &dyn Requests,
    stream: JobId,
    request: ViewRequest,
) -> Result<(), Error> {
    status_after(cluster, ClientRequest::Stream(stream, StreamRequest::View(request)))
        .await
        .map(drop)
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
