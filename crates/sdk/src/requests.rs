//! The port for requests to a cluster, and the requests about jobs. Unless it says otherwise, each function fails like
//! [`Requests::ask`].

use std::time::Duration;

use bytes::Bytes;
use cortado_dataset::Known;
use cortado_engine::sql::SqlState;
use cortado_protocol::catalog::{CatalogRequest, Note};
use cortado_protocol::client::{ClientRequest, ClientResponse, ClusterView};
use cortado_protocol::job::{JobSpec, JobState, JobStatus};
use cortado_protocol::limits::NUMBERS;
use cortado_protocol::listing::{JobRow, Listing};
use cortado_protocol::rights::Caller;
use cortado_protocol::stream::{StreamRequest, StreamResponse};
use cortado_protocol::{JobId, Rules};
use futures_util::future::BoxFuture;
use tokio::time::{Instant, sleep, timeout};

use crate::ambient::Reading;
use crate::{Error, Observer, Progress};

/// Pause before nodes are asked again for a job that exists.
const AGAIN_AFTER: Duration = Duration::from_millis(200);
/// Pause between two looks at a cluster whose members are meeting.
const FORMING_PAUSE: Duration = Duration::from_millis(20);

/// How long a change that is made waits for its record. That outlasts an election.
const RECORD_TIME: Duration = Duration::from_secs(3);

/// The outcome of a call, later. It may be dropped at any time.
pub type Reply<'a, T> = BoxFuture<'a, Result<T, Error>>;

/// Sends requests in the name of one caller.
pub trait Requests: Send + Sync {
    /// Sends a request, again if the cluster is not available for a while. Returns the answer and its tail.
    ///
    /// # Errors
    /// The error that a node answers; [`Error::Unreachable`] if there is no other answer within the patience.
    fn ask(&self, request: ClientRequest) -> Reply<'_, (ClientResponse, Bytes)>;

    /// Who asks.
    fn caller(&self) -> &Caller;

    /// Whom the nodes take it for. A session in a node asks as an admin with its caller's name, and checks the rights itself.
    fn sender(&self) -> &Caller {
        self.caller()
    }

    /// How long the caller waits for a cluster that makes no progress.
    fn patience(&self) -> Duration;

    /// The members as one node sees them.
    fn cluster_view(&self) -> Reply<'_, ClusterView> {
        Box::pin(async {
            match self.ask(ClientRequest::Cluster).await? {
                (ClientResponse::Cluster(view), _) => Ok(*view),
                _ => Err(Error::unexpected()),
            }
        })
    }

    /// The members, once the cluster has formed.
    ///
    /// # Errors
    /// Like [`Requests::ask`].
    fn formed_view(&self) -> Reply<'_, ClusterView> {
        Box::pin(async {
            let began = Instant::now();
            loop {
                let view = self.cluster_view().await?;
                if view.formed {
                    return Ok(view);
                }
                if began.elapsed() >= self.patience() {
                    let (seen, expected) = (view.members.len(), view.expected_nodes);
                    let why = format!("the cluster is forming: {seen} of {expected} nodes seen");
                    return Err(self.unreachable(&why));
                }
                sleep(FORMING_PAUSE).await;
            }
        })
    }

    /// Checks a reading of this process's clock before it dates anything that is stored. Only the clock of a node is checked.
    ///
    /// # Errors
    /// Like [`ClockCheck::check`](crate::clock::ClockCheck::check).
    fn check_clock(&self, _reading: Reading) -> Reply<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    /// The error for a cluster that has made no progress within the patience.
    fn unreachable(&self, reason: &str) -> Error {
        Error::unreachable(reason.to_owned())
    }
}

/// A row for `cortado_changes`. The nodes add its time and its caller.
#[must_use]
pub fn note(action: &str, object: String, detail: String) -> Note {
    let (id, action) = (crate::terms::random(), action.to_owned());
    Note { id, action, object, detail, ..Note::default() }
}

/// Records a change that no commit has made. It gives up soon if the catalog takes no changes, and
/// returns a warning then.
pub async fn record(cluster: &dyn Requests, note: Note) -> Option<String> {
    let recorded = cluster.ask(ClientRequest::Catalog(CatalogRequest::Note(Box::new(note))));
    let late = |_| Err(Error::unreachable("the catalog does not answer; see `cortado nodes`"));
    let error = timeout(RECORD_TIME, recorded).await.unwrap_or_else(late).err()?;
    Some(format!("the change is made, but cortado_changes may lack it: {error}"))
}

