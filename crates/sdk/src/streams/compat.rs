//! Without a catalog, two clients can start streams of one name at once. The oldest stream wins.

use cortado_protocol::catalog::CatalogRequest;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::{JobId, Rules};

use crate::Error;
use crate::requests::{self, Requests, status_after};

pub(super) async fn has_catalog(cluster: &dyn Requests, rules: Rules) -> Result<bool, Error> {
    let list = ClientRequest::Catalog(CatalogRequest::LIST);
    Ok(rules >= Rules::V3 && cluster.ask(list).await?.0 != ClientResponse::Objects(None))
}

/// Ends a new stream that has lost.
pub(super) async fn give_way(cluster: &dyn Requests, job: JobId) -> Result<(), Error> {
    status_after(cluster, ClientRequest::Cancel(job)).await?;
    // As the newer job, it would hide the other stream once that has ended. If this fails, the job expires.
    let _ = requests::delete(cluster, job, true).await;
    Ok(())
}
