//! Tables, streams and views in a cluster whose catalog has not begun, because a node speaks only protocol 23.

use cortado_protocol::JobId;
use cortado_protocol::catalog::{Name, NameId, NameState, Object};
use cortado_protocol::client::ClientRequest;
use cortado_protocol::job::{JobState, ListedJob};
use cortado_protocol::table::{self, LoadId};
use futures_util::{StreamExt, TryStreamExt, stream};

use crate::listener::{Event, Listener};
use crate::requests::{self, Requests};
use crate::views::requests as views;
use crate::{Error, streams, terms};

/// Requests under way at the same time.
const AT_ONCE: usize = 8;

pub(super) async fn list(cluster: &dyn Requests) -> Result<Vec<Object>, Error> {
    let loads =
        requests::list(cluster, |after| ClientRequest::Loads { table: None, after }).await?;
    Ok(table::states(&loads.jobs).into_iter().map(Object::from).collect())
}

/// Asks the members for the streams, and each stream for its views.
pub(super) async fn names(cluster: &dyn Requests) -> Result<Vec<Name>, Error> {
    let asked = stream::iter(streams::list(cluster).await?).map(
        |ListedJob { job, owner, plan, state, .. }| async move {
            let state = match state {
                JobState::Running => NameState::Live,
                JobState::Done => NameState::Ended,
                _ => NameState::Cancelled,
            };
            let mut names =
                vec![Name { id: NameId::of(job), full: plan, owner, state, version: 0 }];
            for view in views::list(cluster, job).await? {
                names.push(names[0].of_view(view.id, &view.name, NameState::Live));
            }
            Ok(names)
        },
    );
    asked.buffered(AT_ONCE).try_concat().await
}

/// The ids that a new table tries in turn. Those of dropped tables are not found.
pub(super) fn heads(name: &str) -> impl Iterator<Item = JobId> {
    (0..=u16::MAX).map(|generation| LoadId::new(name, generation, 0).job())
}

/// The id of another load of a table.
pub(super) fn insert_id(head: JobId) -> JobId {
    // The last 32 bits of a new id are random.
    let number = (terms::new_job_id().0 as u32).max(1);
    LoadId::of(head).map_or(head, |head| LoadId { number, ..head }.job())
}

/// Deletes the head of a table, and then its other loads.
pub(crate) async fn drop_table(
    cluster: &dyn Requests,
    table: &Object,
    listener: &dyn Listener,
) -> Result<(), Error> {
    requests::delete(cluster, table.id, table.exists).await?;
    let content = table.content.clone().unwrap_or_default();
    let done = content.loads.iter().skip(1).map(|load| (*load, true));
    let loads = Vec::from_iter(done.chain(content.other_loads.iter().map(|load| (*load, false))));
    let deleted =
        stream::iter(loads).map(|(load, has_ended)| requests::delete(cluster, load, has_ended));
    if let Err(error) = deleted.buffer_unordered(AT_ONCE).try_collect::<()>().await {
        listener
            .tell(Event::Warning(&format!("some space of the table is freed only later: {error}")));
    }
    Ok(())
}
