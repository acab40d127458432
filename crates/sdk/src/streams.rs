//! Starts streams and changes their schemas, for `cortado events`, SQL and backups.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_engine::sql::SqlState;
use cortado_protocol::catalog::CatalogRequest;
use cortado_protocol::client::ClientRequest;
use cortado_protocol::gaps::{LateGaps, ViewGaps};
use cortado_protocol::job::{JobSpec, JobState, JobStatus, ListedJob};
use cortado_protocol::stream::{LetterFilter, Vacuum, Vacuumed};
use cortado_protocol::stream::{SchemaFile, StreamRequest, StreamResponse, StreamStatus};
use cortado_protocol::view::{ViewId, ViewRequest, ViewResponse};
use cortado_protocol::{JobId, Rules};
use cortado_report::newest;
use cortado_stream::StreamPlan;
use tokio::time::Instant;

use crate::requests::{self, Requests, ask_stream, change_stream, status_after};
use crate::{Error, terms};

/// Time limit for the end of a stopped stream's publishers. Those of nodes end by themselves.
pub const PUBLISHERS_END: Duration = Duration::from_secs(4);
/// Pause between two looks at a stream that was stopped.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// A stream that is to run.
#[derive(Clone, Copy, Debug)]
pub struct NewStream<'a> {
    /// Its name.
    pub name: &'a str,
    /// The text of its plan.
    pub text: &'a str,
    /// Its first schema set.
    pub schemas: &'a [SchemaFile],
}

/// The stream that runs under a name after [`start`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Started {
    /// It is new.
    New(JobId),
    /// It ran already, with the same plan.
    Running(JobId),
    /// It ran already, with another plan.
    OtherPlan,
}

/// Makes a stream, unless a stream with its name runs. Waits for the end of a stopped one.
///
/// # Errors
/// [`Error::BadInput`] if one of this name was stopped and waits for publishers; otherwise like [`Requests::ask`].
pub async fn start(cluster: &dyn Requests, new: NewStream<'_>) -> Result<Started, Error> {
    let found = find(cluster, new.name).await?;
    if let Some(ended) = found.as_ref().filter(|found| found.state != JobState::Running) {
        // Its coordinator tells the catalog of the end before it answers.
        requests::state(cluster, ended.job).await?;
    }
    let before = found.filter(|found| found.state == JobState::Running).map(|found| found.job);
    if let Some(job) = before {
        let adopted = match has_ended(cluster, new.name, job).await {
            Ok(false) => adopt(cluster, job, new).await.map(Some),
            ended => ended.map(|_| None),
        };
        match adopted {
            Ok(Some(started)) => return Ok(started),
            // It was dropped meanwhile, or was never acknowledged and only a member that is away has it.
            Ok(None) | Err(Error::NotFound(_)) => {}
            Err(error) => return Err(error),
        }
    }
    let view = cluster.formed_view().await?;
    let plan = StreamPlan::parse(new.text).ok();

    let job = terms::new_job_id();
    let spec = JobSpec {
        job,
        owner: String::new(),
        plan_name: new.name.to_owned(),
        plan_toml: new.text.to_owned(),
        slots: if plan.is_some_and(|plan| plan.has_columns()) {
            view.slots
        } else {
            slots_for_windows(view.members.len()).min(view.slots)
        },
        tables: Vec::new(),
    };
    // This waits until the catalog has begun, which decides between two new streams of one name.
    cluster.ask(ClientRequest::Catalog(CatalogRequest::LIST)).await?;
    let is_rival = |other: &ListedJob| {
        other.state == JobState::Running && other.job != job && Some(other.job) != before
    };
    match status_after(cluster, ClientRequest::Submit(Rules::NEWEST, spec)).await {
        Err(taken) if taken.code() == SqlState::DUPLICATE_TABLE => {
            let other = find(cluster, new.name).await?.filter(is_rival).ok_or(taken)?;
            return adopt(cluster, other.job, new).await;
        }
        submitted => drop(submitted?),
    }
    put_first_set(cluster, job, new.schemas).await?;
    Ok(Started::New(job))
}

