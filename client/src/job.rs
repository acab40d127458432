//! Runs a job: submits it, uploads its batches, waits for its end, and continues after an
//! interrupted client.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use cortado_engine::{Budget, Plan};
use cortado_protocol::client::ClientRequest;
use cortado_protocol::job::{JobSpec, JobStatus, TableFiles};
use cortado_protocol::listing::JobRow;
use cortado_protocol::{JobId, Rules};
use cortado_sdk::Requests;
use cortado_sdk::requests::{self, status_after};
pub(crate) use cortado_sdk::requests::{spec, status};
pub use cortado_sdk::terms::new_job_id;
use cortado_sdk::terms::slots_for;
use cortado_sdk::upload::{Polling, Uploader};
use cortado_stream::StreamPlan;

use crate::result::{self, FolderSink};
use crate::upload::LocalFiles;
use crate::{Cluster, Error, Observer, dataset};

/// How a client asks for the state of a job whose end it awaits.
const POLLING: Polling =
    Polling { wait: Duration::from_secs(5), every: Duration::from_millis(200) };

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
            return Err(Error::bad_input(message));
        }
        let plan = Plan::parse_within(&text, budget).map_err(|error| {
            Error::bad_input(format!("{name}:{}: {}", error.line, error.message))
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
            return Error::bad_input(message);
        }
        Error::io("read", path, source)
    })
}

/// The files of each of the plan's tables below `root`.
///
/// # Errors
/// [`Error::BadInput`] or [`Error::Io`] if a table has no file, a file can't be read, or a header lacks a column.
pub fn scan(root: &Path, plan: &Plan) -> Result<Vec<TableFiles>, Error> {
    Ok(dataset::scan(root, plan)?)
}

/// Submits a job. Submitting it again is harmless.
///
/// # Errors
/// [`Error::BadInput`] if another job has this id.
pub async fn submit(
    cluster: &Cluster,
    job: JobId,
    source: &PlanSource,
    tables: Vec<TableFiles>,
) -> Result<JobSpec, Error> {
    let (slots, rules) = (cluster.formed_view().await?.slots, Rules::NEWEST);
    source.plan.clone().under(rules).check_rules().map_err(Error::bad_input)?;
    let spec = JobSpec {
        job,
        owner: String::new(),
        plan_name: source.plan.name().to_owned(),
        plan_toml: source.text.clone(),
        slots: slots_for(&source.plan, slots),
        tables,
    };
    status_after(cluster, ClientRequest::Submit(rules, spec.clone())).await?;
    Ok(spec)
}

/// All jobs, in the order of their ids: each as a [`JobStatus`], or faster as a
/// [`ListedJob`](cortado_protocol::job::ListedJob).
pub async fn list<Row: JobRow>(cluster: &Cluster) -> Result<Vec<Row>, Error> {
    Ok(requests::jobs(cluster).await?.jobs)
}

/// Reads the job's specification, and compares it with the dataset at `root`. The plan has the job's rules.
///
/// # Errors
/// [`Error::BadInput`] with the name of the file that differs; otherwise like [`spec`].
pub(crate) async fn open(
    cluster: &Cluster,
    job: JobId,
    root: &Path,
) -> Result<(JobSpec, Plan), Error> {
    let spec = spec(cluster, job).await?;
    let source = PlanSource::of_job(&spec)?;
    let plan = source.plan.under(requests::rules_to_follow(cluster, job).await?);
    dataset::compare(&spec.tables, &dataset::scan(root, &plan)?)?;
    Ok((spec, plan))
}

/// Uploads the batches of a job that the cluster does not have.
///
/// # Errors
/// [`Error::BadInput`] if a file has changed, [`Error::Ended`] if the job has ended meanwhile.
pub async fn send_missing(
    cluster: &Arc<Cluster>,
    spec: &Arc<JobSpec>,
    root: &Path,
    observer: &dyn Observer,
) -> Result<(), Error> {
    let uploader = Uploader::new(cluster.clone(), spec.job, observer);
    uploader.send_missing(spec, &LocalFiles::new(cluster, root)).await
}

/// Waits for the end of a job, and sends the batches again that its coordinator asks for.
///
/// # Errors
/// [`Error::Ended`] if the job failed or was cancelled, [`Error::NotFound`] if no node knows it for
/// the cluster's patience; otherwise like [`send_missing`].
pub async fn wait(
    cluster: &Arc<Cluster>,
    spec: &Arc<JobSpec>,
    root: &Path,
    observer: &dyn Observer,
) -> Result<JobStatus, Error> {
    let uploader = Uploader::new(cluster.clone(), spec.job, observer);
    uploader.wait(spec, &LocalFiles::new(cluster, root), POLLING).await
}

/// Writes the reports of a job that is done into a folder, as CSV, and its receipt.
///
/// # Errors
/// [`Error::Ended`] if the job failed or was cancelled, [`Error::Incomplete`] if it still runs or the files are not
/// those of its manifest, [`Error::Io`] if one can't be written.
pub async fn download(
    cluster: &Arc<Cluster>,
    status: &JobStatus,
    folder: &Path,
) -> Result<(), Error> {
    let finished = result::finished(status)?;
    let mut sink = FolderSink::new(folder)?;
    result::fetch(cluster, status.job, &finished, &mut sink).await?;
    sink.commit().map(drop)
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