/// The state of a job once a request is carried out.
pub async fn status_after(
    cluster: &dyn Requests,
    request: ClientRequest,
) -> Result<JobStatus, Error> {
    match cluster.ask(request).await? {
        (ClientResponse::Status(status), _) => Ok(status),
        _ => Err(Error::unexpected()),
    }
}

/// The answer to a request about a stream, and its tail.
pub async fn ask_stream(
    cluster: &dyn Requests,
    job: JobId,
    request: StreamRequest,
) -> Result<(StreamResponse, Bytes), Error> {
    match cluster.ask(ClientRequest::Stream(job, request)).await? {
        (ClientResponse::Stream(answer), tail) => Ok((answer, tail)),
        _ => Err(Error::unexpected()),
    }
}

/// Sends a request that changes a stream, and returns once that is durable.
pub async fn change_stream(
    cluster: &dyn Requests,
    job: JobId,
    request: StreamRequest,
) -> Result<(), Error> {
    status_after(cluster, ClientRequest::Stream(job, request)).await.map(drop)
}

/// The state of a job: at once, or after a change within `wait`.
pub async fn status(
    cluster: &dyn Requests,
    job: JobId,
    wait: Duration,
) -> Result<JobStatus, Error> {
    status_after(cluster, ClientRequest::Status { job, wait_ms: wait.as_millis() as u32 }).await
}

/// The state of a job, if there is such a job.
pub async fn state(cluster: &dyn Requests, job: JobId) -> Result<Option<JobState>, Error> {
    match status(cluster, job, Duration::ZERO).await {
        Err(Error::NotFound(_)) => Ok(None),
        status => Ok(Some(status?.state)),
    }
}

/// Waits until a job without files is done. Each request waits up to `wait` for a change.
///
/// # Errors
/// [`Error::Ended`] if it has failed or was cancelled.
pub async fn await_done(
    cluster: &dyn Requests,
    job: JobId,
    wait: Duration,
    observer: &dyn Observer,
) -> Result<JobStatus, Error> {
    loop {
        let status = status(cluster, job, wait).await?;
        observer.note(Progress::Status(&status));
        if status.state.is_final() {
            return Error::of_job(&status).map_or(Ok(status), Err);
        }
    }
}

/// Asks for a job that was acknowledged, and therefore exists. A node that denies that may have joined during a
/// partition and not know the job yet. It is asked again for the caller's patience, unless it knows of a deletion,
/// which it says with the code 42704.
pub(crate) async fn for_known_job<T, F: Future<Output = Result<T, Error>>>(
    cluster: &dyn Requests,
    ask: impl Fn() -> F,
) -> Result<T, Error> {
    let since = Instant::now();
    loop {
        match ask().await {
            Err(Error::NotFound(why))
                if why.code != Some(SqlState::UNDEFINED_OBJECT)
                    && since.elapsed() < cluster.patience() => {}
            answer => return answer,
        }
        sleep(AGAIN_AFTER).await;
    }
}

/// The specification of a job.
pub async fn spec(cluster: &dyn Requests, job: JobId) -> Result<JobSpec, Error> {
    Ok(spec_and_rules(cluster, job).await?.0)
}

/// The specification of a job, and the rules under which it was submitted.
pub async fn spec_and_rules(cluster: &dyn Requests, job: JobId) -> Result<(JobSpec, Rules), Error> {
    match cluster.ask(ClientRequest::Spec(job)).await? {
        (ClientResponse::Spec(spec, rules), _) => Ok((spec, rules)),
        _ => Err(Error::unexpected()),
    }
}

/// The rules of a job, or of the newest schema set of a stream.
pub async fn rules(cluster: &dyn Requests, job: JobId) -> Result<Rules, Error> {
    match cluster.ask(ClientRequest::Rules(job)).await? {
        (ClientResponse::Rules(rules), _) => Ok(rules),
        _ => Err(Error::unexpected()),
    }
}

