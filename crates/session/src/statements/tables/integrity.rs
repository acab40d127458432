//! Keeps unique indexes and foreign keys after a change of rows.
//!
//! A check depends on the keys that it has searched, so of two transactions that would violate a constraint together,
//! one begins again. The rows that reference a key are found by a scan, and depend on their whole table.

use std::collections::{BTreeMap, VecDeque};

use cortado_engine::blocks::Written;
use cortado_engine::sql::{
    Assignment, Change, Duplicates, Query, ReferentialAction, SqlState, Statement, StoredTable,
    key_of, quoted,
};
use cortado_protocol::JobId;
use cortado_protocol::catalog::Keys;
use cortado_sdk::Error;

use super::replacing::{replace_rows, store_table};
use crate::context::work::work_of;
use crate::tables::delta::{Changed, DELTA, Delta, Side};
use crate::tables::extras::{ForeignKey, Index, are_same_columns, column_list};
use crate::tables::{Step, Table};
use crate::{Run, StatementContext};

/// The name under which a check reads a table.
const CHECKED: &str = "\0checked";

/// Lets the indexes and the referencing rows follow the changes of a table that the transaction has, and checks the foreign keys.
pub(super) async fn follow_changes(
    run: &mut Run<'_>,
    table: JobId,
    deltas: Vec<Delta>,
) -> Result<(), Error> {
    for delta in &deltas {
        update_indexes(run, table, delta).await?;
    }
    let deltas = Vec::from_iter(deltas.into_iter().map(|delta| (table, delta)));
    if run.cx.with.is_none() {
        return follow_references(run, deltas).await;
    }
    // No part of a statement sees what the foreign keys make of another one.
    run.runner.postponed.extend(deltas);
    Ok(())
}

/// Checks the foreign keys at the end of a statement, and first carries out the actions that its parts have called for.
pub(crate) async fn end_statement(run: &mut Run<'_>) -> Result<(), Error> {
    let postponed = std::mem::take(&mut run.runner.postponed);
    follow_references(run, postponed).await?;
    check_suspects(run, run.cx.is_in_block).await
}

async fn update_indexes(run: &mut Run<'_>, table: JobId, delta: &Delta) -> Result<(), Error> {
    let run = &mut run.with(StatementContext { with: None, ..run.cx.aside() });
    let table = run.txn.table(table, &Keys::NONE).await?;
    for index in table.extras.uniques() {
        update_index(run, &table, index, delta).await?;
    }
    Ok(())
}

async fn follow_references(run: &mut Run<'_>, deltas: Vec<(JobId, Delta)>) -> Result<(), Error> {
    let (run, mut open, mut done) = (&mut run.aside(), VecDeque::from(deltas), Vec::new());
    while let Some((id, delta)) = open.pop_front() {
        let table = run.txn.table(id, &Keys::NONE).await?;
        for (child, key) in lost_keys(run, &table, &delta).await? {
            if let Some(more) = act(run, &table, (child, &key), &delta).await? {
                update_indexes(run, child, &more).await?;
                open.push_back((child, more));
            }
        }
        done.push((table, delta));
    }
    let may_heal = done.len() > 1 || matches!(run.cx.statement(), Some(Statement::With(_)));
    for (table, delta) in &done {
        for key in
            table.extras.foreign_keys.iter().filter(|key| delta.changes(Side::New, &key.columns))
        {
            let violation = missing_key(run, table, key, delta).await?;
            raise_or_defer(run, (table.id, key), violation, may_heal).await?;
        }
        for (child, key) in lost_keys(run, table, delta).await? {
            if matches!(
                action_of(&key, delta),
                ReferentialAction::NoAction | ReferentialAction::SetDefault
            ) {
                let violation = referenced_key(run, table, (child, &key), delta).await?;
                // As in PostgreSQL, a default that is the lost key fails at once.
                if violation.is_some() && action_of(&key, delta) == ReferentialAction::SetDefault {
                    let child = run.txn.table(child, &Keys::NONE).await?;
                    check_all_rows(run, &child, &key).await?;
                }
                // Another row may have got the key.
                let may_heal = may_heal || delta.kind != Changed::Deleted;
                raise_or_defer(run, (child, &key), violation, may_heal).await?;
            }
        }
    }
    Ok(())
}

