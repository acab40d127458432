//! Finds the rows that a job has inserted, so that it is not deleted in the belief that they go with it.

use cortado_engine::sql::{LOAD_COLUMN, Query, StoredTable, quoted, rows_stay};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Keys, ObjectKind};
use cortado_protocol::client::ClientRequest;
use cortado_protocol::rights::Right;
use cortado_sdk::{Error, Reply, Requests};

use crate::context::work::work_of;
use crate::tables::Table;
use crate::transaction::attempts::Attempts;
use crate::{Run, Transaction};

/// The table that a job has created, or that has rows which the job has inserted.
pub(crate) async fn table_of_job(run: &mut Run<'_>, job: JobId) -> Result<Option<String>, Error> {
    let mut attempts = Attempts::new(false);
    loop {
        let found = find_table(&mut run.aside(), job).await;
        if !attempts.again(run.txn, found.as_ref().err()).await? {
            return found;
        }
    }
}

async fn find_table(run: &mut Run<'_>, load: JobId) -> Result<Option<String>, Error> {
    if let Some(created) = run.txn.catalog().await?.object(load).filter(|object| object.exists) {
        return Ok(Some(created.name.clone()));
    }
    let query = Query::generated(format!("SELECT 1 FROM t WHERE {} LIMIT 1", is_of(load)));
    for (name, id) in run.txn.all(ObjectKind::Table).await? {
        let Some(some) = parts_since(run.txn, id, load).await? else { continue };
        let sources = [("t".to_owned(), StoredTable { shows_ids: true, ..some.stored() })].into();
        if run.reading(&sources).query(work_of(&query)).await?.count > 0 {
            return Ok(Some(name));
        }
    }
    Ok(None)
}

/// A table with only the parts that may have rows of a load. No part has rows that are newer than itself.
async fn parts_since(
    txn: &mut Transaction,
    id: JobId,
    load: JobId,
) -> Result<Option<Table>, Error> {
    let may_have =
        |part: JobId| part == load || part.is_written() && part.version() >= load.version();
    let content = txn.object(id, &Keys::NONE).await?.content.unwrap_or_default();
    if !content.parts.iter().any(|part| may_have(part.id)) {
        return Ok(None);
    }
    let mut table = txn.table(id, &Keys::NONE).await?;
    table.content.parts.retain(|part| may_have(part.id));
    Ok(Some(table))
}

/// Deletes a job that has ended, unless a table has its rows. Coordinators refuse loads and streams themselves.
pub(crate) async fn delete_job(
    port: &dyn Requests,
    job: JobId,
    table: Reply<'_, Option<String>>,
) -> Result<(), Error> {
    port.caller().may(Right::Change)?;
    if job.is_writer()
        && let Some(name) = table.await?
    {
        return Err(Error::conflict(rows_stay(job, &name)));
    }
    port.ask(ClientRequest::Delete(job)).await.map(drop)
}

/// The condition for the rows of a load.
fn is_of(load: JobId) -> String {
    format!("{} = '{load}'", quoted(LOAD_COLUMN))
}
