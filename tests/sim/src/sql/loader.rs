//! The program of a loader: it has the shipped session load files into tables, and query and drop these.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use cortado_dataset::{Depth, Discovered};
use cortado_engine::sql::{Prepared, SqlState};
use cortado_protocol::catalog::{CatalogRequest, Object};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::job::{JobSpec, TableFiles};
use cortado_protocol::rights::{Caller, Role};
use cortado_sdk::{Error, Reply, Requests};
use cortado_session::{Answer, Finder, Options, OwnFiles, Port, Script, Session};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tempfile::TempDir;

use super::history::History;
use super::model::{self, Shape};
use super::script::{self, File, Input, Statement};
use super::watch::Watch;
use super::writing::OWNER;
use crate::hosted::{Hosted, Machine, Outside, SessionPort, elapsed};
use crate::scenario::Scenario;

/// So many times, with this pause, a loader looks again for a table that does not exist: another may be creating it.
const LOOKS: u32 = 12;
const PAUSE: Duration = Duration::from_millis(300);
const PERCENT_ON_NODES: u64 = 90;

/// The first two loaders have one owner. The third is an admin, and the others are strangers.
pub(crate) fn loader(
    seed: u64,
    number: usize,
    scenario: &Scenario,
    history: Rc<RefCell<History>>,
) -> Hosted {
    let mut rng = StdRng::seed_from_u64(seed ^ (0x5e55_1000 + number as u64) << 32);
    let caller = match number {
        0 | 1 => Caller::new("analyst", Role::Client),
        2 => Caller::new("root", Role::Admin),
        _ => Caller::new("stranger", Role::Client),
    };
    let (script, scenario) = (script::drawn(&mut rng, number), scenario.clone());
    let files = Vec::from_iter(script.iter().flat_map(Statement::files).cloned());
    let watch = Watch {
        history: Rc::clone(&history),
        caller: caller.name.clone(),
        files: files.clone(),
        may_miss_jobs: scenario.job_ttl.is_some() || scenario.has_joins(),
        ..Watch::default()
    };
    let submitted = Rc::clone(&watch.submitted);
    let program = async move |machine: Machine| {
        let folder = write(&files).map_err(|error| error.to_string())?;
        let outside = Outside::new(machine.connect(None), caller);
        let mut port = SessionPort::outside(outside, rng.random_range(40..400));
        port.percent_on_nodes = PERCENT_ON_NODES;
        let (port, finder) = (Arc::new(port), Arc::new(Estimates(files)));
        let loader = Loader { machine, scenario, history, submitted, port, finder, folder };
        for statement in &script {
            let outcome = loader.run(statement).await;
            outcome
                .map_err(|error| format!("{}: {error} ({})", statement.sql(&[]), error.code()))?;
        }
        Ok(())
    };
    Hosted::new(program).watched_by(watch)
}

fn write(files: &[File]) -> std::io::Result<TempDir> {
    let folder = TempDir::new()?;
    for file in files {
        std::fs::write(folder.path().join(&file.name), model::csv(&file.rows))?;
    }
    Ok(folder)
}

struct Loader {
    machine: Machine,
    scenario: Scenario,
    history: Rc<RefCell<History>>,
    /// The load of the present statement, which the next process resumes.
    submitted: Rc<RefCell<Option<JobSpec>>>,
    port: Arc<SessionPort>,
    finder: Arc<Estimates>,
    folder: TempDir,
}

impl Loader {
    async fn run(&self, statement: &Statement) -> Result<(), Error> {
        self.submitted.take();
        let Some((began, tables)) = self.await_tables(statement).await? else { return Ok(()) };
        let is_overtaken = || {
            let own = self.submitted.borrow().as_ref().map(|load| load.job);
            tables
                .iter()
                .map(|table| table.id)
                .chain(own)
                .any(|job| self.history.borrow().may_be_gone(job))
        };
        // The nodes cancel the query of a session that was cut off.
        let may_pass = |error: &Error| {
            !is_overtaken()
                && match error {
                    Error::NotFound(why) => {
                        self.scenario.has_joins() && !why.message.contains("gone")
                    }
                    _ => {
                        error.code() == SqlState::CANCELLED
                            && matches!(statement, Statement::Query(..))
                    }
                }
        };
        let outcome = self
            .machine
            .insist(&statement.sql(&[]), may_pass, || self.attempt(statement, &tables))
            .await;
        match (statement, outcome) {
            (Statement::Query(shape, inputs), Ok(answer)) => {
                self.compare(*shape, inputs, began, &tables, answer).await?
            }
            (Statement::Drop(..), Ok(_)) => self.history.borrow_mut().statements.drops += 1,
            (_, Ok(_)) => {}
            (Statement::Create(..), Err(error)) if error.code() == SqlState::DUPLICATE_TABLE => {}
            (_, Err(error)) if is_overtaken() && blames_drop(&error) => {
                self.history.borrow_mut().statements.overtaken += 1
            }
            (_, Err(error)) if self.explains(&error) => {}
            (_, Err(error)) => return Err(error),
        }
        Ok(())
    }

    /// Whether the scenario explains an error.
    fn explains(&self, error: &Error) -> bool {
        match error {
            Error::NotFound(why) => self.scenario.job_ttl.is_some() && why.message.contains("gone"),
            Error::Ended(why) => {
                self.scenario.bad_scratch.is_some() && why.message.contains("scratch file")
            }
            _ => false,
        }
    }

