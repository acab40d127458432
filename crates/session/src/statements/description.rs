//! What the PostgreSQL port needs before a statement runs: its types, and a writer for the rows of `COPY`.

use cortado_engine::Type;
use cortado_engine::sql::{
    self, CHANGED_BY, Change, Constraints, Description, Insert, Parameter, Query, SqlState,
    Statement, StoredColumn, StoredTable, Target, With, WithPart, Work, quoted,
};
use cortado_engine::view::ValueReader;
use cortado_protocol::catalog::Keys;
use cortado_protocol::client_key;
use cortado_sdk::{Error, Reply};
use cortado_stream::Column;

use super::effects::perform;
use super::execute;
use super::names::{check_target, target_table};
use super::qualifying::qualify;
use crate::context::input::{InputWriter, fields_for};
use crate::context::with_scope::{EarlierParts, WithScope};
use crate::context::work::work_of;
use crate::files::scratch::TemporaryFiles;
use crate::results::answer::{Answer, Stage};
use crate::results::rows::RowsWriter;
use crate::tables::clauses_of;
use crate::{Kind, Run, StatementContext, Transaction};

/// The name under which the queries of a change read its table or its stream.
const TARGET: &str = "\0target";

/// For each column of a `COPY` into a stream, what reads its times by its format and its zone.
async fn time_readers(
    txn: &mut Transaction,
    name: &str,
    columns: &[(String, Type)],
) -> Result<Vec<Vec<ValueReader>>, Error> {
    if txn.kind_of(name).await? != Some(Kind::Stream) {
        return Ok(Vec::new());
    }
    let (port, directory) = txn.streams().await?;
    let Some(stream) = directory.readable_stream(&*port, name).await? else {
        return Ok(Vec::new());
    };
    let (schema, _) = stream.complete_schema(&*port).await?;
    let readers =
        |name: &str| schema.columns.find(name).map(Column::time_readers).unwrap_or_default();
    Ok(columns.iter().map(|(name, _)| readers(name)).collect())
}

pub(crate) async fn input_writer(
    run: &mut Run<'_>,
    columns: &[(String, Type)],
) -> Result<InputWriter, Error> {
    let qualified = qualify(run).await?;
    let run = &mut run.with(StatementContext { qualified: qualified.as_ref(), ..run.cx });
    let Some(Statement::CopyIn(insert, _)) = run.cx.statement() else {
        return Err(Error::bad_input("only COPY … FROM STDIN takes rows"));
    };
    if run.txn.kind_of(&insert.name).await? == Some(Kind::Table) {
        let fields =
            fields_for(&target_table(run, &insert.name, &Keys::NONE).await?, &insert.columns);
        let scratch = TemporaryFiles::new(run.cx.folder(), run.txn.port());
        let (zone, owner) = (run.cx.env.variables.zone(), client_key(&run.txn.me()));
        return Ok(InputWriter::of_blocks(fields, zone, owner, scratch));
    }
    if let Some(relation) = run.txn.relation(&insert.name).await? {
        check_target(run, relation.target()).await?;
    }
    let times = time_readers(run.txn, &insert.name, columns).await?;
    Ok(InputWriter::of_events(
        RowsWriter::new(run.cx.folder(), columns.len(), run.txn.port().as_deref())?,
        times,
    ))
}

pub(crate) async fn describe_statement(run: &mut Run<'_>) -> Result<Description, Error> {
    let is_definition = run.cx.statement().and_then(Statement::definition).is_some();
    let qualified = if is_definition { None } else { qualify(run).await? };
    describe(&mut run.with(StatementContext { qualified: qualified.as_ref(), ..run.cx })).await
}

async fn describe(run: &mut Run<'_>) -> Result<Description, Error> {
    let performed =
        if run.cx.script.may_have_effects { Box::pin(perform(run, true)).await? } else { None };
    let run = &mut run.with(StatementContext { performed: performed.as_ref(), ..run.cx });
    let (mut works, mut all) = (Vec::new(), Description::default());
    let is_open = run.cx.env.options.parameters.contains(&Parameter::Open);
    match run.cx.statement() {
        Some(Statement::Query(query)) => {
            return run.describe_work(&work_of(query)).await;
        }
        Some(Statement::Explain { query, .. }) => {
            works.push(work_of(query));
            all.columns = Stage::line_columns();
        }
        Some(Statement::CopyIn(insert, _)) => all.columns = copied_columns(run, insert).await?,
        Some(Statement::Declare { query, .. }) if is_open => works.push(work_of(query)),
        Some(Statement::CreateTable(new)) if is_open => works.push(work_of(&new.query)),
        Some(
            change @ (Statement::Insert(Insert { name, .. })
            | Statement::Change(Change { name, .. })),
        ) if is_open || change.has_rows() => return describe_change(run, change, name).await,
        Some(Statement::With(with)) => return describe_with(run, with).await,
        Some(shown) if shown.has_rows() && !shown.is_change() => {
            if let Answer::Rows(rows) = (Box::pin(execute(run)) as Reply<'_, Answer>).await? {
                all.columns = rows.columns;
            }
        }
        _ => {}
    }
    with_parameters(run, all, &works).await
}

