//! What a session does beside running statements: for a prompt, the PostgreSQL port, backups and the nodes' upkeep.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::LazyLock;

use cortado_dataset::Depth;
use cortado_engine::sql::{Description, SqlState, Write};
use cortado_engine::{Plan, Type};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Keys, Name, Object, ObjectKind, RIGHTS};
use cortado_protocol::outbox::OutboxRequest;
use cortado_protocol::part::PartId;
use cortado_sdk::{Error, Reply};
use cortado_stream::Columns;

use super::{Call, Session};
use crate::context::input::InputWriter;
use crate::planner::pins::pin_views;
use crate::results::rows::RowsWriter;
use crate::runner::Run;
use crate::statements::description::{describe_statement, input_writer};
use crate::statements::notes::move_notes;
use crate::statements::queries::{Planned, plan_reports};
use crate::statements::streams::files::write_events;
use crate::statements::tables::compaction::{compact, due_tables};
use crate::statements::tables::job_rows::{delete_job, table_of_job};
use crate::statements::tables::restoring::{Import, import};
use crate::statements::tables::resume::{resumable, resume};
use crate::stream_rights::StreamRights;
use crate::streams::outbox;
use crate::tables::{definition_of, without_content};
use crate::transaction::attempts::Attempts;
use crate::{Answer, Listener, Script, losses};
use cortado_rights::Rights;

/// The script of work that no statement has asked for.
static NO_SCRIPT: LazyLock<Script> = LazyLock::new(Script::default);

