//! Runs a job in the cluster, or in this process if there is none.

use cortado_sdk::Error;

use crate::job::{Done, Job, Purpose};
use crate::{Answer, Event, Run, local};

/// Runs a job to its end.
pub(crate) async fn run_job(run: &mut Run<'_>, job: Job, purpose: Purpose) -> Result<Done, Error> {
    run.txn.enter_slow_queue().await?;
    let read = job.prepared.plan.wanted_blocks();
    run.txn.send(read.iter().map(|(wanted, _)| wanted.part).collect()).await?;
    let done = match run.txn.cluster() {
        None => {
            let blocks = run.txn.own_blocks(&job.prepared.plan);
            local::run(job, blocks, &run.cx.env.options, run.cx.listener).await?
        }
        Some(remote) => remote.run(&job, purpose, run.cx.listener).await?,
    };
    if !matches!(purpose, Purpose::Transient { keeps: false, .. }) {
        crate::rejects::tell(&done.receipt, run.cx.listener);
        run.cx.listener.tell(Event::Done { job: done.job, receipt: &done.receipt });
    }
    Ok(done)
}

/// Starts a job, and leaves it to the cluster.
pub(crate) async fn detach_job(
    run: &mut Run<'_>,
    job: &Job,
    purpose: Purpose,
) -> Result<Answer, Error> {
    Ok(Answer::Detached(run.txn.remote()?.start(job, purpose, run.cx.listener).await?.job))
}
