//! Runs queries. This process computes those that name only views, those of readers, and the small ones of changes and
//! transactions. Any other one is a job, which uploads the rows that it needs of views like files.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cortado_engine::sql::{self, Catalog, FileTable, Prepared, Query, Unprepared, Work};
use cortado_protocol::rights::{Right, Role};

use super::views::outdated;
use super::{Lookup, PLAN, Session, Turn, columns_of, not_planned, unrounded, work_of};
use crate::answer::Answer;
use crate::job::{Done, Job, Purpose};
use crate::remote::blocks;
use crate::rows::Rows;
use crate::sources::Sources;
use crate::staging::{self, Staging};
use crate::views::pages::Pages;
use crate::{Error, local};

/// How often a query begins, while snapshots expire or definitions change under it.
const ATTEMPTS: usize = 6;
/// A plan that reads more bytes of tables, or computes for longer, is left to the nodes.
const SMALL_BYTES: u64 = 4 << 20;
const SMALL_TIME: Duration = Duration::from_secs(5);
/// The name under which the user's files appear beside the rows of views.
const FILES: &str = "files";

/// Queries that are planned, with the cuts of their streams and the rows of their views.
pub(super) struct Ready {
    pub(super) prepared: Prepared,
    work: Work,
    sources: Sources,
    pages: BTreeMap<String, Pages>,
}

impl Ready {
    /// Adds to a plan that writes what is left of its statement.
    pub(super) fn note_rest(&mut self, turn: Turn<'_>, rest: String) -> Result<(), Error> {
        if let Work::Write(write) = &mut self.work {
            write.rest = Some(rest);
        }
        let name = self.prepared.plan.name();
        self.prepared = prepare_again(turn, name, &self.work, &self.sources.catalog)?;
        Ok(())
    }
}

impl Session {
    pub(super) async fn query(
        &mut self,
        turn: Turn<'_>,
        query: &Query,
        answer: impl FnOnce(Rows) -> Answer,
    ) -> Result<Answer, Error> {
        let ready = self.ready(turn, PLAN, work_of(query)).await?;
        if self.options.detach {
            let job = self.job_of(turn, ready).await?;
            return self
                .backend
                .detach(&job, Purpose::Query, turn.listener)
                .await
                .map(Answer::Detached);
        }
        self.rows(turn, ready).await.map(answer)
    }

    /// Plans queries under this name, and reads their streams.
    pub(super) async fn ready(
        &mut self,
        turn: Turn<'_>,
        name: &str,
        work: Work,
    ) -> Result<Ready, Error> {
        for attempt in 0..ATTEMPTS {
            let lookup = if attempt == 0 { Lookup::Cached } else { Lookup::Fresh };
            let planned = self.plan(turn, lookup, |catalog| sql::prepare(name, &work, catalog));
            let (prepared, mut sources) = planned.await?.ok_or_else(not_planned)?;
            if attempt == 0 {
                turn.warn(prepared.plan.warnings());
            }
            let Some(port) = self.backend.port().filter(|_| !sources.all_streams().is_empty())
            else {
                return Ok(Ready { prepared, work, sources, pages: BTreeMap::new() });
            };
            if sources.needs_job() {
                port.caller().may(Right::Submit).map_err(|refusal| {
                    Error::Forbidden(format!("a query over files or events is a job: {refusal}"))
                })?;
            }
            let read = sources.read(&*port, &prepared.plan, &self.options.temporary, turn.listener);
            if let Some(pages) = read.await? {
                let prepared = prepare_again(turn, name, &work, &sources.catalog)?;
                for (name, open) in &sources.views {
                    turn.warn(outdated(name, &open.view).as_deref().into_iter());
                }
                self.warn_of_stale_joins(turn, &sources).await?;
                self.warn_of_misfits(turn, &sources, &prepared.plan).await?;
                return Ok(Ready { prepared, work, sources, pages });
            }
            self.backend.remote()?.forget_streams();
        }
        Err(Error::Unreachable(format!(
            "the query has begun {ATTEMPTS} times, and each time its stream's coordinator or definition has changed \
             before all rows were read. It is safe to try again"
        )))
    }

    pub(super) async fn rows(&mut self, turn: Turn<'_>, ready: Ready) -> Result<Rows, Error> {
        let columns = columns_of(&ready.prepared);
        self.compute(turn, ready).await?.1.into_rows(columns)
    }

