//! Lists, describes and deletes the loads of a cluster's stored tables.

use std::collections::HashMap;
use std::sync::Arc;

use cortado_engine::sql::StoredTable;
use cortado_protocol::JobId;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::job::ListedJob;
use cortado_protocol::limits::JOBS_PER_ANSWER;
use cortado_protocol::table::{self, TableState};
use futures_util::{StreamExt, TryStreamExt, stream};

use crate::Error;
use crate::job::stored_table;
use crate::port::Port;

/// Requests under way at the same time.
const AT_ONCE: usize = 8;

/// The state of every name that this client may see, at one moment.
pub(super) async fn list(port: &Arc<dyn Port>) -> Result<Vec<TableState>, Error> {
    let mut loads: Vec<ListedJob> = Vec::new();
    loop {
        let (before, after) = (loads.len(), loads.last().map(|load| load.job));
        match port.ask(ClientRequest::Loads { table: None, after }).await? {
            // Only larger ids are accepted, so the loop ends whatever the node answers.
            (ClientResponse::JobStates(page), _) => {
                loads.extend(page.into_iter().filter(|load| Some(load.job) > after));
            }
            _ => return Err(Error::unexpected()),
        }
        if loads.len() - before < JOBS_PER_ANSWER {
            return Ok(table::states(&loads));
        }
    }
}

/// What loads say about themselves. That never changes, so each is asked once.
#[derive(Default)]
pub(super) struct Descriptions(HashMap<JobId, StoredTable>);

impl Descriptions {
    /// A table with all its loads; `None` if it was dropped since it was listed.
    pub(super) async fn of(
        &mut self,
        port: &Arc<dyn Port>,
        state: &TableState,
    ) -> Result<Option<StoredTable>, Error> {
        let unknown = state.loads.iter().filter(|load| !self.0.contains_key(load));
        let asked = stream::iter(unknown.copied().collect::<Vec<_>>()).map(|load| async move {
            Ok::<_, Error>((load, stored_table(&port.chunk(load, 0).await?)?))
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

/// Deletes a load, and cancels it first unless it `has_ended`. A load that is gone already is no error.
pub(super) async fn delete(
    port: &Arc<dyn Port>,
    load: JobId,
    has_ended: bool,
) -> Result<(), Error> {
    let deleted = async {
        if !has_ended {
            port.status_after(ClientRequest::Cancel(load)).await?;
        }
        match port.ask(ClientRequest::Delete(load)).await? {
            (ClientResponse::Accepted, _) => Ok(()),
            _ => Err(Error::unexpected()),
        }
    };
    match deleted.await {
        Err(Error::NotFound(_)) => Ok(()),
        other => other,
    }
}

/// Deletes the loads of a table whose head is deleted.
pub(super) async fn delete_rest(port: &Arc<dyn Port>, state: &TableState) -> Result<(), Error> {
    let done = state.loads.iter().skip(1).map(|load| (*load, true));
    let loads: Vec<_> = done.chain(state.others.iter().map(|load| (*load, false))).collect();
    let deleted = stream::iter(loads).map(|(load, has_ended)| delete(port, load, has_ended));
    deleted.buffer_unordered(AT_ONCE).try_collect().await
}
