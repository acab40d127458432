//! `ALTER TABLE`. Only a new key, check or type, and a new column with a default, write the rows again.

use cortado_engine::Type;
use cortado_engine::sql::{
    Assignment, Choice, Constraints, Generated, HIDDEN, Query, SqlState, StoredColumn, TableChange,
    next_value_of, quoted, respelled,
};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Keys, Object, ObjectKind, schema_of};
use cortado_sdk::Error;

use super::constraints::{
    add_foreign_key, add_index, after_rewrite, drop_constraint, drop_of_column, is_in_text,
    name_key, rename_constraint,
};
use super::identity::{
    STAGED, add_identity, default_to_sequence, drop_sequences_of, numbers, stop_numbering,
};
use crate::context::work::{PLAN, unrounded};
use crate::runner::writes::warn_of_values;
use crate::statements::checks::{add_checks, drop_check, no_constraint};
use crate::statements::names::{
    check_free_temporary, make_room, nothing_to_drop, take_name, target_table,
};
use crate::statements::plain_views::{check_meanings, check_views};
use crate::statements::relocation::follow;
use crate::statements::sequences::renumber;
use crate::tables::{Step, Table};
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
    if let [TableChange::Rename(to)] = changes
        && let Some(view) =
            run.txn.resolve(name).await?.filter(|found| found.kind == ObjectKind::View)
    {
        run.txn.check_definer((&view).into(), false).await?;
        let name = match run.txn.temporary().get(view.id) {
            Some(_) => check_free_temporary(run.txn, to).map(|()| to.clone())?,
            None => claim_renamed(run, &view, to).await?,
        };
        let view = run.txn.object(view.id, &Keys::NONE).await?;
        run.txn.catalog().await?.put(Object { name: name.clone(), ..view });
        return Ok(Answer::AlteredView(name));
    }
    let mut table = target_table(run, name, &Keys::NONE).await?;
    let before = table.columns.clone();
    apply_changes(run, &mut table, changes).await?;
    for (at, column) in table.columns.iter().enumerate() {
        if before.get(at).is_none_or(|old| old.name != column.name) {
            check_meanings(run.txn, &table.full_name(), &column.name).await?;
        }
    }
    check_defaults(run, &table).await?;
    check_views(run, vec![table.full_name()], false).await?;
    let mut changed = before.iter().zip(&table.columns);
    let has_lost_key = changed.any(|(old, new)| old.constraints.key.is_some() && new.is_dropped());
    if has_lost_key && table.key().is_empty() {
        let warning = format!("the table '{}' has no primary key any more", table.name);
        run.cx.warn(&warning);
    }
    Ok(Answer::AlteredTable(table.name))
}

/// Changes a table, and gives it to the transaction.
pub(super) async fn apply_changes(
    run: &mut Run<'_>,
    table: &mut Table,
    changes: &[TableChange],
) -> Result<(), Error> {
    for change in changes {
        Box::pin(apply_change(run, table, change)).await?;
    }
    run.txn.catalog().await?.write(table, &Keys::NONE);
    Ok(())
}

/// Frees the new name of a table or a plain view, and lets the plain views that read it follow. Returns that name with its schema.
async fn claim_renamed(run: &mut Run<'_>, old: &Object, to: &str) -> Result<String, Error> {
    let to = schema_of(&old.name).map_or_else(|| to.to_owned(), |schema| format!("{schema}.{to}"));
    let name = if schema_of(&to).is_some() {
        run.txn.check_create(&to).await.map(|()| to.clone())?
    } else if old.owner == run.txn.me() {
        to.clone()
    } else {
        format!("{}:{to}", old.owner)
    };
    make_room(run, old.kind, &name, false, false).await?;
    take_name(run.txn, &name).await?;
    run.txn.catalog().await?.read_names();
    follow(run.txn, old, &Object { name: to.clone(), ..old.clone() }).await.map(|()| to)
}

