//! `UPDATE`, `DELETE` and `TRUNCATE`.

use cortado_engine::blocks::Written;
use cortado_engine::sql::{Assignment, Change};
use cortado_protocol::catalog::Stripes;

use super::returning::refuse_returning;
use super::writing::warn;
use super::{Session, Turn};
use crate::answer::Answer;
use crate::error::Error;
use crate::tables::{Step, Table, compaction};

impl Session {
    pub(super) async fn change(
        &mut self,
        turn: Turn<'_>,
        change: &Change,
    ) -> Result<Answer, Error> {
        if let Some(answer) = self.change_elsewhere(turn, change).await? {
            return Ok(answer);
        }
        if change.assignments.is_empty()
            && change.others.is_none()
            && change.condition.is_none()
            && change.returning.is_none()
        {
            return self.truncate(turn, std::slice::from_ref(&change.name)).await;
        }
        let mut table = self.target(turn, &change.name, Stripes::ALL).await?;
        let step = table.change(change)?;
        let written = self.replace_rows(turn, &mut table, step, &change.assignments).await?;
        let (rows, returned) =
            (written.mask.rows, self.returned(turn, &table, &[written.rows]).await?);
        if rows > 0 {
            self.store(turn, &mut table, Stripes::ALL).await?;
        }
        let table = table.name;
        Ok(returned.unwrap_or(if change.assignments.is_empty() {
            Answer::Deleted { table, rows }
        } else {
            Answer::Updated { table, rows }
        }))
    }

    /// Runs a change of a stream or of a materialized view; `None` if it names neither.
    async fn change_elsewhere(
        &mut self,
        turn: Turn<'_>,
        change: &Change,
    ) -> Result<Option<Answer>, Error> {
        if let Some(stream) = self.changed_stream(&change.name).await? {
            refuse_returning(turn, "for a stream")?;
            return Box::pin(self.correct(turn, stream, change)).await.map(Some);
        }
        let Some(view) = self.changed_view(&change.name).await? else { return Ok(None) };
        refuse_returning(turn, "for a materialized view")?;
        Box::pin(self.forget_rows(turn, view, change)).await.map(Some)
    }

    pub(super) async fn truncate(
        &mut self,
        turn: Turn<'_>,
        names: &[String],
    ) -> Result<Answer, Error> {
        let mut rows = 0;
        for name in names {
            let mut table = self.target(turn, name, Stripes::ALL).await?;
            rows += table.stored().rows();
            self.backend.transaction().await?.truncate(&mut table);
        }
        Ok(Answer::Deleted { table: names.join(", "), rows })
    }

    /// Masks some rows of a table, and appends those that these assignments make of them.
    pub(super) async fn replace_rows(
        &mut self,
        turn: Turn<'_>,
        table: &mut Table,
        step: Step,
        assignments: &[Assignment],
    ) -> Result<Written, Error> {
        let written = self.write(turn, table, step).await?;
        warn(turn, table, &written.misfits);
        table.append(written.mask);
        if table.is_key_among(assignments) {
            self.check_keys(turn, table, &written).await?;
        }
        if !assignments.is_empty() {
            table.append(written.rows);
        }
        Ok(written)
    }

    /// Fails if a table has the key of a new row.
    pub(super) async fn check_keys(
        &mut self,
        turn: Turn<'_>,
        table: &mut Table,
        new: &Written,
    ) -> Result<(), Error> {
        if table.key().is_empty() || table.content.parts.is_empty() || new.rows.rows == 0 {
            return Ok(());
        }
        self.write(turn.aside(), table, table.check_keys(new)).await.map(drop)
    }

    /// Gives the transaction a new state of a table. A long transaction merges its own parts.
    pub(super) async fn store(
        &mut self,
        turn: Turn<'_>,
        table: &mut Table,
        written: Stripes,
    ) -> Result<(), Error> {
        let transaction = self.backend.transaction().await?;
        let own = match table.temporary {
            Some(_) => compaction::of_temporary(&table.content.parts),
            None => compaction::crowd(&transaction.own_parts(table)),
        };
        if !own.is_empty() {
            // The merged part stores the ids of its rows, which no other commit may take first.
            transaction.read(table.id, Stripes::ALL);
            self.merge(turn, table, &own).await?;
        }
        self.backend.transaction().await?.write(table, written);
        Ok(())
    }
}
