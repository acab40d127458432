//! What this node shows of itself over HTTP: its health, its events and its metrics.

mod streams;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cortado_http::{Metrics, Monitor, Sheet};
use cortado_log::{Meter, SYNC_CLASSES};
use cortado_membership::{Lead, MemberState, View};
use cortado_protocol::client::MemberState as Shown;
use cortado_protocol::event::Event;
use cortado_protocol::rights::Caller;
use cortado_protocol::{NodeId, PROTOCOL_VERSION};
use cortado_transport::{NodeTls, Party};
use futures_util::future::BoxFuture;
use tokio::sync::{mpsc, oneshot, watch};

use self::streams::stream;
use super::health::{Doctor, Health};
use super::history::History;
use super::meters::Meters;
use crate::network::clients::InsideGate;
use crate::network::refused;
use crate::system::machine::{self, Process};

/// Time limit for the metrics of the node's loop; without them, the others are still sent.
const PATIENCE: Duration = Duration::from_secs(1);

/// Metrics of the node at one moment.
pub(crate) struct Snapshot {
    /// Metrics of the core.
    pub(crate) metrics: cortado_core::Metrics,
    /// Refused connections and datagrams, by port and kind.
    pub(crate) refused: refused::Totals,
    /// Queues: their names, lengths and limits.
    pub(crate) load: Vec<(&'static str, usize, usize)>,
}

/// The parts of the node that it reports on.
pub(crate) struct NodeMonitor {
    pub(crate) node: NodeId,
    pub(crate) doctor: Doctor,
    pub(crate) history: History,
    pub(crate) meters: Arc<Meters>,
    pub(crate) tls: NodeTls,
    /// When the certificate for HTTP expires, in seconds since the Unix epoch.
    pub(crate) http_expiry: watch::Receiver<Option<u64>>,
    pub(crate) running: OnceLock<Running>,
}

/// The parts that exist once the node has read its log.
pub(crate) struct Running {
    pub(crate) inside: Arc<InsideGate>,
    pub(crate) views: watch::Receiver<View>,
    /// The supervisor.
    pub(crate) leaders: watch::Receiver<Lead>,
    /// Requests the metrics of the node's loop.
    pub(crate) snapshots: mpsc::Sender<oneshot::Sender<Snapshot>>,
    /// The meter of the log's writes.
    pub(crate) log: Arc<Meter>,
}

impl Monitor for NodeMonitor {
    fn trouble(&self) -> BoxFuture<'_, Option<String>> {
        Box::pin(async {
            let health = self.doctor.examine().await;
            (health != Health::Ok).then(|| health.to_string())
        })
    }

    fn events(&self, boot: u64, after: u64, wait: Duration) -> BoxFuture<'_, (u64, Vec<Event>)> {
        Box::pin(self.history.after(boot, after, wait))
    }

    fn metrics<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Metrics<'a>> {
        Box::pin(gather(self, caller))
    }
}

async fn gather<'a>(monitor: &'a NodeMonitor, caller: &Caller) -> Metrics<'a> {
    let mut sheet = Sheet::default();
    node(monitor, &mut sheet);
    certificates(monitor, &mut sheet);
    if let Some(running) = monitor.running.get() {
        let snapshot = snapshot(running).await;
        let away = snapshot.as_ref().map_or(&[][..], |snapshot| &snapshot.metrics.tolerance.away);
        members(running, away, &mut sheet);
        log(running, &mut sheet);
        let load = snapshot.iter().flat_map(|snapshot| snapshot.load.iter().copied());
        for (queue, length, limit) in [running.inside.load()].into_iter().chain(load) {
            sheet.set("queue_length", "What waits in a queue", &[("queue", queue)], length);
            sheet.set("queue_limit", "What may wait in a queue", &[("queue", queue)], limit);
        }
        let help = "Whether the node's loop gave its metrics in time";
        sheet.one("loop_answers", help, snapshot.is_some());
        if let Some(snapshot) = snapshot {
            core_metrics(&snapshot, &mut sheet);
            for metrics in &snapshot.metrics.streams {
                stream(metrics, caller.sees(&metrics.owner), &mut sheet);
            }
        }
    }
    Metrics { meters: &monitor.meters.registry, node: sheet, process: process() }
}

fn node(monitor: &NodeMonitor, sheet: &mut Sheet) {
    let help = "What runs here; always 1";
    let build = [
        ("version", env!("CARGO_PKG_VERSION")),
        ("revision", env!("CORTADO_REVISION")),
        ("protocol", &PROTOCOL_VERSION.to_string()),
        ("node", monitor.node.as_str()),
    ];
    sheet.set("build_info", help, &build, 1_u64);
    let help = "What this node saw happen in the cluster";
    for (event, count) in monitor.history.counts() {
        sheet.count("happenings", help, &[("event", event)], count);
    }
    if let Some(bytes) = machine::memory() {
        let help = "Memory of the machine, or of the control group if that is less";
        sheet.one("memory_limit_bytes", help, bytes);
    }
}

