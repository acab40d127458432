//! Runs statements one after the other.

mod acknowledging;
mod activity;
mod altering;
mod altering_views;
mod backups;
mod changing;
mod compacting;
mod compat;
mod computing;
mod copying;
mod correcting;
mod defining;
mod describing;
mod idempotency;
mod job_rows;
mod joins;
mod keeping;
mod lanes;
mod loading;
mod misfits;
mod names;
mod pins;
mod planning;
mod queries;
mod readers;
mod resuming;
mod retaining;
mod returning;
mod savepoints;
mod serving;
mod showing;
mod snapshots;
mod streams;
mod system;
mod temporary;
mod timeout;
mod transactions;
mod tuning;
mod vacuuming;
mod variables;
mod views;
mod writing;

use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use cortado_dataset::Depth;
use cortado_engine::sql::{
    Constraints, Discarded, Lifetime, OnConflict, Parameter, Prepared, Query, RESULT_FILE,
    Settings, SqlError, SqlState, Statement, StoredTable, Target, Unprepared, Variables, Work,
};
use cortado_engine::{Receipt, Type};
use cortado_protocol::JobId;
use cortado_protocol::catalog::ObjectKind;
use cortado_protocol::job::{JobSpec, JobStatus, TableFiles};
use cortado_protocol::part::PartId;
use cortado_sdk::publisher::Withdrawal;
use serde::{Deserialize, Serialize};

use crate::answer::Answer;
use crate::backend::{Backend, Saved};
use crate::files::{Options, Seen};
use crate::finder::{Finder, OwnFiles};
use crate::input::Input;
use crate::job::Job;
use crate::listener::{Event, Listener};
use crate::pipes::Pipes;
use crate::port::Port;
use crate::remote::Remote;
use crate::requests::Reply;
use crate::script::Script;
use crate::shared::Shared;
use crate::staging::Staging;
use crate::streams::lines::Lines;
use crate::streams::port::StreamPort;
use crate::views::named::NamedStream;
use crate::{Error, losses};

/// The name of a query's plan in lists of jobs.
const PLAN: &str = "sql";
const BEGINS_AGAIN: &str = "a value does not fit the type that was guessed, so the statement begins again, with the types of all rows";

/// Runs statements, each in a transaction of its own unless it follows `BEGIN`.
pub struct Session {
    backend: Backend,
    finder: Arc<dyn Finder>,
    options: Options,
    seen: Seen,
    pipes: Pipes,
    shared: Arc<Shared>,
    /// Whether statements leave kept results.
    keeps: bool,
    variables: Variables,
    /// The value of `now()`, since the Unix epoch.
    now: Duration,
    /// Whether its caller carries the rows of `COPY`.
    is_served: bool,
    /// The rows for the present `COPY … FROM STDIN`.
    input: Option<Input>,
    /// The columns of the tables, streams and views that statements have named.
    stored_columns: BTreeSet<String>,
    /// Whether more scripts may follow, so that an option which names nothing so far is no mistake.
    is_open_ended: bool,
    /// What has followed `BEGIN`.
    block: Option<Block>,
    idempotency_key: Option<String>,
    /// What the present statement has taken in.
    intake: Intake,
    /// The load of the present statement, if this process has computed it.
    own_load: Option<OwnLoad>,
    /// Frees the lane of the present statement, if that is given up.
    withdrawal: Option<Withdrawal<StreamPort>>,
}

/// The statements of a transaction.
#[derive(Default)]
struct Block {
    is_read_only: bool,
    has_failed: bool,
    /// Those of the session before it.
    variables: Variables,
    savepoints: Vec<Savepoint>,
    /// What it has inserted into a stream.
    events: Option<NewEvents>,
    /// Whether the caller has seen more than `ran` has, so that a conflict fails it.
    is_unrepeatable: bool,
    /// The place of `BEGIN` in its script.
    at: usize,
    ran: Vec<Ran>,
    /// About their size.
    ran_bytes: usize,
    /// The answers that it has had before, under the same idempotency key.
    repeats: Option<BTreeMap<usize, Answer>>,
}

/// The state of a transaction at `SAVEPOINT`.
#[derive(Clone)]
struct Savepoint {
    name: String,
    tables: Saved,
    variables: Variables,
    events: Option<NewEvents>,
}

/// Checked events that are not sent yet.
#[derive(Clone)]
struct NewEvents {
    stream: NamedStream,
    /// The schema set that has checked them.
    set: Option<u32>,
    lines: Lines,
}

