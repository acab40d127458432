//! The state that all handlers share.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use bytes::Bytes;
use cortado_log::Meter;
use cortado_membership::{Lead, View};
use cortado_postgres::Cancellers;
use cortado_protocol::NodeId;
use cortado_protocol::access::Access;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::rights::{Caller, Role};
use cortado_session::Shared;
use cortado_transport::NodeTls;
use ring::digest::{SHA256, digest};
use tokio::sync::{SetOnce, mpsc, oneshot, watch};
use tokio::time::{Instant, timeout, timeout_at};

use super::answer::{Answer, Refused};
use super::cache::{Cache, SHORT};
use super::datasets::store::Datasets;
use super::feeds::Feeds;
use super::publishers::Publishers;
use super::rollups::Rollups;
use super::serve::Places;
use super::sql::turns::Turns;
use super::tls::Certificate;
use crate::config::{Readers, Settings};
use crate::driver::Snapshot;
use crate::network::clients::Inside;
use crate::telemetry::health::Doctor;
use crate::telemetry::history::History;
use crate::telemetry::meters::Meters;

/// How long a node that has just started waits for its peers before it refuses a page as that of a
/// stranger.
const GREETING: Duration = Duration::from_secs(2);

/// Most bytes of the caches of statements.
const CACHE_BYTES: usize = 256 << 20;

/// The settings of HTTP, and what can be answered before the node has read its log.
pub struct HttpConfig {
    /// This node.
    pub node: NodeId,
    /// The address to listen on.
    pub bind: IpAddr,
    /// The port of HTTP.
    pub http_port: Option<u16>,
    /// The PostgreSQL port.
    pub pg_port: Option<u16>,
    /// The readers.
    pub readers: Readers,
    /// Names under which this node is asked.
    pub hosts: Vec<String>,
    /// Most bytes of a request with events.
    pub events_bytes: usize,
    /// Statements that take so long are logged, unless it is zero.
    pub slow_statement: Duration,
    /// The bytes of the caches of statements.
    pub cache_bytes: usize,
    /// With one, everything goes through TLS.
    pub certificate: Option<Arc<Certificate>>,
}

impl HttpConfig {
    /// The settings, if HTTP or the PostgreSQL port is wanted.
    ///
    /// # Errors
    /// If the certificate for HTTP can't be read.
    pub fn of(settings: &Settings) -> anyhow::Result<Option<Self>> {
        if settings.http_port.or(settings.pg_port).is_none() {
            return Ok(None);
        }
        let mut hosts = settings.http_hosts.clone();
        hosts.extend(["localhost".to_owned(), settings.node.to_string()]);
        let files = settings.http_certificate();
        let certificate = files.map(|(chain, key)| Certificate::load(chain, key)).transpose()?;
        Ok(Some(Self {
            node: settings.node,
            bind: settings.http_bind,
            http_port: settings.http_port,
            pg_port: settings.pg_port,
            readers: settings.http_readers,
            hosts,
            events_bytes: usize::from(settings.http_events_mib) << 20,
            slow_statement: Duration::from_millis(settings.slow_statement_ms),
            cache_bytes: (settings.memory() / 16).min(CACHE_BYTES),
            certificate: certificate.map(Arc::new),
        }))
    }
}

/// The parts of the node that exist before it has read its log.
pub struct Known {
    /// Reports the node's health.
    pub doctor: Doctor,
    /// The events of this node.
    pub history: History,
    /// Counts and times.
    pub meters: Arc<Meters>,
    /// The node's certificate and the authorities.
    pub tls: NodeTls,
    /// When the certificate for HTTP expires, in seconds since the Unix epoch.
    pub http_expiry: watch::Receiver<Option<u64>>,
}

/// The parts of the node that exist once it has read its log.
pub struct Started {
    /// Sends requests to the node.
    pub inside: Inside,
    /// The members.
    pub views: watch::Receiver<View>,
    /// The supervisor.
    pub leaders: watch::Receiver<Lead>,
    /// Requests the metrics of the node's loop.
    pub snapshots: mpsc::Sender<oneshot::Sender<Snapshot>>,
    /// Tokens.
    pub access: watch::Receiver<Access>,
    /// The meter of the log's writes.
    pub log: Arc<Meter>,
    /// The data folder.
    pub data: PathBuf,
    /// Free space below which no batch is taken, in bytes.
    pub reserve: u64,
}

/// The id of the token that a request shows, if it shows one.
#[derive(Clone, Copy)]
pub(super) struct Shown(pub(super) Option<u64>);

/// The node, once it has read its log.
struct Start {
    parts: Started,
    datasets: Arc<Datasets>,
    at: Instant,
}

/// See the module's description.
pub(super) struct Site {
    pub(super) node: NodeId,
    pub(super) readers: Readers,
    pub(super) hosts: Vec<String>,
    pub(super) events_bytes: usize,
    pub(super) certificate: Option<Arc<Certificate>>,
    pub(super) doctor: Doctor,
    pub(super) history: History,
    pub(super) meters: Arc<Meters>,
    pub(super) tls: NodeTls,
    pub(super) http_expiry: watch::Receiver<Option<u64>>,
    pub(super) cache: Cache,
    pub(super) feeds: Feeds,
    pub(super) rollups: Rollups,
    pub(super) publishers: Publishers,
    pub(super) turns: Arc<Turns>,
    pub(super) cancellers: Cancellers,
    pub(super) shared: Arc<Shared>,
    pub(super) slow_statement: Duration,
    pub(super) places: Places,
    started: SetOnce<Start>,
}