async fn raise_or_defer(
    run: &mut Run<'_>,
    (table, key): (JobId, &ForeignKey),
    violation: Option<Error>,
    may_heal: bool,
) -> Result<(), Error> {
    let deferrals = &mut run.txn.catalog().await?.deferrals;
    match violation {
        Some(error) if !(may_heal || run.cx.is_in_block && deferrals.is_deferred(key)) => {
            return Err(error);
        }
        Some(_) => _ = deferrals.suspects.insert(table),
        None => {}
    }
    Ok(())
}

/// Checks the tables whose violations could still heal. Only the deferred foreign keys of a block `may_wait`.
pub(crate) async fn check_suspects(run: &mut Run<'_>, may_wait: bool) -> Result<(), Error> {
    let run = &mut run.with(StatementContext { with: None, ..run.cx.aside() });
    for id in std::mem::take(&mut run.txn.catalog().await?.deferrals.suspects) {
        let Some(table) = run.txn.linked_table(id).await? else { continue };
        for key in &table.extras.foreign_keys {
            let deferrals = &mut run.txn.catalog().await?.deferrals;
            if may_wait && deferrals.is_deferred(key) {
                deferrals.suspects.insert(id);
            } else {
                check_all_rows(run, &table, key).await?;
            }
        }
    }
    Ok(())
}

/// Fails unless each row of a table has what a foreign key references.
pub(super) async fn check_all_rows(
    run: &mut Run<'_>,
    table: &Table,
    key: &ForeignKey,
) -> Result<(), Error> {
    run.txn.catalog().await?.read(table.id, &Keys::All);
    missing_key(&mut run.aside(), table, key, &Delta::all(table)).await?.map_or(Ok(()), Err)
}

/// The companion of a unique index, whose columns have the present names.
pub(super) async fn index_table(
    run: &mut Run<'_>,
    table: &Table,
    (index, companion): (&Index, JobId),
) -> Result<Table, Error> {
    let mut keyed = run.txn.table(companion, &Keys::NONE).await?;
    for (own, at) in keyed.columns.iter_mut().zip(index.columns()) {
        own.name.clone_from(&table.columns[at].name);
    }
    Ok(keyed)
}

/// Takes the lost keys of a delta out of an index, and puts the new ones in.
pub(super) async fn update_index(
    run: &mut Run<'_>,
    table: &Table,
    (index, companion): (&Index, JobId),
    delta: &Delta,
) -> Result<(), Error> {
    let (columns, run) = (index.columns(), &mut run.aside());
    let mut keyed = index_table(run, table, (index, companion)).await?;
    if delta.changes(Side::Old, &columns) {
        let pairs = keyed.columns.iter().zip(columns.iter().copied());
        let change =
            change_beside(Delta::matches("own", pairs), delta, table, &columns, Vec::new());
        let step = keyed.change(&change)?.beside_delta(delta);
        let replaced = replace_rows(run, &mut keyed, step, &[]).await?;
        if replaced.written.mask.rows > 0 {
            store_table(run, &mut keyed, &replaced.keys).await?;
        }
    }
    if !delta.changes(Side::New, &columns) {
        return Ok(());
    }
    let step = keyed.keys_from(Vec::new(), delta, table, &columns);
    let new = write_keys(run, &mut keyed, step, (table, index)).await?;
    if new.rows.rows == 0 {
        return Ok(());
    }
    let keys = run.txn.keys_of(&keyed, new.rows);
    run.txn.catalog().await?.read(companion, &keys);
    if !keyed.content.parts.is_empty() {
        let step = keyed.check_keys(&new);
        write_keys(run, &mut keyed, step, (table, index)).await?;
    }
    keyed.append(new.rows);
    store_table(run, &mut keyed, &keys).await
}

/// Computes a step of an index, whose errors name its table.
async fn write_keys(
    run: &mut Run<'_>,
    keyed: &mut Table,
    mut step: Step,
    (table, index): (&Table, &Index),
) -> Result<Written, Error> {
    step.write.target.name.clone_from(&table.name);
    run.write(keyed, step).await.map_err(|error| match error.code() {
        SqlState::UNIQUE => Error::Ended(error.diagnostic().reworded(|why| {
            format!(
                "the unique constraint \"{}\" is violated: {}",
                index.name,
                why.replace("primary key", "key")
            )
        })),
        _ => error,
    })
}