/// A statement that can run again after a conflict, and what its caller has seen of it.
struct Ran {
    script: Script,
    at: usize,
    parameters: Vec<Parameter>,
    variables: Variables,
    input: Option<Input>,
    intake: Intake,
    /// JSON, or a hash of its rows.
    answer: serde_json::Value,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Intake {
    /// The id of its new rows.
    load: Option<PartId>,
    /// A hash of the files that it has written into tables.
    files: u64,
    /// Whether the catalog knows that id, so that another client can finish the statement.
    is_resumable: bool,
}

/// What a statement does with its staged rows.
#[derive(Serialize, Deserialize)]
enum Rest {
    Create { replaces: bool, constraints: Vec<Constraints> },
    Insert { table: JobId, alias: String, conflict: Option<OnConflict> },
}

/// A load that is no job, and is to leave a kept result.
struct OwnLoad {
    spec: JobSpec,
    receipt: Receipt,
    /// The description of its rows.
    result: Vec<u8>,
}

/// A job that is ready to be submitted.
#[derive(Clone, Debug)]
pub struct Planned {
    /// Its plan.
    pub prepared: Prepared,
    /// Its files.
    pub tables: Vec<TableFiles>,
    /// The folder from which they are named.
    pub root: PathBuf,
    /// Keeps that folder, if it is a temporary one with the rows of views.
    pub staging: Option<Staging>,
}

/// How the name of a view is looked up.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Lookup {
    /// In the cache first, for a statement whose snapshot will confirm the view.
    Cached,
    /// In the cluster.
    Fresh,
}

/// The statement that runs.
#[derive(Clone, Copy)]
struct Turn<'a> {
    script: &'a Script,
    /// Its index in the script.
    at: usize,
    listener: &'a dyn Listener,
    /// How much of its files is read for their types.
    depth: Depth,
    /// The tables that a generated query reads under hidden names.
    sources: Option<&'a BTreeMap<String, StoredTable>>,
    /// What follows this step of a load.
    rest: Option<&'a Rest>,
    /// Whether the user has not asked for this step.
    is_aside: bool,
    /// Whether its query is only described, and so needs no rows.
    only_binds: bool,
    /// A name in the query, and the name of the stream that it stands for.
    alias: Option<(&'a str, &'a str)>,
    /// Those of its text, if they are not the session's.
    settings: Option<&'a Settings>,
}

impl<'a> Turn<'a> {
    const fn new(script: &'a Script, at: usize, listener: &'a dyn Listener) -> Self {
        Self {
            script,
            at,
            listener,
            depth: Depth::Sample,
            sources: None,
            rest: None,
            is_aside: false,
            only_binds: false,
            alias: None,
            settings: None,
        }
    }

    fn statement(self) -> Option<&'a Statement> {
        self.script.statements().get(self.at)
    }

    /// The turn of a step that the user has not asked for, and hears nothing of.
    fn aside(self) -> Self {
        Self { listener: &(), is_aside: true, ..self }
    }

    fn warn<'w>(self, warnings: impl Iterator<Item = &'w str>) {
        warnings.for_each(|warning| self.listener.tell(Event::Warning(warning)));
    }
}

impl Session {
    /// A session whose jobs and tables are in a cluster. It shares its caches with other sessions of that cluster.
    #[must_use]
    pub fn new(
        port: Arc<dyn Port>,
        finder: Arc<dyn Finder>,
        shared: Arc<Shared>,
        options: Options,
    ) -> Self {
        let remote = Remote::new(port, Arc::clone(&shared), options.temporary.clone());
        Self::on(Backend::on(remote), finder, shared, options)
    }

    /// A session that computes in this process. Its tables are in memory, and end with it.
    #[must_use]
    pub fn in_process(options: Options) -> Self {
        Self::on(Backend::default(), Arc::new(OwnFiles), Arc::default(), options)
    }

    fn on(
        backend: Backend,
        finder: Arc<dyn Finder>,
        shared: Arc<Shared>,
        options: Options,
    ) -> Self {
        let (seen, pipes, variables, stored_columns, is_open_ended, block, idempotency_key, intake) =
            Default::default();
        Self {
            backend,
            finder,
            options,
            seen,
            pipes,
            shared,
            keeps: true,
            variables,
            now: Duration::ZERO,
            is_served: false,
            input: None,
            stored_columns,
            is_open_ended,
            block,
            idempotency_key,
            intake,
            own_load: None,
            withdrawal: None,
        }
    }

