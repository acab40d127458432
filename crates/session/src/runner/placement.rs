//! Decides whether this process or the nodes compute the stages of a plan. The nodes run them as a transient query, or as a job
//! if they have files or write.
//!
//! The process takes a plan that reads at most 4 MiB of the cluster's tables, and fetches these once. If the plan is not done after 64
//! chunks and 50 ms, the process keeps it only if the nodes would first have to be sent rows. It then waits for a turn, and gives up
//! after 5 s. The rows of a `COPY` stay in their session until then, packed like those of a temporary table.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_engine::Plan;
use cortado_engine::blocks::Blocks;
use cortado_engine::sql::{Prepared, Statement};
use cortado_protocol::rights::{Right, Role};
use cortado_sdk::Error;

use super::copies::copy_views;
use super::jobs::run_job;
use super::kept::keep_result;
use super::ready::Ready;
use crate::job::{Done, Job, Purpose};
use crate::local::Task;
use crate::remote::blocks;
use crate::{Run, StatementContext, Transaction};

/// Most bytes of tables that a plan reads in this process, unless no node can take it.
pub(super) const TABLE_BYTES: u64 = 4 << 20;
/// Most bytes of views and temporary tables that it reads without a turn, and with one. Sending rows to the nodes
/// costs more than most queries.
const VIEW_BYTES: (u64, u64) = (256 << 10, 512 << 20);
/// Most bytes of a plan over system relations that the nodes get.
const PLAN_BYTES: usize = 512 << 10;
/// How long it computes in a turn.
const TIME: Duration = Duration::from_secs(5);

impl Run<'_> {
    /// Computes a query. Returns the plan that has run, and its outcome.
    pub(crate) async fn compute(&mut self, mut ready: Ready) -> Result<(Prepared, Done), Error> {
        let keeps = self.keeps_result(&ready) && self.txn.can_keep().await?;
        if let Some(mut done) = in_place(self, &ready, keeps).await? {
            ready.name_cuts(&mut done.receipt);
            return Ok((ready.prepared, done));
        }
        if self.txn.port().is_some() && self.txn.copy_private(&mut ready.sources.catalog).await? {
            ready.prepare_again(self.cx)?;
        }
        let purpose = purpose_of(self.txn, &ready.prepared.plan, keeps, is_explain(self.cx));
        let plan = &ready.prepared.plan;
        if !self.runner.keeps
            && !self.cx.is_aside
            && !plan.tables().is_empty()
            && plan.write().is_none()
        {
            self.cx.warn("a query over files is a job, so its result is kept; `cortado delete JOB` removes it");
        }
        let job = match purpose {
            Purpose::Transient { .. } => Job::without_files(copy_views(self, ready).await?),
            _ => self.job_of(ready).await?,
        };
        Ok((job.prepared.clone(), run_job(self, job, purpose).await?))
    }

    /// Whether the cluster is to answer for a query under an id.
    fn keeps_result(&self, ready: &Ready) -> bool {
        self.may_keep()
            && ready.pages.is_empty()
            && !ready.sources.are_views_hosted()
            && !ready.sources.has_private
    }

    /// The same, if the query reads only tables.
    pub(super) fn may_keep(&self) -> bool {
        let is_query = matches!(
            self.cx.statement(),
            Some(Statement::Query(_) | Statement::Copy { .. } | Statement::Explain { .. })
        );
        let may_own = self.txn.port().is_some_and(|port| port.caller().may(Right::Submit).is_ok());
        self.runner.keeps
            && is_query
            && may_own
            && !self.txn.is_veiled()
            && !self.cx.is_aside
            && !self.cx.is_in_block
            && self.cx.with.is_none()
    }
}

/// How the nodes run a plan whose rows are its result.
pub(super) fn purpose_of(
    txn: &Transaction,
    plan: &Plan,
    keeps: bool,
    is_profiled: bool,
) -> Purpose {
    let is_transient = plan.tables().is_empty() && plan.write().is_none() && txn.port().is_some();
    if is_transient { Purpose::Transient { keeps, is_profiled } } else { Purpose::Query }
}

