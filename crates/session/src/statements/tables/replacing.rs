//! What all changes of rows share: masking old rows, checking new keys, and handing the table to the transaction.

use cortado_engine::blocks::Written;
use cortado_engine::sql::{Assignment, SqlState, Statement, names_rows};
use cortado_protocol::catalog::Keys;
use cortado_protocol::part::Part;
use cortado_sdk::Error;

use super::compaction::merge_parts;
use crate::Run;
use crate::context::work::work_of;
use crate::runner::writes::warn_of_values;
use crate::tables::delta::Delta;
use crate::tables::key_steps::DeltaStep;
use crate::tables::{Step, Table, compaction};

/// What an update or a deletion has done.
pub(super) struct Replaced {
    pub(super) written: Written,
    /// Those of the masked rows and of the new ones.
    pub(super) keys: Keys,
    /// What indexes and foreign keys need of it.
    pub(super) delta: Option<Delta>,
}

/// Masks some rows of a table, and appends those that these assignments make of them.
pub(super) async fn replace_rows(
    run: &mut Run<'_>,
    table: &mut Table,
    step: Step,
    assignments: &[Assignment],
) -> Result<Replaced, Error> {
    let (wanted, mut delta) = (table.delta_step(&step, assignments)?, None);
    let written = run.write(table, step).await?;
    if let Some(DeltaStep { mut table, step, kind }) = wanted.filter(|_| written.mask.rows > 0) {
        let pairs = Box::pin(run.aside().write(&mut table, step)).await?;
        delta = Some(Delta { rows: table.only(&[pairs.rows]), kind });
    }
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
    Ok(Replaced { written, keys, delta })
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
    let names_ids = matches!(run.cx.statement(), Some(Statement::Change(change)) if change.condition.as_deref().is_some_and(names_rows));
    let (is_in_group, transaction) = (run.txn.is_in_group(), run.txn.catalog().await?);
    let own = match table.temporary {
        // The client may have read the ids that a merge would change.
        _ if names_ids => Vec::new(),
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
