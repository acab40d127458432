//! All that HTTP needs from its node. The daemon hands it in.

use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use cortado_membership::View;
use cortado_protocol::NodeId;
use cortado_protocol::access::Access;
use cortado_protocol::event::Event;
use cortado_protocol::rights::Caller;
use cortado_session::inside::Node;
use futures_util::future::BoxFuture;
use prometheus_client::registry::Registry;
use serde::Deserialize;
use tokio::sync::watch;

use crate::metrics::sheet::Sheet;
use crate::tls::Certificate;

/// The settings of HTTP and of the PostgreSQL port.
pub struct Config {
    /// This node.
    pub node: NodeId,
    /// The revision of the program's source.
    pub revision: &'static str,
    /// The address to listen on.
    pub bind: IpAddr,
    /// The port of HTTP.
    pub http_port: Option<u16>,
    /// The PostgreSQL port.
    pub pg_port: Option<u16>,
    /// Who may read without a token.
    pub readers: Readers,
    /// Whether the port is published on its host's loopback, as a container's is. Requests of that host then come from
    /// another address.
    pub is_published_on_loopback: bool,
    /// Names under which this node is asked.
    pub hosts: Vec<String>,
    /// Origins whose web pages may send SQL with a token.
    pub origins: Vec<String>,
    /// Most bytes of a request with events.
    pub events_bytes: usize,
    /// Statements that take so long are logged, unless it is zero.
    pub slow_statement: Duration,
    /// The bytes of the caches of statements.
    pub cache_bytes: usize,
    /// The memory to which the process that reads a dataset limits itself.
    pub reader_bytes: u64,
    /// How many files the process may open beside those that the node needs. It limits the connections.
    pub spare_files: u64,
    /// With one, everything goes through TLS.
    pub certificate: Option<Arc<Certificate>>,
}

/// Who reads over HTTP without a token.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Readers {
    /// Nobody. Programs on this machine get the node's health, its metrics and the members.
    #[default]
    Status,
    /// Nobody, and programs on this machine get only the node's health.
    Tokens,
    /// Programs on this machine.
    Local,
    /// Everyone with access to the port.
    Everyone,
}

/// What a node reports about itself, also before it has read its log.
pub trait Monitor: Send + Sync {
    /// Why the node does not serve; `None` if it does.
    fn trouble(&self) -> BoxFuture<'_, Option<String>>;

    /// The node's boot, and its events after a number. Waits for one up to `wait`.
    fn events(&self, boot: u64, after: u64, wait: Duration) -> BoxFuture<'_, (u64, Vec<Event>)>;

    /// The metrics that the caller may see.
    fn metrics<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Metrics<'a>>;
}

/// The metrics of a node.
pub struct Metrics<'a> {
    /// Those that it counts as it works.
    pub meters: &'a Registry,
    /// Those of this moment. Their names get the prefix `cortado_`.
    pub node: Sheet,
    /// Those of its process. Their names get the prefix `process_`.
    pub process: Sheet,
}

/// The parts of the node that exist once it has read its log.
pub struct Started {
    /// Answers requests, and takes batches.
    pub node: Arc<dyn Node>,
    /// The members.
    pub views: watch::Receiver<View>,
    /// Tokens.
    pub access: watch::Receiver<Access>,
    /// Whether valid ones may be missing among them.
    pub may_lack_tokens: Arc<AtomicBool>,
    /// The data folder.
    pub data: PathBuf,
    /// Free space below which no batch is taken, in bytes.
    pub reserve: u64,
}
