//! Runs statements one after the other.

mod describing;
mod loading;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use cortado_engine::sql::{self, Catalog, Prepared, Query, SqlError, Statement, Unprepared, Work};
use cortado_protocol::job::{JobStatus, TableFiles};

use crate::Error;
use crate::answer::Answer;
use crate::backend::Backend;
use crate::files::{Files, Options, Seen};
use crate::finder::{Finder, OwnFiles};
use crate::job::{Job, Purpose};
use crate::listener::{Event, Listener};
use crate::local::Local;
use crate::port::Port;
use crate::remote::Remote;
use crate::rows::Rows;
use crate::script::Script;

/// The name of a query's plan in lists of jobs.
const PLAN: &str = "sql";
/// The name of a query's result file.
const RESULT: &str = "result.csv";

/// Runs statements. Each query and each load is a job with a receipt.
pub struct Session {
    backend: Backend,
    finder: Arc<dyn Finder>,
    options: Options,
    seen: Seen,
    /// The columns of the stored tables that statements have named.
    stored_columns: BTreeSet<String>,
    /// Whether more scripts may follow, so that an option which names nothing so far is no mistake.
    is_open_ended: bool,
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
}

/// The statement that runs.
#[derive(Clone, Copy)]
struct Turn<'a> {
    script: &'a Script,
    /// Its index in the script.
    at: usize,
    listener: &'a dyn Listener,
}

impl Session {
    /// A session whose jobs and tables are in a cluster.
    #[must_use]
    pub fn new(port: Arc<dyn Port>, finder: Arc<dyn Finder>, options: Options) -> Self {
        Self::on(Backend::Remote(Remote::new(port, options.temporary.clone())), finder, options)
    }

    /// A session that computes in this process. Its tables are in memory, and end with it.
    #[must_use]
    pub fn in_process(options: Options) -> Self {
        Self::on(Backend::Local(Local::new(&options)), Arc::new(OwnFiles), options)
    }

    fn on(backend: Backend, finder: Arc<dyn Finder>, options: Options) -> Self {
        let (seen, stored_columns, is_open_ended) = Default::default();
        Self { backend, finder, options, seen, stored_columns, is_open_ended }
    }

    /// Makes an option that applies to none of a script's files a warning instead of an error, as for a prompt.
    #[must_use]
    pub fn open_ended(self) -> Self {
        Self { is_open_ended: true, ..self }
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
        let turn = Turn { script, at, listener };
        self.begin_statement();
        match script.statements().get(at) {
            None => Ok(Answer::Unchanged),
            Some(Statement::Query(query)) => self.query(turn, query, Answer::Rows).await,
            Some(Statement::Copy { query, to }) => {
                self.query(turn, query, |rows| Answer::Copy { rows, to: to.clone() }).await
            }
            Some(Statement::Explain { query, analyze }) => {
                self.explain(turn, query, *analyze).await
            }
            Some(Statement::Describe(query)) => self.describe(turn, query).await,
            Some(Statement::ShowTables) => self.show_tables().await,
            Some(Statement::CreateTable { name, if_not_exists, query }) => {
                self.create(turn, name, *if_not_exists, query).await
            }
            Some(Statement::Insert { name, columns, query }) => {
                self.insert(turn, name, columns, query).await
            }
            Some(Statement::DropTable { name, if_exists }) => {
                self.drop_table(turn, name, *if_exists).await
            }
            Some(_) => Err(Error::BadInput("streams and views need a newer client".to_owned())),
        }
    }

