//! `ALTER TABLE`. Only a new constraint, and a new column with a default, write the rows again.

use cortado_engine::sql::{
    Assignment, Constraints, HIDDEN, Query, SqlState, StoredColumn, TableChange, respelled,
};
use cortado_protocol::catalog::{Keys, ObjectKind, schema_of};
use cortado_sdk::Error;

use crate::names::{check_free_temporary, make_room, nothing_to_drop, take_name, target_table};
use crate::runner::writes::warn_of_values;
use crate::statements::checks::{add_checks, drop_check};
use crate::statements::plain_views::{check_meanings, check_views};
use crate::tables::Table;
use crate::work::{PLAN, unrounded};
use crate::{Answer, Kind, Run, StatementContext};

/// Most columns, with the dropped ones.
const COLUMNS: usize = 1_024;

pub(crate) async fn alter_table(
    run: &mut Run<'_>,
    name: &str,
    if_exists: bool,
    changes: &[TableChange],
) -> Result<Answer, Error> {
    if if_exists && run.txn.kind_of(name).await?.is_none() {
        return nothing_to_drop(run, Kind::Table, name, true).await;
    }
    let mut table = target_table(run, name, &Keys::NONE).await?;
    let old_name = table.full_name();
    let before = table.columns.clone();
    for change in changes {
        apply_change(run, &mut table, change).await?;
    }
    for (at, column) in table.columns.iter().enumerate() {
        if before.get(at).is_none_or(|old| old.name != column.name) {
            check_meanings(run.txn, &old_name, &column.name).await?;
        }
    }
    check_defaults(run, &table).await?;
    run.txn.catalog().await?.write(&table, &Keys::NONE);
    check_views(run, vec![old_name], false).await?;
    let mut changed = before.iter().zip(&table.columns);
    let has_lost_key = changed.any(|(old, new)| old.constraints.key.is_some() && new.is_dropped());
    if has_lost_key && table.key().is_empty() {
        let warning = format!("the table '{}' has no primary key any more", table.name);
        run.cx.warn(&warning);
    }
    Ok(Answer::AlteredTable(table.name))
}

async fn apply_change(
    run: &mut Run<'_>,
    table: &mut Table,
    change: &TableChange,
) -> Result<(), Error> {
    match change {
        TableChange::Add { query, constraints, checks, if_not_exists } => {
            let ready = run.ready(PLAN, unrounded(query.clone())).await?;
            let column =
                ready.prepared.plan.target_columns().first().ok_or_else(Error::unexpected)?;
            if *if_not_exists && table.place(&column.name).is_ok() {
                run.cx.note(&format!("the column '{}' exists, and stays as it is", column.name));
                return Ok(());
            }
            let own = with_settings(run.cx, constraints.clone());
            add_column(table, StoredColumn { constraints: own, ..column.clone() })?;
            add_checks(run, table, checks).await?;
            if !constraints.are_none() || !checks.is_empty() {
                rewrite(run, table, true).await?;
            }
        }
        TableChange::Drop { column, if_exists: true } if table.place(column).is_err() => {
            run.cx.note(&format!("there is no column '{column}'"));
        }
        TableChange::Drop { column, .. } => drop_column(run.cx, table, table.place(column)?)?,
        TableChange::RenameColumn { column, to } => rename_column(run.cx, table, column, to)?,
        TableChange::Rename(to) if table.temporary.is_some() => {
            check_free_temporary(run.txn, to)?;
            table.name.clone_from(to);
        }
        TableChange::Rename(to) => {
            let to = &schema_of(&table.name)
                .map_or_else(|| to.clone(), |schema| format!("{schema}.{to}"));
            let name = if schema_of(to).is_some() {
                run.txn.check_create(to).await.map(|()| to.clone())?
            } else if table.owner == run.txn.me() {
                to.clone()
            } else {
                format!("{}:{to}", table.owner)
            };
            make_room(run, ObjectKind::Table, &name, false, false).await?;
            take_name(run.txn, &name).await?;
            table.name.clone_from(to);
        }
        TableChange::AddKey(columns) => {
            check_no_key(table)?;
            for (place, column) in columns.iter().enumerate() {
                let own = constraints_of(table, column)?;
                (own.key, own.not_null) = (Some(place), true);
            }
            rewrite(run, table, false).await?;
        }
        TableChange::AddCheck(check) => {
            add_checks(run, table, std::slice::from_ref(check)).await?;
            rewrite(run, table, false).await?;
        }
        TableChange::DropCheck { name, if_exists } => drop_check(run.cx, table, name, *if_exists)?,
        TableChange::Default(Assignment { column, value }) => {
            let own = constraints_of(table, column)?;
            *own = with_settings(run.cx, Constraints { default: value.clone(), ..own.clone() });
        }
        TableChange::NotNull { column, is_set } => {
            let own = constraints_of(table, column)?;
            if own.key.is_some() && !is_set {
                return Err(invalid(format!(
                    "the column '{column}' is in the primary key, which takes no null"
                )));
            }
            if !std::mem::replace(&mut own.not_null, *is_set) && *is_set {
                rewrite(run, table, false).await?;
            }
        }
    }
    Ok(())
}

