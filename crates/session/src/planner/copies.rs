//! Compares the copies that a view has of its joined tables with these tables.

use std::sync::Arc;

use cortado_engine::sql::StoredTable;
use cortado_engine::view::Freshness;
use cortado_protocol::catalog::{Keys, ObjectKind};
use cortado_protocol::view::{FailedEvents, ViewRequest, ViewResponse};
use cortado_rights::Principal;
use cortado_sdk::Error;

use crate::Transaction;
use crate::views::named::OpenView;
use crate::views::requests;

/// The events without a partner in a view whose joined table has changed.
pub(crate) struct Unmatched {
    pub(crate) table: String,
    pub(crate) events: Vec<FailedEvents>,
}

/// Those of a view; `None` while its copies have the rows of their tables.
pub(crate) async fn unmatched(
    txn: &mut Transaction,
    open: &OpenView,
) -> Result<Option<Unmatched>, Error> {
    for table in open.view.joined_tables() {
        let present = joined_table(txn, &table, open).await?;
        if present.is_some_and(|present| open.view.freshness(&table, &present) == Freshness::Stale)
        {
            return Ok(Some(Unmatched { table, events: unmatched_events(txn, open).await? }));
        }
    }
    Ok(None)
}

/// Those that an acknowledgement accepts: none while each joined table has the rows of its copy.
pub(crate) async fn to_acknowledge(
    txn: &mut Transaction,
    open: &OpenView,
) -> Result<Vec<FailedEvents>, Error> {
    for name in open.view.joined_tables() {
        let table = joined_table(txn, &name, open).await?;
        if table.is_none_or(|table| open.view.freshness(&name, &table) != Freshness::Fresh) {
            return unmatched_events(txn, open).await;
        }
    }
    Ok(Vec::new())
}

async fn unmatched_events(
    txn: &mut Transaction,
    open: &OpenView,
) -> Result<Vec<FailedEvents>, Error> {
    let port = Arc::clone(&txn.remote()?.port);
    match requests::ask(&*port, open.named.stream.job(), ViewRequest::Unmatched(open.named.id))
        .await?
    {
        Some((ViewResponse::Unmatched(events), _)) => Ok(events),
        Some(_) => Err(Error::unexpected()),
        None => Err(Error::stale()),
    }
}

/// The table that has the name of a joined one now, if it can be read. The view does not need it.
pub(crate) async fn joined_table(
    txn: &mut Transaction,
    name: &str,
    view: &OpenView,
) -> Result<Option<StoredTable>, Error> {
    match table_of_keeper(txn, name, view).await {
        Err(Error::Incomplete(_) | Error::Conflict(_)) => Ok(None),
        table => table,
    }
}

/// A caller that reads a view by a grant need not see the tables that it joins.
async fn table_of_keeper(
    txn: &mut Transaction,
    name: &str,
    view: &OpenView,
) -> Result<Option<StoredTable>, Error> {
    let (access, view) = (txn.access().await?, view.named.target());
    let outer = match access.keeps(view) {
        true => None,
        false => Some(txn.act_as(Principal::definer(view.keeper, false)).await?),
    };
    let found = txn.named(name).await;
    outer.into_iter().for_each(|outer| txn.act_as_before(outer));
    match found?.filter(|object| object.exists && object.kind == ObjectKind::Table) {
        Some(object) => Ok(Some(txn.table(object.id, &Keys::NONE).await?.stored())),
        None => Ok(None),
    }
}
