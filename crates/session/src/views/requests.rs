//! Requests about the views of one stream.

use std::time::Duration;

use cortado_protocol::JobId;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::stream::{StreamRequest, StreamResponse};
use cortado_protocol::view::{ViewRequest, ViewResponse};
pub(crate) use cortado_sdk::views::{ask, list, record};
use cortado_sdk::{Error, Requests};

use crate::listener::{Event, Listener};

/// Pause between two looks at a view that is being filled.
pub(crate) const LOOK_EVERY: Duration = Duration::from_millis(50);

/// A change that has waited for another one finds its view replaced. It begins again, and looks the name up anew.
pub(crate) fn stale_if_gone(error: Error) -> Error {
    if matches!(error, Error::NotFound(_)) { Error::stale() } else { error }
}

/// Repeats a [`ViewRequest::Replace`] until the successor has taken the view's place.
pub(crate) async fn replace(
    cluster: &dyn Requests,
    stream: JobId,
    view: &str,
    request: ViewRequest,
    listener: &dyn Listener,
) -> Result<(), Error> {
    let (request, mut total) = (ClientRequest::Stream(stream, StreamRequest::View(request)), None);
    loop {
        match cluster.ask(request.clone()).await.map_err(stale_if_gone)?.0 {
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
