//! `UPDATE`, `DELETE` and `TRUNCATE`.

use cortado_engine::blocks::Written;
use cortado_engine::sql::{Assignment, Change, SqlState};
use cortado_protocol::catalog::Keys;
use cortado_protocol::part::Part;
use cortado_sdk::Error;

use super::compaction::merge_parts;
use super::returning::returned_rows;
use crate::names::target_table;
use crate::runner::writes::warn_of_values;
use crate::tables::{Step, Table, compaction};
use crate::work::work_of;
use crate::{Answer, Run};

pub(crate) async fn change_rows(run: &mut Run<'_>, change: &Change) -> Result<Answer, Error> {
    if change.assignments.is_empty()
        && change.others.is_none()
        && change.condition.is_none()
        && change.returning.is_none()
        && run.cx.with.is_none()
    {
        return truncate(run, std::slice::from_ref(&change.name)).await;
    }
    let mut table = target_table(run, &change.name, &Keys::NONE).await?;
    let mut step = table.change(change)?;
    if let Some(original) = run.cx.original(table.id) {
        step = table.as_of(original, step);
    }
    let (written, keys) = replace_rows(run, &mut table, step, &change.assignments).await?;
    let (rows, returned) = (written.mask.rows, returned_rows(run, &table, &[written.rows]).await?);
    if rows > 0 {
        store_table(run, &mut table, &keys).await?;
    }
    let table = table.name;
    Ok(returned.unwrap_or(if change.assignments.is_empty() {
        Answer::Deleted { table, rows }
    } else {
        Answer::Updated { table, rows }
    }))
}

pub(crate) async fn truncate(run: &mut Run<'_>, names: &[String]) -> Result<Answer, Error> {
    let mut rows = 0;
    for name in names {
        let mut table = target_table(run, name, &Keys::All).await?;
        rows += table.stored().rows();
        run.txn.catalog().await?.truncate(&mut table);
    }
    Ok(Answer::Deleted { table: names.join(", "), rows })
}

/// Masks some rows of a table, and appends those that these assignments make of them. Also returns the keys of both.
pub(super) async fn replace_rows(
    run: &mut Run<'_>,
    table: &mut Table,
    step: Step,
    assignments: &[Assignment],
) -> Result<(Written, Keys), Error> {
    let written = run.write(table, step).await?;
    warn_of_values(run.cx, table, &written.misfits);
    let mut keys = run.txn.keys_of(table, written.rows);
    let transaction = run.txn.catalog().await?;
    if assignments.is_empty() || table.is_key_among(assignments) {
        transaction.read(table.id, &keys);
        keys = transaction.keys_read(table.id);
    }
    if written.mask.rows > 0 {
        transaction.mask(table.id, &keys);
    }
    check_changed_once(run, table, written.mask).await?;
    table.append(written.mask);
    if table.is_key_among(assignments) {
        check_keys(run, table, &written).await?;
    }
    if !assignments.is_empty() {
        table.append(written.rows);
    }
    Ok((written, keys))
}

/// Fails if a new mask names a row that an earlier part of the statement has changed.
async fn check_changed_once(run: &mut Run<'_>, table: &Table, mask: Part) -> Result<(), Error> {
    let Some(original) = run.cx.original(table.id).filter(|_| mask.rows > 0) else { return Ok(()) };
    let (query, sources) = table.changed_since(original, mask);
    if Box::pin(run.aside().reading(&sources).query(work_of(&query))).await?.count == 0 {
        return Ok(());
    }
    let message = format!(
        "two parts of the statement change one row of the table '{}'; give each part its own rows",
        table.name
    );
    Err(Error::coded(SqlState::CARDINALITY, message))
}

/// Fails if a table has the key of a new row.
pub(super) async fn check_keys(
    run: &mut Run<'_>,
    table: &mut Table,
    new: &Written,
) -> Result<(), Error> {
    if table.key().is_empty() || table.content.parts.is_empty() || new.rows.rows == 0 {
        return Ok(());
    }
    run.aside().write(table, table.check_keys(new)).await.map(drop)
}

/// Gives the transaction a new state of a table. A long transaction merges its own parts.
pub(super) async fn store_table(
    run: &mut Run<'_>,
    table: &mut Table,
    written: &Keys,
) -> Result<(), Error> {
    let (is_in_group, transaction) = (run.txn.is_in_group(), run.txn.catalog().await?);
    let own = match table.temporary {
        Some(_) => compaction::of_temporary(&table.content.parts),
        None if is_in_group => Vec::new(),
        None => compaction::crowd(&transaction.own_parts(table)),
    };
    if !own.is_empty() {
        // The merged part stores the ids of its rows, which no other commit may take first.
        transaction.read(table.id, &Keys::All);
        merge_parts(run, table, &own).await?;
    }
    run.txn.catalog().await?.write(table, written);
    Ok(())
}