/// Adds the types that some works give to parameters. The first use of each decides.
async fn with_parameters(
    run: &mut Run<'_>,
    mut all: Description,
    works: &[Work],
) -> Result<Description, Error> {
    for work in works.iter().rev() {
        all.parameters.extend(run.describe_work(work).await?.parameters);
    }
    Ok(all)
}

fn describe_with<'a>(run: &'a mut Run<'_>, with: &'a With) -> Reply<'a, Description> {
    Box::pin(async move {
        let (mut earlier, mut all) = (EarlierParts::default(), Description::default());
        for (name, WithPart { statement, .. }) in &with.changes {
            if let Some(target) = statement.target().filter(|_| statement.has_rows()) {
                earlier
                    .changed
                    .insert(format!("{CHANGED_BY}{name}"), empty_like(run, target).await?);
            }
        }
        for part in with.parts() {
            let scope = WithScope { part, earlier: &earlier, changed: None };
            let cx = StatementContext { with: Some(&scope), ..run.cx };
            let parameters = all.parameters;
            all = describe(&mut run.with(cx)).await?;
            all.parameters.extend(parameters);
        }
        Ok(all)
    })
}

/// Describes an `INSERT`, an `UPDATE` or a `DELETE` of what has this name.
async fn describe_change(
    run: &mut Run<'_>,
    statement: &Statement,
    name: &str,
) -> Result<Description, Error> {
    let table = empty_like(run, name).await?;
    let works = match statement {
        _ if !run.cx.env.options.parameters.contains(&Parameter::Open) => Vec::new(),
        Statement::Insert(insert) => works_of_insert(any_target(&table), insert),
        Statement::Change(change) => vec![work_of_change(any_target(&table), change)],
        _ => Vec::new(),
    };
    let sources = [(TARGET.to_owned(), table)].into();
    let run = &mut run.reading(&sources);
    let returned = match statement.returning() {
        Some(returning) => run.describe_work(&work_of(&returning.query(&quoted(TARGET)))).await?,
        None => Description::default(),
    };
    with_parameters(run, returned, &works).await
}

/// The columns of a table or a stream, also if a `WITH` query has its name.
async fn describe_named(run: &mut Run<'_>, name: &str) -> Result<Description, Error> {
    let all = work_of(&Query::generated(format!("FROM {}", quoted(name))));
    run.with(StatementContext { with: None, ..run.cx }).describe_work(&all).await
}

/// A table with these columns, and without rows.
async fn empty_like(run: &mut Run<'_>, name: &str) -> Result<StoredTable, Error> {
    let columns = describe_named(run, name).await?.stored_columns();
    Ok(StoredTable { name: name.to_owned(), columns, ..StoredTable::default() })
}

/// A table as a target of which any column may be left out.
fn any_target(table: &StoredTable) -> Target {
    let column = |column: &StoredColumn| StoredColumn {
        constraints: Constraints { default: Some("NULL".to_owned()), ..Constraints::default() },
        declared: Some(sql::Declared::Type),
        ..column.clone()
    };
    let columns = table.columns.iter().map(column).collect();
    Target { name: table.name.clone(), columns, ..Target::default() }
}

async fn copied_columns(run: &mut Run<'_>, insert: &Insert) -> Result<Vec<(String, Type)>, Error> {
    let all = describe_named(run, &insert.name).await?.columns;
    let find = |name: &String| {
        let alike = all.iter().filter(|(column, _)| column.to_lowercase() == name.to_lowercase());
        alike.max_by_key(|(column, _)| column == name).cloned().ok_or_else(|| {
            let message = format!("'{}' has no column '{name}'", insert.name);
            Error::coded(SqlState::UNDEFINED_COLUMN, message)
        })
    };
    if insert.columns.is_empty() { Ok(all) } else { insert.columns.iter().map(find).collect() }
}

fn works_of_insert(target: Target, insert: &Insert) -> Vec<Work> {
    let target = Target { given: insert.columns.clone(), ..target };
    let work = |query: &Query| {
        if insert.by_name { work_of(query) } else { Work::Load(target.clone(), query.clone()) }
    };
    let update = insert.on_conflict.clone().map(|conflict| Change {
        name: insert.name.clone(),
        alias: insert.alias.clone(),
        assignments: conflict.assignments,
        others: Some(format!("{} AS excluded", quoted(TARGET))),
        condition: conflict.condition,
        returning: None,
    });
    let update = update.map(|change| work_of_change(target.clone(), &change));
    insert.queries().iter().map(work).chain(update).collect()
}

/// A query with all expressions of an `UPDATE` or a `DELETE`.
fn work_of_change(target: Target, change: &Change) -> Work {
    let sets = change.assignments.iter();
    let (given, values): (_, Vec<_>) =
        sets.map(|set| (set.column.clone(), set.value.as_deref().unwrap_or("NULL"))).unzip();
    let values = if values.is_empty() { "NULL".to_owned() } else { values.join(", ") };
    let query = Query::generated(format!("SELECT {values} {}", clauses_of(change, TARGET)));
    Work::Load(Target { given, ..target }, query)
}