async fn apply_change(
    run: &mut Run<'_>,
    table: &mut Table,
    change: &TableChange,
) -> Result<(), Error> {
    match change {
        TableChange::Add { query, constraints, checks, later, if_not_exists } => {
            let column = column_of(run, query).await?;
            if *if_not_exists && table.place(&column.name).is_ok() {
                run.cx.note(&format!("the column '{}' exists, and stays as it is", column.name));
                return Ok(());
            }
            let own = with_settings(run.cx, constraints.clone());
            add_column(table, StoredColumn { constraints: own, ..column })?;
            add_checks(run, table, checks).await?;
            if !constraints.are_none() || !checks.is_empty() {
                rewrite(run, table, table.copy(true)).await?;
            }
            let (first, rest) =
                later.split_at(usize::from(matches!(later.first(), Some(TableChange::Default(_)))));
            Box::pin(apply_changes(run, table, first)).await?;
            let at = table.columns.len() - 1;
            if let Some(identity) = table.extras.identity(at).copied() {
                number_rows(run, table, at, identity.sequence, false).await?;
            }
            Box::pin(apply_changes(run, table, rest)).await?;
        }
        TableChange::Drop { column, if_exists: true, .. } if table.place(column).is_err() => {
            run.cx.note(&format!("there is no column '{column}'"));
        }
        TableChange::Drop { column, cascade, .. } => {
            let at = table.place(column)?;
            drop_of_column(run, table, at, *cascade).await?;
            drop_sequences_of(run, table, at, *cascade).await?;
            drop_column(run.cx, table, at)?;
        }
        TableChange::RenameColumn { column, to, is_quoted } => {
            let keeps_case = *is_quoted || !run.cx.env.variables.settings().has(Choice::Revised);
            rename_column(
                run.cx,
                table,
                column,
                &if keeps_case { to.clone() } else { to.to_lowercase() },
            )?;
        }
        TableChange::Rename(to) if table.temporary.is_some() => {
            check_free_temporary(run.txn, to)?;
            table.name.clone_from(to);
        }
        TableChange::Rename(to) => {
            if run.cx.env.variables.settings().has(Choice::Revised) {
                table.extras.key_name = table.key_name();
            }
            table.name = claim_renamed(run, &table.object(), to).await?;
        }
        TableChange::AddKey(columns) => {
            check_no_key(table)?;
            for (place, column) in columns.iter().enumerate() {
                let own = constraints_of(table, column)?;
                (own.key, own.not_null) = (Some(place), true);
            }
            name_key(run, table).await?;
            rewrite(run, table, table.copy(false)).await?;
        }
        TableChange::AddCheck(check) => {
            add_checks(run, table, std::slice::from_ref(check)).await?;
            rewrite(run, table, table.copy(false)).await?;
        }
        TableChange::NameKey(name) if table.key_name().as_ref() == Some(name) => {}
        TableChange::NameKey(name) => table.extras.key_name = Some(name.clone()),
        TableChange::AddIndex(index) => add_index(run, table, index).await?,
        TableChange::AddForeignKey(key) => add_foreign_key(run, table, key).await?,
        TableChange::DropConstraint { name, if_exists, cascade } => {
            if !drop_constraint(run, table, name, *cascade).await? {
                drop_check(run.cx, table, name, *if_exists)?;
            }
        }
        TableChange::RenameConstraint(name, to) => {
            if !rename_constraint(run, table, name, to).await? {
                return Err(Error::coded(SqlState::UNDEFINED_OBJECT, no_constraint(table, name)));
            }
        }
        TableChange::Type { query, using } => retype(run, table, query, using.as_deref()).await?,
        TableChange::AddIdentity { column, generated, options, is_new } => {
            let at = table.place(column)?;
            if !is_new && !table.columns[at].constraints.not_null {
                let message = format!(
                    "an identity takes no null; first SET NOT NULL on the column '{column}'"
                );
                return Err(Error::coded(SqlState::WRONG_STATE, message));
            }
            let sequence = add_identity(run, table, at, (*generated, options)).await?;
            match is_new {
                true => number_rows(run, table, at, sequence, true).await?,
                false => table.columns[at].constraints.not_null = true,
            }
        }
        TableChange::DropIdentity { column, if_exists } => match identity_of(table, column) {
            Err(error) if *if_exists && error.code() == SqlState::WRONG_STATE => {
                run.cx.note(&error.to_string())
            }
            found => {
                drop_sequences_of(run, table, table.extras.identities[found?].column, false).await?
            }
        },
        TableChange::SetGenerated(column, generated) => {
            let at = identity_of(table, column)?;
            table.extras.identities[at].generated = *generated;
        }
        TableChange::Renumber(column, options) => {
            renumber(run, table.extras.identities[identity_of(table, column)?].sequence, options)
                .await?
        }
        TableChange::Tuning => {}
        TableChange::Default(Assignment { column, value }) => {
            let at = table.place(column)?;
            match table.extras.identity(at).map(|own| own.generated) {
                Some(Generated::Serial) => stop_numbering(run, table, at).await?,
                Some(_) => return Err(is_identity(column)),
                None => {}
            }
            let (own, sequence) =
                (constraints_of(table, column)?, value.as_deref().and_then(next_value_of));
            let default = value.clone().filter(|_| sequence.is_none());
            *own = with_settings(run.cx, Constraints { default, ..own.clone() });
            if let Some(sequence) = sequence {
                default_to_sequence(run, table, at, &sequence).await?;
            }
        }
        TableChange::NotNull { column, is_set } => {
            let identity = table.extras.identity(table.place(column)?);
            if !is_set && identity.is_some_and(|own| own.generated != Generated::Serial) {
                return Err(is_identity(column));
            }
            let own = constraints_of(table, column)?;
            if own.key.is_some() && !is_set {
                return Err(invalid(format!(
                    "the column '{column}' is in the primary key, which takes no null"
                )));
            }
            if !std::mem::replace(&mut own.not_null, *is_set) && *is_set {
                rewrite(run, table, table.copy(false)).await?;
            }
        }
    }
    Ok(())
}

