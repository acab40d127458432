//! Reads the views of a stream with columns: their states, their definitions and their published rows.

use std::collections::HashMap;
use std::ops::Range;

use bytes::Bytes;
use cortado_engine::view::View;
use cortado_protocol::epochs::Epochs;
use cortado_protocol::stream::{Cursor, StoredEvent, StreamRequest, StreamResponse};
use cortado_protocol::view::{BatchSet, Snapshot, ViewId, ViewRequest, ViewResponse, ViewStatus};
use cortado_protocol::{Edge, JobId};
use cortado_sdk::{requests, terms};
use cortado_stream::{Cut, StreamPlan};
use cortado_views::recount::LastRows;
use futures_util::{StreamExt, TryStreamExt};

use crate::stream::AT_ONCE;
use crate::{Cluster, Error, stream};

async fn ask(
    cluster: &Cluster,
    job: JobId,
    request: ViewRequest,
) -> Result<(ViewResponse, Bytes), Error> {
    match requests::ask_stream(cluster, job, StreamRequest::View(request)).await? {
        (StreamResponse::View(answer), tail) => Ok((answer, tail)),
        _ => Err(Error::unexpected()),
    }
}

/// The views of a stream.
pub(crate) async fn list(cluster: &Cluster, job: JobId) -> Result<Vec<ViewStatus>, Error> {
    match ask(cluster, job, ViewRequest::List).await?.0 {
        ViewResponse::Views(views) => Ok(views),
        _ => Err(Error::unexpected()),
    }
}

/// The present name of a view, unless it was dropped.
pub(crate) async fn name_now(
    cluster: &Cluster,
    job: JobId,
    view: ViewId,
) -> Result<Option<String>, Error> {
    let current = match ask(cluster, job, ViewRequest::Current(view)).await?.0 {
        ViewResponse::Current(current) => current,
        _ => return Err(Error::unexpected()),
    };
    let mut views = list(cluster, job).await?.into_iter();
    Ok(views.find(|view| Some(view.id) == current).map(|view| view.name))
}

/// The acknowledged batches that may have events of these times.
pub(crate) async fn batches_in(
    cluster: &Cluster,
    job: JobId,
    times: Range<i64>,
) -> Result<BatchSet, Error> {
    let request = ViewRequest::Snapshot { query: terms::random(), views: Vec::new(), times };
    match ask(cluster, job, request).await?.0 {
        ViewResponse::Snapshot(snapshot) => Ok(snapshot.kept),
        _ => Err(Error::unexpected()),
    }
}

/// Gives the events of a publisher's batches their epochs, as they are now. Those of parts have theirs.
pub(crate) async fn epochs(
    cluster: &Cluster,
    job: JobId,
    plan: &StreamPlan,
) -> Result<impl Fn(Edge, &mut [StoredEvent]) + use<>, Error> {
    let mut epochs = Epochs::default();
    if !plan.has_horizon() {
        let (query, views) = (terms::random(), Vec::new());
        let (_, tail) =
            ask(cluster, job, ViewRequest::Snapshot { query, views, times: 0..0 }).await?;
        epochs = cortado_stream::snapshot_with_tail(Snapshot::default(), &tail).1.epochs;
    }
    Ok(move |edge, events: &mut [StoredEvent]| {
        for event in events.iter_mut().filter(|event| event.terms.id_hash.is_none()) {
            if let Some(arrival) = &mut event.terms.arrival {
                arrival.since_ms = epochs.of((edge, event.batch));
            }
        }
    })
}

/// A view as the engine computes it.
pub(crate) async fn open(cluster: &Cluster, job: JobId, view: ViewId) -> Result<View, Error> {
    match ask(cluster, job, ViewRequest::Definition(view)).await? {
        (ViewResponse::Definition, tail) => Ok(View::open(&tail)?),
        _ => Err(Error::unexpected()),
    }
}

/// The last row of each key among the present rows of a view.
pub(crate) async fn last_rows(
    cluster: &Cluster,
    job: JobId,
    name: &str,
) -> Result<LastRows, Error> {
    // A busy view may publish faster than it is read.
    let end = stream::end_of_rows(cluster, job).await?;
    let (mut rows, mut cursor) = (LastRows::default(), Cursor::default());
    loop {
        let answer = stream::rows(cluster, job, name, cursor.clone()).await?;
        answer
            .rows
            .iter()
            .try_for_each(|row| rows.add(row))
            .map_err(|error| Error::incomplete(error.to_string()))?;
        if std::mem::replace(&mut cursor, answer.cursor) == cursor || cursor.reaches(&end) {
            return Ok(rows);
        }
    }
}

/// The cuts of rows, by their hashes.
pub(crate) async fn cuts(
    cluster: &Cluster,
    job: JobId,
    rows: impl Iterator<Item = &LastRows>,
) -> Result<HashMap<String, Cut>, Error> {
    let wanted: HashMap<_, _> = rows.flat_map(LastRows::cuts).collect();
    let cuts = wanted.into_iter().map(async |(hash, batch)| {
        let cut = stream::cut(cluster, job, batch).await?;
        if cut.hash_text() != hash {
            return Err(Error::incomplete(format!(
                "rows name the cut {hash}, and were published with {}",
                cut.hash_text()
            )));
        }
        Ok((hash.to_owned(), cut))
    });
    futures_util::stream::iter(cuts).buffer_unordered(AT_ONCE).try_collect().await
}
