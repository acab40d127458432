//! `/metrics`, in the text format of Prometheus.

mod sheet;
mod streams;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::extract::State;
use axum::http::{HeaderMap, HeaderValue};
use axum::response::Response;
use cortado_log::SYNC_CLASSES;
use cortado_membership::MemberState;
use cortado_protocol::client::MemberState as Shown;
use cortado_protocol::rights::Caller;
use cortado_protocol::{NodeId, PROTOCOL_VERSION};
use cortado_transport::Party;
use prometheus_client::encoding::prometheus_text;
use tokio::sync::oneshot;

use self::sheet::Sheet;
use self::streams::stream;
use super::answer::{Answer, Refused};
use super::site::{Site, Started};
use crate::driver::Snapshot;
use crate::system::machine::{self, DiskSpace, Process};

const TEXT: HeaderValue = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");
const QUEUE_LENGTH: &str = "What waits in a queue";
const QUEUE_LIMIT: &str = "What may wait in a queue";
/// Time limit for the metrics of the node's loop; without them, the others are still sent.
const PATIENCE: Duration = Duration::from_secs(1);

/// The metrics of this node, for Prometheus.
#[utoipa::path(get, path = "/metrics", tag = "node", responses(
    (status = 200, body = String, content_type = "text/plain"),
))]
pub(super) async fn metrics(
    State(site): State<Arc<Site>>,
    Extension(caller): Extension<Caller>,
    headers: HeaderMap,
) -> Result<Response, Refused> {
    let of = Arc::clone(&site);
    let question = site.question("metrics", &caller);
    let ask = async move { Ok(Answer::new(TEXT, text(&of, &caller).await.into())) };
    site.answer(&question, &headers, ask).await
}

async fn text(site: &Site, caller: &Caller) -> String {
    let mut sheet = Sheet::default();
    node(site, &mut sheet);
    certificates(site, &mut sheet);
    if let Some(started) = site.parts() {
        let snapshot = snapshot(started).await;
        members(
            started,
            snapshot.as_ref().map_or(&[], |of| &of.metrics.tolerance.away),
            &mut sheet,
        );
        log(started, &mut sheet).await;
        let queue = [("queue", "http".to_owned())];
        let (length, limit) = started.inside.load();
        sheet.set("queue_length", QUEUE_LENGTH, &queue, length as u64);
        sheet.set("queue_limit", QUEUE_LIMIT, &queue, limit as u64);

        sheet.one(
            "loop_answers",
            "Whether the node's loop gave its metrics in time",
            snapshot.is_some(),
        );
        if let Some(snapshot) = snapshot {
            core_metrics(&snapshot, &mut sheet);
            for of in snapshot.metrics.streams.iter().filter(|of| caller.sees(&of.owner)) {
                stream(of, &mut sheet);
            }
        }
    }
    let mut text = String::new();
    let own = [sheet.registry("cortado"), process().registry("process")];
    for registry in [site.meters.registry()].into_iter().chain(&own) {
        // Writing to memory does not fail.
        let _ = prometheus_text::encode(&mut text, registry);
    }
    text
}

fn node(site: &Site, sheet: &mut Sheet) {
    let help = "What runs here; always 1";
    let build = [
        ("version", env!("CARGO_PKG_VERSION").to_owned()),
        ("revision", env!("CORTADO_REVISION").to_owned()),
        ("protocol", PROTOCOL_VERSION.to_string()),
        ("node", site.node.to_string()),
    ];
    sheet.set("build_info", help, &build, 1_u64);
    let help = "What this node saw happen in the cluster";
    for (event, count) in site.history.counts() {
        sheet.count("happenings", help, &[("event", event.to_owned())], count);
    }
    if let Some(bytes) = machine::memory() {
        let help = "Memory of the machine, or of the control group if that is less";
        sheet.one("memory_limit_bytes", help, bytes);
    }
    let help = "Open HTTP connections";
    sheet.one("http_connections", help, site.connections());
    let help = "How many HTTP connections may be open";
    sheet.one("http_connections_limit", help, site.places.limit as u64);
}

fn certificates(site: &Site, sheet: &mut Sheet) {
    let help =
        "When the first certificate of a loaded file expires, in seconds since the Unix epoch";
    let expiries = [
        ("node", Some(site.tls.valid_until())),
        ("peer_ca", site.tls.authority_valid_until(Party::Peer)),
        ("client_ca", site.tls.authority_valid_until(Party::Client)),
        ("http", *site.http_expiry.borrow()),
    ];
    for (certificate, expiry) in expiries {
        let Some(seconds) = expiry else { continue };
        let labels = [("certificate", certificate.to_owned())];
        sheet.set("certificate_expiry_timestamp_seconds", help, &labels, seconds);
    }
}

fn members(started: &Started, away: &[NodeId], sheet: &mut Sheet) {
    let view = started.views.borrow();
    for state in Shown::ALL {
        let of = view.members.iter().filter(|member| Shown::from(member.state) == state);
        let help = "Members by state, as this node sees them";
        sheet.set("members", help, &[("state", state.name().to_owned())], of.count() as u64);
    }
    for member in &view.members {
        let MemberState::Ill(ill) = &member.state else { continue };
        let illness = ill.illness.name().to_owned();
        let labels = [("member", member.identity.id.to_string()), ("illness", illness)];
        sheet.set("member_ill", "Members that are ill", &labels, 1_u64);
    }
    let lead = started.leaders.borrow();
    let crash_looping = lead.crash_looping();
    let help = "Whether a member is down, as this node sees it";
    for stopped in away.iter().filter(|id| view.members.iter().all(|of| of.identity.id != **id)) {
        sheet.set("member_down", help, &[("member", stopped.to_string())], true);
    }
    for member in &view.members {
        let id = member.identity.id;
        let labels = [("member", id.to_string())];

        sheet.set("member_down", help, &labels, member.state == MemberState::Down);
        let help = "Whether a member was started too often and is left to the operator";
        sheet.set("member_crash_looping", help, &labels, crash_looping.contains(&id));
    }
    if let Some(leader) = lead.leader {
        let labels = [("supervisor", leader.to_string())];
        sheet.set("supervisor_term", "The supervisor, and its term", &labels, lead.term);
    }
}

