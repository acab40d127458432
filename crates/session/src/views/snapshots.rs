//! Takes the snapshot of a stream that a query reads.

use std::ops::Range;
use std::time::Duration;

use cortado_protocol::frame;
use cortado_protocol::view::{Snapshot, ViewId, ViewRequest, ViewResponse, ViewStatus};
use cortado_stream::Cut;
use tokio::time::Instant;

use super::named::NamedStream;
use super::requests as views;
use crate::Error;
use crate::listener::{Event, Listener};
use crate::requests::Requests;
use crate::terms::new_job_id;

/// Pause between two looks at a view that is being filled.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// A snapshot with the events of these times, in which these views are complete; `None` if the stream or one of them was dropped.
pub(crate) async fn take(
    cluster: &dyn Requests,
    stream: &NamedStream,
    wanted: &[ViewId],
    times: &Range<i64>,
    listener: &dyn Listener,
) -> Result<Option<Snapshot>, Error> {
    loop {
        // The last bits of a new id are random.
        let request = ViewRequest::Snapshot {
            query: new_job_id().0 as u64,
            views: wanted.to_vec(),
            times: times.clone(),
        };
        let snapshot = match views::ask(cluster, stream.job(), request).await {
            Ok(Some((ViewResponse::Snapshot(snapshot), tail))) => {
                let (_, late): (Cut, _) = frame::first_of_postcard(&tail).unwrap_or_default();
                Snapshot { late, ..*snapshot }
            }
            Ok(Some(_)) => return Err(Error::unexpected()),
            Ok(None) => return Ok(None),
            Err(Error::Unreachable(why)) => {
                return Err(Error::Unreachable(format!(
                    "there is no answer, because it might lack acknowledged events of the stream '{}': {why}",
                    stream.name
                )));
            }
            Err(error) => return Err(error),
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

/// Waits until a view is filled or dropped, as long as it makes progress.
async fn await_filled(
    cluster: &dyn Requests,
    stream: &NamedStream,
    view: &ViewStatus,
    listener: &dyn Listener,
) -> Result<(), Error> {
    let name = stream.name_of(&view.name);
    let (mut filling, mut total, mut changed_at) = (view.filling, 0, Instant::now());
    while let Some(left) = filling {
        total = left.max(total);
        listener.tell(Event::Filling { view: &name, batches: total - left, total });
        if changed_at.elapsed() >= cluster.patience() {
            return Err(Error::Unreachable(format!(
                "the view '{name}' is not filled yet, and does not advance; see `cortado events status --stream {}`",
                stream.name
            )));
        }
        tokio::time::sleep(LOOK_EVERY).await;
        let views = views::list(cluster, stream.job()).await?;
        filling = views.iter().find(|of| of.id == view.id).and_then(|of| of.filling);
        if filling != Some(left) {
            changed_at = Instant::now();
        }
    }
    Ok(())
}
