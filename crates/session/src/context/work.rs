//! The work that a query is planned as.

use cortado_engine::Type;
use cortado_engine::sql::{
    self, Catalog, Prepared, Query, RESULT_FILE, Target, Unprepared, Work, quoted,
};
use cortado_sdk::Error;

use crate::StatementContext;

/// The name of a query's plan in lists of jobs.
pub(crate) const PLAN: &str = "sql";

/// The work of one query.
pub(crate) fn work_of(query: &Query) -> Work {
    Work::Reports(vec![(RESULT_FILE.to_owned(), query.clone())])
}

/// The work of a query whose rows another plan reads.
pub(crate) fn unrounded(query: Query) -> Work {
    Work::Rows(Target::default(), query)
}

/// The names and types of the columns of either.
pub(crate) fn columns_of(prepared: &Prepared) -> Vec<(String, Type)> {
    let columns = prepared.plan.columns_of(RESULT_FILE).into_iter();
    columns.map(|(name, column)| (name.to_owned(), column.ty)).collect()
}

/// Only a load can be without a plan, and not one from a single file.
pub(crate) fn not_planned() -> Error {
    Error::incomplete(Unprepared::Indirect.to_string())
}

pub(crate) fn prepare_again(
    cx: StatementContext<'_>,
    name: &str,
    work: &Work,
    catalog: &Catalog,
) -> Result<Prepared, Error> {
    sql::prepare(name, work, catalog).map_err(|unprepared| match unprepared {
        Unprepared::Wrong(error) => cx.script.mistake(&error),
        other => Error::incomplete(other.to_string()),
    })
}

/// The query for all of a table or a view, also if a temporary table hides it.
pub(crate) fn all_of(name: &str) -> Query {
    Query::generated(format!("FROM public.{}", quoted(name)))
}