    /// Cancels the job of a statement that was given up. Returns its state, if a cluster has it: it may be done.
    ///
    /// # Errors
    /// Like [`Requests::ask`](crate::Requests::ask).
    pub async fn cancel(&mut self) -> Result<Option<JobStatus>, Error> {
        match &mut self.backend {
            Backend::Local(_) => Ok(None),
            Backend::Remote(remote) => remote.cancel().await,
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
        listener: &dyn Listener,
    ) -> Result<Planned, Error> {
        let refused = |message: String, place| script.mistake(&SqlError { message, place });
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
        self.begin_statement();
        let turn = Turn { script, at: reports.len() - 1, listener };
        let (prepared, root) = self.plan(turn, name, &Work::Reports(reports)).await?;
        let prepared = prepared.ok_or_else(not_planned)?;
        let Job { prepared, root, tables, .. } = Job::new(prepared, root, &*self.finder).await?;
        Ok(Planned { prepared, tables, root })
    }

    /// The names of the stored tables, and of the columns that statements have met.
    ///
    /// # Errors
    /// Like [`Requests::ask`](crate::Requests::ask).
    pub async fn names(&mut self) -> Result<BTreeSet<String>, Error> {
        self.begin_statement();
        let columns = self.seen.columns.iter().chain(&self.stored_columns).cloned();
        Ok(self.backend.table_names().await?.into_iter().chain(columns).collect())
    }

    fn begin_statement(&mut self) {
        if let Backend::Remote(remote) = &mut self.backend {
            remote.begin_statement();
        }
    }

    async fn query(
        &mut self,
        turn: Turn<'_>,
        query: &Query,
        answer: impl FnOnce(Rows) -> Answer,
    ) -> Result<Answer, Error> {
        let job = self.job_of(turn, query).await?;
        if self.options.detach {
            let id = self.backend.detach(&job, Purpose::Query, turn.listener).await?;
            return Ok(Answer::Detached(id));
        }
        self.rows(turn, job).await.map(answer)
    }

    async fn rows(&mut self, turn: Turn<'_>, job: Job) -> Result<Rows, Error> {
        let columns = job.prepared.plan.columns_of(RESULT).into_iter();
        let columns = columns.map(|(name, column)| (name.to_owned(), column.ty)).collect();
        let done = self.backend.run(job, Purpose::Query, turn.listener).await?;
        let receipt = Some(Box::new(done.receipt));
        Ok(Rows { columns, count: done.rows, job: done.job, receipt, file: done.file })
    }

    async fn job_of(&mut self, turn: Turn<'_>, query: &Query) -> Result<Job, Error> {
        let (prepared, root) = self.plan_query(turn, query).await?;
        Job::new(prepared, root, &*self.finder).await
    }

    async fn plan_query(
        &mut self,
        turn: Turn<'_>,
        query: &Query,
    ) -> Result<(Prepared, PathBuf), Error> {
        let work = Work::Reports(vec![(RESULT.to_owned(), query.clone())]);
        let (prepared, root) = self.plan(turn, PLAN, &work).await?;
        Ok((prepared.ok_or_else(not_planned)?, root))
    }

    /// Plans a job, and looks up the files and tables that the planner asks for. Returns the plan and the root of its
    /// files. There is no plan for a load whose query has to run first.
    async fn plan(
        &mut self,
        turn: Turn<'_>,
        name: &str,
        work: &Work,
    ) -> Result<(Option<Prepared>, PathBuf), Error> {
        let (options, finder) = (self.options.clone(), Arc::clone(&self.finder));
        let mut catalog = Catalog { parameters: options.parameters.clone(), ..Catalog::default() };
        let mut files = Files::new(&options, &*finder);
        let planned = loop {
            match sql::prepare(name, work, &catalog) {
                Ok(prepared) => break Ok(prepared),
                Err(Unprepared::Indirect) => return Ok((None, files.root)),
                Err(Unprepared::Wrong(error)) => break Err(turn.script.mistake(&error)),
                Err(Unprepared::NeedsFiles(pattern)) => files.add(pattern, &mut catalog).await?,
                Err(Unprepared::NeedsTable(table, error)) => {
                    let Some(found) = self.backend.table(&table).await? else {
                        let message = self.no_table(&table).await?;
                        return Err(turn.script.mistake(&SqlError { message, ..error }));
                    };
                    self.stored_columns.extend(found.columns.iter().map(|of| of.name.clone()));
                    catalog.stored.insert(table, found);
                }
            }
        };
        // How the files were read may explain a mistake.
        files.tell(&mut self.seen, turn.listener);
        let prepared = planned?;
        match self.seen.unused(&options) {
            Some(unused) if self.is_open_ended && !files.is_empty() => {
                turn.listener.tell(Event::Warning(&unused));
            }
            Some(unused) if !self.is_open_ended && !turn.script.may_name_files_after(turn.at) => {
                return Err(Error::BadInput(unused));
            }
            _ => {}
        }
        if files.root != options.data && matches!(self.backend, Backend::Remote(_)) {
            let root = files.root.display();
            turn.listener.tell(Event::Note(&format!("the job's dataset is the folder {root}")));
        }
        Ok((Some(prepared), files.root))
    }

    /// The message for a name that no stored table has.
    async fn no_table(&mut self, name: &str) -> Result<String, Error> {
        if let Backend::Remote(remote) = &mut self.backend
            && let Some(job) = remote.unfinished(name).await?
        {
            return Ok(format!(
                "there is no table '{name}' yet: job {job} has not finished creating it. If its client was \
                 stopped, run the same CREATE TABLE again"
            ));
        }
        let names = self.backend.table_names().await?;
        let advice = match (sql::nearest(name, names.iter().map(String::as_str)), &self.backend) {
            (Some(near), _) if near != name => format!("did you mean {near}?"),
            (_, Backend::Local(_)) => {
                "without a cluster, tables end with the command. Files stand in single quotes: FROM 'sales.csv'"
                    .to_owned()
            }
            _ => "SHOW TABLES lists yours. Files stand in single quotes: FROM 'sales.csv'".to_owned(),
        };
        Ok(format!("there is no table '{name}'; {advice}"))
    }
}

/// Only a load can be without a plan, and not one from a single file.
fn not_planned() -> Error {
    Error::Incomplete(Unprepared::Indirect.to_string())
}