/// Gives all rows the next numbers in a new column.
async fn number_rows(
    run: &mut Run<'_>,
    table: &mut Table,
    column: usize,
    sequence: JobId,
    not_null: bool,
) -> Result<(), Error> {
    let (before, rows) = (table.clone(), table.stored().rows());
    table.columns[column].constraints.not_null |= not_null;
    let values = [(column, numbers(run, sequence, rows, "").await?)];
    rewrite(run, table, table.filled_from(&before, STAGED, &values)).await
}

fn is_identity(column: &str) -> Error {
    Error::coded(
        SqlState::SYNTAX,
        format!("the column '{column}' is an identity; first write DROP IDENTITY"),
    )
}

/// The index of a column's identity.
fn identity_of(table: &Table, column: &str) -> Result<usize, Error> {
    let at = table.place(column)?;
    let found = table
        .extras
        .identities
        .iter()
        .position(|own| own.column == at && own.generated != Generated::Serial);
    found.ok_or_else(|| {
        Error::coded(SqlState::WRONG_STATE, format!("the column '{column}' is no identity"))
    })
}

/// The one column of a query without rows.
async fn column_of(run: &mut Run<'_>, query: &Query) -> Result<StoredColumn, Error> {
    let ready = run.ready(PLAN, unrounded(query.clone())).await?;
    ready.prepared.plan.target_columns().first().cloned().ok_or_else(Error::unexpected)
}

/// Gives a column another type. Its values are converted as an `INSERT` would do that.
async fn retype(
    run: &mut Run<'_>,
    table: &mut Table,
    query: &Query,
    using: Option<&str>,
) -> Result<(), Error> {
    let (StoredColumn { name, ty, declared, .. }, before) =
        (column_of(run, query).await?, table.clone());
    let at = table.place(&name)?;
    if ty != Type::Int && table.extras.identity(at).is_some() {
        return Err(is_identity(&name));
    }
    let own = &mut table.columns[at];
    if using.is_none() && (own.ty, own.declared) == (ty, declared) {
        return Ok(());
    }
    (own.ty, own.declared) = (ty, declared);
    let values = [(at, using.map_or_else(|| quoted(&own.name), str::to_owned))];
    table.content.ranges.clear();
    rewrite(run, table, table.filled_from(&before, before.bare_name(), &values)).await?;
    after_rewrite(run, table, at).await
}

/// Checks and writes all rows again. Unfinished loads would escape that, so they are given up.
async fn rewrite(run: &mut Run<'_>, table: &mut Table, step: Step) -> Result<(), Error> {
    let written = run.write(table, step).await?;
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
    let settings = new.default.as_ref().map(|_| cx.settings()).unwrap_or_default();
    Constraints { settings, ..new }
}

/// Fails if a default can't be computed, or does not fit its column.
pub(super) async fn check_defaults(run: &mut Run<'_>, table: &Table) -> Result<(), Error> {
    let mut probe = Table::new(&table.name, &table.owner, table.columns.clone());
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
    let name = std::mem::replace(&mut table.columns[at].name, to.to_owned());
    if let Some(index) = table.extras.indexes.iter().find(|index| is_in_text(index, &name)) {
        cx.warn(&format!("the index '{}' keeps its text, which has the name '{name}'", index.name));
    }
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
    let column = &mut table.columns[at];
    for check in table.checks.extract_if(.., |check| check.columns.contains(&column.name)) {
        cx.note(&format!("{check} is dropped with the column"));
    }
    (column.name, column.constraints) = (format!("{HIDDEN}{at}"), Constraints::default());
    Ok(())
}
