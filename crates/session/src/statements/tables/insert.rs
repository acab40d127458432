//! `CREATE TABLE` and `INSERT`.
//!
//! A statement that only filters and computes the rows of one file pattern is a *load*: a job that keeps its batches, and
//! commits without its client. All other rows become parts that the transaction commits.

use cortado_engine::blocks::Written;
use cortado_engine::sql::{
    self, Catalog, Choice, Constraints, Declared, Duplicates, Insert, Loaded, NewTable, OnConflict,
    Query, SqlState, StoredColumn, Work,
};
use cortado_protocol::catalog::{Content, ObjectKind, Stripes};
use cortado_protocol::part::Part;
use cortado_sdk::Error;

use super::alter::{check_defaults, with_settings};
use super::returning::returned_rows;
use super::update::{check_keys, replace_rows, store_table};
use crate::context::{Rest, StatementContext};
use crate::job::{Job, Purpose};
use crate::listener::Warnings;
use crate::names::{drop_temporary, make_room, make_temporary_room, take_name, target_table};
use crate::planner::Lookup;
use crate::runner::jobs::{detach_job, run_job};
use crate::runner::writes::warn_of_values;
use crate::statements::plain_views::check_views;
use crate::tables::Table;
use crate::work::columns_of;
use crate::{Answer, Runner, Transaction};

pub(crate) async fn create_table(
    txn: &mut Transaction,
    runner: &mut Runner,
    cx: StatementContext<'_>,
    new: &NewTable,
) -> Result<Answer, Error> {
    let NewTable { name, if_not_exists, replaces, query, constraints, temporary } = new;
    let has_room = match temporary {
        Some(_) => make_temporary_room(txn, cx, name, *if_not_exists, *replaces)?,
        None if *replaces && txn.temporary().named(name).is_some() => {
            return Err(Error::bad_input(format!(
                "'{name}' is a temporary table; write CREATE OR REPLACE TEMP TABLE, or drop it before you replace the stored one"
            )));
        }
        None => make_room(txn, cx, ObjectKind::Table, name, *if_not_exists, *replaces).await?,
    };
    if !has_room {
        return Ok(Answer::Unchanged);
    }
    let load = runner.load_id(txn).await?;
    let mut table = Table {
        id: load.job(),
        name: name.clone(),
        owner: txn.me(),
        temporary: *temporary,
        ..Table::default()
    };
    if !replaces
        && constraints.iter().all(|own| own.are_none())
        && let Some(answer) = try_load(txn, runner, cx, &mut table, &[], query).await?
    {
        return Ok(answer);
    }
    let step = table.new_rows(load, Vec::new(), query.clone());
    let rest = Rest::Create { replaces: *replaces, constraints: constraints.clone() };
    let new =
        runner.write(txn, StatementContext { rest: Some(&rest), ..cx }, &mut table, step).await?;
    create_with(txn, runner, cx, table, constraints, &new).await
}

/// Creates a table from staged rows.
pub(super) async fn create_with(
    txn: &mut Transaction,
    runner: &mut Runner,
    cx: StatementContext<'_>,
    mut table: Table,
    constraints: &[Constraints],
    new: &Written,
) -> Result<Answer, Error> {
    table
        .columns
        .iter_mut()
        .zip(constraints)
        .for_each(|(column, own)| column.constraints = with_settings(cx, own.clone()));
    check_defaults(txn, runner, cx, &table).await?;
    runner.describe_own_load(&table, new);
    table.append_load(new);
    let replaced = match table.temporary {
        Some(_) => drop_temporary(txn, &table.name).await.map(|_| Vec::new())?,
        None => take_name(txn, &table.name).await?,
    };
    txn.catalog().await?.write(&table, Stripes::ALL);
    check_views(txn, runner.planner(), cx, replaced, false).await?;
    Ok(detached_or(runner, cx, Answer::Created { table: table.name, rows: new.rows.rows }))
}