/// Computes a plan in this process, unless the nodes are to.
async fn in_place(run: &mut Run<'_>, ready: &Ready, keeps: bool) -> Result<Option<Done>, Error> {
    let (Ready { prepared, sources, pages, .. }, Some(port)) = (ready, run.txn.port()) else {
        return Ok(None);
    };
    let writes = prepared.plan.write().is_some();
    if sources.needs_job()
        || sources.are_views_hosted()
        || writes && run.cx.env.options.detach && !run.cx.is_aside
    {
        return Ok(None);
    }
    if !sources.has_only_views() && (port.caller().name.is_empty() || port.prefers_nodes()) {
        return Ok(None);
    }
    let of_views: u64 = pages.values().map(|view| view.bytes).sum();
    let (own, private) =
        (run.txn.own_blocks(&prepared.plan), run.txn.private_bytes(&prepared.plan));
    let has_rows = !pages.is_empty() || sources.has_private;
    // A reader can't send rows to the nodes, and a plan with all objects of a large catalog is more than they take.
    let must = has_rows && port.caller().role == Role::Reader
        || sources.known.is_some() && prepared.text.len() > PLAN_BYTES;
    let may_be_brief = of_views <= VIEW_BYTES.0 && private <= TABLE_BYTES && !is_explain(run.cx);
    let may_be_long =
        (has_rows || writes || !own.is_empty()) && (must || of_views + private <= VIEW_BYTES.1);
    if !may_be_brief {
        port.enter_slow_queue().await?;
        if !may_be_long {
            return Ok(None);
        }
    }
    let (cache, most) = (&run.txn.shared().blocks, TABLE_BYTES + private);
    let fetched = blocks::fetch_cached(&*port, &prepared.plan, &own, most, cache).await?;
    let is_brief = may_be_brief && fetched.is_some();
    let mut task = Task::of(prepared, run.txn.me(), pages.clone());
    if let Some(fetched) = fetched {
        (task.blocks, task.cached) = fetched;
    } else {
        port.enter_slow_queue().await?;
        if !(may_be_long && must) {
            return Ok(None);
        }
        task.blocks = blocks::fetch(&port, &prepared.plan, &own, run.cx.folder()).await?;
    }
    if is_brief && let Some(done) = try_briefly(run, &mut task, keeps).await? {
        return Ok(Some(done));
    }
    port.enter_slow_queue().await?;
    if !may_be_long {
        return Ok(None);
    }
    let computing = task.run(port, &run.cx.env.options);
    if must {
        return computing.await.map(Some);
    }
    let done = tokio::time::timeout(TIME, computing).await.ok().transpose()?;
    Ok(done.filter(|done| can_be_stored(&done.blocks)))
}

/// A result that the cluster is to keep gets the receipt that the nodes would give it.
async fn try_briefly(
    run: &mut Run<'_>,
    task: &mut Task,
    keeps: bool,
) -> Result<Option<Done>, Error> {
    if !keeps {
        return Ok(task.try_briefly()?.filter(|done| can_be_stored(&done.blocks)));
    }
    let terms = run.txn.remote()?.terms().await?;
    let spec = task.keep(terms.slots, terms.durability);
    // The nodes keep a failure under its id.
    let Ok(Some(mut done)) = task.try_briefly() else { return Ok(None) };
    keep_result(run, spec, &mut done).await.map(|()| Some(done))
}

/// `EXPLAIN ANALYZE` shows what the nodes measure.
fn is_explain(cx: StatementContext<'_>) -> bool {
    matches!(cx.statement(), Some(Statement::Explain { .. }))
}

/// Whether a request can carry each of the new blocks.
pub(super) fn can_be_stored(new: &Blocks) -> bool {
    new.values().flat_map(BTreeMap::values).all(|block| block.len() <= blocks::PUT_BYTES)
}
