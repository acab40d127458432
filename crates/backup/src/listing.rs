//! Lists what a cluster has now: its objects at one version of the catalog, and each stream at the cut that it had then.

use std::collections::BTreeSet;

use cortado_protocol::backup::Image;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::job::JobSpec;
use cortado_protocol::stream::{Cursor, StreamRequest, StreamResponse, StreamStatus};
use cortado_protocol::view::ViewRequest;
use cortado_protocol::{Edge, JobId, frame};
use cortado_sdk::{Error, Requests, requests, streams, terms};
use cortado_session::Session;
use cortado_session::tables::{belongings_of, needs_of, table_of_companion};
use cortado_stream::{Cut, DEAD_PROCESSING};

use crate::index::{File, Index, Stream};
use crate::selection::{Item, Selection};

/// How often a round lists the cluster while its tables change.
const LISTINGS: usize = 8;

/// The index of a backup whose files are not written yet. Those of streams come first, because a compaction may end them.
pub(crate) async fn list(
    cluster: &dyn Requests,
    session: &mut Session,
    selection: &Selection,
) -> Result<Index, Error> {
    for _ in 0..LISTINGS {
        let index = list_once(cluster, session, selection).await;
        let has_moment = session.has_stood_still().await;
        let index = index?;
        if has_moment? || index.streams.is_empty() {
            return Ok(index);
        }
    }
    Err(Error::stale())
}

async fn list_once(
    cluster: &dyn Requests,
    session: &mut Session,
    selection: &Selection,
) -> Result<Index, Error> {
    let mut index = Index {
        created_ms: terms::now_ms(),
        is_partial: selection.is_partial(),
        has_keys: true,
        ..Index::default()
    };
    let (objects, names) = session.pin().await?;
    let items =
        objects.iter().map(Item::of_object).chain(Item::of_names(&names).map(|(item, _)| item));
    selection.check("the cluster", &Vec::from_iter(items.filter(|item| !item.is_hidden())))?;
    for object in
        objects.iter().filter(|object| object.exists && table_of_companion(object).is_none())
    {
        if selection.has(&Item::of_object(object)) {
            index.objects.push(session.export(object).await?);
        }
    }
    let mut belongings = BTreeSet::from_iter(index.objects.iter().flat_map(belongings_of));
    index.objects.iter().for_each(|object| _ = belongings.remove(&object.id));
    for object in objects.iter().filter(|object| belongings.contains(&object.id)) {
        index.objects.push(session.export(object).await?);
    }
    let mut needed = BTreeSet::from_iter(index.objects.iter().flat_map(needs_of));
    index.objects.iter().for_each(|object| _ = needed.remove(&object.id));
    for object in objects.iter().filter(|object| needed.contains(&object.id)) {
        let mut object = session.export(object).await?;
        object.content.iter_mut().for_each(|content| content.parts.clear());
        index.needed.push(object);
    }
    for (item, name) in Item::of_names(&names).filter(|(item, _)| selection.has(item)) {
        let described = match session.await_commits(item.id).await {
            Ok(()) => describe(cluster, item, name).await,
            Err(error) => Err(error),
        };
        let (stream, image) = match described {
            // It may just have been dropped.
            Err(Error::NotFound(_) | Error::Ended(_)) if session.pin().await?.1 != names => {
                return Err(Error::stale());
            }
            Err(Error::Unreachable(why)) => {
                return Err(Error::Unreachable(why.reworded(|why| format!(
                    "the stream '{name}' can't be read; --except {name} backs up the rest: {why}"
                ))));
            }
            described => described?,
        };
        let file = |extent| File { job: stream.spec.job, extent, bytes: 0 };
        index.files.extend(image.extents.into_iter().map(file));
        index.streams.push(stream);
    }
    index.files.sort_by_key(|file| file.extent.edge.is_part());
    index.files.extend(index.parts().into_values().flat_map(File::of_part));
    Ok(index)
}

async fn describe(
    cluster: &dyn Requests,
    Item { id: job, views, .. }: Item,
    name: &str,
) -> Result<(Stream, Image), Error> {
    let (spec, rules) = requests::spec_and_rules(cluster, job).await?;
    let (status, mut acknowledged) = (streams::status(cluster, job).await?, Cut::default());
    if !status.ended && status.schema_set.is_some() {
        let barrier =
            ViewRequest::Snapshot { query: terms::random(), views: Vec::new(), times: 0..0 };
        let (_, tail) =
            cluster.ask(ClientRequest::Stream(job, StreamRequest::View(barrier))).await?;
        acknowledged = frame::first_of_postcard(&tail).map_err(|_| Error::unexpected())?;
    }
    let (_, tail) = cluster.ask(ClientRequest::Stream(job, StreamRequest::Image)).await?;
    let image: Image = frame::from_postcard(&tail).map_err(|_| Error::unexpected())?;
    let cut: Cut = frame::from_postcard(&image.cut).map_err(|_| Error::unexpected())?;
    // Another coordinator may have answered, which is behind.
    let has_summary = image.extents.iter().any(|extent| extent.edge == Edge::RESULT);
    if !cut.contains(&acknowledged)
        || has_summary != status.ended
        || status.ended && !reaches_end(cluster, job, (&image, &cut), &status).await?
    {
        return Err(Error::stale());
    }
    let spec = JobSpec { plan_name: name.to_owned(), ..spec };
    let heritage = image.heritage.clone();
    Ok((Stream { spec, rules, views, batches: cut.batches(), heritage }, image))
}

/// Whether the image of a stream that has ended has all its batches, and all its outputs.
async fn reaches_end(
    cluster: &dyn Requests,
    job: JobId,
    (image, cut): (&Image, &Cut),
    status: &StreamStatus,
) -> Result<bool, Error> {
    let mut after = Cursor::default();
    let floors = image.heritage.floors.iter().flat_map(|past| past.floors.iter().copied());
    let ends = floors.chain(image.extents.iter().map(|extent| (extent.edge, extent.numbers.end())));
    ends.filter(|(edge, _)| edge.is_output()).for_each(|(edge, end)| after.advance(edge, end, 0));
    let rows = StreamRequest::Rows { output: DEAD_PROCESSING.to_owned(), after: after.clone() };
    let (answer, _) = cluster.ask(ClientRequest::Stream(job, rows)).await?;
    Ok(
        matches!(answer, ClientResponse::Stream(StreamResponse::Rows { ended: true, cursor, .. }) if after.reaches(&cursor))
            && status
                .publishers
                .iter()
                .all(|sender| cut.of(sender.publisher.edge()) >= sender.prefix),
    )
}
