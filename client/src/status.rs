//! The state of a job.

use std::time::{Duration, Instant};

use cortado_protocol::JobId;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::expiry::Reason;
use cortado_protocol::job::JobStatus;

use crate::cluster::unexpected;
use crate::{Cluster, Error};

/// The state of a job: at once, or after a change within `wait`.
///
/// # Errors
/// Like [`Cluster::request`].
pub async fn status(cluster: &Cluster, job: JobId, wait: Duration) -> Result<JobStatus, Error> {
    let wait_ms = wait.as_millis() as u32;
    status_after(cluster, &ClientRequest::Status { job, wait_ms }).await
}

/// The state of a job that a node returns once it has carried out a request.
pub(crate) async fn status_after(
    cluster: &Cluster,
    request: &ClientRequest,
) -> Result<JobStatus, Error> {
    match cluster.request(request).await? {
        (ClientResponse::Status(status), _) => Ok(status),
        (other, _) => Err(unexpected(&other)),
    }
}

/// Pause before nodes are asked again for a job that exists.
const AGAIN_AFTER: Duration = Duration::from_millis(200);

/// Asks for a job that was acknowledged, and therefore exists. A node that denies that may have joined
/// during a cut and not know the job yet. It is asked again for the cluster's patience, unless it knows of a deletion.
pub(crate) async fn of_known_job<T, F: Future<Output = Result<T, Error>>>(
    cluster: &Cluster,
    ask: impl Fn() -> F,
) -> Result<T, Error> {
    let since = Instant::now();
    loop {
        match ask().await {
            Err(Error::NotFound(why))
                if !Reason::is_deletion(&why) && since.elapsed() < cluster.patience() =>
            {
                tokio::time::sleep(AGAIN_AFTER).await;
            }
            other => return other,
        }
    }
}

/// The error for a job that failed or was cancelled; `None` while it runs or if it is done.
#[must_use]
pub fn ended(status: &JobStatus) -> Option<Error> {
    cortado_sdk::Error::ended(status).map(Into::into)
}
