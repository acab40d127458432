//! Builds a node from its parts, runs it, and shuts it down.
//!
//! The node serves nothing until it has read its log, because it could otherwise deny what it has
//! acknowledged. If reading takes more than half a second, the node joins the membership meanwhile,
//! and is shown as down and starting.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::AtomicBool;
use std::sync::mpsc::RecvTimeoutError;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use anyhow::{Context, bail};
use cortado_coordinator::Streams;
use cortado_core::{Budget, Config, Core, Input};
use cortado_http::{Certificate, Http};
use cortado_local::NodeDir;
use cortado_log::{Committer, LogConfig};
use cortado_membership::{Identity, KnownPeer};
use cortado_protocol::event::Happening;
use cortado_protocol::{LogId, NodeId};
use cortado_session::lock;
use cortado_transport::{NodeTls, first_expiry};
use tokio::sync::{mpsc, watch};

use crate::chaos::Chaos;
use crate::compactor;
use crate::config::{Settings, TlsFiles};
use crate::driver::{Driver, Ended, Inputs, Stop};
use crate::network::clients::{self, Clients, ClientsConfig};
use crate::network::gossip::{Gossip, GossipConfig, Memory};
use crate::network::peers::{self, Peers, PeersConfig};
use crate::network::post::{Authorities, Gate, Post};
use crate::network::refused;
use crate::network::roll_call::RollCall;
use crate::network::webhooks::Webhooks;
use crate::storage::crash_marker::{self, Notes};
use crate::storage::disk::{Disk, NodeState};
use crate::storage::scratch::ScratchSpace;
use crate::storage::scrub::{self, Pace};
use crate::storage::space;
use crate::storage::state_writer::Keeper;
use crate::supervision::supervisor::supervise;
use crate::system::clock::unix_ms;
use crate::system::priority::behind;
use crate::system::{confinement, machine};
use crate::telemetry::error_text::sentence;
use crate::telemetry::health::{Doctor, HealthPort};
use crate::telemetry::history::History;
use crate::telemetry::log_throttle::Seldom;
use crate::telemetry::meters::Meters;
use crate::telemetry::monitor::{NodeMonitor, Running};
use crate::telemetry::traces::Traces;
use crate::telemetry::watch::{self as health_watch, Beat};
use crate::workers::{Workers, long_tasks};

/// Appends that may wait for the log's thread before more are refused.
const LOG_QUEUE: usize = 4096;
/// Most bytes of the caches of statements.
const CACHE_BYTES: usize = 256 << 20;

/// A node whose log takes longer than this to read joins the membership meanwhile. Most logs are read
/// sooner, and the members are spared a second identity of the node.
const SLOW_START: Duration = Duration::from_millis(500);

/// The detector's memory is on the node's disk.
struct OnDisk(NodeState, Keeper);

impl Memory for OnDisk {
    fn persist(&self, generation: u64) -> io::Result<()> {
        self.0.save_generation(generation).map_err(io::Error::other)
    }

    fn known(&self, peers: Vec<KnownPeer>) {
        let bytes = cortado_protocol::frame::to_postcard(&peers);
        self.1.write(crate::storage::disk::PEERS, None, 0, bytes);
    }
}

