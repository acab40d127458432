//! What the PostgreSQL port needs before a statement runs: its types, and a writer for the rows of `COPY`.

use cortado_engine::Type;
use cortado_engine::sql::{
    self, Change, Constraints, Description, Insert, Parameter, Query, SqlState, Statement,
    StoredColumn, Target, Work, quoted,
};
use cortado_engine::view::ValueReader;
use cortado_protocol::catalog::Stripes;
use cortado_protocol::client_key;
use cortado_sdk::{Error, Reply};
use cortado_stream::Column;

use super::execute;
use crate::answer::{Answer, Stage};
use crate::input::{InputWriter, fields_for};
use crate::local::scratch::TemporaryFiles;
use crate::names::target_table;
use crate::rows::RowsWriter;
use crate::tables::clauses_of;
use crate::work::work_of;
use crate::{Kind, Run, Transaction};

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
    let Some(Statement::CopyIn(insert, _)) = run.cx.statement() else {
        return Err(Error::bad_input("only COPY … FROM STDIN takes rows"));
    };
    if run.txn.kind_of(&insert.name).await? == Some(Kind::Table) {
        let fields =
            fields_for(&target_table(run, &insert.name, Stripes::NONE).await?, &insert.columns);
        let scratch = TemporaryFiles::new(run.cx.folder(), run.txn.port());
        let (zone, owner) = (run.cx.env.variables.zone(), client_key(&run.txn.me()));
        return Ok(InputWriter::of_blocks(fields, zone, owner, scratch));
    }
    let times = time_readers(run.txn, &insert.name, columns).await?;
    Ok(InputWriter::of_events(
        RowsWriter::new(run.cx.folder(), columns.len(), run.txn.port())?,
        times,
    ))
}

pub(crate) async fn describe_statement(run: &mut Run<'_>) -> Result<Description, Error> {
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
        Some(Statement::Declare(_, query)) if is_open => works.push(work_of(query)),
        Some(Statement::CreateTable(new)) if is_open => works.push(work_of(&new.query)),
        Some(Statement::Insert(insert)) if is_open => works = works_of_insert(run, insert).await?,
        Some(Statement::Change(change)) if is_open => {
            works.push(work_of_change(any_target(run, &change.name).await?, change))
        }
        Some(shown) if shown.has_rows() && !shown.is_change() => {
            if let Answer::Rows(rows) = (Box::pin(execute(run)) as Reply<'_, Answer>).await? {
                all.columns = rows.columns;
            }
        }
        _ => {}
    }
    if let Some(
        Statement::Insert(Insert { returning: Some(returning), name, alias, .. })
        | Statement::Change(Change { returning: Some(returning), name, alias, .. }),
    ) = run.cx.statement()
    {
        all = run.describe_work(&work_of(&returning.query(&quoted(name), alias))).await?;
    }
    for work in works.iter().rev() {
        all.parameters.extend(run.describe_work(work).await?.parameters);
    }
    Ok(all)
}

async fn columns_named(run: &mut Run<'_>, name: &str) -> Result<Vec<(String, Type)>, Error> {
    let all = work_of(&Query::generated(format!("FROM {}", quoted(name))));
    Ok(run.describe_work(&all).await?.columns)
}

/// A table or a stream as a target of which any column may be left out.
async fn any_target(run: &mut Run<'_>, name: &str) -> Result<Target, Error> {
    let column = |(name, ty)| StoredColumn {
        constraints: Constraints { default: Some("NULL".to_owned()), ..Constraints::default() },
        declared: Some(sql::Declared::Type),
        ..StoredColumn::new(name, ty)
    };
    let columns = columns_named(run, name).await?.into_iter().map(column).collect();
    Ok(Target { name: name.to_owned(), columns, ..Target::default() })
}

async fn copied_columns(run: &mut Run<'_>, insert: &Insert) -> Result<Vec<(String, Type)>, Error> {
    let all = columns_named(run, &insert.name).await?;
    let find = |name: &String| {
        let alike = all.iter().filter(|(column, _)| column.to_lowercase() == name.to_lowercase());
        alike.max_by_key(|(column, _)| column == name).cloned().ok_or_else(|| {
            let message = format!("'{}' has no column '{name}'", insert.name);
            Error::coded(SqlState::UNDEFINED_COLUMN, message)
        })
    };
    if insert.columns.is_empty() { Ok(all) } else { insert.columns.iter().map(find).collect() }
}

async fn works_of_insert(run: &mut Run<'_>, insert: &Insert) -> Result<Vec<Work>, Error> {
    let target = Target { given: insert.columns.clone(), ..any_target(run, &insert.name).await? };
    let work = |query: &Query| {
        if insert.by_name { work_of(query) } else { Work::Load(target.clone(), query.clone()) }
    };
    let update = insert.on_conflict.clone().map(|conflict| Change {
        name: insert.name.clone(),
        alias: insert.alias.clone(),
        assignments: conflict.assignments,
        others: Some(format!("{} AS excluded", quoted(&insert.name))),
        condition: conflict.condition,
        returning: None,
    });
    let update = update.map(|change| work_of_change(target.clone(), &change));
    Ok(insert.queries().iter().map(work).chain(update).collect())
}

/// A query with all expressions of an `UPDATE` or a `DELETE`.
fn work_of_change(target: Target, change: &Change) -> Work {
    let sets = change.assignments.iter();
    let (given, values): (_, Vec<_>) =
        sets.map(|set| (set.column.clone(), set.value.as_deref().unwrap_or("NULL"))).unzip();
    let values = if values.is_empty() { "NULL".to_owned() } else { values.join(", ") };
    let query = Query::generated(format!("SELECT {values} {}", clauses_of(change, &change.name)));
    Work::Load(Target { given, ..target }, query)
}
