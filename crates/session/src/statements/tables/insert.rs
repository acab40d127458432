//! `CREATE TABLE` and `INSERT`.
//!
//! A statement that only filters and computes the rows of one file pattern is a *load*: a job that keeps its batches, and
//! commits without its client. All other rows become parts that the transaction commits.

use cortado_engine::blocks::Written;
use cortado_engine::sql::{
    self, Catalog, Choice, Constraints, Duplicates, Insert, Loaded, NewTable, OnConflict, Query,
    Work, key_of,
};
use cortado_protocol::catalog::{Content, Keys, ObjectKind, schema_of};
use cortado_protocol::rights::Right;
use cortado_sdk::Error;

use super::alter::{apply_changes, check_defaults, with_settings};
use super::conflicts::{arbiters, free_rows};
use super::constraints::name_key;
use super::identity::{STAGED, numbers_for, unnumbered};
use super::integrity::follow_changes;
use super::replacing::{Replaced, check_keys, replace_rows, store_table};
use super::returning::returned_rows;
use crate::context::work::columns_of;
use crate::context::{Rest, StatementContext};
use crate::job::{Done, Job, Purpose};
use crate::listener::Warnings;
use crate::planner::Lookup;
use crate::runner::jobs::{detach_job, run_job};
use crate::runner::writes::{is_refused, warn_of_values};
use crate::statements::checks::add_checks;
use crate::statements::heap::apart;
use crate::statements::names::{
    drop_temporary, hand_over, make_room, make_temporary_room, replaced, take_name, target_table,
};
use crate::statements::plain_views::check_views;
use crate::tables::delta::Delta;
use crate::tables::{Table, WrittenOrder};
use crate::{Answer, Run};

pub(crate) async fn create_table(run: &mut Run<'_>, new: &NewTable) -> Result<Answer, Error> {
    let NewTable { name, if_not_exists, replaces, query, constraints, checks, later, temporary } =
        new;
    let has_room = match temporary {
        Some(_) => make_temporary_room(run, name, *if_not_exists, *replaces)?,
        None if *replaces && run.txn.temporary().named(name).is_some() => {
            return Err(Error::bad_input(format!(
                "'{name}' is a temporary table; write CREATE OR REPLACE TEMP TABLE, or drop it before you replace the stored one"
            )));
        }
        None => make_room(run, ObjectKind::Table, name, *if_not_exists, *replaces).await?,
    };
    if !has_room {
        return Ok(Answer::Unchanged);
    }
    let load = run.load_id().await?;
    let old = if *replaces && temporary.is_none() { replaced(run.txn, name).await? } else { None };
    let mut table = Table {
        id: load.job(),
        name: name.clone(),
        owner: old.map_or_else(|| run.txn.me(), |old| old.owner),
        temporary: *temporary,
        ..Table::default()
    };
    if !replaces
        && schema_of(name).is_none()
        && checks.is_empty()
        && later.is_empty()
        && constraints.iter().all(|own| own.are_none())
        && let Some(answer) = try_load(run, &mut table, &[], query).await?
    {
        return Ok(answer);
    }
    let step = table.new_rows(load, Vec::new(), query.clone());
    let rest = Rest::Create { replaces: *replaces, constraints: constraints.clone() };
    let new =
        run.with(StatementContext { rest: Some(&rest), ..run.cx }).write(&mut table, step).await?;
    // Only a list of columns has these, so there are no rows.
    add_checks(run, &mut table, checks).await?;
    let (id, answer) = (table.id, create_with(run, table, constraints, &new).await?);
    if !later.is_empty() {
        let mut table = run.txn.table(id, &Keys::NONE).await?;
        apart(|| apply_changes(run, &mut table, later)).await?;
    }
    Ok(answer)
}

