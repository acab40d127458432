//! Finds and removes the rows that a job has inserted.

use cortado_engine::sql::{Change, LOAD_COLUMN, Query, StoredTable, quoted};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Keys, Object, ObjectKind};
use cortado_protocol::client::ClientRequest;
use cortado_protocol::rights::Right;
use cortado_sdk::{Error, requests};

use super::integrity::{check_suspects, follow_changes};
use super::replacing::{replace_rows, store_table};
use crate::statements::dependents::drop_readers;
use crate::statements::plain_views::check_views;
use crate::tables::Table;
use crate::transaction::attempts::Attempts;
use crate::work::work_of;
use crate::{Run, Transaction};

/// What goes with a load.
#[derive(Clone, Copy)]
enum Removal {
    /// The table that it has created.
    Table,
    Rows,
}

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

/// Deletes a job that has ended. If it has inserted rows, these go, too; if it has created a table, that goes.
pub(crate) async fn delete_job(run: &mut Run<'_>, job: JobId) -> Result<(), Error> {
    let port = run.txn.remote()?.port.clone();
    port.caller().may(Right::Change)?;
    let request = if job.is_writer() { ClientRequest::Discard } else { ClientRequest::Delete };
    if job.writes_table() && remove_load(run, job, Removal::Table).await? {
        return match port.ask(request(job)).await {
            Ok(_) | Err(Error::NotFound(_)) => Ok(()),
            Err(error) => Err(error),
        };
    }
    if !job.writes_table() {
        check_unread(run, job).await?;
    }
    let deleted = port.ask(request(job)).await.map(drop);
    let may_have_rows = job.writes_table()
        && matches!(
            deleted,
            Ok(()) | Err(Error::NotFound(_) | Error::Conflict(_) | Error::BadInput(_))
        );
    if !may_have_rows {
        return deleted;
    }
    run.txn.end();
    if remove_load(run, job, Removal::Rows).await? { Ok(()) } else { deleted }
}

/// Refuses to delete a stream that a plain view reads. Without a catalog that answers, that view fails afterwards.
async fn check_unread(run: &mut Run<'_>, job: JobId) -> Result<(), Error> {
    match requests::spec(&*run.txn.remote()?.port, job).await {
        Ok(spec) if spec.tables.is_empty() => {}
        Err(error @ Error::Unreachable(_)) => return Err(error),
        _ => return Ok(()),
    }
    let checked = drop_readers(run, &[job], None, false).await;
    run.txn.end();
    if matches!(checked, Err(Error::Unreachable(_))) { Ok(()) } else { checked }
}

/// Runs a step in a transaction of its own. Returns whether it has found anything of a load.
async fn remove_load(run: &mut Run<'_>, load: JobId, step: Removal) -> Result<bool, Error> {
    let mut attempts = Attempts::new(true);
    loop {
        let found = match step {
            Removal::Table => remove_table(&mut run.aside(), load).await,
            Removal::Rows => remove_rows(&mut run.aside(), load).await,
        };
        if !attempts.again(run.txn, found.as_ref().err()).await? {
            return found;
        }
    }
}

async fn remove_table(run: &mut Run<'_>, load: JobId) -> Result<bool, Error> {
    let transaction = run.txn.catalog().await?;
    let Some(name) = transaction.object(load).filter(|object| object.exists).map(Object::full_name)
    else {
        return Ok(false);
    };
    transaction.remove(load);
    check_views(run, vec![name], false).await?;
    run.txn.commit().await.map(|_| true)
}

async fn remove_rows(run: &mut Run<'_>, load: JobId) -> Result<bool, Error> {
    let delete =
        Change { alias: "t".to_owned(), condition: Some(is_of(load)), ..Change::default() };
    for (_, id) in run.txn.all(ObjectKind::Table).await? {
        let Some(some) = parts_since(run.txn, id, load).await? else { continue };
        let mut table = run.txn.table(id, &Keys::NONE).await?;
        let replaced = replace_rows(run, &mut table, some.change(&delete)?, &[]).await?;
        if replaced.written.mask.rows > 0 {
            table.content.counters.loads = table.content.counters.loads.saturating_sub(1);
            run.txn.catalog().await?.read(id, &Keys::All);
            store_table(run, &mut table, &Keys::All).await?;
            follow_changes(run, id, replaced.delta.into_iter().collect()).await?;
            check_suspects(run, false).await?;
            return run.txn.commit().await.map(|_| true);
        }
    }
    Ok(false)
}

/// The condition for the rows of a load.
fn is_of(load: JobId) -> String {
    format!("{} = '{load}'", quoted(LOAD_COLUMN))
}