/// The change of the rows that `match` the keys which a delta loses in some columns of its table.
fn change_beside(
    matches: String,
    delta: &Delta,
    table: &Table,
    columns: &[usize],
    assignments: Vec<Assignment>,
) -> Change {
    let condition = format!("{matches} AND {}", delta.has_key(Side::Old, &table.columns, columns));
    let (alias, others) = ("own".to_owned(), Some(Delta::source()));
    Change { alias, assignments, others, condition: Some(condition), ..Change::default() }
}

/// The foreign keys whose referenced keys a delta may take from a table, each with its own table.
async fn lost_keys(
    run: &mut Run<'_>,
    table: &Table,
    delta: &Delta,
) -> Result<Vec<(JobId, ForeignKey)>, Error> {
    let mut all = Vec::new();
    for id in table.extras.referrers.iter().filter(|_| delta.kind != Changed::Inserted) {
        let Some(child) = run.txn.linked_table(*id).await? else { continue };
        let keys = child.extras.foreign_keys.into_iter();
        let lost =
            keys.filter(|key| key.table == table.id && delta.changes(Side::Old, &key.referenced));
        all.extend(lost.map(|key| (*id, key)));
    }
    Ok(all)
}

fn action_of(key: &ForeignKey, delta: &Delta) -> ReferentialAction {
    if delta.kind == Changed::Deleted { key.rules.on_delete } else { key.rules.on_update }
}

/// Carries the action of a foreign key out. Returns what that has changed.
async fn act(
    run: &mut Run<'_>,
    parent: &Table,
    (child, key): (JobId, &ForeignKey),
    delta: &Delta,
) -> Result<Option<Delta>, Error> {
    let value = |referenced: usize| match action_of(key, delta) {
        ReferentialAction::Cascade => Some(Delta::value(Side::New, referenced)),
        ReferentialAction::SetNull => Some("NULL".to_owned()),
        _ => None,
    };
    let deletes = match action_of(key, delta) {
        ReferentialAction::NoAction => return Ok(None),
        ReferentialAction::Restrict => {
            return referenced_key(run, parent, (child, key), delta).await?.map_or(Ok(None), Err);
        }
        action => action == ReferentialAction::Cascade && delta.kind == Changed::Deleted,
    };
    let mut child = run.txn.table(child, &Keys::NONE).await?;
    let pairs =
        || key.columns.iter().map(|at| &child.columns[*at]).zip(key.referenced.iter().copied());
    let assigned = pairs().filter(|_| !deletes);
    let assignments = assigned
        .map(|(own, at)| Assignment { column: own.name.clone(), value: value(at) })
        .collect();
    let change =
        change_beside(Delta::matches("own", pairs()), delta, parent, &key.referenced, assignments);
    let step = child.change(&change)?.beside_delta(delta);
    let replaced = replace_rows(run, &mut child, step, &change.assignments).await?;
    if replaced.written.mask.rows > 0 {
        store_table(run, &mut child, &replaced.keys).await?;
    }
    Ok(replaced.delta)
}

/// The table whose primary key is these columns of a table: itself, or one of its indexes.
pub(super) async fn keyed_by(
    run: &mut Run<'_>,
    table: &Table,
    columns: &[usize],
) -> Result<Option<Table>, Error> {
    if are_same_columns(&key_of(&table.columns), columns) {
        return Ok(Some(table.clone()));
    }
    let found =
        table.extras.uniques().find(|(index, _)| are_same_columns(&index.columns(), columns));
    let Some(index) = found else { return Ok(None) };
    index_table(run, table, index).await.map(Some)
}

/// Makes rows with nothing but the keys of a step, and lets the transaction depend on these keys of their table.
pub(super) async fn search_keys(
    run: &mut Run<'_>,
    keyed: &Table,
    step: Step,
) -> Result<Written, Error> {
    let new = run.aside().write(&mut keyed.for_keys(), step).await?;
    let keys = run.txn.keys_of(keyed, new.rows);
    run.txn.catalog().await?.read(keyed.id, &keys);
    Ok(new)
}

