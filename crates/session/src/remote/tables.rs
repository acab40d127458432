//! Lists, describes and deletes the loads of a cluster's stored tables.

use std::collections::HashMap;

use cortado_engine::sql::StoredTable;
use cortado_protocol::JobId;
use cortado_protocol::client::ClientRequest;
use cortado_protocol::table::{self, TableState};
use futures_util::{StreamExt, TryStreamExt, stream};

use crate::Error;
use crate::job::loaded;
use crate::requests::{self, Requests};

/// Requests under way at the same time.
const AT_ONCE: usize = 8;

/// The state of every name that this client may see, at one moment.
pub(super) async fn list(cluster: &dyn Requests) -> Result<Vec<TableState>, Error> {
    let loads =
        requests::list(cluster, |after| ClientRequest::Loads { table: None, after }).await?.jobs;
    Ok(table::states(&loads))
}

/// What loads say about themselves. That never changes, so each is asked once.
#[derive(Default)]
pub(super) struct Descriptions(HashMap<JobId, StoredTable>);

impl Descriptions {
    /// A table with all its loads; `None` if it was dropped since it was listed.
    pub(super) async fn of(
        &mut self,
        cluster: &dyn Requests,
        state: &TableState,
    ) -> Result<Option<StoredTable>, Error> {
        let unknown = state.loads.iter().filter(|load| !self.0.contains_key(load));
        let asked = stream::iter(unknown.copied().collect::<Vec<_>>()).map(|load| async move {
            Ok::<_, Error>((load, loaded(&requests::chunk(cluster, load, 0).await?)?.table))
        });
        match asked.buffer_unordered(AT_ONCE).try_collect::<Vec<_>>().await {
            Err(Error::NotFound(_)) => return Ok(None),
            described => self.0.extend(described?),
        }
        let mut loads = state.loads.iter().filter_map(|load| self.0.get(load)).cloned();
        let Some(mut table) = loads.next() else { return Ok(None) };
        match loads.all(|load| table.append(load)) {
            true => Ok(Some(table)),
            false => Err(Error::Incomplete(format!(
                "the loads of the table '{}' have different columns: drop it, and create it again",
                state.name
            ))),
        }
    }
}

/// Deletes the loads of a table whose head is deleted.
pub(super) async fn delete_rest(cluster: &dyn Requests, state: &TableState) -> Result<(), Error> {
    let done = state.loads.iter().skip(1).map(|load| (*load, true));
    let loads: Vec<_> = done.chain(state.others.iter().map(|load| (*load, false))).collect();
    let deleted =
        stream::iter(loads).map(|(load, has_ended)| requests::delete(cluster, load, has_ended));
    deleted.buffer_unordered(AT_ONCE).try_collect().await
}