    /// The same with another way to its files.
    #[must_use]
    pub fn finding(self, finder: Arc<dyn Finder>) -> Self {
        Self { finder, ..self }
    }

    /// Whether queries and small inserts leave their results under the ids of jobs. By default they do.
    #[must_use]
    pub fn keeping(self, keeps: bool) -> Self {
        Self { keeps, ..self }
    }

    /// Makes an option that applies to none of a script's files a warning instead of an error, as for a prompt.
    #[must_use]
    pub fn open_ended(self) -> Self {
        Self { is_open_ended: true, ..self }
    }

    /// If a script runs again with this key within a day, its changes happen once.
    #[must_use]
    pub fn idempotent(self, key: Option<String>) -> Self {
        Self { idempotency_key: key, ..self }
    }

    /// Runs the statement of a script that has this index. After dropping the future, call [`Session::cancel`].
    ///
    /// # Errors
    /// [`Error::Mistake`] for the statement, [`Error::BadInput`] for its files, [`Error::Ended`] if its job fails; otherwise
    /// like [`Requests::ask`](crate::Requests::ask).
    pub async fn execute(
        &mut self,
        script: &Script,
        at: usize,
        listener: &dyn Listener,
    ) -> Result<Answer, Error> {
        self.execute_until(script, at, listener, pending()).await
    }

    /// The same, but it gives the statement up when `cancelled` ends.
    ///
    /// # Errors
    /// Like [`Session::execute`].
    pub async fn execute_until(
        &mut self,
        script: &Script,
        at: usize,
        listener: &dyn Listener,
        cancelled: impl Future<Output = ()>,
    ) -> Result<Answer, Error> {
        if self.options.detach && self.backend.port().is_none() {
            return Err(Error::BadInput(
                "--detach needs a cluster: name its profile with --cluster".to_owned(),
            ));
        }
        self.pipes.drop_downloads();
        // Nobody is left to begin a detached job again.
        let depth = if self.options.detach { Depth::AllRows } else { Depth::Sample };
        let (turn, shared) =
            (Turn { depth, ..Turn::new(script, at, listener) }, Arc::clone(&self.shared));
        let _listed = self
            .as_running(turn)
            .map(|(session, statement)| shared.running.add(session, statement));
        let answer = self.transact_in_time(turn, cancelled).await;
        self.input = None;
        self.pipes.drop_downloads();
        if let Some(remote) = self.backend.cluster() {
            remote.catalog.has_sent = false;
        }
        answer
    }

    /// Runs a statement in the present transaction.
    async fn run(&mut self, turn: Turn<'_>) -> Result<Answer, Error> {
        let intake = self.intake;
        match self.attempt(turn).await {
            Err(error) if error.code() == SqlState::WRONG_GUESS => {
                let error = self.give_up(error).await;
                if error.code() != SqlState::WRONG_GUESS {
                    return Err(error);
                }
                self.intake = intake;
                turn.listener.tell(Event::Note(BEGINS_AGAIN));
                self.attempt(Turn { depth: Depth::AfterMisfit, ..turn }).await
            }
            answer => answer,
        }
    }

    fn attempt<'a>(&'a mut self, turn: Turn<'a>) -> Reply<'a, Answer> {
        Box::pin(self.dispatch(turn))
    }