pub(crate) async fn insert_rows(
    txn: &mut Transaction,
    runner: &mut Runner,
    cx: StatementContext<'_>,
    insert: &Insert,
) -> Result<Answer, Error> {
    let mut table = target_table(txn, cx, &insert.name, Stripes::NONE).await?;
    cx.env.input.as_ref().map_or(Ok(()), |input| input.check(&table, &insert.columns))?;
    let conflict = conflict_of(&table, insert)?;
    let (given, query) = match &insert.query {
        None => (
            table.names().take(1).map(str::to_owned).collect(),
            &Query::generated("VALUES (DEFAULT)".to_owned()),
        ),
        Some(query) if insert.by_name => {
            // The load plans the query again, and says how its files are read.
            let prepared = runner.planner().plan_query(txn, cx.aside(), query).await?;
            (columns_of(&prepared).into_iter().map(|(name, _)| name).collect(), query)
        }
        Some(query) => (insert.columns.clone(), query),
    };
    if insert.returning.is_none()
        && !query.is_list()
        && let Some(answer) = try_load(txn, runner, cx, &mut table, &given, query).await?
    {
        return Ok(answer);
    }
    let duplicates = match conflict {
        None => Duplicates::Refuse,
        Some(conflict) if conflict.assignments.is_empty() => Duplicates::KeepFirst,
        Some(_) => Duplicates::Ambiguous,
    };
    let queries =
        if insert.query.is_some() { insert.queries() } else { std::slice::from_ref(query) };
    let rest =
        Rest::Insert { table: table.id, alias: insert.alias.clone(), conflict: conflict.cloned() };
    let staging = StatementContext { rest: Some(&rest), ..cx };
    let new = stage_rows(txn, runner, staging, &mut table, given, queries, duplicates).await?;
    runner.describe_own_load(&table, &new);
    let answer = add_rows(txn, runner, cx, &mut table, &new, &insert.alias, conflict).await?;
    Ok(detached_or(runner, cx, answer))
}

fn detached_or(runner: &Runner, cx: StatementContext<'_>, answer: Answer) -> Answer {
    runner
        .intake()
        .load
        .filter(|_| cx.env.options.detach)
        .map_or(answer, |load| Answer::Detached(load.job()))
}

/// Makes one part of the rows of some queries.
async fn stage_rows(
    txn: &mut Transaction,
    runner: &mut Runner,
    cx: StatementContext<'_>,
    table: &mut Table,
    given: Vec<String>,
    queries: &[Query],
    duplicates: Duplicates,
) -> Result<Written, Error> {
    let (load, mut pieces, mut misfits) =
        (runner.load_id(txn).await?, Vec::<Written>::new(), Vec::new());
    let later = StatementContext { listener: &Warnings::new(cx.listener), ..cx.aside() };
    for query in queries {
        let step = table.new_rows(load, given.clone(), query.clone()).with(duplicates);
        let mut piece =
            runner.write(txn, if pieces.is_empty() { cx } else { later }, table, step).await?;
        piece.misfits.retain(|misfit| !misfits.contains(misfit));
        misfits.append(&mut piece.misfits);
        pieces.push(piece);
    }
    warn_of_values(cx, table, &misfits);
    if pieces.len() == 1 {
        return Ok(Written { misfits, ..pieces.remove(0) });
    }
    let mut staged = Table { content: Content::default(), ..table.clone() };
    pieces.into_iter().for_each(|piece| staged.append(piece.rows));
    let all = runner.write(txn, cx.aside(), table, staged.copy(false).with(duplicates)).await?;
    Ok(Written { misfits, ..all })
}

/// Puts staged rows into their table. The answer counts or shows the rows that are inserted or updated.
pub(super) async fn add_rows(
    txn: &mut Transaction,
    runner: &mut Runner,
    cx: StatementContext<'_>,
    table: &mut Table,
    new: &Written,
    alias: &str,
    conflict: Option<&OnConflict>,
) -> Result<Answer, Error> {
    let mut written = if table.has_stripes() { new.stripes } else { Stripes::ALL };
    let (mut inserted, mut updated, mut is_checked) = (new.clone(), Part::default(), false);
    if let Some(conflict) = conflict {
        (inserted, is_checked) =
            (runner.write(txn, cx.aside(), table, table.unmatched(new)).await?, true);
        if !conflict.assignments.is_empty() {
            let step = table.upsert(new, alias, conflict)?;
            updated = replace_rows(txn, runner, cx, table, step, &conflict.assignments).await?.rows;
            is_checked = !table.is_key_among(&conflict.assignments);
        }
    }
    if !is_checked {
        check_keys(txn, runner, cx, table, &inserted).await?;
    }
    if updated.rows > 0 {
        written = Stripes::ALL;
    }
    table.append_load(&inserted);
    txn.catalog()
        .await?
        .read(table.id, if table.key().is_empty() { Stripes::NONE } else { written });
    let returned = returned_rows(txn, runner, cx, table, &[updated, inserted.rows]).await?;
    store_table(txn, runner, cx, table, written).await?;
    let (table, rows) = (table.name.clone(), inserted.rows.rows + updated.rows);
    Ok(returned.unwrap_or(Answer::Inserted { table, rows }))
}

