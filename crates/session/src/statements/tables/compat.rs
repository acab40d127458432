//! Loads in a cluster whose catalog has not begun. A query that is no plain reading of files runs first, and its result is
//! loaded from a temporary file.

use cortado_engine::Type;
use cortado_engine::sql::{
    self, Catalog, Language, Prepared, Query, SqlError, StoredColumn, Target, Unprepared, Work,
    quoted,
};

use crate::Error;
use crate::context::StatementContext;
use crate::job::Job;
use crate::listener::Unresumable;
use crate::runner::Runner;
use crate::staging::{self, Staging, key};
use crate::tables::Table;
use crate::transaction::Transaction;
use crate::work::{PLAN, columns_of, not_planned};

/// Most loads of a table. Each query names all of them.
const LOADS: usize = 1_000;
/// The file from which the result of a query is loaded.
const PASSAGE: &str = "rows.ndjson";

/// Runs a query, and writes its rows into a temporary folder. Returns the job that loads them.
pub(super) async fn load_through_file(
    txn: &mut Transaction,
    runner: &mut Runner,
    cx: StatementContext<'_>,
    target: &Target,
    query: &Query,
) -> Result<Job, Error> {
    let ready = runner.ready(txn, cx, PLAN, Work::Rows(target.clone(), query.clone())).await?;
    let language = Language::of(txn.rules().await?);
    let mut target = target.clone();
    if target.columns.is_empty() {
        target.columns = ready.prepared.plan.target_columns().iter().map(storable).collect();
    }
    let columns = columns_of(&ready.prepared);
    // Mistakes show before the query runs.
    let prepared = load_of(&target, &columns, language).map_err(|unprepared| match unprepared {
        Unprepared::Wrong(error) => cx.script.mistake(&SqlError { place: query.place, ..error }),
        _ => not_planned(),
    })?;
    let rows = runner
        .rows(txn, StatementContext { listener: &Unresumable(cx.listener), ..cx }, ready)
        .await?;
    let staging = Staging::new(cx.folder())?;
    staging.write(PASSAGE, rows, txn.port()).await?;
    Job::staged(prepared, staging, runner.planner().finder()).await
}

pub(super) fn check_room(table: &Table) -> Result<(), Error> {
    if table.content.parts.len() < LOADS {
        return Ok(());
    }
    Err(Error::BadInput(format!(
        "the table '{}' has {LOADS} loads, and takes no more until all nodes run this release",
        table.name
    )))
}

/// Months and halves of years become texts in a [`PASSAGE`].
fn storable(column: &StoredColumn) -> StoredColumn {
    let is_period = matches!(column.ty, Type::YearMonth | Type::YearHalf);
    StoredColumn { ty: if is_period { Type::Text } else { column.ty }, ..column.clone() }
}

/// Plans the load of a [`PASSAGE`] with these columns.
fn load_of(
    target: &Target,
    columns: &[(String, Type)],
    language: Language,
) -> Result<Prepared, Unprepared> {
    let (file, mut values) = (staging::table(PASSAGE, columns), Vec::new());
    for (at, (name, ty)) in columns.iter().enumerate() {
        let value = if *ty == Type::Time { format!("CAST({} AS time)", key(at)) } else { key(at) };
        values.push(format!("{value} AS {}", quoted(name)));
    }
    let query =
        Query { text: format!("SELECT {} FROM '{PASSAGE}'", values.join(", ")), place: None };
    let catalog =
        Catalog { files: [(PASSAGE.to_owned(), file)].into(), language, ..Catalog::default() };
    sql::prepare(&target.name, &Work::Load(target.clone(), query), &catalog)
}