/// The slots that keep so many nodes busy. The coordinator makes the rows of windows, so more slots would only compress worse.
fn slots_for_windows(nodes: usize) -> u8 {
    const LEAST: usize = 8;
    u8::try_from(nodes.saturating_mul(2).max(LEAST)).unwrap_or(u8::MAX)
}

/// The stream of a name: the one that runs, otherwise the newest.
///
/// # Errors
/// [`Error::Unreachable`] if none is found to run, and silent members may have one; otherwise like [`Requests::ask`].
pub async fn find(cluster: &dyn Requests, name: &str) -> Result<Option<ListedJob>, Error> {
    let began = Instant::now();
    loop {
        let mut listing = requests::jobs::<ListedJob>(cluster).await?;
        listing.jobs.retain(|job| job.is_stream);
        let found = newest(&listing.jobs, name, &cluster.caller().name).cloned();
        let runs = found.as_ref().is_some_and(|stream| stream.state == JobState::Running);
        match listing.gap.filter(|_| !runs) {
            None => return Ok(found),
            Some(gap) if began.elapsed() >= cluster.patience() => {
                return Err(Error::unreachable(gap));
            }
            Some(_) => tokio::time::sleep(LOOK_EVERY).await,
        }
    }
}

/// Takes a running stream for the new one, if it has the same plan.
async fn adopt(cluster: &dyn Requests, job: JobId, new: NewStream<'_>) -> Result<Started, Error> {
    if requests::spec(cluster, job).await?.plan_toml != new.text {
        return Ok(Started::OtherPlan);
    }
    put_first_set(cluster, job, new.schemas).await?;
    Ok(Started::Running(job))
}

