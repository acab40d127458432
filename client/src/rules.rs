//! The rules by which batches are mapped: those of a job or a stream, and those that a new one gets.

use cortado_protocol::client::{ClientRequest, ClientResponse, ClusterView};
use cortado_protocol::{JobId, Rules};
use cortado_sdk::terms;

use crate::cluster::unexpected;
use crate::{Cluster, Error};

/// The members, and the rules of a job or a schema set that is new now.
pub(crate) async fn for_new_work(cluster: &Cluster) -> Result<(ClusterView, Rules), Error> {
    let look = || cluster.view_with_versions();
    terms::for_new_work(look, cluster.patience(), |why| cluster.unreachable(&why)).await
}

/// The rules of a job, or of the newest schema set of a stream.
///
/// # Errors
/// [`Error::NotFound`] if there is no such job; otherwise like [`Cluster::request`].
pub async fn of(cluster: &Cluster, job: JobId) -> Result<Rules, Error> {
    let request = ClientRequest::Rules(job);
    if cluster.view_with_versions().await?.1.usable() < request.since() {
        // Nothing can name other rules before that version is in force.
        return Ok(Rules::V1);
    }
    match cluster.request(&request).await? {
        (ClientResponse::Rules(rules), _) => Ok(rules),
        (other, _) => Err(unexpected(&other)),
    }
}

/// Like [`of`], for a client that has to read the job's files by these rules.
pub(crate) async fn to_follow(cluster: &Cluster, job: JobId) -> Result<Rules, Error> {
    match of(cluster, job).await? {
        rules if rules <= Rules::NEWEST => Ok(rules),
        rules => Err(Error::BadInput(format!(
            "job {job} has rules {rules}, and this client knows up to {}: update it",
            Rules::NEWEST
        ))),
    }
}