/// Runs a node until the operator stops it or it has handed everything over.
///
/// # Errors
/// If it can't start, with a sentence that says what to do.
pub(crate) async fn run(
    settings: Settings,
    stop: watch::Receiver<Stop>,
    reloads: watch::Receiver<Option<Settings>>,
) -> anyhow::Result<()> {
    let tls = load_certificates(&settings.cluster, settings.node, &settings.tls)?;
    let certificate = tokio::spawn(look_at_certificate(tls.clone()));
    let seed = uuid::Uuid::new_v4().as_u128();
    let reserve_bytes = settings.disk_reserve_mib << 20;
    let chaos = settings.allow_chaos.then(|| Chaos::new(seed as u64, reserve_bytes));
    let faults = chaos.as_ref().map(|chaos| chaos.network.clone());
    let disk = Disk::open(&settings.data, (&settings.cluster, settings.node), chaos.as_ref())?;
    NodeDir::new(&settings.folder).claim().context("can't write down this node's process")?;
    let health = HealthPort::open(&settings.data, disk.state.clone())
        .context("can't answer for this node's health")?;
    let reviver = settings.reviver()?;
    if settings.max_protocol.is_some() {
        tracing::warn!("max_protocol has no effect, since a cluster runs one release: remove it");
    }
    if !await_release(&settings, (&disk, &tls), health.doctor.clone(), stop.clone()).await? {
        return Ok(());
    }
    // This may take long. The health check says meanwhile that the node starts, so nobody kills it.
    tokio::task::block_in_place(|| disk.upgrade(settings.node))?;
    let generation = disk.state.next_generation(unix_ms())?;
    let known = disk.state.peers()?;
    let notes = take_notes(&settings, &disk.state, generation)?;

    let history = History::new(generation);
    let authorities = Authorities::new(settings.webhook_ca.as_deref())?;
    let mut meters = Meters::default();
    let exporter = settings.otlp_endpoint.clone().map(|url| {
        let post = Post::new(&authorities, Gate::open());
        let (traces, exporter) = Traces::start(post, url, &settings.cluster, settings.node);
        meters.traces = traces;
        exporter
    });
    let meters = Arc::new(meters);
    let config = http_config(&settings)?;
    let of_http = config.certificate.clone();
    let (new_expiry, http_expiry) = watch::channel(read_http_expiry(&settings));
    // Ends with the sender, which the caller has.
    tokio::spawn(follow_files(tls.clone(), of_http, new_expiry, reloads));
    let monitor = Arc::new(NodeMonitor {
        node: settings.node,
        doctor: health.doctor.clone(),
        history: history.clone(),
        meters: Arc::clone(&meters),
        tls: tls.clone(),
        http_expiry,
        running: OnceLock::new(),
    });
    let http = Http::open(config, Arc::clone(&monitor) as _)?;
    let config = core_config(&settings, generation);
    let (memory, terms) = (config.memory, config.terms());
    let mut core = Core::new(config, Streams::default());
    disk.restore_state(&mut core)?;
    disk.notice_copy(settings.restored, &mut core)?;
    let (departed, barred) = core.departed();
    let register = tls.register().clone();
    register.bar(barred);
    register.bar(core.access().revoked());
    let (report, reports) = mpsc::unbounded_channel();
    let keeper = Keeper::start(disk.clone(), report.clone())?;

    history.record(Happening::Started { generation });
    let bind = |port| SocketAddr::new(settings.bind, port);
    let me = starting_identity(&settings, generation, &http);
    let config = GossipConfig {
        bind: bind(settings.gossip_port),
        tls: tls.clone(),
        profile: settings.detector_profile()?,
        me,
        follow_own_name: settings.follow_own_name,
        seeds: settings.join.clone(),
        known,
        seed: seed as u64,
        history: history.clone(),
        faults: faults.clone(),
    };
    let join = |me| {
        let memory = OnDisk(disk.state.clone(), keeper.keeper.clone());
        let gossip = Gossip::start(GossipConfig { me, ..config.clone() }, memory);
        gossip.inspect(|gossip| gossip.forget(departed.clone()))
    };
    let log_config = LogConfig { reserve_bytes, ..LogConfig::default() };
    let needs_all = core.copies().replicas == 1 && !settings.restored;
    let (log, joined) =
        beside_slow(|| disk.open_log(log_config, seed, needs_all, &mut core), || join(me))?;
    let log = log?;
    let log_id = LogId(log.log_id());

    let scratch = ScratchSpace::new(settings.node, settings.data.clone(), reserve_bytes);
    let (threads, reader) = (settings.threads(), log.reader());
    let workers = Workers::start(threads, (&reader, &scratch), &report, &meters, &notes.at_work)?;
    let webhooks = Webhooks::new(&authorities, &settings.webhook_allow, report.clone());
    let space = space::watch(log.reader(), reserve_bytes, report.clone());
    let scrub = scrub::start(reader, Pace::default(), move |record, head| {
        // Fails only while the process ends.
        let _ = report.send(Input::Damaged(record, head));
    })?;
    let (committed, log_events) = mpsc::unbounded_channel();
    let committer = behind(|| {
        Committer::spawn(log, LOG_QUEUE, move |done| {
            // Fails only while the process ends.
            let _ = committed.send(done);
        })
    })??;

    let (access, tokens) = watch::channel(core.access().clone());
    let may_lack_tokens = Arc::new(AtomicBool::new(true));
    let core = Arc::new(Mutex::new(core));
    let (to_peers, peer_events) = mpsc::channel(peers::EVENTS);
    let resume = {
        let core = Arc::clone(&core);
        let ask = move |peer| lock(&core).resume(peer);
        // The core may be busy for a while, so the runtime moves this thread's other tasks to
        // another thread.
        Arc::new(move |peer| tokio::task::block_in_place(|| ask(peer)))
    };
    let config = PeersConfig {
        bind: bind(settings.peer_port),
        tls: tls.clone(),
        boot: generation,
        log: log_id,
        terms,
        faults: faults.clone(),
    };
    let peers = Peers::start(config, resume, to_peers)?;
    let (to_clients, client_events) = mpsc::channel(clients::EVENTS);
    let config = ClientsConfig {
        bind: bind(settings.client_port),
        tls: &tls,
        room: memory.clients,
        sessions: Some(&http.sessions()),
    };
    let clients = Clients::start(config, history.clone(), chaos.clone(), meters, to_clients)?;

    let (peer_port, client_port) = (peers.local_addr()?.port(), clients.local_addr()?.port());
    let me = Identity { starting: false, peer_port, client_port, ..me };
    let gossip = joined.unwrap_or_else(|| join(me))?;
    gossip.set_started(me).await;
    let stall = chaos.as_ref().map(|chaos| chaos.stall.clone());
    if let Some(chaos) = chaos {
        tracing::warn!("clients may disturb this node on purpose (--allow-chaos)");
        chaos.follow(gossip.views.clone());
    }
    let (wanted, snapshots) = mpsc::channel(1);
    let inside = clients.inside();
    monitor.running.get_or_init(|| Running {
        inside: Arc::clone(&inside),
        views: gossip.views.clone(),
        leaders: gossip.leaders.clone(),
        snapshots: wanted,
        log: committer.meter(),
    });
    http.started(cortado_http::Started {
        node: inside,
        views: gossip.views.clone(),
        access: tokens,
        may_lack_tokens: Arc::clone(&may_lack_tokens),
        data: settings.data.clone(),
        reserve: reserve_bytes,
    });
    if let Some(page) = http.page() {
        tracing::info!(%page, "answers over HTTP");
    }
    let _compactor = compactor::start(settings.node, clients.inside(), &settings.data)
        .context("can't start the compactor")?;
    tracing::info!(node = %settings.node, cluster = %settings.cluster, generation, "started");

    let supervision =
        reviver.clone().map(|reviver| supervise(settings.node, reviver, &gossip, history));

    let inputs = Inputs {
        peers: peer_events,
        clients: client_events,
        views: gossip.views.clone(),
        log: log_events,
        reports,
        stop: stop.clone(),
        pings: health.started(),
        snapshots,
    };
    let beat = Beat::default();
    let watch = health_watch::start(beat.clone(), committer.busy(), gossip.reporter.clone())
        .context("can't watch this node's health")?;
    let driver = Driver {
        core,
        me: settings.node,
        peers,
        clients,
        gossip,
        log: committer.queue(),
        keeper: keeper.keeper.clone(),
        register,
        access,
        may_lack_tokens,
        workers,
        webhooks,
        beat,
        stall,
        refused: Vec::new(),
        full: Seldom::default(),
        forgotten: VecDeque::new(),
        released: VecDeque::new(),
    };
    // As a task, the driver takes turns with the sockets on one thread, and a message wakes no other.
    let drain_limit = Duration::from_secs(settings.drain_seconds);
    let running = tokio::spawn(run_bounded(driver, inputs, stop, drain_limit));
    let (driver, ended) = running.await.context("the node's loop failed")?;
    drop(space);
    drop(supervision);
    drop(watch);
    drop(scrub);
    if let Some(reviver) = reviver.filter(|_| ended != Ended::DetectorStopped) {
        // Before other nodes can see that this one ends.
        reviver.retire(settings.node);
    }
    certificate.abort();
    // It waits for no connection.
    drop(http);
    let done = shut_down(driver, committer, ended).await;
    drop(notes);
    drop(keeper);
    if let Some(exporter) = exporter {
        exporter.end().await;
    }
    done
}

