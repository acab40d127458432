//! Finds and removes the rows that a job has inserted.

use cortado_engine::sql::{Change, LOAD_COLUMN, Query, StoredTable, quoted};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Object, ObjectKind, Stripes};
use cortado_protocol::client::ClientRequest;
use cortado_protocol::rights::Right;

use super::transactions::Attempts;
use super::{PLAN, Session, Turn, work_of};
use crate::error::Error;
use crate::requests;
use crate::script::Script;
use crate::tables::Table;

/// What goes with a load.
#[derive(Clone, Copy)]
enum Removal {
    /// The table that it has created.
    Table,
    Rows,
}

impl Session {
    /// The table that a job has created, or that has rows which the job has inserted.
    ///
    /// # Errors
    /// Like [`Requests::ask`](crate::Requests::ask).
    pub async fn table_of_job(&mut self, job: JobId) -> Result<Option<String>, Error> {
        let (mut attempts, script) = (Attempts::new(false), Script::default());
        loop {
            let found = self.find_table(Turn::new(&script, 0, &()).aside(), job).await;
            if !self.again(&mut attempts, found.as_ref().err()).await? {
                return found;
            }
        }
    }

    async fn find_table(&mut self, turn: Turn<'_>, load: JobId) -> Result<Option<String>, Error> {
        if let Some(created) = self.backend.transaction().await?.object(load).filter(|of| of.exists)
        {
            return Ok(Some(created.name.clone()));
        }
        let query = Query::generated(format!("SELECT 1 FROM t WHERE {} LIMIT 1", is_of(load)));
        for (name, id) in self.backend.all(ObjectKind::Table).await? {
            let Some(some) = self.parts_since(id, load).await? else { continue };
            let sources =
                [("t".to_owned(), StoredTable { shows_ids: true, ..some.stored() })].into();
            let turn = Turn { sources: Some(&sources), ..turn };
            let ready = self.ready(turn, PLAN, work_of(&query)).await?;
            if self.rows(turn, ready).await?.count > 0 {
                return Ok(Some(name));
            }
        }
        Ok(None)
    }

    /// A table with only the parts that may have rows of a load. No part has rows that are newer than itself.
    async fn parts_since(&mut self, id: JobId, load: JobId) -> Result<Option<Table>, Error> {
        let may_have =
            |part: JobId| part == load || part.is_written() && part.version() >= load.version();
        let content = self.backend.object(id, Stripes::NONE).await?.content.unwrap_or_default();
        if !content.parts.iter().any(|part| may_have(part.id)) {
            return Ok(None);
        }
        let mut table = self.backend.table(id, Stripes::NONE).await?;
        table.content.parts.retain(|part| may_have(part.id));
        Ok(Some(table))
    }

    /// Deletes a job that has ended. If it has inserted rows, these go, too; if it has created a table, that goes.
    ///
    /// # Errors
    /// [`Error::NotFound`] if there is no such job, and no table has its rows; [`Error::Conflict`] if a plain view reads
    /// what would go; otherwise like [`Requests::ask`](crate::Requests::ask).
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
        if !job.writes_table() {
            self.check_unread(job).await?;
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

    /// Refuses to delete a stream that a plain view reads. Without a catalog that answers, that view fails afterwards.
    async fn check_unread(&mut self, job: JobId) -> Result<(), Error> {
        match requests::spec(&*self.backend.remote()?.port, job).await {
            Ok(spec) if spec.tables.is_empty() => {}
            Err(error @ Error::Unreachable(_)) => return Err(error),
            _ => return Ok(()),
        }
        let script = Script::default();
        let checked = self.drop_readers(Turn::new(&script, 0, &()), &[job], None, false).await;
        self.backend.end();
        if matches!(checked, Err(Error::Unreachable(_))) { Ok(()) } else { checked }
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
        let delete =
            Change { alias: "t".to_owned(), condition: Some(is_of(load)), ..Change::default() };
        for (_, id) in self.backend.all(ObjectKind::Table).await? {
            let Some(some) = self.parts_since(id, load).await? else { continue };
            let mut table = self.backend.table(id, Stripes::NONE).await?;
            if self.replace_rows(turn, &mut table, some.change(&delete)?, &[]).await?.mask.rows > 0
            {
                table.content.counters.loads = table.content.counters.loads.saturating_sub(1);
                self.backend.transaction().await?.read(id, Stripes::ALL);
                self.store(turn, &mut table, Stripes::ALL).await?;
                return self.backend.commit().await.map(|_| true);
            }
        }
        Ok(false)
    }
}

/// The condition for the rows of a load.
fn is_of(load: JobId) -> String {
    format!("{} = '{load}'", quoted(LOAD_COLUMN))
}