/// Runs a statement as a load, if it is one.
async fn try_load(
    txn: &mut Transaction,
    runner: &mut Runner,
    cx: StatementContext<'_>,
    table: &mut Table,
    given: &[String],
    query: &Query,
) -> Result<Option<Answer>, Error> {
    let is_alone = cx.is_alone();
    let is_strict = cx.env.variables.settings().has(Choice::StrictLength);
    let is_checked = |column: &StoredColumn| {
        column.constraints.not_null
            || is_strict && matches!(column.declared, Some(Declared::Length(_)))
    };
    if !is_alone
        || table.temporary.is_some()
        || cx.env.input.is_some()
        || table.columns.iter().any(is_checked)
    {
        return Ok(None);
    }
    let target = table.target(given.to_vec());
    let work = Work::Load(target.clone(), query.clone());
    let prepare = |catalog: &Catalog| sql::prepare(&target.name, &work, catalog);
    let planned = runner.planner().try_plan(txn, cx, Lookup::Fresh, &[], prepare).await?;
    let Some((prepared, sources)) = planned else { return Ok(None) };
    let mut job = Job::new(prepared, sources.root, runner.planner().finder()).await?;
    let mut purpose = Purpose::Create;
    if !table.columns.is_empty() {
        job.owner.clone_from(&table.owner);
        purpose = Purpose::Insert { version: txn.confirmed_version().await? };
    }
    cx.warn_all(job.prepared.plan.warnings());
    if !cx.env.options.detach {
        return run_load(txn, cx, table, job, purpose).await.map(Some);
    }
    if job.prepared.plan.checks_values() {
        let warning = "values that do not fit their columns are not reported here; the job's result lists such columns";
        cx.warn(warning);
    }
    detach_job(txn, cx, &job, purpose).await.map(Some)
}

async fn run_load(
    txn: &mut Transaction,
    cx: StatementContext<'_>,
    table: &mut Table,
    job: Job,
    purpose: Purpose,
) -> Result<Answer, Error> {
    let done = run_job(txn, cx, job, purpose).await?;
    let Loaded { table: loaded, misfits } = done.loaded()?;
    table.adopt(&loaded)?;
    warn_of_values(cx, table, &misfits);
    // A cluster has committed it.
    if txn.port().is_none() {
        txn.keep(done.blocks).await?;
        txn.catalog().await?.write(table, Stripes::ALL);
    }
    let (table, rows) = (table.name.clone(), loaded.rows());
    Ok(if purpose == Purpose::Create {
        Answer::Created { table, rows }
    } else {
        Answer::Inserted { table, rows }
    })
}

/// The `ON CONFLICT` of a statement, if it can apply.
fn conflict_of<'i>(table: &Table, insert: &'i Insert) -> Result<Option<&'i OnConflict>, Error> {
    let (Some(conflict), key) = (&insert.on_conflict, table.key()) else { return Ok(None) };
    let named: Vec<_> = conflict
        .key
        .iter()
        .map(|name| Ok(&*table.columns[table.place(name)?].name))
        .collect::<Result<_, Error>>()?;
    let advice = match key.is_empty() {
        true if named.is_empty() && conflict.assignments.is_empty() => return Ok(None),
        true => "has none; add one with ALTER TABLE … ADD PRIMARY KEY".to_owned(),
        false
            if named.is_empty()
                || named.len() == key.len() && key.iter().all(|name| named.contains(name)) =>
        {
            return Ok(Some(conflict));
        }
        false => format!("has ({})", key.join(", ")),
    };
    let message =
        format!("ON CONFLICT takes the primary key, and the table '{}' {advice}", table.name);
    Err(Error::coded(SqlState::NO_SUCH_KEY, message))
}