/// The violation if the referenced table lacks one of the new keys of a delta.
async fn missing_key(
    run: &mut Run<'_>,
    child: &Table,
    key: &ForeignKey,
    delta: &Delta,
) -> Result<Option<Error>, Error> {
    let gone = || {
        let message = format!(
            "what the foreign key \"{}\" references is gone; drop that constraint",
            key.name
        );
        Error::coded(SqlState::INVALID_FOREIGN_KEY, message)
    };
    let parent = run.txn.linked_table(key.table).await?.ok_or_else(gone)?;
    let keyed = keyed_by(run, &parent, &key.referenced).await?.ok_or_else(gone)?;
    let names = Vec::from_iter(key.referenced.iter().map(|at| parent.columns[*at].name.clone()));
    let mut bare = keyed.for_keys();
    let step =
        bare.keys_from(names.clone(), delta, child, &key.columns).with(Duplicates::KeepFirst);
    let wanted = search_keys(run, &keyed, step).await?;
    if wanted.rows.rows == 0 {
        return Ok(None);
    }
    let step = bare.unmatched(&wanted);
    let missing = run.write(&mut bare, step).await?.rows;
    if missing.rows == 0 {
        return Ok(None);
    }
    let list = Vec::from_iter(names.iter().map(|name| quoted(name))).join(", ");
    let query = format!("SELECT {list} FROM {}", quoted(CHECKED));
    let values =
        first_row(run, &query, [(CHECKED, bare.only(&[missing]))]).await?.unwrap_or_default();
    let columns = column_list(&child.columns, &key.columns);
    Ok(Some(violation(
        child,
        key,
        &format!("({columns}) = ({values}) is not in the table '{}'", parent.name),
    )))
}

/// The violation if a row still references one of the keys that a delta loses.
async fn referenced_key(
    run: &mut Run<'_>,
    parent: &Table,
    (child, key): (JobId, &ForeignKey),
    delta: &Delta,
) -> Result<Option<Error>, Error> {
    let is_lost = delta.has_key(Side::Old, &parent.columns, &key.referenced);
    let list =
        Vec::from_iter(key.referenced.iter().map(|at| Delta::value(Side::Old, *at))).join(", ");
    // An update mostly assigns the key that its row has.
    let lost = format!("SELECT {list} FROM {} WHERE {is_lost}", Delta::source());
    if delta.kind != Changed::Deleted
        && first_row(run, &lost, [(DELTA, delta.rows.clone())]).await?.is_none()
    {
        return Ok(None);
    }
    let child = run.txn.table(child, &Keys::All).await?;
    let pairs =
        key.columns.iter().map(|at| &child.columns[*at]).zip(key.referenced.iter().copied());
    let (own, matches) = (quoted(CHECKED), Delta::matches("own", pairs));
    let query = format!("{lost} AND EXISTS (SELECT 1 FROM {own} AS own WHERE {matches})");
    let found =
        first_row(run, &query, [(DELTA, delta.rows.clone()), (CHECKED, child.stored())]).await?;
    let columns = column_list(&parent.columns, &key.referenced);
    Ok(found.map(|values| {
        violation(
            &child,
            key,
            &format!("its rows reference ({columns}) = ({values}) of the table '{}'", parent.name),
        )
    }))
}

/// The values of a query's first row, with commas between them.
pub(super) async fn first_row<const N: usize>(
    run: &mut Run<'_>,
    query: &str,
    sources: [(&str, StoredTable); N],
) -> Result<Option<String>, Error> {
    let sources = BTreeMap::from(sources.map(|(name, table)| (name.to_owned(), table)));
    let work = work_of(&Query::generated(format!("{query} LIMIT 1")));
    let row = run.aside().reading(&sources).work_aside(work).await?.values(1)?.pop();
    Ok(row.map(|row| Vec::from_iter(row.into_iter().flatten()).join(", ")))
}

fn violation(child: &Table, key: &ForeignKey, why: &str) -> Error {
    let message = format!(
        "the foreign key \"{}\" of the table '{}' is violated: {why:.400}",
        key.name, child.name
    );
    Error::Ended(SqlState::FOREIGN_KEY.with(message))
}