impl Session {
    /// A run that no statement has asked for, and that tells nobody of its steps.
    fn upkeep(&mut self) -> Run<'_> {
        self.lend(Call::silent(&NO_SCRIPT, 0))
    }

    /// The names of the tables, streams and views, and of the columns that statements have met.
    ///
    /// # Errors
    /// Like [`Requests::ask`](crate::Requests::ask).
    pub fn names(&mut self) -> Reply<'_, BTreeSet<String>> {
        Box::pin(async move {
            self.txn.begin_statement();
            let names = self.txn.names().await;
            self.end_unless_in_block();
            Ok(names?.into_iter().chain(self.runner.planner.known_columns().cloned()).collect())
        })
    }

    /// Says what a statement would delete of views that can't be computed again, if anything.
    ///
    /// # Errors
    /// Like [`Requests::ask`](crate::Requests::ask).
    pub fn loss_of<'a>(&'a mut self, script: &'a Script, at: usize) -> Reply<'a, Option<String>> {
        Box::pin(async move {
            let statement = script.statements().get(at).filter(|own| losses::may_lose(own));
            let Some(statement) = statement else { return Ok(None) };
            self.txn.begin_statement();
            let loss = losses::of_statement(&mut self.txn, statement).await;
            self.end_unless_in_block();
            loss
        })
    }

    /// Plans one job with this name for a script of `COPY` statements, so that it reads each file once.
    ///
    /// # Errors
    /// [`Error::Mistake`] if the script has another statement; otherwise like [`Session::execute`].
    pub fn plan_reports<'a>(
        &'a mut self,
        name: &'a str,
        script: &'a Script,
        depth: Depth,
        listener: &'a dyn Listener,
    ) -> Reply<'a, Planned> {
        Box::pin(async move {
            self.end_unless_in_block();
            let at = script.statements().len().saturating_sub(1);
            let mut attempts = Attempts::new(false);
            loop {
                let planned =
                    plan_reports(&mut self.lend(Call { script, at, listener, depth }), name).await;
                let stale =
                    planned.as_ref().err().filter(|error| error.is_stale() && self.block.is_none());
                if stale.is_none() || !attempts.again(&mut self.txn, stale).await? {
                    return planned;
                }
            }
        })
    }

    /// Reads the files of a pattern as `INSERT … BY NAME` does for a stream with these columns, and writes the events to a
    /// file of NDJSON. Returns the number of rows that were rejected.
    ///
    /// # Errors
    /// Like [`Session::execute`].
    pub fn write_events<'a>(
        &'a mut self,
        pattern: &'a str,
        columns: &'a Columns,
        to: &'a Path,
        listener: &'a dyn Listener,
    ) -> Reply<'a, u64> {
        Box::pin(async move {
            let mut call = Call { listener, ..Call::silent(&NO_SCRIPT, 0) };
            loop {
                self.txn.begin_next();
                self.txn.begin_statement();
                match write_events(&mut self.lend(call), pattern, columns, to).await {
                    Err(error)
                        if error.code() == SqlState::WRONG_GUESS && call.depth == Depth::Sample =>
                    {
                        call.depth = Depth::AfterMisfit;
                    }
                    written => return written,
                }
            }
        })
    }

    /// Describes a statement, and changes nothing. The columns of `COPY` are those that it carries.
    ///
    /// # Errors
    /// Like [`Session::execute`].
    pub fn description<'a>(&'a mut self, script: &'a Script, at: usize) -> Reply<'a, Description> {
        Box::pin(async move {
            self.leave_connection().await;
            self.end_unless_in_block();
            self.txn.begin_statement();
            let described = describe_statement(&mut self.lend(Call::silent(script, at))).await;
            self.end_unless_in_block();
            described
        })
    }

    /// A writer for rows of so many texts.
    ///
    /// # Errors
    /// If no temporary file can be made.
    pub fn new_rows(&self, width: usize) -> Result<RowsWriter, Error> {
        RowsWriter::new(&self.env.options.temporary, width, self.txn.port().as_deref())
    }

    /// The columns that a `COPY … FROM STDIN` carries, and the writer for its rows.
    ///
    /// # Errors
    /// Like [`Session::execute`].
    pub fn new_input<'a>(
        &'a mut self,
        script: &'a Script,
        at: usize,
    ) -> Reply<'a, (Vec<(String, Type)>, InputWriter)> {
        Box::pin(async move {
            let columns = self.description(script, at).await?.columns;
            let writer = input_writer(&mut self.lend(Call::silent(script, at)), &columns).await;
            self.end_unless_in_block();
            Ok((columns, writer?))
        })
    }

    /// Takes these rows for the next statement.
    ///
    /// # Errors
    /// If the disk has no room.
    pub fn feed(&mut self, rows: InputWriter) -> Result<(), Error> {
        rows.finish().map(|input| self.env.input = Some(input))
    }

    /// Commits the statement of a job that is done, and whose client was stopped.
    ///
    /// # Errors
    /// Those of the statement. [`Error::Conflict`] with the code 40001 if what it has read has changed.
    pub fn resume<'a>(&'a mut self, job: JobId, listener: &'a dyn Listener) -> Reply<'a, Answer> {
        Box::pin(async move {
            resume(&mut self.lend(Call { listener, ..Call::silent(&NO_SCRIPT, 0) }), job).await
        })
    }

    /// What the plan of a job writes, if another client can finish its statement.
    ///
    /// # Errors
    /// [`Error::BadInput`] if it can't.
    pub fn resumable(job: JobId, plan: &Plan) -> Result<&Write, Error> {
        resumable(job, plan)
    }

    /// The table that a job has created, or that has rows which the job has inserted.
    ///
    /// # Errors
    /// Like [`Requests::ask`](crate::Requests::ask).
    pub fn table_of_job(&mut self, job: JobId) -> Reply<'_, Option<String>> {
        Box::pin(async move { table_of_job(&mut self.upkeep(), job).await })
    }

    /// Deletes a job that has ended, with its result.
    ///
    /// # Errors
    /// [`Error::NotFound`] if there is no such job; [`Error::Conflict`] if it is a stream, or a table or a snapshot has its
    /// rows; otherwise like [`Requests::ask`](crate::Requests::ask).
    pub fn delete_job(&mut self, job: JobId) -> Reply<'_, ()> {
        Box::pin(async move {
            let port = self.txn.remote()?.port.clone();
            delete_job(&*port, job, self.table_of_job(job)).await
        })
    }

    /// The tables that need a compaction. `settled` keeps the versions at which the others were looked at.
    ///
    /// # Errors
    /// Like [`Requests::ask`](crate::Requests::ask).
    pub fn due_tables<'a>(
        &'a mut self,
        settled: &'a mut BTreeMap<JobId, u64>,
    ) -> Reply<'a, Vec<JobId>> {
        Box::pin(async move { due_tables(&mut self.txn, settled).await })
    }

    /// Merges some parts of a table, or all of them if many rows are deleted.
    ///
    /// # Errors
    /// Like [`Session::execute`]. The table keeps its rows in any case.
    pub fn compact(&mut self, table: JobId) -> Reply<'_, ()> {
        Box::pin(async move { compact(&mut self.upkeep(), table).await })
    }

    /// Pins the plain views that follow names, as those of release 0.2.0 do, to what these names mean now. `settled` keeps
    /// the versions of the views that need no further look.
    ///
    /// # Errors
    /// Like [`Requests::ask`](crate::Requests::ask).
    pub fn pin_views<'a>(&'a mut self, settled: &'a mut BTreeMap<JobId, u64>) -> Reply<'a, ()> {
        Box::pin(async move { pin_views(&mut self.txn, settled).await })
    }

    /// Moves the notes of `cortado_changes` from the catalog into their table, if there are more than so many.
    ///
    /// # Errors
    /// Like [`Session::execute`]. The notes are kept in any case.
    pub fn move_notes(&mut self, more_than: usize) -> Reply<'_, ()> {
        Box::pin(async move { move_notes(&mut self.upkeep(), more_than).await })
    }

    /// What the caller may do with the streams, by the present grants.
    ///
    /// # Errors
    /// Like [`Requests::ask`](crate::Requests::ask).
    pub fn stream_rights(&mut self) -> Reply<'_, StreamRights> {
        Box::pin(async move {
            self.txn.end();
            self.txn.begin_statement();
            let directory = self.txn.streams().await;
            self.txn.end();
            Ok(StreamRights::new(directory?.1))
        })
    }

    /// Adds the schemas and the roles of a backup's object with the rights, and the grants of what gets these new ids. With `only`
    /// some schemas, it adds only the roles that are needed. Returns warnings.
    ///
    /// # Errors
    /// Like [`Session::execute`].
    pub fn import_rights<'a>(
        &'a mut self,
        rights: &'a Object,
        ids: &'a BTreeMap<JobId, JobId>,
        only: Option<&'a BTreeSet<String>>,
    ) -> Reply<'a, Vec<String>> {
        Box::pin(async move {
            let (mut backup, mut txn): (Rights, _) = (definition_of(rights)?, self.txn.sibling());
            only.into_iter().for_each(|schemas| backup.narrow(schemas, ids));
            txn.begin_statement();
            let (present, mut warnings) = (txn.access().await?.rights, Vec::new());
            for (name, acl) in &backup.schemas {
                let other = present.schemas.get(name).filter(|own| own.owner != acl.owner);
                warnings.extend(other.and_then(|own| own.owner.as_ref()).map(|owner| {
                    format!("the schema '{name}' belongs to '{owner}' now, who can drop what is restored in it; see ALTER SCHEMA … OWNER TO")
                }));
            }
            if let Some(schemas) = only {
                let lacking = schemas.iter().filter(|name| !present.schemas.contains_key(*name));
                backup.narrow(&lacking.cloned().collect(), ids);
            }
            for (role, members) in
                backup.roles.iter().filter(|(role, _)| !present.roles.contains_key(*role))
            {
                let members = Vec::from_iter(members.iter().map(String::as_str)).join(", ");
                warnings.extend(only.map(|_| {
                    format!("the role '{role}' is restored, too, with its members: {members}")
                }));
            }
            let now = std::time::Duration::from_millis(txn.time().await?.latest_ms);
            txn.commit_rights(|rights| rights.restore(&backup, ids, now)).await?;
            Ok(warnings)
        })
    }

    /// Drops the [imported](Session::import_rights) grants of those new ids that have got no name.
    ///
    /// # Errors
    /// Like [`Session::execute`].
    pub fn end_import<'a>(&'a mut self, ids: &'a BTreeSet<JobId>) -> Reply<'a, ()> {
        Box::pin(
            async move { self.txn.sibling().commit_rights(|rights| rights.end_restore(ids)).await },
        )
    }

    /// The objects of one version of the catalog without their contents, and its streams and views. The parts of that
    /// version stay until the next call.
    ///
    /// # Errors
    /// If the catalog has not begun; otherwise like [`Requests::ask`](crate::Requests::ask).
    pub fn pin(&mut self) -> Reply<'_, (Vec<Object>, Vec<Name>)> {
        Box::pin(async move {
            self.txn.begin_standstill().await?;
            let objects = self.txn.catalog().await?.objects().map(without_content).collect();
            Ok((objects, self.txn.streams().await?.1.names.to_vec()))
        })
    }

    /// Waits until a stream has the commits of that version.
    ///
    /// # Errors
    /// Like [`Requests::ask`](crate::Requests::ask).
    pub fn await_commits(&mut self, stream: JobId) -> Reply<'_, ()> {
        Box::pin(async move {
            let catalog = self.txn.catalog().await?;
            if catalog.streams_behind().contains(&stream) {
                let stored = outbox::request(stream, OutboxRequest::Await(catalog.version()));
                self.txn.remote()?.port.ask(stored).await?;
            }
            Ok(())
        })
    }

    /// Whether no row and no event was committed since [`Session::pin`]. If one was, the next pin holds commits back until
    /// this is called.
    ///
    /// # Errors
    /// Like [`Requests::ask`](crate::Requests::ask).
    pub fn has_stood_still(&mut self) -> Reply<'_, bool> {
        Box::pin(async move { self.txn.end_standstill().await })
    }

    /// An object of that version with its content, in which all loads are parts.
    ///
    /// # Errors
    /// With the code of a failed serialization if it has changed since.
    pub fn export<'a>(&'a mut self, object: &'a Object) -> Reply<'a, Object> {
        Box::pin(async move {
            match object.kind == ObjectKind::Table && object.owner != RIGHTS.0 {
                true => Ok(self.txn.table(object.id, &Keys::NONE).await?.object()),
                false => self.txn.object(object.id, &Keys::NONE).await,
            }
        })
    }

    /// An id for a part or an object that [`Session::import`] is going to commit.
    ///
    /// # Errors
    /// Like [`Requests::ask`](crate::Requests::ask).
    pub fn new_id(&mut self) -> Reply<'_, PartId> {
        Box::pin(async move { self.txn.new_id().await })
    }

    /// Creates objects whose parts are stored. Returns warnings.
    ///
    /// # Errors
    /// With the code of a failed serialization if a name is taken, or if the lease has ended. [`Error::Conflict`] if a
    /// table does not fit one that it references.
    pub fn import(&mut self, all: Import) -> Reply<'_, Vec<String>> {
        Box::pin(async move {
            let warnings = import(&mut self.upkeep(), all).await;
            self.txn.end();
            warnings
        })
    }
}
