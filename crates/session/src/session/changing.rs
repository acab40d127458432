//! `UPDATE`, `DELETE` and `TRUNCATE`, and the removal of a load's rows.

use cortado_engine::blocks::Written;
use cortado_engine::sql::{Assignment, Change, LOAD_COLUMN, quoted};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Object, ObjectKind, Stripes};
use cortado_protocol::client::ClientRequest;
use cortado_protocol::rights::Right;

use super::transactions::Attempts;
use super::writing::warn;
use super::{Session, Turn};
use crate::answer::Answer;
use crate::error::Error;
use crate::script::Script;
use crate::tables::{Step, Table, compaction};

/// What goes with a load.
#[derive(Clone, Copy)]
enum Removal {
    /// The table that it has created.
    Table,
    Rows,
}

impl Session {
    pub(super) async fn change(
        &mut self,
        turn: Turn<'_>,
        change: &Change,
    ) -> Result<Answer, Error> {
        if change.assignments.is_empty() && change.others.is_none() && change.condition.is_none() {
            return self.truncate(turn, std::slice::from_ref(&change.name)).await;
        }
        let mut table = self.target(turn, &change.name, Stripes::ALL).await?;
        let step = table.change(change)?;
        let rows = self.replace_rows(turn, &mut table, step, &change.assignments).await?;
        if rows > 0 {
            self.store(turn, &mut table, Stripes::ALL).await?;
        }
        let table = table.name;
        Ok(if change.assignments.is_empty() {
            Answer::Deleted { table, rows }
        } else {
            Answer::Updated { table, rows }
        })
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

    /// Masks some rows of a table, and appends those that these assignments make of them. Returns their number.
    pub(super) async fn replace_rows(
        &mut self,
        turn: Turn<'_>,
        table: &mut Table,
        step: Step,
        assignments: &[Assignment],
    ) -> Result<u64, Error> {
        let written = self.write(turn, table, step).await?;
        warn(turn, table, &written.misfits);
        table.append(written.mask);
        if table.is_key_among(assignments) {
            self.check_keys(turn, table, &written).await?;
        }
        table.append(written.rows);
        Ok(written.mask.rows)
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
        let own = compaction::crowd(&transaction.own_parts(table));
        if !own.is_empty() {
            // The merged part stores the ids of its rows, which no other commit may take first.
            transaction.read(table.id, Stripes::ALL);
            self.merge(turn, table, &own).await?;
        }
        self.backend.transaction().await?.write(table, written);
        Ok(())
    }

    /// Deletes a job that has ended. If it has inserted rows, these go, too; if it has created a table, that goes.
    ///
    /// # Errors
    /// [`Error::NotFound`] if there is no such job, and no table has its rows; otherwise like
    /// [`Requests::ask`](crate::Requests::ask).
    pub async fn delete_job(&mut self, job: JobId) -> Result<(), Error> {
        let port = self.backend.remote()?.port.clone();
        port.caller().may(Right::Change)?;
        let request = if job.is_writer() { ClientRequest::Discard } else { ClientRequest::Delete };
        if job.writes_table()
            && self.backend.has_catalog().await?
            && self.remove(job, Removal::Table).await?
        {
            return match port.ask(request(job)).await {
                Ok(_) | Err(Error::NotFound(_)) => Ok(()),
                Err(error) => Err(error),
            };
        }
        let deleted = port.ask(request(job)).await.map(drop);
        let may_have_rows = job.writes_table()
            && matches!(
                deleted,
                Ok(()) | Err(Error::NotFound(_) | Error::Conflict(_) | Error::BadInput(_))
            );
        if !may_have_rows || !self.backend.has_catalog().await? {
            return deleted;
        }
        self.backend.end();
        if self.remove(job, Removal::Rows).await? { Ok(()) } else { deleted }
    }

    /// Runs a step in a transaction of its own. Returns whether it has found anything of a load.
    async fn remove(&mut self, load: JobId, step: Removal) -> Result<bool, Error> {
        let (mut attempts, script) = (Attempts::new(true), Script::default());
        let turn = Turn::new(&script, 0, &()).aside();
        loop {
            let found = match step {
                Removal::Table => self.remove_table(turn, load).await,
                Removal::Rows => self.remove_rows(turn, load).await,
            };
            if !self.again(&mut attempts, found.as_ref().err()).await? {
                return found;
            }
        }
    }

    async fn remove_table(&mut self, turn: Turn<'_>, load: JobId) -> Result<bool, Error> {
        let transaction = self.backend.transaction().await?;
        let Some(name) = transaction.object(load).filter(|of| of.exists).map(Object::full_name)
        else {
            return Ok(false);
        };
        transaction.remove(load);
        self.check_views(turn, vec![name], false).await?;
        self.backend.commit().await.map(|_| true)
    }

    async fn remove_rows(&mut self, turn: Turn<'_>, load: JobId) -> Result<bool, Error> {
        let condition = Some(format!("{} = '{load}'", quoted(LOAD_COLUMN)));
        let delete = Change { alias: "t".to_owned(), condition, ..Change::default() };
        // No part has rows that are newer than itself.
        let may_have =
            |part: JobId| part == load || part.is_written() && part.version() >= load.version();
        for (_, id) in self.backend.all(ObjectKind::Table).await? {
            let content = self.backend.object(id, Stripes::NONE).await?.content.unwrap_or_default();
            if !content.parts.iter().any(|part| may_have(part.id)) {
                continue;
            }
            let mut table = self.backend.table(id, Stripes::NONE).await?;
            let mut some = table.clone();
            some.content.parts.retain(|part| may_have(part.id));
            if self.replace_rows(turn, &mut table, some.change(&delete)?, &[]).await? > 0 {
                table.content.counters.loads = table.content.counters.loads.saturating_sub(1);
                self.backend.transaction().await?.read(id, Stripes::ALL);
                self.store(turn, &mut table, Stripes::ALL).await?;
                return self.backend.commit().await.map(|_| true);
            }
        }
        Ok(false)
    }
}