/// Waits until the folder may be migrated, if an earlier release has written it. Returns `false` if the node is stopped first.
async fn await_release(
    settings: &Settings,
    (disk, tls): (&Disk, &NodeTls),
    doctor: Doctor,
    stop: watch::Receiver<Stop>,
) -> anyhow::Result<bool> {
    let blank = Core::new(core_config(settings, 0), Streams::default());
    let Some(members) = disk.earlier_members(blank)? else { return Ok(true) };
    let known = disk.state.peers()?.into_iter().map(|peer| peer.gossip.to_string());
    let roll_call = RollCall {
        bind: SocketAddr::new(settings.bind, settings.gossip_port),
        client_port: settings.client_port,
        tls: tls.clone(),
        members,
        addresses: known.chain(settings.join.iter().cloned()).collect(),
    };
    let told = doctor.clone();
    let tell = move |advice: String| {
        tracing::warn!("{advice}");
        told.set_held_up(Some(advice));
    };
    let has_majority = roll_call.await_majority(stop, tell).await;
    doctor.set_held_up(None);
    has_majority
}

/// Runs `work`. If that takes longer than [`SLOW_START`], another thread calls `beside` meanwhile.
fn beside_slow<W, B: Send>(
    work: impl FnOnce() -> W,
    beside: impl FnOnce() -> B + Send,
) -> io::Result<(W, Option<B>)> {
    std::thread::scope(|scope| {
        let (working, ended) = std::sync::mpsc::channel::<()>();
        let wait =
            move || (ended.recv_timeout(SLOW_START) == Err(RecvTimeoutError::Timeout)).then(beside);
        let waiting = std::thread::Builder::new().spawn_scoped(scope, wait)?;
        let done = work();
        drop(working);
        Ok((done, waiting.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))))
    })
}

