//! Tells `VACUUM` which snapshots hold what was deleted.

use std::collections::BTreeMap;

use cortado_engine::sql::{Query, ROW_COLUMN, StoredTable, quoted};
use cortado_protocol::JobId;
use cortado_protocol::catalog::Keys;
use cortado_protocol::rights::Role;
use cortado_sdk::Error;

use super::streams::removals_of;
use crate::transaction::stored_snapshot::{Member, Snapshot};
use crate::{Kind, Run, Transaction};

/// Warns of the snapshots with deleted rows of a table or a stream, or of anything.
pub(crate) async fn warn_of_snapshots(run: &mut Run<'_>, name: Option<&str>) -> Result<(), Error> {
    let Some(port) = run.txn.port() else { return Ok(()) };
    if matches!(port.caller().role, Role::Client | Role::Member) {
        run.cx
            .note("an admin's snapshots keep deleted rows, and only an admin's VACUUM names them");
    }
    let named = match name {
        Some(name) => Some(id_of(run.txn, name).await?),
        None => None,
    };
    let (access, mut removals) = (run.txn.access().await?, BTreeMap::new());
    for listed in
        run.txn.snapshots().await?.into_iter().filter(|listed| access.keeps(listed.target()))
    {
        let (snapshot, mut names) = (run.txn.open_snapshot(&listed).await?, Vec::new());
        for member in snapshot.members.iter().filter(|member| !member.parts.is_empty()) {
            let now = successor_of(run.txn, member).await?;
            // A restore changes ids, so a member without a successor may have got any name.
            if now.is_some() && named.is_some_and(|named| named != now) {
                continue;
            }
            let holds = match (member.kind, now) {
                (_, None) => true,
                (Kind::Table, Some(table)) => {
                    has_deleted_rows(&mut run.aside(), &snapshot, member, table).await?
                }
                (_, Some(job)) => {
                    let stream = run.txn.streams().await?.1.stream(&job.to_string());
                    if let Some(stream) = stream.filter(|_| !removals.contains_key(&job)) {
                        removals.insert(job, removals_of(run.txn, &stream).await?);
                    }
                    job != member.id || removals.get(&job) != Some(&member.removals)
                }
            };
            names.extend(holds.then_some(&*member.name));
        }
        if !names.is_empty() {
            let snapshot = if listed.owner == port.caller().name {
                listed.name.clone()
            } else {
                quoted(&listed.full_name())
            };
            run.cx.warn(&format!("the snapshot '{}' may hold deleted rows of {}; DROP SNAPSHOT {snapshot} frees them", listed.name, names.join(", ")));
        }
    }
    Ok(())
}

/// The id of the table with a name, or of the stream that has it or a view with it.
async fn id_of(txn: &mut Transaction, name: &str) -> Result<Option<JobId>, Error> {
    let table = txn.resolve_table(name).await?;
    let (_, directory) = txn.streams().await?;
    let stream = directory.stream(name).or_else(|| Some(directory.view(name)?.stream));
    Ok(table.map(|table| table.id).or(stream.map(|stream| stream.job())))
}

/// The table or the stream of a member, or else that which has its name now.
async fn successor_of(txn: &mut Transaction, member: &Member) -> Result<Option<JobId>, Error> {
    let exists = txn.catalog().await?.object(member.id).is_some()
        || txn.streams().await?.1.stream(&member.id.to_string()).is_some();
    if exists { Ok(Some(member.id)) } else { id_of(txn, member.full_name()).await }
}

/// Whether the parts of a member may have a row or a column that a table lacks. An update gives a row another id.
async fn has_deleted_rows(
    run: &mut Run<'_>,
    snapshot: &Snapshot,
    member: &Member,
    table: JobId,
) -> Result<bool, Error> {
    if table != member.id {
        return Ok(true);
    }
    let then = snapshot.table(member, &member.name, false).stored();
    let now = run.txn.table(table, &Keys::NONE).await?.stored();
    if !then.masks.is_empty()
        || now.columns.iter().take(then.columns.len()).any(|column| column.is_dropped())
    {
        return Ok(true);
    }
    let sources = [("kept", then), ("present", now)]
        .map(|(name, table)| (name.to_owned(), StoredTable { shows_ids: true, ..table }))
        .into();
    let query = format!(
        "SELECT 1 AS found FROM kept ANTI JOIN present ON kept.{0} = present.{0} LIMIT 1",
        quoted(ROW_COLUMN)
    );
    Ok(run.reading(&sources).rows_aside(Query::generated(query)).await?.count > 0)
}