/// Checks and writes all rows again. Unfinished loads would escape that, so they are given up.
async fn rewrite(run: &mut Run<'_>, table: &mut Table, is_added: bool) -> Result<(), Error> {
    let written = run.write(table, table.copy(is_added)).await?;
    warn_of_values(run.cx, table, &written.misfits);
    let transaction = run.txn.catalog().await?;
    transaction.truncate(table);
    table.widen(&written.columns)?;
    table.append(written.rows);
    let edit = transaction.write(table, &Keys::All);
    (edit.ends_loads, edit.frees_loads) = (true, false);
    Ok(())
}

/// Lets a new default keep the dialect and the zone of the session.
pub(super) fn with_settings(cx: StatementContext<'_>, new: Constraints) -> Constraints {
    let settings = new.default.as_ref().map(|_| cx.env.variables.settings()).unwrap_or_default();
    Constraints { settings, ..new }
}

/// Fails if a default can't be computed, or does not fit its column.
pub(super) async fn check_defaults(run: &mut Run<'_>, table: &Table) -> Result<(), Error> {
    let mut probe = Table {
        columns: table.columns.clone(),
        name: table.name.clone(),
        owner: table.owner.clone(),
        ..Table::default()
    };
    probe.columns.retain(|column| column.constraints.default.is_some());
    let Some(first) = probe.names().next().map(str::to_owned) else { return Ok(()) };
    probe.columns.iter_mut().for_each(|column| column.constraints.not_null = false);
    let defaults = Query::generated("VALUES (DEFAULT)".to_owned());
    let step = probe.new_rows(Default::default(), vec![first], defaults);
    run.aside().write(&mut probe, step).await.map(drop)
}

fn invalid(message: String) -> Error {
    Error::coded(SqlState::INVALID_DEFINITION, message)
}

fn constraints_of<'t>(table: &'t mut Table, column: &str) -> Result<&'t mut Constraints, Error> {
    table.place(column).map(|at| &mut table.columns[at].constraints)
}

fn check_no_key(table: &Table) -> Result<(), Error> {
    match table.key().is_empty() {
        true => Ok(()),
        false => Err(invalid(format!("the table '{}' has a primary key already", table.name))),
    }
}

/// Checks that the column at a place can have a name.
fn check_name(table: &Table, name: &str, at: usize) -> Result<(), Error> {
    if name.is_empty() || name.starts_with(HIDDEN) {
        return Err(invalid(
            "the name of a column can't be empty, or begin with a zero byte".to_owned(),
        ));
    }
    match table.place(name) {
        Ok(other) if other != at => Err(Error::coded(
            SqlState::DUPLICATE_COLUMN,
            format!("the table '{}' has a column '{name}'", table.name),
        )),
        _ => Ok(()),
    }
}

fn add_column(table: &mut Table, column: StoredColumn) -> Result<(), Error> {
    check_name(table, &column.name, table.columns.len())?;
    column.constraints.key.map_or(Ok(()), |_| check_no_key(table))?;
    if table.columns.len() >= COLUMNS {
        let message = format!(
            "a table has at most {COLUMNS} columns, with the dropped ones; copy it with CREATE TABLE … AS"
        );
        return Err(Error::coded(SqlState::LIMIT, message));
    }
    table.columns.push(column);
    Ok(())
}

fn rename_column(
    cx: StatementContext<'_>,
    table: &mut Table,
    column: &str,
    to: &str,
) -> Result<(), Error> {
    let (at, old) = (table.place(column)?, table.fields());
    check_name(table, to, at)?;
    to.clone_into(&mut table.columns[at].name);
    let new = table.fields();
    for check in &mut table.checks {
        *check =
            respelled(check, &table.name, &old, &new).map_err(|error| cx.script.mistake(&error))?;
    }
    Ok(())
}

fn drop_column(cx: StatementContext<'_>, table: &mut Table, at: usize) -> Result<(), Error> {
    if table.names().count() == 1 {
        return Err(invalid("a table needs a column; write DROP TABLE".to_owned()));
    }
    if table.columns[at].constraints.key.is_some() {
        table.columns.iter_mut().for_each(|column| column.constraints.key = None);
    }
    let column = &mut table.columns[at];
    for check in table.checks.extract_if(.., |check| check.columns.contains(&column.name)) {
        cx.note(&format!("{check} is dropped with the column"));
    }
    (column.name, column.constraints) = (format!("{HIDDEN}{at}"), Constraints::default());
    Ok(())
}