/// What this node announces while it reads its log.
fn starting_identity(settings: &Settings, generation: u64, http: &Http) -> Identity {
    Identity {
        generation,
        leaving: false,
        draining: false,
        starting: true,
        id: settings.node,
        ip: settings.advertised(),
        gossip_port: settings.gossip_port,
        peer_port: settings.peer_port,
        client_port: settings.client_port,
        http_addr: http.local_addr().and_then(|addr| settings.http_addr(addr.port())),
    }
}

/// Finds out whether a job is likely to have ended the last process, and starts the notes for the
/// next one.
fn take_notes(settings: &Settings, state: &NodeState, generation: u64) -> anyhow::Result<Notes> {
    let (data, node) = (&settings.data, settings.node);
    let crashes = crash_marker::crashes_of_last_run(data, node);
    for (job, crash) in &crashes {
        let suspects = crash.suspects;
        tracing::error!(%job, suspects, "this node's last process ended while it worked on a job: {crash}");
    }
    state.add_crashes(crashes)?;
    crash_marker::forget(data)
        .and_then(|()| Notes::start(data, generation))
        .with_context(|| format!("can't write notes in {}", data.display()))
}

/// Runs the driver. A drain that takes too long is ended.
async fn run_bounded(
    mut driver: Driver,
    inputs: Inputs,
    mut stop: watch::Receiver<Stop>,
    limit: Duration,
) -> (Driver, Ended) {
    let overdue = async {
        // An error means that no drain can be requested any more.
        if stop.wait_for(|stop| *stop == Stop::Drain).await.is_err() {
            std::future::pending::<()>().await;
        }
        tokio::time::sleep(limit).await;
    };
    let ended = tokio::select! {
        ended = driver.run(inputs) => ended,
        () = overdue => {
            tracing::warn!(?limit, "leaving before everything was handed over; the data stays here");
            Ended::Drained
        }
    };
    (driver, ended)
}

async fn shut_down(driver: Driver, committer: Committer<u64>, ended: Ended) -> anyhow::Result<()> {
    if ended != Ended::DetectorStopped {
        driver.gossip.leave().await;
    }
    // After the departure, which brings the detector's counts up to date.
    refused::log(&driver.refused());
    let Driver { peers, clients, gossip, log, workers, .. } = driver;
    clients.stop().await;
    peers.stop().await;
    drop(log);
    drop(workers);
    // Waits for the last sync, which may contain unacknowledged records.
    if committer.close().is_err() {
        bail!("the log's thread failed");
    }
    match ended {
        Ended::Drained => tracing::info!("handed over and left"),
        Ended::Stopped => tracing::info!("stopped"),
        Ended::DetectorStopped => {
            gossip.stop().context("the failure detector ended")?;
            bail!("the failure detector ended");
        }
    }
    Ok(())
}

fn core_config(settings: &Settings, generation: u64) -> Config {
    Config {
        node: settings.node,
        cluster: settings.cluster.clone(),
        boot: generation,
        log: LogId::default(),
        program: format!("{} ({})", env!("CARGO_PKG_VERSION"), env!("CORTADO_REVISION")),
        replicas: settings.replicas,
        min_copies: settings.min_copies,
        first_nodes: settings.first_nodes.map(u16::from),
        slots: settings.slots,
        expected_nodes: settings.expected_nodes,
        max_running_jobs: settings.max_running_jobs,
        upload_idle: Duration::from_secs(settings.upload_idle_seconds),
        zone: settings.zone.clone(),
        pg_addr: settings.pg_addr(),
        rereplicate_after: Duration::from_secs(settings.rereplicate_after_seconds),
        memory: Budget::of(settings.memory(), long_tasks(settings.threads())),
        job_ttl: Duration::from_secs(settings.job_ttl_seconds),
        streams: cortado_core::StreamLimits {
            quota: settings.stream_quota_mib.map(|mib| mib.saturating_mul(1 << 20)),
            webhooks: settings.webhook_allow.clone(),
            entropy: cortado_protocol::stream::WebhookSeed(rand::random()),
        },
        planted: None,
    }
}

