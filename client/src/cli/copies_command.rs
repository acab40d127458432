//! `cortado raise-copies` and `cortado accept-loss`.

use cortado_protocol::client::ClientRequest;
use cortado_protocol::topology::{Copies, CopiesRequest};
use serde_json::json;

use super::output::Output;
use crate::{Cluster, Error};

/// What `accept-loss` gives up.
pub(super) const RISK: &str = "Totals may lack acknowledged events from now on, and no query will say so. \
    Senders can post these events again under their ids.";

pub(super) async fn raise(cluster: &Cluster, copies: Copies, output: Output) -> Result<(), Error> {
    cluster.demand(ClientRequest::Copies(CopiesRequest::Raise(copies))).await?;
    output.show(&copies, |copies| format!("all data is acknowledged by fsync on {copies}"))
}

pub(super) async fn accept_loss(cluster: &Cluster, output: Output) -> Result<(), Error> {
    let is_accepted = cluster.view().await?.tolerance.may_have_lost;
    if is_accepted {
        cluster.demand(ClientRequest::Copies(CopiesRequest::AcceptLoss)).await?;
    }
    output.show(&json!({ "accepted": is_accepted }), |_| match is_accepted {
        true => format!("the streams answer again. {RISK}"),
        false => "the cluster knows of no loss".to_owned(),
    })
}
