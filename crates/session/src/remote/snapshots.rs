//! Takes the snapshot of a stream that a query reads.

use std::ops::Range;
use std::sync::Arc;

use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::outbox::{OutboxRequest, Position};
use cortado_protocol::stream::{StreamRequest, StreamResponse};
use cortado_protocol::view::{Snapshot, ViewId, ViewRequest, ViewResponse, ViewStatus};
use cortado_sdk::{Error, Requests};
use tokio::time::Instant;

use crate::listener::{Event, Listener};
use crate::port::Port;
use crate::shared::{Reach, Shared, round_time};
use crate::terms;
use crate::views::named::NamedStream;
use crate::views::requests as views;

/// A snapshot in which these views are complete; `None` if the stream or one of them was dropped.
pub(crate) async fn take(
    cluster: &dyn Port,
    shared: &Shared,
    stream: &NamedStream,
    wanted: &[ViewId],
    reach: &Reach,
    listener: &dyn Listener,
) -> Result<Option<Arc<Snapshot>>, Error> {
    let rounds = shared.snapshots(cluster.sender(), stream.job(), wanted, reach);
    loop {
        let Some(snapshot) = rounds.join(round_time(), ask(cluster, stream, wanted, reach)).await?
        else {
            return Ok(None);
        };
        if !wanted.iter().all(|id| snapshot.views.iter().any(|view| view.id == *id)) {
            return Ok(None);
        }
        match snapshot.views.iter().find(|view| wanted.contains(&view.id) && view.filling.is_some())
        {
            Some(view) => await_filled(cluster, stream, view, listener).await?,
            None => return Ok(Some(snapshot)),
        }
    }
}

/// One request for a snapshot, in which views may be missing or not filled.
pub(crate) async fn ask(
    cluster: &dyn Requests,
    stream: &NamedStream,
    wanted: &[ViewId],
    reach: &Reach,
) -> Result<Option<Arc<Snapshot>>, Error> {
    let (query, views) = (terms::random(), wanted.to_vec());
    let request = match reach.clone() {
        Reach::Times(times) => ViewRequest::Snapshot { query, views, times },
        Reach::Keys => ViewRequest::SnapshotForKeys { query, views },
    };
    snapshot(cluster, stream, StreamRequest::View(request)).await
}

/// A snapshot of all views and times that ends at a place of the outbox, unless the stream has passed that; `None` if the
/// stream does not run.
pub(crate) async fn pin(
    cluster: &dyn Requests,
    stream: &NamedStream,
    query: u64,
    end: Option<Position>,
) -> Result<Option<Arc<Snapshot>>, Error> {
    snapshot(cluster, stream, StreamRequest::Outbox(OutboxRequest::Pin { query, end })).await
}

/// A pinned snapshot with the events of these times, or with all if its coordinator can't tell them apart any more.
pub(crate) async fn narrow(
    cluster: &dyn Requests,
    stream: &NamedStream,
    pin: &Arc<Snapshot>,
    times: &Range<i64>,
) -> Result<Arc<Snapshot>, Error> {
    let request = OutboxRequest::Narrow { snapshot: pin.id, times: times.clone() };
    let narrowed = snapshot(cluster, stream, StreamRequest::Outbox(request))
        .await?
        .filter(|narrowed| narrowed.cut == pin.cut);
    Ok(match narrowed.map(Arc::unwrap_or_clone) {
        Some(Snapshot { times, kept, counted, .. }) => {
            Arc::new(Snapshot { times, kept, counted, ..Snapshot::clone(pin) })
        }
        None => Arc::clone(pin),
    })
}

async fn snapshot(
    cluster: &dyn Requests,
    stream: &NamedStream,
    request: StreamRequest,
) -> Result<Option<Arc<Snapshot>>, Error> {
    match cluster.ask(ClientRequest::Stream(stream.job(), request)).await {
        Ok((
            ClientResponse::Stream(StreamResponse::View(ViewResponse::Snapshot(snapshot))),
            tail,
        )) => Ok(Some(Arc::new(cortado_stream::snapshot_with_tail(*snapshot, &tail).1))),
        Ok((ClientResponse::Stream(StreamResponse::View(ViewResponse::Expired)), _))
        | Err(Error::NotFound(_) | Error::Ended(_)) => Ok(None),
        Ok(_) => Err(Error::unexpected()),
        Err(Error::Unreachable(why)) => Err(Error::Unreachable(why.reworded(|why| {
            format!(
                "there is no answer, because it might lack acknowledged events of the stream \
                 '{}': {why}",
                stream.name
            )
        }))),
        Err(error) => Err(error),
    }
}

/// Waits until a view is filled or dropped, as long as it makes progress.
async fn await_filled(
    cluster: &dyn Port,
    stream: &NamedStream,
    view: &ViewStatus,
    listener: &dyn Listener,
) -> Result<(), Error> {
    cluster.enter_slow_queue().await?;
    let name = stream.name_of(&view.name);
    let (mut filling, mut total, mut changed_at) = (view.filling, 0, Instant::now());
    while let Some(left) = filling {
        total = left.max(total);
        listener.tell(Event::Filling { view: &name, batches: total - left, total });
        if changed_at.elapsed() >= cluster.patience() {
            return Err(Error::unreachable(format!(
                "the view '{name}' is not filled yet, and does not advance; see `cortado events \
                 status --stream {}`",
                stream.name
            )));
        }
        tokio::time::sleep(views::LOOK_EVERY).await;
        let views = views::list(cluster, stream.job()).await?;
        filling =
            views.iter().find(|status| status.id == view.id).and_then(|status| status.filling);
        if filling != Some(left) {
            changed_at = Instant::now();
        }
    }
    Ok(())
}
