//! Runs a job: submits it, uploads its batches, waits for its end, and continues after an
//! interrupted client.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use cortado_engine::{Budget, Plan};
use cortado_protocol::client::{ClientRequest, ClientResponse, ClusterView};
use cortado_protocol::job::{JobSpec, JobState, JobStatus, TableFiles};
use cortado_protocol::limits::NUMBERS;
use cortado_protocol::listing::JobRow;
use cortado_protocol::stream::StreamRequest;
use cortado_protocol::{JobId, Rules};
use cortado_sdk::streams::await_cancelled;
pub use cortado_sdk::terms::new_job_id;
use cortado_sdk::terms::slots_for;
use cortado_session::losses;
use cortado_stream::StreamPlan;

use crate::cluster::unexpected;
use crate::dataset::{Known, TableWork};
use crate::requests::Through;
use crate::rules;
pub use crate::status::{ended, status};
use crate::status::{of_known_job, status_after};
use crate::upload::upload;
use crate::{Cluster, Error, Observer, Progress, dataset};

/// How long a node waits for a change before it answers a request for a job's state.
const STATUS_WAIT: Duration = Duration::from_secs(5);
/// Shortest time between two requests for a job's state.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// A plan and its text.
#[derive(Clone, Debug)]
pub struct PlanSource {
    /// The parsed plan.
    pub plan: Plan,
    /// Its text.
    pub text: String,
}

impl PlanSource {
    /// The plan with the given name, or in the file at that path.
    ///
    /// # Errors
    /// [`Error::BadInput`] with file and line if the plan has a mistake.
    pub fn load(name: &str) -> Result<Self, Error> {
        Self::parse(plan_text(name, ("coffee", cortado_engine::COFFEE))?, name)
    }

    /// Parses a plan; `name` is its name in messages.
    ///
    /// # Errors
    /// Like [`PlanSource::load`].
    pub fn parse(text: String, name: &str) -> Result<Self, Error> {
        Self::within(text, name, Budget::NEW)
    }

    fn within(text: String, name: &str, budget: Budget) -> Result<Self, Error> {
        if StreamPlan::is_stream(&text) {
            let message = format!("{name} is the plan of a stream: cortado events start {name}");
            return Err(Error::BadInput(message));
        }
        let plan = Plan::parse_within(&text, budget).map_err(|error| {
            Error::BadInput(format!("{name}:{}: {}", error.line, error.message))
        })?;
        Ok(Self { plan, text })
    }

    /// The plan of a job that a cluster has accepted.
    pub(crate) fn of_job(spec: &JobSpec) -> Result<Self, Error> {
        Self::within(spec.plan_toml.clone(), &spec.plan_name, Budget::ACCEPTED)
    }
}

/// The text of the plan that is built in, if that is its name, or of the file at that path.
pub(crate) fn plan_text(name: &str, built_in: (&str, &str)) -> Result<String, Error> {
    let (known, text) = built_in;
    if name == known {
        return Ok(text.to_owned());
    }
    let path = Path::new(name);
    std::fs::read_to_string(path).map_err(|source| {
        if source.kind() == std::io::ErrorKind::NotFound {
            let message =
                format!("there is no plan {name}: expected `{known}` or the path of a plan file");
            return Error::BadInput(message);
        }
        Error::io("read", path, source)
    })
}

/// Submits a job. Submitting it again is harmless.
///
/// # Errors
/// [`Error::BadInput`] if another job has this id; otherwise like [`Cluster::request`].
pub async fn submit(
    cluster: &Cluster,
    job: JobId,
    source: &PlanSource,
    tables: Vec<TableFiles>,
) -> Result<JobSpec, Error> {
    let (ClusterView { slots, .. }, rules) = rules::for_new_work(cluster).await?;
    submit_under(cluster, (job, slots, rules), source, tables).await
}

/// Submits a job with so many slots and these rules.
pub(crate) async fn submit_under(
    cluster: &Cluster,
    (job, slots, rules): (JobId, u8, Rules),
    source: &PlanSource,
    tables: Vec<TableFiles>,
) -> Result<JobSpec, Error> {
    source.plan.clone().under(rules).check_rules().map_err(Error::BadInput)?;
    let spec = JobSpec {
        job,
        owner: String::new(),
        plan_name: source.plan.name().to_owned(),
        plan_toml: source.text.clone(),
        slots: slots_for(&source.plan, slots),
        tables,
    };
    status_after(cluster, &ClientRequest::submit(rules, spec.clone())).await?;
    Ok(spec)
}

/// Cancels a job, unless it has ended; returns its state.
///
/// A stream with views ends in order, so its views stay readable and its state becomes "done". If that takes longer
/// than the cluster's patience, the state is still "running".
///
/// # Errors
/// [`Error::NotFound`] if there is no such job; otherwise like [`Cluster::request`].
pub async fn cancel(cluster: &Cluster, job: JobId) -> Result<JobStatus, Error> {
    // A coordinator of an earlier release would give the views up.
    let may_lose_views = cluster.view_with_versions().await?.1.usable() == 23
        && !losses::views_of(&Through(cluster), job).await?.is_empty();
    let request = match may_lose_views {
        true => ClientRequest::Stream(job, StreamRequest::Stop),
        false => ClientRequest::Cancel(job),
    };
    let first = status_after(cluster, &request).await?;
    await_cancelled(first, cluster.patience(), || status(cluster, job, Duration::ZERO)).await
}

