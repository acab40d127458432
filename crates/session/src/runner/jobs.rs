//! Runs a job in the cluster, or in this process if there is none.

use cortado_sdk::Error;

use crate::job::{Done, Job, Purpose};
use crate::{Answer, Event, StatementContext, Transaction, local};

/// Runs a job to its end.
pub(crate) async fn run_job(
    txn: &mut Transaction,
    cx: StatementContext<'_>,
    job: Job,
    purpose: Purpose,
) -> Result<Done, Error> {
    txn.enter_slow_queue().await?;
    let read = job.prepared.plan.wanted_blocks();
    txn.send(read.iter().map(|(wanted, _)| wanted.part).collect()).await?;
    let done = match txn.cluster() {
        None => {
            let blocks = txn.own_blocks(&job.prepared.plan);
            local::run(job, blocks, &cx.env.options, cx.listener).await?
        }
        Some(remote) => remote.run(&job, purpose, cx.listener).await?,
    };
    if !matches!(purpose, Purpose::Transient { keeps: false, .. }) {
        crate::rejects::tell(&done.receipt, cx.listener);
        cx.listener.tell(Event::Done { job: done.job, receipt: &done.receipt });
    }
    Ok(done)
}

/// Starts a job, and leaves it to the cluster.
pub(crate) async fn detach_job(
    txn: &mut Transaction,
    cx: StatementContext<'_>,
    job: &Job,
    purpose: Purpose,
) -> Result<Answer, Error> {
    Ok(Answer::Detached(txn.remote()?.start(job, purpose, cx.listener).await?.job))
}