/// The rules of a job, for a caller that has to read its input by them.
///
/// # Errors
/// [`Error::BadInput`] if they are newer than this program.
pub async fn rules_to_follow(cluster: &dyn Requests, job: JobId) -> Result<Rules, Error> {
    known_rules(job, rules(cluster, job).await?)
}

/// Rules that a node has named for a job, or for a schema set of it.
///
/// # Errors
/// [`Error::BadInput`] if they are newer than this program.
pub fn known_rules(job: JobId, rules: Rules) -> Result<Rules, Error> {
    match rules {
        rules if rules <= Rules::NEWEST => Ok(rules),
        rules => Err(Error::bad_input(format!(
            "job {job} has rules {rules}, and this client knows up to {}: update it",
            Rules::NEWEST
        ))),
    }
}

/// The batches of a table or of a publisher that have arrived, with the hashes of their content, and the number below
/// which all of a publisher's batches are retired. `page` makes the request for the batches from a number on.
pub async fn known_batches(
    cluster: &dyn Requests,
    page: impl Fn(u64) -> ClientRequest,
) -> Result<(Known, u64), Error> {
    let (mut known, mut from) = (Known::new(), 0);
    loop {
        let (ClientResponse::Coverage(coverage), _) = cluster.ask(page(from)).await? else {
            return Err(Error::unexpected());
        };
        // A dropped generation refuses its first batch, and the next generation sends them all.
        let floor = if coverage.is_dropped() { 0 } else { coverage.floor };
        known.extend(coverage.batches);
        match coverage.next {
            Some(next) if next > from && next < NUMBERS => from = next,
            _ => return Ok((known, floor)),
        }
    }
}

/// One chunk of a result.
pub async fn chunk(cluster: &dyn Requests, job: JobId, chunk: u64) -> Result<Bytes, Error> {
    match cluster.ask(ClientRequest::Result { job, chunk }).await? {
        (ClientResponse::Chunk, bytes) => Ok(bytes),
        _ => Err(Error::unexpected()),
    }
}

/// All jobs that the caller may see, in the order of their ids.
pub async fn jobs<Row: JobRow>(cluster: &dyn Requests) -> Result<Listing<Row>, Error> {
    let mut listing = Listing::default();
    loop {
        let (answer, tail) = cluster.ask(Row::request(listing.after())).await?;
        if listing.add(Row::page(answer).map_err(|_| Error::unexpected())?, &tail) {
            return Ok(listing);
        }
    }
}

/// Deletes a job that has ended. A job that is gone already is no error.
pub async fn delete(cluster: &dyn Requests, job: JobId) -> Result<(), Error> {
    match cluster.ask(ClientRequest::Delete(job)).await {
        Ok(_) | Err(Error::NotFound(_)) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Deletes a stream with its events and its views. A stream that is gone already is no error.
pub async fn drop_stream(cluster: &dyn Requests, job: JobId) -> Result<(), Error> {
    loop {
        match cluster.ask(ClientRequest::DropStream(job)).await {
            // It ran, and is cut off now.
            Ok((ClientResponse::Status(_), _)) => {}
            Ok(_) | Err(Error::NotFound(_)) => return Ok(()),
            Err(error) => return Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use cortado_protocol::client::TableCoverage;
    use cortado_protocol::rights::Role;

    use super::*;

    /// A cluster that has retired a publisher's batches below a floor.
    struct Retired(u64, Caller);

    impl Requests for Retired {
        fn ask(&self, _: ClientRequest) -> Reply<'_, (ClientResponse, Bytes)> {
            let coverage = TableCoverage { floor: self.0, ..TableCoverage::default() };
            Box::pin(async { Ok((ClientResponse::Coverage(coverage), Bytes::new())) })
        }

        fn caller(&self) -> &Caller {
            &self.1
        }

        fn patience(&self) -> Duration {
            Duration::ZERO
        }
    }

    #[tokio::test]
    async fn no_batch_of_a_dropped_generation_counts_as_arrived() {
        for (floor, arrived) in [(7, 7), (NUMBERS, 0)] {
            let cluster = Retired(floor, Caller::new("p", Role::Client));
            let known = known_batches(&cluster, |_| ClientRequest::Cluster).await.unwrap();
            assert_eq!(known, (Known::new(), arrived));
        }
    }
}