/// Creates a table from staged rows.
pub(super) async fn create_with(
    run: &mut Run<'_>,
    mut table: Table,
    constraints: &[Constraints],
    new: &Written,
) -> Result<Answer, Error> {
    for (column, own) in table.columns.iter_mut().zip(constraints) {
        column.constraints = with_settings(run.cx, own.clone());
    }
    check_defaults(run, &table).await?;
    name_key(run, &mut table).await?;
    run.describe_own_load(&table, new);
    table.append_load(new);
    let gone = match table.temporary {
        Some(_) => drop_temporary(run.txn, &table.name).await.map(|()| Vec::new())?,
        None => {
            let old = replaced(run.txn, &table.name).await?;
            hand_over(run.txn, old.as_ref(), &table.object(), false).await?;
            take_name(run.txn, &table.name).await?
        }
    };
    run.txn.catalog().await?.write(&table, &Keys::All);
    check_views(run, gone, false).await?;
    Ok(detached_or(run, Answer::Created { table: table.name, rows: new.rows.rows }))
}

pub(crate) async fn insert_rows(run: &mut Run<'_>, insert: &Insert) -> Result<Answer, Error> {
    let mut table = target_table(run, &insert.name, &Keys::NONE).await?;
    run.cx.env.input.as_ref().map_or(Ok(()), |input| input.check(&table, &insert.columns))?;
    let keys = insert.on_conflict.as_ref().map_or(Ok(Vec::new()), |own| arbiters(&table, own))?;
    let conflict = insert.on_conflict.as_ref().filter(|_| !keys.is_empty());
    let (given, query) = match &insert.query {
        None => (
            table.names().take(1).map(str::to_owned).collect(),
            &Query::generated("VALUES (DEFAULT)".to_owned()),
        ),
        Some(query) if insert.by_name => {
            // The load plans the query again, and says how its files are read.
            let prepared = run.aside().plan_query(query).await?;
            (columns_of(&prepared).into_iter().map(|(name, _)| name).collect(), query)
        }
        Some(query) => (insert.columns.clone(), query),
    };
    if insert.returning.is_none()
        && !query.is_list()
        && let Some(answer) = try_load(run, &mut table, &given, query).await?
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
    let primary = key_of(&table.columns);
    let is_by_index = conflict.is_some() && keys != [primary.clone()];
    // A table sorts its rows by its key.
    let keeps_order = insert.returning.is_some()
        && !insert.is_one_row
        && (is_by_index || !primary.is_empty())
        && run.cx.env.variables.settings().has(Choice::Revised);
    let is_loose = is_by_index || keeps_order;
    // Rows that are not ready for their table are staged in a copy of it. No other client can resume that.
    let mut copy = match is_loose {
        true => Some(table.in_order()),
        false => (!table.extras.identities.is_empty()).then(|| table.clone()),
    };
    let rest =
        Rest::Insert { table: table.id, alias: insert.alias.clone(), conflict: conflict.cloned() };
    let staging =
        &mut run.with(StatementContext { rest: copy.is_none().then_some(&rest), ..run.cx });
    let target = copy.as_mut().unwrap_or(&mut table);
    let mut new =
        apart(|| stage_numbered(staging, target, insert, (given, queries), duplicates)).await?;
    if copy.is_some() {
        table.widen(&new.columns)?;
    }
    run.describe_own_load(&table, &new);
    let all_keys = keys.iter().cloned().chain((!primary.is_empty()).then_some(primary));
    let order = keeps_order.then(|| WrittenOrder { rows: new.rows, keys: all_keys.collect() });
    let alias = &insert.alias;
    let answer = if let Some(conflict) = conflict.filter(|_| is_by_index) {
        apart(|| add_by_index(run, &mut table, (&new, order), alias, (conflict, &keys))).await?
    } else {
        if let Some(loose) = copy.filter(|_| is_loose) {
            let step = table.filled_from(&loose.with_only(new.rows), STAGED, &[]);
            new = run.aside().write(&mut table, step.with(duplicates)).await?;
        }
        apart(|| add_rows(run, &mut table, (&new, order), alias, conflict)).await?
    };
    Ok(detached_or(run, answer))
}

fn detached_or(run: &Run<'_>, answer: Answer) -> Answer {
    let load = run.runner.intake.load.filter(|_| run.cx.env.options.detach);
    load.map_or(answer, |load| Answer::Detached(load.job()))
}

