//! `cortado recover`, and what `cortado nodes` says about the catalog.

use std::collections::BTreeSet;

use cortado_protocol::catalog::{CatalogRequest, CatalogStatus};
use cortado_protocol::client::{ClientRequest, MemberState};
use cortado_protocol::job::ListedJob;
use cortado_protocol::{JobId, NodeId};
use cortado_sdk::Requests;
use serde_json::json;

use super::lost_commits::{self, LostCommit, read_catalog};
use super::output::{Output, table, warn};
use crate::{Cluster, Error, job};

pub(super) const RISK: &str = "The catalog goes on from the nodes that answer. Changes of tables that only the other \
                               nodes know are lost, also if those nodes return. They must not be running: until \
                               they meet a recovered node, they answer with old rows.";
const LOSS: &str = "the last changes may be missing: a table, a stream or a view may be absent or lack changes, and a \
                    dropped one may be listed again. Compare SHOW TABLES, SHOW STREAMS and SHOW VIEWS with your sources. \
                    The nodes keep the parts of lost changes until an admin runs VACUUM without a name";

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

/// Voters that are only down have intact changes, so a recovery without them has to be `confirmed`.
pub(super) async fn recover(
    cluster: &Cluster,
    confirmed: bool,
    output: Output,
) -> Result<(), Error> {
    let view = cluster.view().await?;
    let before = view.catalog.as_ref();
    let is_here = |node: &NodeId| {
        view.members.iter().any(|member| member.id == *node && member.state != MemberState::Down)
    };
    let absent = Vec::from_iter(
        before.iter().flat_map(|status| &status.voters).filter(|node| !is_here(node)),
    );
    let absent = NodeId::join(absent, ", ");
    if !confirmed && !absent.is_empty() {
        return Err(Error::bad_input(format!(
            "{absent} may have changes that a recovery would lose: start them first, with empty data \
             folders if their disks are lost, or add --yes"
        )));
    }
    cluster.ask(ClientRequest::Catalog(CatalogRequest::Recover)).await?;
    // A load is in the catalog before it is a job. In this order, a new one is never taken for unlisted.
    let mut unlisted = job::list::<ListedJob>(cluster).await?;
    let listed = listed_loads(cluster).await?;
    let after = cluster.view().await?.catalog;
    let is_recovered =
        after.as_ref().zip(before).is_none_or(|(after, before)| after.epoch != before.epoch);
    unlisted.retain(|load| load.job.is_load() && !listed.contains(&load.job));
    if is_recovered {
        warn(LOSS);
        if !absent.is_empty() {
            warn(&format!(
                "start {absent} only with empty data folders, or while they reach these nodes: among \
                 themselves, they would acknowledge changes that are lost later. Once they are back, \
                 this command lists the loads that only they had"
            ));
        }
    }
    let loads = Vec::from_iter(
        unlisted
            .iter()
            .map(|load| json!({ "job": load.job, "table": load.plan, "owner": load.owner })),
    );
    let mut text = match is_recovered {
        true => line(after.as_ref()),
        false => "the catalog has a majority, and stays as it is".to_owned(),
    };
    if !unlisted.is_empty() {
        let rows =
            unlisted.into_iter().map(|load| vec![load.job.to_string(), load.plan, load.owner]);
        text += "\nno table has these loads; `cortado delete JOB` frees their space\n";
        text += &table(&["JOB", "TABLE", "OWNER"], &[], rows.collect());
    }
    let was_recovered = is_recovered || after.is_some_and(|status| status.epoch > 1);
    let lost = if was_recovered { lost_commits::list(cluster).await? } else { Vec::new() };
    let report = json!({ "recovered": is_recovered, "unlisted": loads, "statements": lost });
    if !lost.is_empty() {
        let rows = lost.into_iter().map(|LostCommit { stream, record, .. }| {
            vec![stream, record.at, record.by, record.statement, record.events.to_string()]
        });
        text += "\nthe events of these statements count, but their changes of tables are lost\n";
        text += &table(&["STREAM", "AT", "BY", "STATEMENT", "EVENTS"], &[], rows.collect());
    }
    output.show(&report, |_| text.clone())
}

/// The loads and the parts of all tables.
async fn listed_loads(cluster: &Cluster) -> Result<BTreeSet<JobId>, Error> {
    let (mut listed, mut wanted) = (BTreeSet::new(), Vec::new());
    loop {
        let objects = read_catalog(cluster, wanted).await?.objects.objects;
        for (id, content) in
            objects.iter().filter_map(|object| Some((object.id, object.content.as_ref()?)))
        {
            listed.extend(content.parts.iter().map(|part| part.id).chain([id]));
            listed.extend(content.loads.iter().chain(&content.other_loads));
        }
        match objects.iter().find(|object| !listed.contains(&object.id)) {
            Some(next) => wanted = vec![next.id],
            None => return Ok(listed),
        }
    }
}
