//! `UPDATE`, `DELETE`, `TRUNCATE` and `LOCK`.

use cortado_engine::blocks::Written;
use cortado_engine::sql::{
    Assignment, Change, Privileges, Query, ROW_COLUMN, SequenceOptions, SqlState, Statement,
    StoredTable, names_rows, quoted, quoted_key,
};
use cortado_protocol::catalog::Keys;
use cortado_protocol::part::Part;
use cortado_sdk::Error;

use super::compaction::merge_parts;
use super::integrity::{first_row, follow_changes};
use super::returning::returned_rows;
use crate::names::{check_target, target_table};
use crate::runner::writes::warn_of_values;
use crate::statements::sequences::renumber;
use crate::tables::delta::Delta;
use crate::tables::key_steps::DeltaStep;
use crate::tables::{Step, Table, clauses_of, compaction};
use crate::work::work_of;
use crate::{Answer, Kind, Run};

pub(crate) async fn change_rows(run: &mut Run<'_>, change: &Change) -> Result<Answer, Error> {
    let mut table = target_table(run, &change.name, &Keys::NONE).await?;
    if change.assignments.is_empty()
        && change.others.is_none()
        && change.condition.is_none()
        && change.returning.is_none()
        && run.cx.with.is_none()
        && table.extras.referrers.is_empty()
    {
        let rows = empty(run, &mut table).await?;
        return Ok(Answer::Deleted { table: change.name.clone(), rows });
    }
    let mut step = table.change(change)?;
    if let Some(original) = run.cx.original(table.id) {
        step = table.as_of(original, step);
    }
    let Replaced { written, keys, delta } =
        replace_rows(run, &mut table, step, &change.assignments).await?;
    let (rows, returned) =
        (written.mask.rows, returned_rows(run, &table, &[written.rows], None).await?);
    if rows > 0 {
        store_table(run, &mut table, &keys).await?;
    }
    if let Some(delta) = delta {
        Box::pin(follow_changes(run, table.id, vec![delta])).await?;
    }
    let table = table.name;
    Ok(returned.unwrap_or(if change.assignments.is_empty() {
        Answer::Deleted { table, rows }
    } else {
        Answer::Updated { table, rows }
    }))
}

/// The first value of a query over the rows that a change finds. Each has its id as a hidden column.
async fn over_rows(
    run: &mut Run<'_>,
    table: &Table,
    change: &Change,
    [list, rest]: [&str; 2],
) -> Result<Option<String>, Error> {
    const TARGET: &str = "\0target";
    let query = format!("SELECT {list} {}\n{rest}", clauses_of(change, TARGET));
    first_row(run, &query, [(TARGET, StoredTable { shows_ids: true, ..table.stored() })]).await
}

/// The number of rows that a change finds.
pub(crate) async fn count_rows(
    run: &mut Run<'_>,
    table: &Table,
    change: &Change,
) -> Result<u64, Error> {
    let count = over_rows(run, table, change, ["count(*)", ""]).await?;
    count.and_then(|count| count.parse().ok()).ok_or_else(Error::unexpected)
}

/// Fails if a `MERGE` finds a row of its table twice.
pub(crate) async fn check_matched_once(run: &mut Run<'_>, matches: &Change) -> Result<(), Error> {
    let table = target_table(run, &matches.name, &Keys::NONE).await?;
    run.txn.access().await?.check((&table.object()).into(), Privileges::SELECT)?;
    let twice =
        format!("GROUP BY {}.{} HAVING count(*) > 1", quoted(&matches.alias), quoted(ROW_COLUMN));
    let message = format!(
        "MERGE would change a row of the table '{}' twice; let one row of the source match it",
        table.name
    );
    over_rows(run, &table, matches, ["1", &twice])
        .await?
        .map_or(Ok(()), |_| Err(Error::coded(SqlState::CARDINALITY, message)))
}

/// Any transaction keeps the definitions that it has read. One that `keeps_rows` also fails, or runs again, if a row changes.
pub(crate) async fn lock_tables(
    run: &mut Run<'_>,
    names: &[String],
    keeps_rows: bool,
    takes_turn: bool,
) -> Result<Answer, Error> {
    if !run.cx.is_in_block {
        return Err(Error::coded(
            SqlState::NO_TRANSACTION,
            "LOCK needs a transaction; write BEGIN first",
        ));
    }
    for name in names {
        run.describe_work(&work_of(&Query::generated(format!("FROM {}", quoted_key(name)))))
            .await?;
        if !keeps_rows {
            continue;
        }
        let found =
            run.txn.resolve(name).await?.filter(|found| Kind::from(found.kind) == Kind::Table);
        let message = format!(
            "'{name}' is no table, so it takes only a mode that lets others write, such as ACCESS SHARE"
        );
        let id = found.ok_or_else(|| Error::coded(SqlState::WRONG_KIND, message))?.id;
        let catalog = run.txn.catalog().await?;
        catalog.read(id, &Keys::All);
        if takes_turn {
            catalog.lock(id, Keys::All);
        }
    }
    Ok(Answer::Set)
}

pub(crate) async fn truncate(
    run: &mut Run<'_>,
    names: &[String],
    restarts: bool,
    cascade: bool,
) -> Result<Answer, Error> {
    let (mut rows, mut ids) = (0, Vec::new());
    for name in names {
        ids.push(target_table(run, name, &Keys::All).await?.id);
    }
    for at in 0.. {
        let Some(id) = ids.get(at) else { break };
        let mut table = run.txn.table(*id, &Keys::All).await?;
        for id in &table.extras.referrers {
            if !ids.contains(id)
                && let Some(child) = run.txn.linked_table(*id).await?
            {
                if !cascade {
                    let message = format!(
                        "the table '{}' references '{}'; name both, or write CASCADE",
                        child.name, table.name
                    );
                    return Err(Error::coded(SqlState::UNSUPPORTED, message));
                }
                check_target(run, (&child.object()).into()).await?;
                run.cx.note(&format!("the table '{}' is emptied, too", child.name));
                ids.push(*id);
            }
        }
        for (_, sequence) in table.extras.owned.iter().filter(|_| restarts) {
            renumber(run, *sequence, &SequenceOptions::restarting()).await?;
        }
        rows += empty(run, &mut table).await?;
    }
    Ok(Answer::Deleted { table: names.join(", "), rows })
}

/// Removes all rows of a table and of its indexes. Returns their number.
async fn empty(run: &mut Run<'_>, table: &mut Table) -> Result<u64, Error> {
    for (_, companion) in table.extras.uniques() {
        let mut index = run.txn.table(companion, &Keys::All).await?;
        run.txn.catalog().await?.truncate(&mut index);
    }
    let rows = table.stored().rows();
    run.txn.catalog().await?.truncate(table);
    Ok(rows)
}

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
