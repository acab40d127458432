//! `cortado jobs`, `status`, `cancel`, `delete`, `result`, `verify`, `explain`, `rules` and `rejects`.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use cortado_protocol::JobId;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::job::{JobState, JobStatus, ListedJob};
use cortado_protocol::listing::JobRow;
use cortado_report::escaped_inline;
use cortado_sdk::streams::await_cancelled;
use cortado_sdk::{Requests, requests};
use serde_json::json;

use super::destination::Destination;
use super::job_text;
use super::output::{Output, receipt_line, table, warn};
use super::results::finish;
use crate::sql::connect;
use crate::{Cluster, Error, job, verify};

pub(super) async fn jobs(cluster: &Cluster, output: Output) -> Result<(), Error> {
    if output.json {
        let jobs: Vec<JobStatus> = list(cluster).await?;
        let jobs: Vec<_> = jobs.iter().map(cortado_report::Job::from).collect();
        return output.pretty(&jobs);
    }
    let jobs: Vec<ListedJob> = list(cluster).await?;
    if jobs.is_empty() {
        return output.line("no jobs");
    }
    let row = |job: ListedJob| vec![job.job.to_string(), job.plan, job.state.name().to_owned()];
    output.line(&table(&["JOB", "PLAN", "STATE"], &[], jobs.into_iter().map(row).collect()))
}

async fn list<Row: JobRow>(cluster: &Cluster) -> Result<Vec<Row>, Error> {
    let listing = requests::jobs(cluster).await?;
    listing.gap.iter().for_each(|gap| warn(gap));
    Ok(listing.jobs)
}

pub(super) async fn status(cluster: &Cluster, id: JobId, output: Output) -> Result<(), Error> {
    let status = job::status(cluster, id, Duration::ZERO).await?;
    output.show(&cortado_report::Job::from(&status), |_| job_text::status(&status))
}

pub(super) async fn explain(cluster: Arc<Cluster>, id: JobId, output: Output) -> Result<(), Error> {
    let status = job::status(cluster.as_ref(), id, Duration::ZERO).await?;
    let sentence = if id.is_writer() && status.state == JobState::Done {
        job_text::outcome(connect(cluster, Default::default()).table_of_job(id).await?)
    } else {
        job_text::explain(&status)
    };
    output.show(&json!({ "job": id, "explanation": sentence }), |_| sentence.clone())
}

pub(super) async fn rules(cluster: &Cluster, id: JobId, output: Output) -> Result<(), Error> {
    // Fails for a job that does not exist, whichever protocol is in force.
    job::status(cluster, id, Duration::ZERO).await?;
    let rules = requests::rules(cluster, id).await?;
    output.show(&json!({ "job": id, "rules": rules }), |_| format!("job {id} has rules {rules}"))
}

/// A stream ends in order, so it may still run when the cluster's patience is over.
pub(super) async fn cancel(cluster: &Cluster, id: JobId, output: Output) -> Result<(), Error> {
    let first = requests::status_after(cluster, ClientRequest::Cancel(id)).await?;
    let look = || job::status(cluster, id, Duration::ZERO);
    let status = await_cancelled(first, cluster.patience, look).await?;
    if status.state == JobState::Running {
        warn(&format!(
            "the stream has not ended yet: `cortado events status --stream {}` says what it waits for",
            status.plan
        ));
    }
    output
        .show(&cortado_report::Job::from(&status), |_| format!("job {id}: {}", status.state.name()))
}

pub(super) async fn delete(cluster: Arc<Cluster>, id: JobId, output: Output) -> Result<(), Error> {
    connect(cluster, Default::default()).delete_job(id).await?;
    output.show(&json!({ "job": id, "deleted": true }), |_| format!("job {id}: deleted"))
}

pub(super) async fn result(
    cluster: &Arc<Cluster>,
    id: JobId,
    to: &Destination,
    output: Output,
) -> Result<(), Error> {
    let status = job::status(cluster.as_ref(), id, Duration::ZERO).await?;
    finish(cluster, &status, to, output).await.map(|_| ())
}

pub(super) async fn verify(
    cluster: &Arc<Cluster>,
    id: JobId,
    data: Option<&Path>,
    output: Output,
) -> Result<(), Error> {
    let verified = verify::verify(cluster, id, data).await?;
    let sentence = verified.receipt.sentence();
    let value = json!({
        "job": id,
        "ok": verified.problems.is_empty(),
        "receipt": sentence,
        "compared": verified.compared,
        "problems": verified.problems,
    });
    output.show(&value, |_| {
        let mut text = format!("receipt: {}", receipt_line(&verified.receipt));
        if !verified.compared.is_empty() && verified.problems.is_empty() {
            text.push_str(&format!(
                "\nrecomputed in one process, same bytes: {}",
                verified.compared.join(", ")
            ));
        }
        text
    })?;
    match verified.problems.as_slice() {
        [] => Ok(()),
        problems => Err(Error::incomplete(format!(
            "job {id} does not verify:\n  {}",
            problems.join("\n  ")
        ))),
    }
}

pub(super) async fn rejects(
    cluster: &Cluster,
    id: JobId,
    only: Option<&str>,
    output: Output,
) -> Result<(), Error> {
    let spec = job::spec(cluster, id).await?;
    let names: Vec<_> = spec.tables.iter().map(|table| table.name.as_str()).collect();
    if let Some(only) = only.filter(|only| !names.contains(only)) {
        return Err(Error::not_found(format!(
            "job {id} has no table {only}; there are {}",
            names.join(", ")
        )));
    }
    let mut all = Vec::new();
    for (index, files) in spec.tables.iter().enumerate() {
        if only.is_some_and(|only| only != files.name) {
            continue;
        }
        let request = ClientRequest::Rejects { job: id, table: index as u16 };
        let (ClientResponse::Rejects(rejects), _) = cluster.ask(request).await? else {
            return Err(Error::unexpected());
        };
        all.extend(rejects.into_iter().map(|reject| (files.name.as_str(), reject)));
    }
    if output.json {
        // One line per row, since there may be many rows.
        for (table, reject) in all {
            output.value(&cortado_report::Rejected::of(table, reject))?;
        }
        return Ok(());
    }
    if all.is_empty() {
        return output.line("no rejected rows");
    }
    all.iter().try_for_each(|(_, reject)| {
        let cause = escaped_inline(&format!("{}:{}: {}", reject.file, reject.line, reject.reason));
        output.line(&format!("{cause}\n    {}", escaped_inline(reject.row.trim_end())))
    })
}
