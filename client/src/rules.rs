//! The rules by which the batches of a job or a stream are mapped.

use cortado_protocol::{JobId, Rules};
use cortado_sdk::requests;

use crate::{Cluster, Error};

/// The rules of a job, or of the newest schema set of a stream.
///
/// # Errors
/// [`Error::NotFound`] if there is no such job; otherwise like [`Cluster::request`].
pub async fn of(cluster: &Cluster, job: JobId) -> Result<Rules, Error> {
    Ok(requests::rules(cluster, job).await?)
}