/// All jobs, in the order of their ids: each as a [`JobStatus`], or faster as a
/// [`ListedJob`](cortado_protocol::job::ListedJob).
///
/// # Errors
/// Like [`Cluster::request`].
pub async fn list<Row: JobRow>(cluster: &Cluster) -> Result<Vec<Row>, Error> {
    Ok(cluster.all_jobs().await?.jobs)
}

/// The specification that was submitted under this id.
///
/// # Errors
/// [`Error::NotFound`] if there is no such job; otherwise like [`Cluster::request`].
pub async fn spec(cluster: &Cluster, job: JobId) -> Result<JobSpec, Error> {
    match cluster.request(&ClientRequest::Spec(job)).await? {
        (ClientResponse::Spec(spec), _) => Ok(spec),
        (other, _) => Err(unexpected(&other)),
    }
}

/// Reads the job's specification, and compares it with the dataset at `root`. The plan has the job's rules.
///
/// # Errors
/// [`Error::BadInput`] with the name of the file that differs; otherwise like [`spec`].
pub async fn open(cluster: &Cluster, job: JobId, root: &Path) -> Result<(JobSpec, Plan), Error> {
    let spec = spec(cluster, job).await?;
    let source = PlanSource::of_job(&spec)?;
    let plan = source.plan.under(rules::to_follow(cluster, job).await?);
    dataset::compare(&spec.tables, &dataset::scan(root, &plan)?)?;
    Ok((spec, plan))
}

/// Uploads the batches of a job that the cluster does not have.
///
/// # Errors
/// Like [`upload`].
pub async fn send_missing(
    cluster: &Arc<Cluster>,
    spec: &Arc<JobSpec>,
    root: &Path,
    observer: &dyn Observer,
) -> Result<(), Error> {
    let mut work = Vec::with_capacity(spec.tables.len());
    for (table, _) in spec.tables.iter().enumerate().filter(|(_, table)| !table.is_none()) {
        let (job, table) = (spec.job, table as u16);
        let page = |from| ClientRequest::Coverage { job, table, from };
        let known = of_known_job(cluster, || known_batches(cluster, page)).await?.0;
        work.push(TableWork::remaining(table, known));
    }
    let total_bytes = spec.tables.iter().flat_map(|t| &t.files).map(|file| file.bytes).sum();
    let resumed_bytes = if work.iter().any(|work| !work.known.is_empty()) {
        let status = of_known_job(cluster, || status(cluster, spec.job, Duration::ZERO)).await?;
        status.tables.iter().map(|table| table.bytes).sum()
    } else {
        0
    };
    observer.note(Progress::Upload { total_bytes, resumed_bytes });
    upload(cluster, root, spec, work, observer).await
}

/// The batches of a table or of a publisher that have arrived, with the hashes of their content, and the
/// number below which all of a publisher's batches are retired. Repeats the request until the list is
/// complete.
pub(crate) async fn known_batches(
    cluster: &Cluster,
    page: impl Fn(u64) -> ClientRequest,
) -> Result<(Known, u64), Error> {
    let (mut known, mut from) = (Known::new(), 0);
    loop {
        let there = match cluster.request(&page(from)).await? {
            (ClientResponse::Coverage(there), _) => there,
            (other, _) => return Err(unexpected(&other)),
        };
        known.extend(there.batches);
        match there.next {
            Some(next) if next > from && next < NUMBERS => from = next,
            _ => return Ok((known, there.floor)),
        }
    }
}

/// Waits for the end of a job, and sends the batches again that its coordinator asks for.
///
/// # Errors
/// [`Error::Ended`] if the job failed or was cancelled, [`Error::NotFound`] if no node knows it for
/// the cluster's patience; otherwise like [`upload`] and [`Cluster::request`].
pub async fn wait(
    cluster: &Arc<Cluster>,
    spec: &Arc<JobSpec>,
    root: &Path,
    observer: &dyn Observer,
) -> Result<JobStatus, Error> {
    loop {
        let asked = Instant::now();
        let status = of_known_job(cluster, || status(cluster, spec.job, STATUS_WAIT)).await?;
        observer.note(Progress::Status(&status));
        if let Some(error) = ended(&status) {
            return Err(error);
        }
        if status.state == JobState::Done {
            return Ok(status);
        }
        let again = TableWork::missing(&status);
        for work in &again {
            observer.note(Progress::Resend {
                table: &spec.tables[usize::from(work.table)].name,
                batches: work.only.as_ref().map_or(0, cortado_protocol::Coverage::count),
            });
        }
        upload(cluster, root, spec, again, observer).await?;
        tokio::time::sleep(LOOK_EVERY.saturating_sub(asked.elapsed())).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plans_are_named_in_errors() {
        let error = PlanSource::load("no/such.toml").err().unwrap();
        assert!(error.to_string().contains("no/such.toml"), "{error}");
    }
}