impl Site {
    pub(super) fn new(config: HttpConfig, known: Known, places: Places) -> Self {
        let HttpConfig {
            node,
            readers,
            hosts,
            events_bytes,
            certificate,
            slow_statement,
            cache_bytes,
            ..
        } = config;
        let Known { doctor, history, meters, tls, http_expiry } = known;
        Self {
            node,
            readers,
            hosts,
            events_bytes,
            certificate,
            doctor,
            history,
            meters,
            tls,
            http_expiry,
            cache: Cache::default(),
            feeds: Feeds::default(),
            rollups: Rollups::default(),
            publishers: Publishers::default(),
            turns: Arc::default(),
            cancellers: Cancellers::default(),
            shared: Arc::new(Shared::within(cache_bytes)),
            slow_statement,
            places,
            started: SetOnce::new(),
        }
    }

    pub(super) fn started(&self, parts: Started) {
        let datasets = Arc::new(Datasets::new(parts.data.join("datasets"), parts.reserve));
        // Only the first call has an effect.
        let _ = self.started.set(Start { parts, datasets, at: Instant::now() });
    }

    /// The parts of the node, once it has read its log.
    pub(super) fn parts(&self) -> Option<&Started> {
        self.started.get().map(|start| &start.parts)
    }

    /// `http` or `https`: all nodes of a cluster use the same.
    pub(super) fn scheme(&self) -> &'static str {
        if self.certificate.is_some() { "https" } else { "http" }
    }

    /// Open connections.
    pub(super) fn connections(&self) -> u64 {
        self.places.taken() as u64
    }

    /// Sends requests to this node, once it has read its log.
    pub(super) fn inside(&self) -> Result<&Inside, Refused> {
        Ok(&self.start()?.parts.inside)
    }

    fn start(&self) -> Result<&Start, Refused> {
        let starting = || Refused::new(StatusCode::SERVICE_UNAVAILABLE, "the node reads its log");
        self.started.get().ok_or_else(starting)
    }

    /// The datasets that were sent to this node.
    pub(super) fn datasets(&self) -> Result<Arc<Datasets>, Refused> {
        Ok(Arc::clone(&self.start()?.datasets))
    }

    /// The node's data folder.
    pub(super) fn data(&self) -> Result<&Path, Refused> {
        Ok(&self.start()?.parts.data)
    }

    /// Asks this node.
    pub(super) async fn ask(
        &self,
        request: ClientRequest,
    ) -> Result<(ClientResponse, Bytes), Refused> {
        Ok(self.inside()?.ask(request).await?)
    }

    /// The key of a question in the caches. It contains the client, because clients see only their own
    /// jobs.
    pub(super) fn question(&self, question: &str, caller: &Caller) -> String {
        match caller.role {
            Role::Client => format!("{question} of {}", caller.name),
            Role::Publisher => format!("{question} of a publisher"),
            Role::Reader | Role::Admin => question.to_owned(),
        }
    }

    /// The tokens. No new list arrives while this is held.
    pub(super) fn access(&self) -> Result<watch::Ref<'_, Access>, Refused> {
        Ok(self.start()?.parts.access.borrow())
    }

    /// The caller with this token, and the token's id; `None` if the token is not valid.
    pub(super) fn holder(&self, token: &str) -> Result<Option<(u64, Caller)>, Refused> {
        let access = self.access()?;
        let holder = || {
            let (id, secret) = token.strip_prefix("cortado_")?.split_once('_')?;
            let id = u64::from_str_radix(id, 16).ok()?;
            let known = access.token(id)?;
            let shown = digest(&SHA256, secret.as_bytes());
            // Compares the hash of a random secret, so the time of the comparison reveals nothing
            // useful.
            let is_right = shown.as_ref() == known.hash;
            is_right.then(|| (id, Caller::new(&*known.name, known.role)))
        };
        Ok(holder())
    }

    /// Whether a token with the role publisher names this stream.
    pub(super) fn may_post(&self, Shown(token): Shown, stream: &str) -> bool {
        let Some((id, parts)) = token.zip(self.parts()) else { return false };
        let access = parts.access.borrow();
        access.scopes().get(&id).is_some_and(|streams| streams.iter().any(|name| name == stream))
    }

    /// Ends when a token is revoked; never without one. Returns false if the node stops first.
    pub(super) async fn until_revoked(&self, Shown(token): Shown) -> bool {
        let (Some(id), Some(started)) = (token, self.parts()) else {
            return std::future::pending().await;
        };
        let mut access = started.access.clone();
        // The sender lives as long as the node.
        access.wait_for(|access| access.token(id).is_none()).await.is_ok()
    }

    /// The answer to a question. Requests soon after each other share it.
    pub(super) async fn answer(
        &self,
        question: &str,
        headers: &HeaderMap,
        ask: impl Future<Output = Result<Answer, Refused>> + Send + 'static,
    ) -> Result<Response, Refused> {
        Ok(self.cache.answers.get(question, SHORT, ask).await?.to(headers))
    }

    /// The HTTP addresses of members.
    pub(super) fn members(&self) -> Vec<String> {
        self.parts().map(|parts| addresses(&parts.views.borrow())).unwrap_or_default()
    }

    /// Whether a member answers HTTP at this address. A node that has just started gives its peers a moment
    /// to appear.
    pub(super) async fn is_member(&self, address: &str) -> bool {
        let heard = async {
            let Start { parts, at, .. } = self.started.wait().await;
            let mut views = parts.views.clone();
            let is_known = |view: &View| addresses(view).iter().any(|known| known == address);
            matches!(timeout_at(*at + GREETING, views.wait_for(is_known)).await, Ok(Ok(_)))
        };
        timeout(2 * GREETING, heard).await.unwrap_or(false)
    }
}

fn addresses(view: &View) -> Vec<String> {
    let addresses = view.members.iter().filter_map(|member| member.identity.http_addr);
    addresses.map(|addr| addr.to_string()).collect()
}