    async fn dispatch(&mut self, turn: Turn<'_>) -> Result<Answer, Error> {
        self.begin_statement();
        match turn.statement() {
            None
            | Some(
                Statement::Begin { .. }
                | Statement::Commit
                | Statement::Rollback
                | Statement::Vacuum(_),
            ) => Ok(Answer::Unchanged),
            Some(Statement::Query(query)) => self.query(turn, query, Answer::Rows).await,
            Some(Statement::Copy { query, to }) => {
                self.query(turn, query, |rows| Answer::Copy { rows, to: to.clone() }).await
            }
            Some(Statement::Explain { query, analyze }) => {
                self.explain(turn, query, *analyze).await
            }
            Some(Statement::Describe(query)) => self.describe(turn, query).await,
            Some(Statement::ShowQueries) => self.show_queries().await,
            Some(Statement::ShowSnapshots) => self.show_snapshots().await,
            Some(Statement::CreateSnapshot { name, if_not_exists }) => {
                Box::pin(self.create_snapshot(turn, name, *if_not_exists)).await
            }
            Some(Statement::DropSnapshot { name, if_exists }) => {
                Box::pin(self.drop_snapshot(turn, name, *if_exists)).await
            }
            Some(Statement::Show(name)) => self.show_variables(*name),
            Some(Statement::Set(assigned, lifetime)) => Ok(self.set(turn, assigned, *lifetime)),
            Some(Statement::Discard(what @ (Discarded::Variables | Discarded::All))) => {
                self.variables.end(Lifetime::Session);
                if *what == Discarded::All {
                    self.backend.discard_temporary();
                }
                Ok(Answer::Set)
            }
            Some(Statement::DiscardTemporary) => {
                self.backend.discard_temporary();
                Ok(Answer::Set)
            }
            Some(Statement::Discard(_)) => Ok(Answer::Set),
            Some(Statement::Savepoint(name)) => self.save(name).await,
            Some(Statement::Release(name)) => self.release(name),
            Some(Statement::RollbackTo(name)) => self.roll_back_to(name),
            Some(Statement::CopyIn(..) | Statement::CopyOut(..)) if !self.is_served => {
                Err(Error::coded(
                    SqlState::UNSUPPORTED,
                    "COPY FROM STDIN and TO STDOUT need the PostgreSQL port; write a query, or INSERT INTO name FROM '-'",
                ))
            }
            Some(
                Statement::Declare(..)
                | Statement::Fetch(..)
                | Statement::Move(..)
                | Statement::Close(_),
            ) if !self.is_served => Err(Error::coded(
                SqlState::UNSUPPORTED,
                "cursors need the PostgreSQL port; write a query",
            )),
            // The port keeps the rows of cursors.
            Some(Statement::Fetch(..) | Statement::Move(..) | Statement::Close(_)) => {
                Ok(Answer::Set)
            }
            Some(Statement::CopyOut(query, _) | Statement::Declare(_, query)) => {
                self.query(turn, query, Answer::Rows).await
            }
            Some(Statement::ShowTables) => self.show_tables(turn).await,
            Some(Statement::ShowCreate(shown, name)) => self.show_create(turn, *shown, name).await,
            Some(Statement::CreateTable(new)) => self.create(turn, new).await,
            Some(Statement::Insert(insert) | Statement::CopyIn(insert, _)) => {
                match self.changed_stream(&insert.name).await? {
                    Some(stream) => Box::pin(self.insert_events(turn, stream, insert)).await,
                    None => self.insert(turn, insert).await,
                }
            }
            Some(Statement::Change(change)) => self.change(turn, change).await,
            Some(Statement::CreateIndex(indexed)) => self.create_index(turn, indexed).await,
            Some(Statement::DropIndex { if_exists }) => Self::drop_index(turn, *if_exists),
            Some(Statement::Analyze(tables)) => self.analyze(turn, tables).await,
            Some(Statement::Truncate(names)) => self.truncate(turn, names).await,
            Some(Statement::AlterTable { name, if_exists, changes }) => {
                self.alter_table(turn, name, *if_exists, changes).await
            }
            Some(Statement::CreateQuery { name, if_not_exists, replaces, columns, query }) => {
                match self
                    .make_room(turn, ObjectKind::View, name, *if_not_exists, *replaces)
                    .await?
                {
                    true => self.create_query(turn, name, columns, query).await,
                    false => Ok(Answer::Unchanged),
                }
            }
            Some(Statement::Drop { kind, names, if_exists, cascade }) => {
                self.drop(turn, *kind, names, *if_exists, *cascade).await
            }
            Some(Statement::CreateStream(new)) => self.create_stream(turn, new).await,
            Some(Statement::AlterStream { name, change }) => {
                Box::pin(self.alter_stream(turn, name, change)).await
            }
            Some(Statement::AlterView { name, change }) => {
                Box::pin(self.alter_view(turn, name, change)).await
            }
            Some(Statement::DropStream { name, if_exists, cascade }) => {
                Box::pin(self.drop_stream(turn, name, *if_exists, *cascade)).await
            }
            Some(Statement::ShowStreams) => self.show_streams(turn).await,
            Some(Statement::CreateView(new)) => self.create_view(turn, new).await,
            Some(Statement::DropView { name, if_exists, cascade }) => {
                Box::pin(self.drop_view(turn, name, *if_exists, *cascade)).await
            }
            Some(Statement::AcknowledgeStream(name)) => {
                Box::pin(self.acknowledge_stream(turn, name)).await
            }
            Some(Statement::AcknowledgeView(name)) => {
                Box::pin(self.acknowledge_view(turn, name)).await
            }
            Some(Statement::ShowViews) => self.show_views(turn, true).await,
            Some(Statement::ShowMaterializedViews) => self.show_views(turn, false).await,
        }
    }

