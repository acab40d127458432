//! `RETURNING`: a query over the parts that a statement has written. It runs before the transaction takes them, so its
//! subqueries see the tables as they were, and its failure stores nothing.

use cortado_engine::sql::{Change, SqlError, SqlState, Statement};
use cortado_protocol::part::Part;
use cortado_sdk::Error;

use crate::context::work::{PLAN, work_of};
use crate::runner::rows_of;
use crate::tables::{Table, WrittenOrder};
use crate::{Answer, Rows, Run, StatementContext};

/// The answer of a statement with `RETURNING` that has changed the rows in these parts. A change inside
/// `WITH` leaves the rows to the later parts of its statement.
pub(crate) async fn returned_rows(
    run: &mut Run<'_>,
    table: &Table,
    parts: &[Part],
    order: Option<&WrittenOrder>,
) -> Result<Option<Answer>, Error> {
    let Some(returning) = run.cx.statement().and_then(Statement::returning) else {
        return Ok(None);
    };
    let (rows, sources) = table.rows_in(parts, order);
    let cx = StatementContext { sources: Some(&sources), ..run.cx.aside() };
    let reworded = |error| reworded(cx, error);
    if let Some(probe) = returning.probe(&rows) {
        run.with(cx).check_query(&work_of(&probe)).await.map_err(reworded)?;
    }
    let work = work_of(&returning.query(&rows));
    if let Some(changed) = cx.with.and_then(|with| with.changed) {
        changed.set(table.only(parts)).map_err(|_| Error::unexpected())?;
        // The list must fail where it would, even if no part reads it.
        if !returning.computes {
            run.with(cx).check_query(&work).await.map_err(reworded)?;
            return Ok(None);
        }
    }
    if let Some(rows) = run.with(cx).brief_rows(&work).await? {
        return Ok(Some(Answer::Rows(rows)));
    }
    let ready = Box::pin(run.with(cx).ready(PLAN, work)).await.map_err(reworded)?;
    let rows = rows_of(Box::pin(run.with(cx).compute(ready)).await?);
    Ok(Some(Answer::Rows(Rows { job: None, receipt: None, ..rows })))
}

/// Fails if the statement has `RETURNING`. `case` completes the message.
pub(crate) fn refuse_returning(cx: StatementContext<'_>, case: &str) -> Result<(), Error> {
    match cx.statement().and_then(Statement::returning) {
        Some(_) => Err(Error::coded(
            SqlState::UNSUPPORTED,
            format!("RETURNING is not supported {case}; read the rows with SELECT"),
        )),
        None => Ok(()),
    }
}

/// A mistake in a generated query, as one in `RETURNING`.
fn reworded(cx: StatementContext<'_>, error: Error) -> Error {
    let Error::Mistake { error, .. } = error else { return error };
    let mut message = error.message.replace("in WHERE", "in RETURNING");
    if matches!(cx.statement(), Some(Statement::Change(Change { others: Some(_), .. })))
        && [SqlState::UNDEFINED_COLUMN, SqlState::UNDEFINED_TABLE].contains(&error.code)
    {
        message = format!("RETURNING shows no columns of FROM or USING: {message}");
    }
    cx.script.mistake(&SqlError { message, ..error })
}
