//! Compaction. Each merge is a transaction of its own. It keeps the ids of rows, so it conflicts with no statement that
//! changes rows.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_protocol::JobId;
use cortado_protocol::catalog::{Keys, ObjectKind};
use cortado_protocol::part::Part;
use cortado_sdk::Error;

use crate::idempotency::kept_of;
use crate::tables::{Table, compaction};
use crate::transaction::attempts::Attempts;
use crate::{Run, Transaction};

/// How long a writer waits for the merge of another one.
const MERGE_TIME: Duration = Duration::from_secs(1);

/// What a merge takes.
#[derive(Clone, Copy)]
enum Goal<'g> {
    Tier,
    Crowd,
    /// All masks, and parts that none of these merges has made.
    Purge(&'g [JobId]),
}

/// The tables that need a compaction. `settled` keeps the versions at which the others were looked at.
pub(crate) async fn due_tables(
    txn: &mut Transaction,
    settled: &mut BTreeMap<JobId, u64>,
) -> Result<Vec<JobId>, Error> {
    txn.end();
    let tables = txn.catalog().await?.objects().filter(|object| object.kind == ObjectKind::Table);
    let all = BTreeMap::from_iter(tables.map(|table| (table.id, table.changed)));
    let (before, mut due) = (std::mem::take(settled), Vec::new());
    for (id, changed) in all {
        let is_settled = before.get(&id) == Some(&changed)
            || txn
                .object(id, &Keys::NONE)
                .await
                .is_ok_and(|object| !object.content.iter().any(compaction::is_due));
        match is_settled {
            true => drop(settled.insert(id, changed)),
            false => due.push(id),
        }
    }
    txn.end();
    Ok(due)
}

/// Merges some parts of a table, or all of them if many rows are deleted.
pub(crate) async fn compact(run: &mut Run<'_>, table: JobId) -> Result<(), Error> {
    let listed = run.txn.object(table, &Keys::NONE).await.ok().and_then(|object| object.content);
    match listed.is_some_and(|content| compaction::is_sparse(&content.parts)) {
        true => purge(run, table).await,
        false => merge_for(run, table, Goal::Tier).await.map(drop),
    }
}

/// Merges the small parts of tables whose compaction is behind. That slows their writers down.
pub(crate) async fn compact_crowded(run: &mut Run<'_>, tables: Vec<JobId>) {
    for table in tables {
        let merge = run.txn.shared().turn_of(table);
        let Ok(_turn) = merge.try_lock() else {
            // Only one of them could commit.
            drop(tokio::time::timeout(MERGE_TIME, merge.lock()).await);
            continue;
        };
        if let Err(error) = merge_for(run, table, Goal::Crowd).await {
            run.cx.warn(&format!(
                "the change is stored, but a compaction after it has failed: {error}"
            ));
        }
    }
}

/// Writes all rows of a table again.
pub(crate) async fn purge(run: &mut Run<'_>, table: JobId) -> Result<(), Error> {
    let mut made = Vec::new();
    while let Some(part) = merge_for(run, table, Goal::Purge(&made)).await? {
        made.push(part);
    }
    Ok(())
}

/// Returns the new part, if older ones are left.
async fn merge_for(
    run: &mut Run<'_>,
    table: JobId,
    goal: Goal<'_>,
) -> Result<Option<JobId>, Error> {
    let mut attempts = Attempts::new(true);
    loop {
        let made = try_merge(run, table, goal).await;
        if !attempts.again(run.txn, made.as_ref().err()).await? {
            return made;
        }
    }
}

async fn try_merge(run: &mut Run<'_>, id: JobId, goal: Goal<'_>) -> Result<Option<JobId>, Error> {
    if run.txn.catalog().await?.object(id).is_none() {
        return Ok(None);
    }
    // The rows of loads need their ids for good, before a merged part stores these.
    let content = run.txn.object(id, &Keys::NONE).await?.content;
    if content.is_some_and(|content| !content.loads.is_empty()) {
        let table = run.txn.table(id, &Keys::NONE).await?;
        run.txn.catalog().await?.write(&table, &Keys::All);
        run.txn.commit().await?;
        run.txn.end();
    }
    let listed = run.txn.object(id, &Keys::NONE).await?.content.unwrap_or_default().parts;
    let parts = match goal {
        Goal::Tier => compaction::tier(&listed),
        Goal::Crowd => compaction::crowd(&listed),
        Goal::Purge(made) => compaction::purge(&listed, |part| !made.contains(&part.id)),
    };
    if parts.is_empty() {
        return Ok(None);
    }
    let mut table = run.txn.table(id, &Keys::NONE).await?;
    let part = merge_parts(run, &mut table, &parts).await?;
    let edit = run.txn.catalog().await?.write(&table, &Keys::NONE);
    edit.frees_loads = matches!(goal, Goal::Purge(_));
    run.txn.commit().await?;
    let is_left = |part: &Part| matches!(goal, Goal::Purge(made) if !made.contains(&part.id) && !parts.contains(part));
    Ok(listed.iter().any(is_left).then_some(part))
}

/// Leaves one new part and one new mask in each table that so many transactions have changed. A mask of one may name the rows of
/// another, whose ids the commit moves.
pub(crate) async fn squash_parts(run: &mut Run<'_>, transactions: usize) -> Result<(), Error> {
    for id in Vec::from_iter(run.txn.catalog().await?.changed().map(|table| table.id)) {
        let mut table = run.txn.table(id, &Keys::NONE).await?;
        let own = run.txn.catalog().await?.own_parts(&table);
        if own.len() <= if transactions > 1 { 1 } else { 2 } {
            continue;
        }
        let (step, fingerprint) = (table.squash(&own), table.content.counters.fingerprint);
        let written = run.aside().write(&mut table, step).await?;
        table.replace(&own, Default::default());
        [written.mask, written.rows].into_iter().for_each(|part| table.append(part));
        table.content.counters.fingerprint = fingerprint;
        run.txn.catalog().await?.write(&table, &Keys::NONE);
    }
    Ok(())
}

/// Puts one part and one mask in the place of these. Returns the id of that part.
pub(super) async fn merge_parts(
    run: &mut Run<'_>,
    table: &mut Table,
    parts: &[Part],
) -> Result<JobId, Error> {
    let kept = kept_of(run, table).await?;
    let written = run.aside().write(table, table.merge(parts, &kept)).await?;
    table.replace(parts, [written.rows, written.mask]);
    Ok(written.rows.id)
}