    /// Says what a statement would delete of views that can't be computed again, if anything.
    ///
    /// # Errors
    /// Like [`Requests::ask`](crate::Requests::ask).
    pub async fn loss_of(&mut self, statement: &Statement) -> Result<Option<String>, Error> {
        self.begin_statement();
        let loss = losses::of_statement(&mut self.backend, statement).await;
        self.end_unless_in_block();
        loss
    }

    /// Cancels the job of a statement that was given up. Returns its state, if a cluster has it: it may be done.
    ///
    /// # Errors
    /// Like [`Requests::ask`](crate::Requests::ask).
    pub async fn cancel(&mut self) -> Result<Option<JobStatus>, Error> {
        self.end_unless_in_block();
        if let Some(withdrawal) = self.withdrawal.take() {
            withdrawal.send().await;
        }
        match self.backend.cluster() {
            None => Ok(None),
            Some(remote) => remote.cancel().await,
        }
    }

    /// Plans one job with this name for a script of `COPY` statements, so that it reads each file once.
    ///
    /// # Errors
    /// [`Error::Mistake`] if the script has another statement; otherwise like [`Session::execute`].
    pub async fn plan_reports(
        &mut self,
        name: &str,
        script: &Script,
        depth: Depth,
        listener: &dyn Listener,
    ) -> Result<Planned, Error> {
        let refused = |message: String, place| script.mistake(&SqlError::new(message, place));
        let report = |(number, statement): (usize, &Statement)| match statement {
            Statement::Copy { query, to } if to.ends_with(".csv") => {
                Ok((to.clone(), query.clone()))
            }
            Statement::Copy { query, to } => Err(refused(
                format!("the report '{to}' needs a name that ends with .csv; --format converts it"),
                query.place,
            )),
            _ => Err(refused(
                format!(
                    "statement {number} is no COPY (query) TO 'name.csv', and so makes no report; \
                     `cortado sql -f FILE` runs any statements"
                ),
                None,
            )),
        };
        let reports: Vec<_> =
            (1..).zip(script.statements()).map(report).collect::<Result<_, _>>()?;
        if reports.is_empty() {
            return Err(refused("expected COPY (query) TO 'name.csv'".to_owned(), None));
        }
        self.end_unless_in_block();
        self.begin_statement();
        let turn = Turn { depth, ..Turn::new(script, reports.len() - 1, listener) };
        if depth == Depth::AfterMisfit {
            listener.tell(Event::Note(BEGINS_AGAIN));
        }
        let ready = self.ready(turn, name, Work::Reports(reports)).await?;
        ready.check_public()?;
        if !self.pipes.is_empty() {
            return Err(refused(
                "only `cortado sql` reads pipes and S3; write the input into a file".to_owned(),
                None,
            ));
        }
        let Job { prepared, root, staging, tables, .. } = self.job_of(turn, ready).await?;
        Ok(Planned { prepared, tables, root, staging })
    }

    /// The names of the tables, streams and views, and of the columns that statements have met.
    ///
    /// # Errors
    /// Like [`Requests::ask`](crate::Requests::ask).
    pub async fn names(&mut self) -> Result<BTreeSet<String>, Error> {
        self.begin_statement();
        let names = self.backend.names().await;
        self.end_unless_in_block();
        let columns = self.seen.columns.iter().chain(&self.stored_columns).cloned();
        Ok(names?.into_iter().chain(columns).collect())
    }

    fn end_unless_in_block(&mut self) {
        if self.block.is_none() {
            self.backend.end();
            self.now = crate::terms::now();
        }
    }

    fn begin_statement(&mut self) {
        if let Some(remote) = self.backend.cluster() {
            remote.begin_statement();
        }
    }
}

/// The work of one query.
fn work_of(query: &Query) -> Work {
    Work::Reports(vec![(RESULT_FILE.to_owned(), query.clone())])
}

/// The work of a query whose rows another plan reads.
fn unrounded(query: Query) -> Work {
    Work::Rows(Target::default(), query)
}

/// The names and types of the columns of either.
fn columns_of(prepared: &Prepared) -> Vec<(String, Type)> {
    let columns = prepared.plan.columns_of(RESULT_FILE).into_iter();
    columns.map(|(name, column)| (name.to_owned(), column.ty)).collect()
}

/// Only a load can be without a plan, and not one from a single file.
fn not_planned() -> Error {
    Error::Incomplete(Unprepared::Indirect.to_string())
}
