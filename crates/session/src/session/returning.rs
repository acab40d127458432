//! `RETURNING`: a query over the parts that a statement has written. It runs before the transaction takes them, so its
//! subqueries see the tables as they were, and its failure stores nothing.

use cortado_engine::sql::{Change, Insert, SqlError, SqlState, Statement};
use cortado_protocol::part::Part;

use super::{PLAN, Session, Turn, work_of};
use crate::answer::Answer;
use crate::error::Error;
use crate::rows::Rows;
use crate::tables::Table;

impl Session {
    /// The answer of a statement with `RETURNING` that has changed the rows in these parts.
    pub(super) async fn returned(
        &mut self,
        turn: Turn<'_>,
        table: &Table,
        parts: &[Part],
    ) -> Result<Option<Answer>, Error> {
        let Some(
            Statement::Insert(Insert { returning: Some(returning), alias, .. })
            | Statement::Change(Change { returning: Some(returning), alias, .. }),
        ) = turn.statement()
        else {
            return Ok(None);
        };
        let (rows, sources) = table.rows_in(parts);
        let turn = Turn { sources: Some(&sources), ..turn.aside() };
        let reworded = |error| reworded(turn, error);
        if let Some(probe) = returning.probe(&rows, alias) {
            Box::pin(self.plan_query(turn, &probe)).await.map_err(reworded)?;
        }
        let work = work_of(&returning.query(&rows, alias));
        let ready = Box::pin(self.ready(turn, PLAN, work)).await.map_err(reworded)?;
        Ok(Some(Answer::Rows(Rows {
            job: None,
            receipt: None,
            ..Box::pin(self.rows(turn, ready)).await?
        })))
    }
}

/// Fails if the statement has `RETURNING`. `case` completes the message.
pub(super) fn refuse_returning(turn: Turn<'_>, case: &str) -> Result<(), Error> {
    match turn.statement().and_then(Statement::returning) {
        Some(_) => Err(Error::coded(
            SqlState::UNSUPPORTED,
            format!("RETURNING is not supported {case}; read the rows with SELECT"),
        )),
        None => Ok(()),
    }
}

/// A mistake in a generated query, as one in `RETURNING`.
fn reworded(turn: Turn<'_>, error: Error) -> Error {
    let Error::Mistake { error, .. } = error else { return error };
    let mut message = error.message.replace("in WHERE", "in RETURNING");
    if matches!(turn.statement(), Some(Statement::Change(Change { others: Some(_), .. })))
        && [SqlState::UNDEFINED_COLUMN, SqlState::UNDEFINED_TABLE].contains(&error.code)
    {
        message = format!("RETURNING shows no columns of FROM or USING: {message}");
    }
    turn.script.mistake(&SqlError { message, ..error })
}