/// Whether a stream has ended. A stopped stream ends when its last windows are published. Waits for that, but
/// not for publishers that may never return.
async fn has_ended(cluster: &dyn Requests, name: &str, job: JobId) -> Result<bool, Error> {
    let began = Instant::now();
    loop {
        let status = status(cluster, job).await?;
        if status.ended || !status.stopping {
            return Ok(status.ended);
        }
        let open: Vec<_> = open_publishers(&status).collect();
        if !open.is_empty() && began.elapsed() >= PUBLISHERS_END {
            return Err(Error::bad_input(format!(
                "stream '{name}' was stopped and ends when these publishers have ended, or are silent for a \
                 while: {}. Try again then, or choose another name with --stream",
                open.join(", ")
            )));
        }
        if began.elapsed() >= cluster.patience() {
            return Err(Error::unreachable(format!(
                "stream '{name}' was stopped and has not ended yet. It is safe to try again"
            )));
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// Waits for the end of a stream whose cancellation was answered with `status`. Returns its last status, in which
/// it still runs if `patience` is over.
///
/// # Errors
/// That of `look`, which asks for the status.
pub async fn await_cancelled<E, F: Future<Output = Result<JobStatus, E>>>(
    mut status: JobStatus,
    patience: Duration,
    look: impl Fn() -> F,
) -> Result<JobStatus, E> {
    let began = Instant::now();
    while status.state == JobState::Running && began.elapsed() < patience {
        tokio::time::sleep(LOOK_EVERY).await;
        status = look().await?;
    }
    Ok(status)
}

/// The publishers that have not ended, by name.
pub fn open_publishers(status: &StreamStatus) -> impl Iterator<Item = &str> {
    let open = status.publishers.iter().filter(|publisher| !publisher.ended);
    open.map(|publisher| publisher.publisher.name.as_str())
}

/// Puts the schemas in force if there are none yet: the client that made the stream may have died.
async fn put_first_set(
    cluster: &dyn Requests,
    job: JobId,
    files: &[SchemaFile],
) -> Result<(), Error> {
    if !confirm_first_set(cluster, job).await? {
        put_schemas(cluster, job, 0, files.to_vec()).await?;
    }
    Ok(())
}

/// Whether a stream has its first schema set. The coordinator also shows one that only its own disk has, so this repeats the
/// set of a stream that nobody has used yet, which puts it on W disks.
///
/// # Errors
/// Like [`Requests::ask`].
pub async fn confirm_first_set(cluster: &dyn Requests, job: JobId) -> Result<bool, Error> {
    let status = status(cluster, job).await?;
    if status.schema_set != Some(0) || status.ended || !status.publishers.is_empty() {
        return Ok(status.schema_set.is_some());
    }
    let repeated = async {
        let Schemas { set, files, .. } = schemas(cluster, job).await?;
        put_schemas(cluster, job, set, files).await
    };
    match repeated.await {
        // Another coordinator has answered.
        Err(Error::NotFound(_)) => Ok(false),
        Ok(()) | Err(Error::Forbidden(_) | Error::Ended(_)) => Ok(true),
        Err(error) => Err(error),
    }
}

/// Puts a schema set in force, with the newest rules.
///
/// # Errors
/// If a schema has a mistake, or another set has this number; otherwise like [`Requests::ask`].
pub async fn put_schemas(
    cluster: &dyn Requests,
    job: JobId,
    set: u32,
    files: Vec<SchemaFile>,
) -> Result<(), Error> {
    change_stream(cluster, job, StreamRequest::PutSchemas(Rules::NEWEST, set, files)).await
}

/// A schema set as a node sends it.
#[derive(Debug)]
pub struct Schemas {
    /// Its number.
    pub set: u32,
    /// Its files.
    pub files: Vec<SchemaFile>,
    /// The rules of the batches that name it.
    pub rules: Rules,
}

/// The newest schema set.
///
/// # Errors
/// [`Error::NotFound`] if there is none; otherwise like [`Requests::ask`].
pub async fn schemas(cluster: &dyn Requests, job: JobId) -> Result<Schemas, Error> {
    match ask_stream(cluster, job, StreamRequest::Schemas).await? {
        (StreamResponse::Schemas { set, files, rules }, _) => Ok(Schemas { set, files, rules }),
        _ => Err(Error::unexpected()),
    }
}

/// The status of a stream.
///
/// # Errors
/// Like [`Requests::ask`].
pub async fn status(cluster: &dyn Requests, job: JobId) -> Result<StreamStatus, Error> {
    match ask_stream(cluster, job, StreamRequest::Status).await? {
        (StreamResponse::Status(status), tail) => Ok(status.with_tail(&tail)),
        _ => Err(Error::unexpected()),
    }
}

/// Compacts a stream, deletes some dead letters, and waits until the members have cleaned their logs.
///
/// # Errors
/// Like [`Requests::ask`].
pub async fn vacuum(
    cluster: &dyn Requests,
    job: JobId,
    letters: LetterFilter,
) -> Result<Vacuumed, Error> {
    let request = StreamRequest::Vacuum(Vacuum { id: terms::random(), letters });
    loop {
        match ask_stream(cluster, job, request.clone()).await?.0 {
            StreamResponse::Vacuumed(Some(outcome)) => return Ok(outcome),
            StreamResponse::Vacuumed(None) => tokio::time::sleep(LOOK_EVERY / 4).await,
            _ => return Err(Error::unexpected()),
        }
    }
}

/// What a running stream and each of its views lack for good.
pub async fn gaps(
    cluster: &dyn Requests,
    job: JobId,
) -> Result<(LateGaps, BTreeMap<ViewId, ViewGaps>), Error> {
    match ask_stream(cluster, job, StreamRequest::View(ViewRequest::Gaps)).await?.0 {
        StreamResponse::View(ViewResponse::Gaps { late, views }) => Ok((late, views)),
        _ => Err(Error::unexpected()),
    }
}

/// Sentences about the members and the webhooks that may still hold what a vacuum has removed.
#[must_use]
pub fn left_by(Vacuumed { absent, undelivered, .. }: &Vacuumed) -> Vec<String> {
    let absent = absent.iter().map(|node| format!("node {node} is away, and may still have deleted values; repeat this when it is back, or wipe its disk"));
    let undelivered = undelivered.iter().map(|view| format!("the view '{view}' keeps earlier rows until its webhook has taken them; repeat this then"));
    absent.chain(undelivered).collect()
}