/// Like [`stage_rows`], and gives the rows the numbers that they lack.
async fn stage_numbered(
    run: &mut Run<'_>,
    table: &mut Table,
    insert: &Insert,
    (given, queries): (Vec<String>, &[Query]),
    duplicates: Duplicates,
) -> Result<Written, Error> {
    if table.extras.identities.is_empty() {
        return stage_rows(run, table, given, queries, duplicates).await;
    }
    let mut loose = unnumbered(table);
    let staged = stage_rows(run, &mut loose, given.clone(), queries, Duplicates::Keep).await?;
    let loose = loose.with_only(staged.rows);
    let numbers = numbers_for(run, &loose, insert, &given).await?;
    table.widen(&staged.columns)?;
    let step = table.filled_from(&loose, STAGED, &numbers).with(duplicates);
    Ok(Written { misfits: staged.misfits, ..run.aside().write(table, step).await? })
}

/// Makes one part of the rows of some queries.
async fn stage_rows(
    run: &mut Run<'_>,
    table: &mut Table,
    given: Vec<String>,
    queries: &[Query],
    duplicates: Duplicates,
) -> Result<Written, Error> {
    let (load, mut pieces, mut misfits) = (run.load_id().await?, Vec::<Written>::new(), Vec::new());
    let later = StatementContext { listener: &Warnings::new(run.cx.listener), ..run.cx.aside() };
    for query in queries {
        let step = table.new_rows(load, given.clone(), query.clone()).with(duplicates);
        let mut piece =
            run.with(if pieces.is_empty() { run.cx } else { later }).write(table, step).await?;
        piece.misfits.retain(|misfit| !misfits.contains(misfit));
        misfits.append(&mut piece.misfits);
        pieces.push(piece);
    }
    warn_of_values(run.cx, table, &misfits);
    if pieces.len() == 1 {
        return Ok(Written { misfits, ..pieces.remove(0) });
    }
    let mut staged = Table { content: Content::default(), ..table.clone() };
    pieces.into_iter().for_each(|piece| staged.append(piece.rows));
    let all = run.aside().write(table, staged.copy(false).with(duplicates)).await?;
    Ok(Written { misfits, ..all })
}

/// Puts staged rows into their table. The answer counts or shows the rows that are inserted or updated.
pub(super) async fn add_rows(
    run: &mut Run<'_>,
    table: &mut Table,
    (new, order): (&Written, Option<WrittenOrder>),
    alias: &str,
    conflict: Option<&OnConflict>,
) -> Result<Answer, Error> {
    let written = depend_on_keys(run, table, new).await?;
    let (mut inserted, mut replaced, mut is_checked) = (new.clone(), None, false);
    if let Some(conflict) = conflict {
        (inserted, is_checked) = (run.aside().write(table, table.unmatched(new)).await?, true);
        if !conflict.assignments.is_empty() {
            let step = table.upsert(new, alias, conflict)?;
            replaced = Some(replace_rows(run, table, step, &conflict.assignments).await?);
            is_checked = !table.is_key_among(&conflict.assignments);
        }
    }
    if !is_checked {
        check_keys(run, table, &inserted).await?;
    }
    append_rows(run, table, (&inserted, order), replaced, written).await
}

/// The same if `ON CONFLICT` takes unique indexes. The staged rows are [in their order](Table::in_order).
async fn add_by_index(
    run: &mut Run<'_>,
    table: &mut Table,
    (new, order): (&Written, Option<WrittenOrder>),
    alias: &str,
    (conflict, keys): (&OnConflict, &[Vec<usize>]),
) -> Result<Answer, Error> {
    let (updates, mut replaced) = (!conflict.assignments.is_empty(), None);
    let free = free_rows(run, table, new, keys, updates).await?;
    if let [key] = keys
        && updates
        && free.stored().rows() < new.rows.rows
    {
        // An index does not say where its rows are.
        run.txn.catalog().await?.read(table.id, &Keys::All);
        let step = table.upsert_by(key, new, alias, conflict)?;
        replaced = Some(replace_rows(run, table, step, &conflict.assignments).await?);
    }
    let inserted = run.aside().write(table, table.filled_from(&free, STAGED, &[])).await?;
    let written = depend_on_keys(run, table, &inserted).await?;
    check_keys(run, table, &inserted).await?;
    append_rows(run, table, (&inserted, order), replaced, written).await
}

/// Returns the keys of some new rows, which no other transaction may take first.
async fn depend_on_keys(run: &mut Run<'_>, table: &Table, new: &Written) -> Result<Keys, Error> {
    let keys = run.txn.keys_of(table, new.rows);
    if !table.key().is_empty() {
        run.txn.catalog().await?.read(table.id, &keys);
    }
    Ok(keys)
}

