//! `cortado nodes`, `ring`, `drain` and `forget`.

use std::collections::BTreeSet;

use cortado_protocol::NodeId;
use cortado_protocol::client::{
    ClientRequest, ClientResponse, ClusterView, MemberState, MemberView, Overdue, RingView,
};
use cortado_protocol::topology::Zones;
use cortado_report::{Ring, StreamWork};
use cortado_sdk::Requests;
use cortado_sdk::views::workers;
use serde_json::json;

use super::args::Port;
use super::catalog_command;
use super::output::{Output, grouped, table, warn};
use crate::{Cluster, Error, job};

pub(super) async fn nodes(cluster: &Cluster, output: Output) -> Result<(), Error> {
    let view = cluster.view().await?;
    let catalog = catalog_command::line(view.catalog.as_ref());
    let report = cortado_report::Cluster::new(&view);
    output.show(&report, |report| {
        let tolerance = report.tolerance.as_ref().map(|it| format!("\nthe cluster {}", it.summary));
        let (tolerance, zones) = (tolerance.unwrap_or_default(), zones_text(&view.tolerance.zones));
        let supervisor = match &view.supervisor {
            Some((node, term)) => format!("{node} (term {term})"),
            None => "none, an election is on".into(),
        };
        let formed = if view.formed {
            String::new()
        } else {
            format!("\nstill forming: waits for {} nodes", view.expected_nodes)
        };
        let overdue = view.overdue.as_ref().map(overdue_text).unwrap_or_default();
        format!(
            "{}\n{}\ncluster {}, {} slots, fsync on {} of {}; seen by {}\nsupervisor: {supervisor}\n{catalog}{zones}{tolerance}{formed}{overdue}",
            members_table(&view, true),
            reasons(&view),
            view.cluster,
            view.slots,
            view.min_copies,
            view.replicas,
            view.answered_by,
        )
    })
}

/// Prints the address of a port at the first live node that has one, or at `all` of them.
pub(super) async fn address(
    cluster: &Cluster,
    port: Port,
    all: bool,
    output: Output,
) -> Result<(), Error> {
    let view = cluster.view().await?;
    let alive = view.members.iter().filter(|member| member.state == MemberState::Alive);
    if alive.clone().next().is_none() {
        return Err(Error::unreachable("no node is alive; `cortado nodes` says why"));
    }
    let addresses = alive.filter_map(|member| match port {
        Port::Http => member.http_addr,
        Port::Postgres => view.pg_addrs.get(&member.id).copied(),
    });
    let wanted = if all { usize::MAX } else { 1 };
    let addresses: Vec<_> = addresses.take(wanted).map(|address| address.to_string()).collect();
    if addresses.is_empty() {
        let keys = match port {
            Port::Http => "http_port, and http_bind or http_advertise",
            Port::Postgres => "pg_port, and http_bind or pg_advertise",
        };
        return Err(Error::not_found(format!(
            "no live node has such an address that others can reach; set {keys} in node.toml"
        )));
    }
    output.show(&json!({ "addresses": addresses }), |_| addresses.join(","))
}

pub(super) async fn ring(cluster: &Cluster, output: Output) -> Result<(), Error> {
    let (ClientResponse::Ring(view), _) = cluster.ask(ClientRequest::Ring).await? else {
        return Err(Error::unexpected());
    };
    let ring = Ring::from(&view).with_streams(workers(cluster, job::list(cluster)).await);
    if output.json {
        return output.pretty(&ring);
    }
    output.line(&ring_text(&view, &work_text(&ring), &cluster.view().await?))
}

pub(super) async fn drain(cluster: &Cluster, node: NodeId, output: Output) -> Result<(), Error> {
    cluster.demand(ClientRequest::Drain(node)).await?;
    output.show(&json!({ "node": node, "state": "draining" }), |_| {
        format!("{node} drains: it moves its records away and leaves; watch `cortado ring`")
    })
}

/// Why a dead node may have the last copies of acknowledged data, if it may.
pub(super) async fn risk_of_forgetting(
    cluster: &Cluster,
    node: NodeId,
) -> Result<Option<String>, Error> {
    let view = cluster.view().await?;
    if view.tolerance.map.out().contains(&node) {
        return Ok(None);
    }
    let others = view.members.iter().filter(|member| member.id != node);
    let lacking = 1 + others.filter(|member| member.is_recovering).count();
    let is_dead =
        view.members.iter().all(|member| member.id != node || member.state == MemberState::Down);
    Ok((is_dead && lacking >= view.min_copies.into()).then(|| {
        format!("{node} may have the last copy of acknowledged data. Without {node}, streams answer nothing until `cortado accept-loss`.")
    }))
}