fn certificates(monitor: &NodeMonitor, sheet: &mut Sheet) {
    let help =
        "When the first certificate of a loaded file expires, in seconds since the Unix epoch";
    let expiries = [
        ("node", Some(monitor.tls.valid_until())),
        ("peer_ca", monitor.tls.authority_valid_until(Party::Peer)),
        ("client_ca", monitor.tls.authority_valid_until(Party::Client)),
        ("http", *monitor.http_expiry.borrow()),
    ];
    for (certificate, expiry) in expiries {
        let Some(seconds) = expiry else { continue };
        let labels = [("certificate", certificate)];
        sheet.set("certificate_expiry_timestamp_seconds", help, &labels, seconds);
    }
}

fn members(running: &Running, away: &[NodeId], sheet: &mut Sheet) {
    let view = running.views.borrow();
    for state in Shown::ALL {
        let members = view.members.iter().filter(|member| Shown::from(member.state) == state);
        let help = "Members by state, as this node sees them";
        sheet.set("members", help, &[("state", state.name())], members.count());
    }
    for member in &view.members {
        let MemberState::Ill(ill) = &member.state else { continue };
        let labels = [("member", member.identity.id.as_str()), ("illness", ill.illness.name())];
        sheet.set("member_ill", "Members that are ill", &labels, 1_u64);
    }
    let lead = running.leaders.borrow();
    let crash_looping = lead.crash_looping();
    let help = "Whether a member is down, as this node sees it";
    for stopped in
        away.iter().filter(|id| view.members.iter().all(|member| member.identity.id != **id))
    {
        sheet.set("member_down", help, &[("member", stopped.as_str())], true);
    }
    for member in &view.members {
        let id = member.identity.id;
        let labels = [("member", id.as_str())];

        sheet.set("member_down", help, &labels, member.state == MemberState::Down);
        let help = "Whether a member was started too often and is left to the operator";
        sheet.set("member_crash_looping", help, &labels, crash_looping.contains(&id));
    }
    if let Some(leader) = lead.leader {
        let labels = [("supervisor", leader.as_str())];
        sheet.set("supervisor_term", "The supervisor, and its term", &labels, lead.term);
    }
}

fn log(running: &Running, sheet: &mut Sheet) {
    let (records, bytes) = running.log.written();
    sheet.count("log_records", "Records written to the log", &[], records);
    sheet.count("log_written_bytes", "Bytes written to the log", &[], bytes);
    let (classes, sum) = running.log.syncs();
    let bounds = SYNC_CLASSES.map(|micros| micros as f64 / 1e6);
    let help = "Time until a group of records is on the disk";
    sheet.histogram("log_sync_seconds", help, &[], &bounds, &classes, sum);
}

async fn snapshot(running: &Running) -> Option<Snapshot> {
    let (sender, asked) = oneshot::channel();
    let ask = async {
        running.snapshots.send(sender).await.ok()?;
        asked.await.ok()
    };
    tokio::time::timeout(PATIENCE, ask).await.ok().flatten()
}

fn core_metrics(snapshot: &Snapshot, sheet: &mut Sheet) {
    let metrics = &snapshot.metrics;
    for state in ["queued", "uploading", "running", "finishing", "done", "failed", "cancelled"] {
        let jobs = metrics.jobs.get(state).copied().unwrap_or_default();
        let help = "Jobs that this node coordinates, by state";
        sheet.set("jobs", help, &[("state", state)], jobs);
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
    let help = "1 if three members or more keep so few copies that one lost disk may lose data";
    sheet.one("copies_too_few", help, metrics.tolerance.lacks_copies);
    let help =
        "1 if lost disks may have had the last copies of events, until an admin accepts that";
    sheet.one("loss_unaccepted", help, metrics.tolerance.may_have_lost);
    if !metrics.tolerance.zones.is_empty() {
        let help = "1 if any whole zone may fail while reads and writes go on";
        sheet.one("zone_loss_tolerated", help, metrics.tolerance.survives_zone);
    }
    if let Some(catalog) = &metrics.catalog {
        sheet.one("catalog_voters", "Members that vote in the catalog", catalog.voters.len());
        let help = "1 if this node can read and change the catalog";
        sheet.one("catalog_available", help, catalog.problem.is_none());
        let help = "Entries of the catalog that this node knows of, and has not applied";
        sheet.one("catalog_lag_entries", help, catalog.lag);
    }
    for (part, bytes, limit) in metrics.memory {
        sheet.set("job_memory_bytes", "Memory that jobs take", &[("part", part)], bytes);
        sheet.set("job_memory_limit_bytes", "Memory that jobs may take", &[("part", part)], limit);
    }
    for ((port, kind), count) in &snapshot.refused {
        let help = "What was refused at a port, by kind";
        sheet.count("refused", help, &[("port", port), ("kind", kind)], *count);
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
