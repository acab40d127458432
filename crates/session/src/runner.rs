//! Runs the queries of a statement: has them planned, reads their streams at one cut each, and computes them.

mod brief;
mod compute;
pub(crate) mod copies;
pub(crate) mod effects;
pub(crate) mod jobs;
mod kept;
mod misfits;
mod placement;
pub(crate) mod ready;
pub(crate) mod rejects;
pub(crate) mod staleness;
pub(crate) mod writes;

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_engine::sql::{self, Catalog, Description, Prepared, Query, StoredTable, Work};
use cortado_engine::{Plan, Receipt, Type};
use cortado_protocol::JobId;
use cortado_protocol::catalog::Keys;
use cortado_protocol::job::JobSpec;
use cortado_protocol::part::PartId;
use cortado_protocol::rights::Right;
use cortado_sdk::Error;

use self::ready::Ready;
use crate::client::Client;
use crate::context::work::{PLAN, columns_of, not_planned, prepare_again, unrounded, work_of};
use crate::job::Done;
use crate::planner::sources::{Sources, ViewRows};
use crate::planner::{Lookup, Planner, Prepare};
use crate::shared::Plans;
use crate::tables::delta::Delta;
use crate::{Answer, Event, Rows, StatementContext, Transaction};

/// How often a query begins, while snapshots expire or definitions change under it.
const ATTEMPTS: usize = 6;

/// The runner of a session. It remembers what the present statement has written.
#[derive(Default)]
pub(crate) struct Runner {
    pub(crate) planner: Planner,
    pub(crate) intake: Intake,
    pub(crate) performed: effects::Performed,
    pub(crate) effects: effects::SessionEffects,
    /// The changes of the present statement's parts, whose foreign keys wait for its end.
    pub(crate) postponed: Vec<(JobId, Delta)>,
    /// The load of the present statement, if this process has computed it.
    own_load: Option<OwnLoad>,
}

/// One run of a statement: what its session lends to it. It has no state of its own.
pub(crate) struct Run<'a> {
    pub(crate) txn: &'a mut Transaction,
    pub(crate) runner: &'a mut Runner,
    pub(crate) cx: StatementContext<'a>,
}

/// What a statement has taken in.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Intake {
    /// The id of its new rows.
    pub(crate) load: Option<PartId>,
    /// A hash of the files that it has written into tables.
    pub(crate) files: u64,
    /// Whether the catalog knows that id, so that another client can finish the statement.
    pub(crate) is_resumable: bool,
}

/// A load that is no job, and is to leave a kept result.
struct OwnLoad {
    spec: JobSpec,
    receipt: Receipt,
    /// The description of its rows.
    result: Vec<u8>,
}

impl Runner {
    /// The client of a session in a node, unless that serves HTTP or the PostgreSQL port.
    pub(crate) const fn client(&self) -> Option<&Arc<Client>> {
        self.planner.machine.client()
    }

    /// Begins a statement, or begins it again, with what it has taken in so far.
    pub(crate) fn begin_statement(&mut self, intake: Intake) {
        (self.intake, self.own_load) = (intake, None);
        self.performed.begin_attempt();
        self.effects.assigned.clear();
        self.postponed.clear();
    }
}