/// Appends rows whose keys are checked, beside those that the statement has updated.
async fn append_rows(
    run: &mut Run<'_>,
    table: &mut Table,
    (inserted, order): (&Written, Option<WrittenOrder>),
    replaced: Option<Replaced>,
    mut written: Keys,
) -> Result<Answer, Error> {
    let updated = replaced.as_ref().map(|replaced| replaced.written.rows).unwrap_or_default();
    replaced.iter().for_each(|replaced| written.add(&replaced.keys));
    table.append_load(inserted);
    let returned = returned_rows(run, table, &[updated, inserted.rows], order.as_ref()).await?;
    store_table(run, table, &written).await?;
    if table.extras.are_binding() {
        let new = (inserted.rows.rows > 0).then(|| Delta::inserted(table, inserted.rows));
        let deltas = replaced.and_then(|replaced| replaced.delta).into_iter().chain(new).collect();
        apart(|| follow_changes(run, table.id, deltas)).await?;
    }
    let (table, rows) = (table.name.clone(), inserted.rows.rows + updated.rows);
    Ok(returned.unwrap_or(Answer::Inserted { table, rows }))
}

/// Runs a statement as a load, if it is one.
async fn try_load(
    run: &mut Run<'_>,
    table: &mut Table,
    given: &[String],
    query: &Query,
) -> Result<Option<Answer>, Error> {
    if !run.cx.is_alone()
        || table.temporary.is_some()
        || run.txn.principal().caller.may_with(Right::Change, &table.owner).is_err()
        || run.cx.env.input.is_some()
        || run.cx.env.max_rejects.needs_count()
        || !table.checks.is_empty()
        || table.extras.are_binding()
        || table.columns.iter().any(|column| column.constraints.not_null)
    {
        return Ok(None);
    }
    let target = table.target(given.to_vec());
    let work = Work::Load(target.clone(), query.clone());
    let prepare = |catalog: &Catalog| sql::prepare(&target.name, &work, catalog);
    let planned =
        run.runner.planner.try_plan(run.txn, run.cx, Lookup::Fresh, &[], &prepare).await?;
    let Some((prepared, sources)) = planned else { return Ok(None) };
    if prepared.plan.misfits().any(|misfit| is_refused(run.cx, misfit)) {
        return Ok(None);
    }
    let mut job = Job::new(prepared, sources.root, &run.runner.planner.machine).await?;
    let mut purpose = Purpose::Create;
    if !table.columns.is_empty() {
        job.owner.clone_from(&table.owner);
        purpose = Purpose::Insert { version: run.txn.confirmed_version().await? };
    }
    run.cx.warn_all(job.prepared.plan.warnings());
    if !run.cx.env.options.detach {
        return run_load(run, table, job, purpose).await.map(Some);
    }
    if job.prepared.plan.misfits().next().is_some() {
        let warning = "values that do not fit their columns are not reported here; the job's result lists such columns";
        run.cx.warn(warning);
    }
    detach_job(run, &job, purpose).await.map(Some)
}

async fn run_load(
    run: &mut Run<'_>,
    table: &mut Table,
    job: Job,
    purpose: Purpose,
) -> Result<Answer, Error> {
    let done = run_job(run, job, purpose).await?;
    let answer = answer_of_load(run.cx, table, &done, purpose == Purpose::Create)?;
    // A cluster has committed it.
    if run.txn.port().is_none() {
        run.txn.keep(done.blocks).await?;
        run.txn.catalog().await?.write(table, &Keys::All);
    }
    Ok(answer)
}

/// Adds a load that is done to its table, and says what it has stored.
pub(super) fn answer_of_load(
    cx: StatementContext<'_>,
    table: &mut Table,
    done: &Done,
    creates: bool,
) -> Result<Answer, Error> {
    let Loaded { table: loaded, misfits } = done.loaded()?;
    table.adopt(&loaded)?;
    warn_of_values(cx, table, &misfits);
    let (table, rows) = (table.name.clone(), loaded.rows());
    Ok(if creates { Answer::Created { table, rows } } else { Answer::Inserted { table, rows } })
}