async fn log(started: &Started, sheet: &mut Sheet) {
    let (records, bytes) = started.log.written();
    sheet.count("log_records", "Records written to the log", &[], records);
    sheet.count("log_written_bytes", "Bytes written to the log", &[], bytes);
    let (classes, sum) = started.log.syncs();
    let bounds = SYNC_CLASSES.map(|micros| micros as f64 / 1e6);
    let help = "Time until a group of records is on the disk";
    sheet.histogram("log_sync_seconds", help, &[], (&bounds, &classes, sum));
    let help = "Free space below which this node takes no batch";
    sheet.one("disk_reserve_bytes", help, started.reserve);
    let folder = started.data.clone();
    // A disk that does not answer must not delay other requests.
    let look = tokio::task::spawn_blocking(move || (size_of(&folder), DiskSpace::of(&folder)));
    if let Ok(Ok((size, disk))) = tokio::time::timeout(PATIENCE, look).await {
        sheet.one("data_bytes", "Size of the files in the data folder", size);
        if let Ok(disk) = disk {
            sheet.one("disk_free_bytes", "Free space where the data folder is", disk.free);
            sheet.one("disk_size_bytes", "Size of the disk where the data folder is", disk.size);
        }
    }
}

/// The size of the files in a folder.
fn size_of(folder: &Path) -> u64 {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let size = |entry: std::fs::DirEntry| match entry.metadata() {
        Ok(data) if data.is_dir() => size_of(&entry.path()),
        Ok(data) => data.len(),
        Err(_) => 0,
    };
    entries.map(size).sum()
}

async fn snapshot(started: &Started) -> Option<Snapshot> {
    let (sender, asked) = oneshot::channel();
    let ask = async {
        started.snapshots.send(sender).await.ok()?;
        asked.await.ok()
    };
    tokio::time::timeout(PATIENCE, ask).await.ok().flatten()
}

fn core_metrics(snapshot: &Snapshot, sheet: &mut Sheet) {
    let metrics = &snapshot.metrics;
    for state in ["queued", "uploading", "running", "finishing", "done", "failed", "cancelled"] {
        let jobs = metrics.jobs.get(state).copied().unwrap_or_default();
        let help = "Jobs that this node coordinates, by state";
        sheet.set("jobs", help, &[("state", state.to_owned())], jobs);
    }
    sheet.one("jobs_held", "Jobs whose records are on this node's disk", metrics.held);
    sheet.one("entries_replicating", "Entries on their way to enough disks", metrics.replicating);
    sheet.one("batches_waiting", "Batches that wait until their job may run", metrics.mapping);
    sheet.one("tasks", "Tasks of the workers that are under way or wait", metrics.tasks);
    sheet.one("entries_moving", "Entries still to be moved to their owners", metrics.moving);
    let help = "Members that count for no quorum until they are refilled";
    sheet.one("members_refilling", help, metrics.refilling);
    let help = "Further members that may fail at once while reads and writes go on";
    sheet.one("losses_tolerated", help, u64::from(metrics.tolerance.losses));
    if !metrics.tolerance.zones.is_empty() {
        let help = "1 if any whole zone may fail while reads and writes go on";
        sheet.one("zone_loss_tolerated", help, u64::from(metrics.tolerance.survives_zone));
    }
    if let Some(catalog) = &metrics.catalog {
        sheet.one(
            "catalog_voters",
            "Members that vote in the catalog",
            catalog.voters.len() as u64,
        );
        let help = "1 if this node can read and change the catalog";
        sheet.one("catalog_available", help, u64::from(catalog.problem.is_none()));
        let help = "Entries of the catalog that this node knows of, and has not applied";
        sheet.one("catalog_lag_entries", help, catalog.lag);
    }
    for (part, bytes, limit) in metrics.memory {
        let labels = [("part", part.to_owned())];
        let help = "Memory that jobs take";
        sheet.set("job_memory_bytes", help, &labels, bytes as u64);
        let help = "Memory that jobs may take";
        sheet.set("job_memory_limit_bytes", help, &labels, limit as u64);
    }
    for (queue, length, limit) in snapshot.load.iter().copied() {
        let labels = [("queue", queue.to_owned())];
        sheet.set("queue_length", QUEUE_LENGTH, &labels, length as u64);
        sheet.set("queue_limit", QUEUE_LIMIT, &labels, limit as u64);
    }
    for ((port, kind), count) in &snapshot.refused {
        let help = "What was refused at a port, by kind";
        sheet.count(
            "refused",
            help,
            &[("port", (*port).to_owned()), ("kind", kind.clone())],
            *count,
        );
    }
}

/// The system's metrics of this process.
fn process() -> Sheet {
    let mut sheet = Sheet::default();
    if let Some(process) = Process::now() {
        sheet.count("cpu_seconds", "Processor time", &[], process.cpu.as_secs_f64());
        sheet.one("resident_memory_bytes", "Resident memory", process.resident);
        sheet.one("open_fds", "Open file descriptors", process.files);
        sheet.one("max_fds", "How many file descriptors may be open", process.most_files);
        let help = "When the process was started, in seconds since the Unix epoch";
        sheet.one("start_time_seconds", help, process.started.as_secs_f64());
        sheet.one("threads", "Threads", process.threads);
    }
    sheet
}
