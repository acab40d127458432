//! Lists and describes a cluster's stored tables.

use std::collections::HashMap;

use cortado_engine::sql::StoredTable;
use cortado_protocol::catalog::{CatalogRequest, ListedTable};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::{JobId, Rules};
use futures_util::{StreamExt, TryStreamExt, stream};

use super::compat;
use crate::Error;
use crate::job::loaded;
use crate::requests::{self, Requests};

/// Requests under way at the same time.
const AT_ONCE: usize = 8;

/// The tables that this client may see, at one moment.
pub(super) struct Listed {
    /// The version of the catalog; `None` before it has begun.
    pub(super) version: Option<u64>,
    pub(super) tables: Vec<ListedTable>,
}

impl Listed {
    pub(super) async fn now(cluster: &dyn Requests, rules: Rules) -> Result<Self, Error> {
        if rules >= Rules::V3
            && let Some(listed) = Self::of_catalog(cluster).await?
        {
            return Ok(listed);
        }
        match compat::list(cluster).await {
            // The catalog may just have begun.
            Err(error @ (Error::BadInput(_) | Error::Conflict(_))) => {
                Self::of_catalog(cluster).await?.ok_or(error)
            }
            tables => Ok(Self { version: None, tables: tables? }),
        }
    }

    async fn of_catalog(cluster: &dyn Requests) -> Result<Option<Self>, Error> {
        match cluster.ask(ClientRequest::Catalog(CatalogRequest::Tables)).await?.0 {
            ClientResponse::Tables(all) => {
                Ok(all.map(|all| Self { version: Some(all.version), tables: all.tables }))
            }
            _ => Err(Error::unexpected()),
        }
    }
}

/// What loads say about themselves. That never changes, so each is asked once.
#[derive(Default)]
pub(super) struct Descriptions(HashMap<JobId, StoredTable>);

impl Descriptions {
    /// A table with all its loads; `None` if it has none yet.
    pub(super) async fn of(
        &mut self,
        cluster: &dyn Requests,
        state: &ListedTable,
    ) -> Result<Option<StoredTable>, Error> {
        let unknown = state.loads.iter().filter(|load| !self.0.contains_key(load));
        let asked = stream::iter(unknown.copied().collect::<Vec<_>>()).map(|load| async move {
            Ok::<_, Error>((load, loaded(&requests::chunk(cluster, load, 0).await?)?.table))
        });
        let described: Vec<_> = asked.buffer_unordered(AT_ONCE).try_collect().await?;
        self.0.extend(described);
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
