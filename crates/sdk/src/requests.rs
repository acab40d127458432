//! Requests to a cluster, from a client or from inside a node.

use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::client::{ClientRequest, ClientResponse, ClusterView};
use cortado_protocol::job::{JobSpec, JobState, JobStatus, ListedJob};
use cortado_protocol::listing::Listing;
use cortado_protocol::rights::Caller;
use cortado_protocol::{JobId, Rules};
use futures_util::future::BoxFuture;

use crate::Error;

/// The outcome of a call, later. It may be dropped at any time.
pub type Reply<'a, T> = BoxFuture<'a, Result<T, Error>>;

/// Sends requests in the name of one caller.
pub trait Requests: Send + Sync {
    /// Sends a request, again if the cluster is not available for a while. Returns the answer and its tail.
    fn ask(&self, request: ClientRequest) -> Reply<'_, (ClientResponse, Bytes)>;

    /// The members, and the rules of a new job.
    fn terms(&self) -> Reply<'_, (ClusterView, Rules)>;

    /// Who asks.
    fn caller(&self) -> &Caller;

    /// How long the caller waits for a cluster that makes no progress.
    fn patience(&self) -> Duration;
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

/// The state of a job, if there is such a job.
pub async fn state(cluster: &dyn Requests, job: JobId) -> Result<Option<JobState>, Error> {
    match status_after(cluster, ClientRequest::Status { job, wait_ms: 0 }).await {
        Err(Error::NotFound(_)) => Ok(None),
        status => Ok(Some(status?.state)),
    }
}

/// The specification of a job.
pub async fn spec(cluster: &dyn Requests, job: JobId) -> Result<JobSpec, Error> {
    match cluster.ask(ClientRequest::Spec(job)).await? {
        (ClientResponse::Spec(spec), _) => Ok(spec),
        _ => Err(Error::unexpected()),
    }
}

/// One chunk of a result.
pub async fn chunk(cluster: &dyn Requests, job: JobId, chunk: u64) -> Result<Bytes, Error> {
    match cluster.ask(ClientRequest::Result { job, chunk }).await? {
        (ClientResponse::Chunk, bytes) => Ok(bytes),
        _ => Err(Error::unexpected()),
    }
}

/// All jobs of a list, in the order of their ids. `page_after` makes the request for the jobs after an id.
pub async fn list(
    cluster: &dyn Requests,
    page_after: fn(Option<JobId>) -> ClientRequest,
) -> Result<Listing<ListedJob>, Error> {
    let mut listing = Listing::default();
    loop {
        let (ClientResponse::JobStates(page), tail) =
            cluster.ask(page_after(listing.after())).await?
        else {
            return Err(Error::unexpected());
        };
        if listing.add(page, &tail) {
            return Ok(listing);
        }
    }
}

/// Deletes a job, and cancels it first unless it `has_ended`. A job that is gone already is no error.
pub async fn delete(cluster: &dyn Requests, job: JobId, has_ended: bool) -> Result<(), Error> {
    let cancel = (!has_ended).then_some(ClientRequest::Cancel(job));
    for request in cancel.into_iter().chain([ClientRequest::Delete(job)]) {
        match cluster.ask(request).await {
            Ok(_) | Err(Error::NotFound(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}
