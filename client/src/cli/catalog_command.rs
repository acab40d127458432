//! `cortado recover`, and what `cortado nodes` says about the catalog.

use std::collections::BTreeSet;

use cortado_protocol::NodeId;
use cortado_protocol::catalog::{CatalogRequest, CatalogStatus};
use cortado_protocol::client::{ClientRequest, ClientResponse, MemberState};
use cortado_protocol::job::ListedJob;
use serde_json::json;

use super::output::{Output, table, warn};
use crate::cluster::unexpected;
use crate::{Cluster, Error, job};

pub(super) const RISK: &str = "The catalog goes on from the nodes that answer. Changes of tables that only the other \
                               nodes know are lost, also if those nodes return. They must not be running.";
const LOSS: &str = "the last changes of tables may be missing: a table may be absent or lack loads, and a dropped \
                    one may be listed again. Compare SHOW TABLES with your sources";

pub(super) fn line(status: Option<&CatalogStatus>) -> String {
    let Some(CatalogStatus { version, leader, voters, lag, problem, .. }) = status else {
        return "catalog: not begun".to_owned();
    };
    let leader = leader.map_or_else(|| "no leader".to_owned(), |node| format!("led by {node}"));
    let problem = problem.as_ref().map(|problem| format!("\n{problem}")).unwrap_or_default();
    format!(
        "catalog: {leader}; voters {}; version {version}, lag {lag}{problem}",
        NodeId::join(voters, ", ")
    )
}

pub(super) async fn recover(cluster: &Cluster, output: Output) -> Result<(), Error> {
    let Some(before) = cluster.overview().await?.2 else {
        return Err(Error::BadInput(
            "the catalog has not begun, so there is nothing to recover".to_owned(),
        ));
    };
    cluster.request(&ClientRequest::Catalog(CatalogRequest::Recover)).await?;
    // A load is in the catalog before it is a job. In this order, a new one is never taken for unlisted.
    let mut unlisted = job::list::<ListedJob>(cluster).await?;
    let tables = match cluster.request(&ClientRequest::Catalog(CatalogRequest::Tables)).await?.0 {
        ClientResponse::Tables(Some(all)) => all.tables,
        other => return Err(unexpected(&other)),
    };
    let (view, _, after) = cluster.overview().await?;
    let is_recovered = after.as_ref().is_none_or(|after| after.epoch != before.epoch);
    let listed = BTreeSet::from_iter(
        tables.iter().flat_map(|of| of.loads.iter().chain(&of.pending).chain([&of.head])),
    );

    unlisted.retain(|of| of.job.is_load() && !listed.contains(&of.job));
    if is_recovered {
        warn(LOSS);
        let is_here = |node: &NodeId| {
            view.members.iter().any(|of| of.id == *node && of.state != MemberState::Down)
        };
        let absent = Vec::from_iter(before.voters.into_iter().filter(|node| !is_here(node)));
        if !absent.is_empty() {
            warn(&format!(
                "start {} only with empty data folders, or while they reach these nodes: among \
                 themselves, they would acknowledge changes that are lost later",
                NodeId::join(&absent, ", ")
            ));
        }
    }
    let loads = Vec::from_iter(
        unlisted.iter().map(|of| json!({ "job": of.job, "table": of.plan, "owner": of.owner })),
    );
    let mut text = match is_recovered {
        true => line(after.as_ref()),
        false => "the catalog has a majority, and stays as it is".to_owned(),
    };
    if !unlisted.is_empty() {
        let rows = unlisted.into_iter().map(|of| vec![of.job.to_string(), of.plan, of.owner]);
        text += "\nno table has these loads; `cortado delete JOB` frees their space\n";
        text += &table(&["JOB", "TABLE", "OWNER"], &[], rows.collect());
    }
    output.show(&json!({ "recovered": is_recovered, "unlisted": loads }), |_| text.clone())
}