pub(super) async fn forget(cluster: &Cluster, node: NodeId, output: Output) -> Result<(), Error> {
    let risk = risk_of_forgetting(cluster, node).await?;
    cluster.demand(ClientRequest::Forget(node)).await?;
    // A view tells the profile of the barred certificate. Without one, the next command does.
    let _ = cluster.view().await;
    risk.iter().for_each(|risk| warn(risk));
    output.show(&json!({ "node": node, "state": "forgotten" }), |_| {
        format!(
            "{node} is forgotten: it counts no more, and its certificate opens nothing. A node of \
             that name may join again with a new certificate and an empty data folder"
        )
    })
}

/// A line for each zone.
fn zones_text(zones: &Zones) -> String {
    let nodes_of = |zone| NodeId::join(zones.keys().filter(|node| &zones[*node] == zone), ", ");
    let line = |zone| format!("\nzone {zone}: {}", nodes_of(zone));
    BTreeSet::from_iter(zones.values()).into_iter().map(line).collect()
}

/// Why jobs are still there although their time is over.
fn overdue_text(overdue: &Overdue) -> String {
    let (jobs, them) = match overdue.jobs {
        1 => ("1 job is".to_owned(), "it"),
        jobs => (format!("{jobs} jobs are"), "them"),
    };
    let away = if overdue.away.is_empty() {
        "members that were never seen".to_owned()
    } else {
        NodeId::join(&overdue.away, ", ")
    };
    format!(
        "\n{jobs} past the time to live; to let go of {them}, too many members are away: start {away}, or \
         `cortado forget` who will not come back"
    )
}

/// The members as a table.
pub(super) fn members_table(view: &ClusterView, has_versions: bool) -> String {
    let row = |member: &MemberView| {
        let is_looping = view.crash_looping.contains(&member.id);
        let state = if is_looping { "crash-looping" } else { member.state.name() };
        let jobs = member.jobs.map_or_else(String::new, |jobs| jobs.to_string());
        let mut row =
            vec![member.id.to_string(), state.into(), member.client_addr.to_string(), jobs];
        let terms = view.terms.get(&member.id).filter(|_| has_versions);
        row.extend(terms.map(|terms| terms.program.clone()));
        row
    };
    let rows = view.members.iter().map(row).collect();
    let head = ["NODE", "STATE", "CLIENTS", "JOBS", "VERSION"];
    table(if has_versions { &head } else { &head[..4] }, &[3], rows)
}

/// The reasons why members take no roles, one per line.
fn reasons(view: &ClusterView) -> String {
    let reason = |member: &MemberView| {
        let is = match member.state {
            MemberState::Ill => "is ill",
            MemberState::Down => "is starting",
            MemberState::Alive | MemberState::Draining => "waits",
        };
        Some(format!("{} {is}: {}\n", member.id, member.reason.as_ref()?))
    };
    view.members.iter().filter_map(reason).collect()
}

/// A table of what each node does for each stream, its legend, and a blank line.
fn work_text(ring: &Ring) -> String {
    let Some(streams) = &ring.streams else {
        return "the streams could not be listed in time\n\n".to_owned();
    };
    let mut rows = Vec::new();
    for StreamWork { stream, nodes } in streams {
        for work in nodes.iter().flatten() {
            let role = if work.coordinates { " (coordinator)" } else { "" };
            let counts = [work.stores, work.folds, work.hosts].map(|count| count.to_string());
            rows.push([&[stream.clone(), format!("{}{role}", work.node)][..], &counts].concat());
        }
        if nodes.is_none() {
            rows.push([stream, "no answer", "", "", ""].map(str::to_owned).into());
        }
    }
    if rows.is_empty() {
        return String::new();
    }
    table(&["STREAM", "NODE", "STORES", "FOLDS", "HOSTS"], &[2, 3, 4], rows)
        + "\nSTORES: slots of events on the node's disk. FOLDS: slots whose events it adds up.\n\
           HOSTS: shards of the views that it serves.\n\n"
}

fn ring_text(view: &RingView, work: &str, members: &ClusterView) -> String {
    let rows = view
        .slots
        .iter()
        .map(|(slot, owners)| vec![slot.0.to_string(), NodeId::join(owners, " ")])
        .collect();
    let slots = table(&["SLOT", "OWNERS"], &[0], rows);
    let moves = if view.moves.is_empty() {
        "no moves in progress".into()
    } else {
        let rows = view
            .moves
            .iter()
            .map(|(job, node, entries)| vec![job.to_string(), node.to_string(), grouped(*entries)])
            .collect();
        table(&["JOB", "TO", "ENTRIES"], &[2], rows)
    };
    let ClusterView { answered_by, members, .. } = members;
    let alive = members.iter().filter(|member| member.state == MemberState::Alive).count();
    format!(
        "{slots}\n\n{work}{moves}\nmembership {}: {answered_by} sees {alive} of {} members alive",
        view.version,
        members.len()
    )
}