    /// The tables that a statement names, and when they were asked for; `None` if it can't run with them.
    async fn await_tables(
        &self,
        statement: &Statement,
    ) -> Result<Option<(Duration, Vec<Object>)>, Error> {
        let names = statement.tables();
        for _ in 0..=LOOKS {
            let (asked_at, mut tables) = (elapsed(), self.list().await?);
            tables.retain(|table| table.exists && names.contains(&table.name.as_str()));
            // An admin takes the table of any one owner.
            tables.dedup_by(|a, b| a.name == b.name);
            match statement {
                Statement::Create(..) => {
                    return Ok(tables.is_empty().then_some((asked_at, tables)));
                }
                _ if tables.len() == names.len() => return Ok(Some((asked_at, tables))),
                _ => tokio::time::sleep(PAUSE).await,
            }
        }
        Ok(None)
    }

    /// Asks for the tables, and checks the answer.
    async fn list(&self) -> Result<Vec<Object>, Error> {
        let (asked_at, caller) = (elapsed(), self.port.caller());
        let ask = || self.port.ask(ClientRequest::Catalog(CatalogRequest::LIST));
        let mut tables = match self.machine.insist("listing", |_| false, ask).await?.0 {
            ClientResponse::Listing(list) => list.objects.objects,
            other => return Err(Error::incomplete(format!("this is no list: {other:?}"))),
        };
        // An admin also sees the tables of writers, which have a journal of their own.
        tables.retain(|table| caller.role != Role::Admin || table.owner != OWNER);
        self.history
            .borrow_mut()
            .listed((asked_at, elapsed()), caller, &tables)
            .map_err(Error::incomplete)?;
        Ok(tables)
    }

    /// One process.
    async fn attempt(&self, statement: &Statement, tables: &[Object]) -> Result<Answer, Error> {
        let (begun, root) = (self.submitted.borrow().clone(), self.folder.path());
        if let Some(load) = begun.map(Arc::new) {
            self.port.upload(&load, root, &()).await?;
            return self.port.wait(&load, root, &()).await.map(|_| Answer::Unchanged);
        }
        if let Statement::Drop(_, true) = statement {
            for load in tables[0].content.iter().flat_map(|content| &content.loads) {
                let deleted = self.port.ask(ClientRequest::Delete(*load)).await;
                let was_dropped = self.history.borrow().may_be_gone(*load);
                match deleted {
                    Ok(_) if !was_dropped => {
                        return Err(Error::incomplete(format!("a table has lost the load {load}")));
                    }
                    Ok(_) | Err(Error::Conflict(_) | Error::NotFound(_)) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        let options = Options { data: root.to_owned(), ..Options::default() };
        let mut session =
            Session::new(self.port.clone(), self.finder.clone(), Arc::default(), options);
        let script = Script::parse(&statement.sql(tables))?;
        Box::pin(session.execute(&script, 0, &())).await
    }

    /// Checks that a result is the model's, for states that its tables have had since the query began.
    async fn compare(
        &self,
        shape: Shape,
        inputs: &[Input],
        began: Duration,
        tables: &[Object],
        answer: Answer,
    ) -> Result<(), Error> {
        let Answer::Rows(rows) = answer else { return Err(Error::unexpected()) };
        let csv = rows.csv().map_err(|error| Error::incomplete(error.to_string()))?;
        let mut lines = Vec::from_iter(csv.lines().skip(1));
        lines.sort_unstable();
        // The history learns all loads that the query can have read.
        self.list().await?;
        let history = &mut *self.history.borrow_mut();
        let states = |input: &Input| match input {
            Input::File(file) => vec![file.rows.clone()],
            Input::Stored(name) => tables
                .iter()
                .filter(|table| table.name == *name)
                .flat_map(|table| history.states(table, began))
                .collect(),
        };
        let mut expected = Vec::new();
        for x in states(&inputs[0]) {
            match inputs {
                [first, second] if first != second => {
                    expected.extend(states(second).iter().map(|y| shape.answer(&x, y)))
                }
                _ => expected.push(shape.answer(&x, &x)),
            }
        }
        if !expected.iter().any(|expected| *expected == lines) {
            return Err(Error::incomplete(format!("expected one of {expected:?}, got {lines:?}")));
        }
        history.statements.queries += 1;
        Ok(())
    }
}

fn blames_drop(error: &Error) -> bool {
    matches!(error, Error::NotFound(_))
        || error.code() == SqlState::UNDEFINED_TABLE
        || ["dropped", "deleted", "gone"].iter().any(|word| error.to_string().contains(word))
}

/// Finds the files of a script, and tells the planner their types and their drawn estimates.
struct Estimates(Vec<File>);

impl Finder for Estimates {
    fn locate(&self, data: &Path, patterns: &[&str]) -> Result<(PathBuf, Vec<String>), Error> {
        OwnFiles.locate(data, patterns)
    }

    fn discover(
        &self,
        root: PathBuf,
        pattern: String,
        mut options: toml::Table,
        _: Vec<(String, String)>,
        depth: Depth,
    ) -> Reply<'_, Discovered> {
        let rows = self.0.iter().find(|file| file.name == pattern).map_or(0, |file| file.estimate);
        // Random rows may add up like a total.
        options.insert("footer".to_owned(), 0.into());
        let types = ["k", "v"].map(|name| (name.to_owned(), "int?".to_owned())).into();
        Box::pin(async move {
            let mut found = OwnFiles.discover(root, pattern, options, types, depth).await?;
            found.table.rows = rows;
            Ok(found)
        })
    }

    fn scan(&self, root: PathBuf, prepared: Prepared) -> Reply<'_, Vec<TableFiles>> {
        OwnFiles.scan(root, prepared)
    }
}
