//! `UPDATE`, `DELETE`, `TRUNCATE` and `LOCK`.

use cortado_engine::sql::{
    Change, Privileges, Query, ROW_COLUMN, SequenceOptions, SqlState, StoredTable, quoted,
    quoted_key,
};
use cortado_protocol::catalog::Keys;
use cortado_sdk::Error;

use super::integrity::{first_row, follow_changes};
use super::replacing::{Replaced, replace_rows, store_table};
use super::returning::returned_rows;
use crate::context::work::work_of;
use crate::statements::names::{check_target, target_table};
use crate::statements::sequences::renumber;
use crate::tables::{Table, clauses_of};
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
    Ok(returned.unwrap_or(Answer::of_change(change, table.name, rows)))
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