impl Run<'_> {
    /// A step of the statement that has another context.
    pub(crate) const fn with<'s>(&'s mut self, cx: StatementContext<'s>) -> Run<'s> {
        Run { txn: self.txn, runner: self.runner, cx }
    }

    /// A step that the user has not asked for, and hears nothing of.
    pub(crate) fn aside(&mut self) -> Run<'_> {
        self.with(self.cx.aside())
    }

    /// A step whose generated query reads these tables under hidden names.
    pub(crate) fn reading<'s>(&'s mut self, sources: &'s BTreeMap<String, StoredTable>) -> Run<'s> {
        self.with(StatementContext { sources: Some(sources), ..self.cx })
    }

    /// The answer of a statement whose rows no query computes.
    pub(crate) fn show(
        &self,
        columns: &[(&str, Type)],
        rows: impl IntoIterator<Item = Vec<Option<String>>>,
    ) -> Result<Answer, Error> {
        Ok(Answer::Rows(Rows::of(self.cx.folder(), columns, rows)?))
    }

    /// Calls `prepare` until the catalog has all that it needs. No name is taken from the cache.
    pub(crate) async fn plan<T>(
        &mut self,
        prepare: &Prepare<'_, T>,
    ) -> Result<(T, Sources), Error> {
        let planned = self.runner.planner.try_plan(self.txn, self.cx, Lookup::Fresh, &[], prepare);
        let (planned, sources) = planned.await?.ok_or_else(not_planned)?;
        for table in sources.tables.values() {
            self.txn.catalog().await?.read(table.id, &Keys::All);
        }
        Ok((planned, sources))
    }

    /// Lets the transaction depend on the rows that a plan reads.
    async fn note_reads(&mut self, plan: &Plan, sources: &Sources) -> Result<(), Error> {
        for (name, table) in &sources.tables {
            let keys = self.txn.keys_read(plan, table, sources.catalog.stored.get(name));
            self.note_read(table.id, keys).await?;
        }
        Ok(())
    }

    async fn note_read(&mut self, table: JobId, keys: Keys) -> Result<(), Error> {
        let catalog = self.txn.catalog().await?;
        catalog.read(table, &keys);
        if self.cx.is_in_block && self.cx.statement().is_some_and(sql::Statement::locks_rows) {
            catalog.lock(table, keys);
        }
        Ok(())
    }

    /// The statement looks for the rows that it changes among these keys.
    async fn note_search(&mut self, table: JobId, keys: Keys) -> Result<(), Error> {
        self.txn.catalog().await?.read(table, &keys);
        let may_queue = !self.cx.is_in_block && !self.txn.is_in_group();
        self.txn
            .cluster()
            .filter(|_| may_queue)
            .map_or(Ok(()), |remote| remote.catalog.check_uncontended(table, keys))
    }

    /// Plans a query that does not run.
    pub(crate) async fn plan_query(&mut self, query: &Query) -> Result<Prepared, Error> {
        let work = work_of(query);
        Ok(self.plan(&|catalog| sql::prepare(PLAN, &work, catalog)).await?.0)
    }

    /// The types of the columns and of the parameters of some work.
    pub(crate) async fn describe_work(&mut self, work: &Work) -> Result<Description, Error> {
        self.runner.planner.describe_work(self.txn, self.cx, work).await
    }

    /// Plans a query, and computes its rows.
    pub(crate) async fn query(&mut self, work: Work) -> Result<Rows, Error> {
        self.plan_and_compute(work).await.map(rows_of)
    }

    /// Plans a query, and computes it. If a host fails to scan its shards, the query begins again with pages.
    pub(crate) async fn plan_and_compute(
        &mut self,
        mut work: Work,
    ) -> Result<(Prepared, Done), Error> {
        let mut rows = ViewRows::AtHosts;
        loop {
            let ready = self.ready_with(PLAN, work, rows).await?;
            let again = ready.sources.are_views_hosted().then(|| ready.work.clone());
            match (self.compute(ready).await, again) {
                (Err(error), Some(again)) if error.is_stale() => {
                    (work, rows) = (again, ViewRows::Fetched)
                }
                (outcome, _) => return outcome,
            }
            if !self.cx.is_aside {
                self.cx.listener.tell(Event::Again);
            }
        }
    }

    /// Plans queries under this name, and reads their streams.
    pub(crate) async fn ready(&mut self, name: &str, work: Work) -> Result<Ready, Error> {
        self.ready_with(name, work, ViewRows::Fetched).await
    }

    async fn ready_with(&mut self, name: &str, work: Work, rows: ViewRows) -> Result<Ready, Error> {
        let (shared, is_shared) =
            (Arc::clone(self.txn.shared()), self.cx.sources.is_none() && self.txn.port().is_some());
        let hides_none =
            self.txn.temporary().objects().len() == 0 && self.cx.search_path().is_none();
        let mut outline = Plans::outline_of(&work).filter(|_| is_shared && hides_none);
        let expected = outline.as_ref().and_then(|outline| shared.plans.names(outline));
        let prepare = |catalog: &Catalog| match is_shared {
            true => shared.plans.prepare(name, &work, catalog),
            false => sql::prepare(name, &work, catalog),
        };
        for attempt in 0..ATTEMPTS {
            let lookup = if attempt == 0 { Lookup::Cached } else { Lookup::Fresh };
            let names = expected.as_deref().unwrap_or_default();
            let planned = self.runner.planner.try_plan(self.txn, self.cx, lookup, names, &prepare);
            let (prepared, mut sources) = planned.await?.ok_or_else(not_planned)?;
            self.note_reads(&prepared.plan, &sources).await?;
            if let Some(outline) = outline.take().filter(|_| expected.is_none()) {
                shared.plans.note_names(outline, &sources.catalog);
            }
            if attempt == 0 {
                self.cx.warn_all(prepared.plan.warnings());
            }
            let Some(port) = self.txn.port().filter(|_| !sources.all_streams().is_empty()) else {
                return Ok(Ready { prepared, work, sources, pages: BTreeMap::new() });
            };
            if sources.reads_ungranted_events || !sources.catalog.files.is_empty() {
                port.caller().may(Right::Submit).map_err(|refusal| {
                    Error::forbidden(format!("a query over files or events is a job: {refusal}"))
                })?;
            }
            if sources.needs_job() {
                port.enter_slow_queue().await?;
            }
            let read = sources.read(self.txn, self.cx, prepared.plan.ranges(), rows);
            if let Some(read) = read.await? {
                sources.tell(&read, prepared.plan.ranges(), self.cx.listener);
                let prepared = match work {
                    Work::Reports(_) if !sources.needs_job() && !sources.are_views_hosted() => {
                        prepared
                    }
                    _ => prepare_again(self.cx, name, &work, &sources.catalog)?,
                };
                self.warn_of_views(&sources).await?;
                self.warn_of_misfits(&sources, &prepared.plan).await?;
                return Ok(Ready { prepared, work, sources, pages: read.pages });
            }
            // A pinned cut stays as it is.
            if attempt > 0 && self.txn.has_streams() {
                return Err(Error::stale());
            }
            self.txn.remote()?.forget_streams();
        }
        Err(Error::unreachable(format!(
            "the query has begun {ATTEMPTS} times, and each time its stream's coordinator or definition has changed \
             before all rows were read. It is safe to try again"
        )))
    }

    /// The rows of a query whose result the cluster does not keep.
    pub(crate) async fn rows_aside(&mut self, query: Query) -> Result<Rows, Error> {
        self.work_aside(unrounded(query)).await
    }

    pub(crate) async fn work_aside(&mut self, work: Work) -> Result<Rows, Error> {
        if let Some(rows) = self.brief_rows(&work).await? {
            return Ok(rows);
        }
        let rows =
            Box::pin(self.with(StatementContext { is_aside: true, ..self.cx }).query(work)).await?;
        if let Some(job) = rows.job.filter(|job| !job.keeps_nothing())
            && let Err(error) = cortado_sdk::requests::delete(&*self.txn.remote()?.port, job).await
        {
            self.cx.warn(&format!("the result of job {job} has these rows, too ({error}); `cortado delete {job}` removes it"));
        }
        Ok(rows)
    }
}

pub(crate) fn rows_of((prepared, done): (Prepared, Done)) -> Rows {
    Rows { digits: prepared.plan.digits().clone(), ..done.into_rows(columns_of(&prepared)) }
}
