//! Computes a query where [`placement`](super::placement) says. The nodes run it as a transient query, or as a job if it has
//! files or writes.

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
use super::placement::{Facts, Place, TABLE_BYTES, Turn, place};
use super::ready::Ready;
use crate::context::Keeping;
use crate::job::{Done, Job, Purpose};
use crate::local::Task;
use crate::remote::blocks;
use crate::{Run, StatementContext, Transaction};

/// How long this process computes in a [limited](Turn::Limited) turn.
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
        if self.cx.env.keeping == Keeping::Nothing
            && !self.cx.is_aside
            && !plan.tables().is_empty()
            && plan.write().is_none()
        {
            self.cx.warn("a query over files is a job, so its result is kept; `cortado delete JOB` removes it");
        }
        let job = match purpose {
            Purpose::Transient { .. } => Job::without_files(copy_views(self, ready).await?),
            _ => self.job_of(ready, false).await?,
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
        self.cx.env.keeping != Keeping::Nothing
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
    let needs_nodes = sources.needs_job()
        || sources.are_views_hosted()
        || writes && run.cx.env.options.detach && !run.cx.is_aside
        || !sources.has_only_views() && (port.caller().name.is_empty() || port.prefers_nodes());
    let gather = || (run.txn.own_blocks(&prepared.plan), run.txn.private_bytes(&prepared.plan));
    let (own, private_bytes) = (!needs_nodes).then(gather).unwrap_or_default();
    let facts = Facts {
        needs_nodes,
        has_rows: !pages.is_empty() || sources.has_private,
        has_changes: writes || !own.is_empty(),
        view_bytes: pages.values().map(|view| view.bytes).sum(),
        private_bytes,
        system_plan_bytes: if sources.known.is_some() { prepared.text.len() } else { 0 },
        is_reader: port.caller().role == Role::Reader,
        is_profiled: is_explain(run.cx),
    };
    let Place::Here { is_brief, turn } = place(&facts) else { return Ok(None) };
    if !is_brief {
        port.enter_slow_queue().await?;
        if turn == Turn::None {
            return Ok(None);
        }
    }
    let (cache, most) = (&run.txn.shared().blocks, TABLE_BYTES + private_bytes);
    let fetched = blocks::fetch_cached(&*port, &prepared.plan, &own, most, cache).await?;
    let mut task = Task::of(prepared, run.txn.me(), pages.clone());
    if let Some(fetched) = fetched {
        (task.blocks, task.cached) = fetched;
        if is_brief && let Some(done) = try_briefly(run, &mut task, keeps).await? {
            return Ok(Some(done));
        }
    } else {
        // Its tables have turned out to be large.
        port.enter_slow_queue().await?;
        if turn != Turn::Unlimited {
            return Ok(None);
        }
        task.blocks = blocks::fetch(&port, &prepared.plan, &own, run.cx.folder()).await?;
    }
    port.enter_slow_queue().await?;
    let options = &run.cx.env.options;
    match turn {
        Turn::None => Ok(None),
        Turn::Limited => {
            let done =
                tokio::time::timeout(TIME, task.run(port, options)).await.ok().transpose()?;
            Ok(done.filter(|done| can_be_stored(&done.blocks)))
        }
        Turn::Unlimited => task.run(port, options).await.map(Some),
    }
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