/// The settings of HTTP, the PostgreSQL port and the sessions of clients.
fn http_config(settings: &Settings) -> anyhow::Result<cortado_http::Config> {
    let mut hosts = settings.http_hosts.clone();
    hosts.extend(["localhost".to_owned(), settings.node.to_string()]);
    let files = settings.http_port.or(settings.pg_port).and(settings.http_certificate());
    if settings.shows_own_certificate() {
        tracing::info!(
            "HTTP and the PostgreSQL port listen beyond this host, so they have TLS: clients trust ca.pem of the \
             cluster's profile. http_cert names another certificate, and http_plain_text = true turns TLS off"
        );
    }
    let certificate = files.map(|(chain, key)| Certificate::load(chain, key)).transpose()?;
    Ok(cortado_http::Config {
        node: settings.node,
        revision: env!("CORTADO_REVISION"),
        bind: settings.http_bind,
        http_port: settings.http_port,
        pg_port: settings.pg_port,
        readers: settings.http_readers,
        is_published_on_loopback: settings.http_advertise.is_some_and(|at| at.ip().is_loopback()),
        hosts,
        origins: settings.http_origins.clone(),
        events_bytes: usize::from(settings.http_events_mib) << 20,
        slow_statement: Duration::from_millis(settings.slow_statement_ms),
        cache_bytes: (settings.memory() / 16).min(CACHE_BYTES),
        reader_bytes: confinement::memory(),
        spare_files: machine::most_files().saturating_sub(machine::RESERVED_FILES.into()),
        certificate: certificate.map(Arc::new),
    })
}

/// Reads certificates and authorities from their files again on request.
async fn follow_files(
    tls: NodeTls,
    of_http: Option<Arc<Certificate>>,
    http_expiry: watch::Sender<Option<u64>>,
    mut reloads: watch::Receiver<Option<Settings>>,
) {
    while reloads.changed().await.is_ok() {
        let Some(settings) = reloads.borrow_and_update().clone() else { continue };
        let newer = load_certificates(tls.cluster(), tls.node(), &settings.tls);
        let renewed = newer.and_then(|newer| Ok(tls.renew(&newer)?));
        let renewed = renewed.and_then(|()| match (&of_http, settings.http_certificate()) {
            (Some(certificate), Some((chain, key))) => {
                certificate.renew(chain, key)?;
                http_expiry.send_replace(read_http_expiry(&settings));
                Ok(())
            }
            _ => Ok(()),
        });
        match renewed {
            Ok(()) => tracing::info!("read certificates, authorities and what to log again"),
            Err(error) => tracing::error!("certificates stay as they were: {}", sentence(&error)),
        }
    }
}

/// When the chain in `http_cert` expires, in seconds since the Unix epoch.
fn read_http_expiry(settings: &Settings) -> Option<u64> {
    first_expiry(&std::fs::read(settings.http_cert.as_ref()?).ok()?)
}

/// Days before the end of a certificate from which on the log mentions it.
const TELL_DAYS: u64 = 30;

/// The number of days left, if there are few.
fn days_left(valid_until: u64, now: u64) -> Option<u64> {
    let days = valid_until.saturating_sub(now) / 86_400;
    (days < TELL_DAYS).then_some(days)
}

/// Logs every day that the certificate ends soon.
async fn look_at_certificate(tls: NodeTls) {
    let mut day = tokio::time::interval(Duration::from_secs(86_400));
    loop {
        day.tick().await;
        if let Some(days) = days_left(tls.valid_until(), unix_ms() / 1000) {
            tracing::warn!(
                days,
                "this node's certificate is not valid for much longer: issue another one, then SIGHUP"
            );
        }
    }
}

fn load_certificates(cluster: &str, node: NodeId, files: &TlsFiles) -> anyhow::Result<NodeTls> {
    let tls = NodeTls::load(cluster, &files.cert, &files.key, &files.peer_ca, &files.client_ca)?;
    if tls.node() != node {
        let (file, other) = (files.cert.display(), tls.node());
        bail!("node = \"{node}\", but the certificate {file} is for '{other}'");
    }
    Ok(tls)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_causes_warnings_in_its_last_month() {
        let day = 86_400;
        assert_eq!(days_left(100 * day, 70 * day), None);
        assert_eq!(days_left(100 * day, 70 * day + 1), Some(29));
        assert_eq!(days_left(100 * day, 101 * day), Some(0));
    }
}