    /// Computes a query. Returns the plan that has run, and its outcome.
    pub(super) async fn compute(
        &mut self,
        turn: Turn<'_>,
        mut ready: Ready,
    ) -> Result<(Prepared, Done), Error> {
        if let Some(done) = self.in_place(turn, &mut ready).await? {
            return Ok((ready.prepared, done));
        }
        let job = self.job_of(turn, ready).await?;
        Ok((
            job.prepared.clone(),
            self.backend.run(job, Purpose::Query, &self.options, turn.listener).await?,
        ))
    }

    /// Computes a query in this process, unless it is to be a job.
    async fn in_place(&mut self, turn: Turn<'_>, ready: &mut Ready) -> Result<Option<Done>, Error> {
        let (Ready { prepared, sources, pages, .. }, Some(port)) = (ready, self.backend.port())
        else {
            return Ok(None);
        };
        let writes = prepared.plan.write().is_some();
        if sources.needs_job() || writes && self.options.detach && !turn.is_aside {
            return Ok(None);
        }
        let is_reader = port.caller().role == Role::Reader && !port.caller().name.is_empty();
        let must = sources.has_only_views() || is_reader && self.backend.has_catalog().await?;
        if !(must
            || writes
            || turn.is_aside
            || self.block.is_some() && !port.caller().name.is_empty())
        {
            return Ok(None);
        }
        let most = if must { u64::MAX } else { SMALL_BYTES };
        let fetched = blocks::fetch(
            &port,
            &prepared.plan,
            self.backend.blocks(),
            most,
            &self.options.temporary,
        );
        let Some(blocks) = fetched.await? else { return Ok(None) };
        let has_no_way_back = must || !pages.is_empty();
        let computing =
            local::in_place(port, prepared.clone(), std::mem::take(pages), blocks, &self.options);
        if has_no_way_back {
            return computing.await.map(Some);
        }
        let fits = |done: &Done| {
            done.blocks
                .values()
                .flat_map(BTreeMap::values)
                .all(|block| block.len() <= blocks::PUT_BYTES)
        };
        Ok(tokio::time::timeout(SMALL_TIME, computing).await.ok().transpose()?.filter(fits))
    }

    pub(super) async fn job_of(&mut self, turn: Turn<'_>, ready: Ready) -> Result<Job, Error> {
        let Ready { prepared, work, sources: Sources { mut catalog, root, .. }, pages } = ready;
        let Some(port) = self.backend.port().filter(|_| !pages.is_empty()) else {
            return Job::new(prepared, root, &*self.finder).await;
        };
        let staging = Staging::new(&self.options.temporary)?;
        if !catalog.files.is_empty() {
            staging.link(FILES, &root)?;
        }
        for table in catalog.files.values_mut() {
            table.pattern = format!("{FILES}/{}", table.pattern);
        }
        for (number, (view, pages)) in pages.into_iter().enumerate() {
            let all = Query::generated(format!("FROM {}", sql::quoted(&view)));
            let all = prepare_again(turn, PLAN, &unrounded(all), &catalog)?;
            let (columns, pages) = (columns_of(&all), [(view.clone(), pages)].into());
            let rows =
                local::in_place(Arc::clone(&port), all, pages, Default::default(), &self.options)
                    .await?
                    .into_rows(columns)?;
            // No pattern that a query may write has `://`.
            let (key, file) = (format!("view://{view}"), format!("view-{number}.ndjson"));
            let table = FileTable { rows: rows.count, ..staging::table(&file, &rows.columns) };
            staging.write(&file, rows, Some(Arc::clone(&port))).await?;
            catalog.files.insert(key.clone(), table);
            catalog.views.entry(view).and_modify(|table| table.file = Some(key));
        }
        let prepared = prepare_again(turn, prepared.plan.name(), &work, &catalog)?;
        Job::staged(prepared, staging, &*self.finder).await
    }
}

pub(super) fn prepare_again(
    turn: Turn<'_>,
    name: &str,
    work: &Work,
    catalog: &Catalog,
) -> Result<Prepared, Error> {
    sql::prepare(name, work, catalog).map_err(|unprepared| match unprepared {
        Unprepared::Wrong(error) => turn.script.mistake(&error),
        other => Error::Incomplete(other.to_string()),
    })
}
