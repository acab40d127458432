//! Runs a job in the cluster, or in this process if there is none.

use cortado_sdk::Error;

use crate::job::{Done, Job, Purpose};
use crate::{Answer, Event, Run, local};

/// Runs a job to its end.
pub(crate) async fn run_job(
    run: &mut Run<'_>,
    mut job: Job,
    purpose: Purpose,
) -> Result<Done, Error> {
    run.txn.enter_slow_queue().await?;
    let files = job.prepared.plan.tables().len();
    job.is_veiled = run.txn.is_veiled();
    if job.is_veiled && job.owner.is_empty() {
        job.owner = run.txn.veiled_owner();
    }
    run.txn.send_for_job(&job.prepared.plan).await?;
    let mut done = match run.txn.cluster() {
        None => {
            let blocks = run.txn.own_blocks(&job.prepared.plan);
            local::run(job, blocks, &run.cx.env.options, run.cx.listener).await?
        }
        Some(remote) => remote.run(&job, purpose, run.cx.listener).await?,
    };
    if run.txn.is_veiled() {
        // The caller has to hear of the rows of its own files.
        done.receipt.tables.truncate(files);
        (done.receipt.queries, done.receipt.cuts) = Default::default();
        done.receipt.summary = done.receipt.sentence();
    }
    if !(matches!(purpose, Purpose::Transient { keeps: false, .. })
        || run.txn.is_veiled() && files == 0)
    {
        crate::runner::rejects::tell(&done.receipt, run.cx.listener);
        run.cx.listener.tell(Event::Done { job: done.job, receipt: &done.receipt });
    }
    crate::runner::rejects::check(&done.receipt, run.cx.env.max_rejects).map(|()| done)
}

/// Starts a job, and leaves it to the cluster.
pub(crate) async fn detach_job(
    run: &mut Run<'_>,
    job: &Job,
    purpose: Purpose,
) -> Result<Answer, Error> {
    if run.cx.env.max_rejects.needs_count() {
        let message = "nobody counts the rejected rows of a detached job; run it without --detach, or with --max-rejects 0 or 100%";
        return Err(Error::bad_input(message.to_owned()));
    }
    run.txn.send_for_job(&job.prepared.plan).await?;
    Ok(Answer::Detached(run.txn.remote()?.start(job, purpose, run.cx.listener).await?.job))
}
