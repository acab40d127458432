//! Settings of a node: a flag overrides the environment, which overrides the file, which overrides
//! the default. Unknown keys are errors. The daemon reads them at the start and on SIGHUP.

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use cortado_http::Readers;
use cortado_membership::Profile;
use cortado_protocol::topology::Zone;
use cortado_protocol::{NodeId, limits};
use serde::Deserialize;
use url::{Origin, Url};

use crate::network::own_address::{OwnName, own_addresses};
use crate::supervision::revive::{self, Reviver};

/// Command line of `cortado-node`.
#[derive(Debug, clap::Parser)]
#[command(
    name = "cortado-node",
    about = "One node of a Cortado cluster: the same binary for every role.",
    long_about = "One node of a Cortado cluster: the same binary for every role.\n\n\
        SIGTERM hands everything over and leaves, in bounded time; SIGINT stops at once and keeps \
        the data.\n\nExample: cortado-node --config node.toml",
    disable_version_flag = true
)]
pub(crate) struct Flags {
    /// TOML file with any of the settings below.
    #[arg(long, env = "CORTADO_CONFIG", value_name = "FILE", global = true)]
    pub(crate) config: Option<PathBuf>,
    /// Data folder.
    #[arg(long, env = "CORTADO_DATA", value_name = "DIR", global = true)]
    pub(crate) data: Option<PathBuf>,
    /// Address to listen on.
    #[arg(long, env = "CORTADO_BIND", value_name = "IP")]
    pub(crate) bind: Option<IpAddr>,
    /// Address the others reach this node at; the listening address if not given.
    #[arg(long, env = "CORTADO_ADVERTISE", value_name = "IP")]
    pub(crate) advertise: Option<IpAddr>,
    /// Gossip addresses of other nodes, `host:port`, separated by commas.
    #[arg(long, env = "CORTADO_JOIN", value_name = "ADDRESSES", value_delimiter = ',')]
    pub(crate) join: Option<Vec<String>>,
    /// The name of the nodes that may fail together with this one; an empty name is ignored.
    #[arg(long, env = "CORTADO_ZONE", value_name = "NAME")]
    pub(crate) zone: Option<String>,
    /// Address to listen on for HTTP.
    #[arg(long, env = "CORTADO_HTTP_BIND", value_name = "IP")]
    pub(crate) http_bind: Option<IpAddr>,
    /// Host names that HTTP requests may use besides those in the file, separated by commas.
    #[arg(long, env = "CORTADO_HTTP_HOSTS", value_name = "NAMES", value_delimiter = ',')]
    pub(crate) http_hosts: Vec<String>,
    /// Serve HTTP and PostgreSQL clients without TLS, also beyond this host.
    #[arg(long, env = "CORTADO_HTTP_PLAIN_TEXT")]
    pub(crate) http_plain_text: bool,
    /// TCP port for PostgreSQL clients.
    #[arg(long, env = "CORTADO_PG_PORT", value_name = "PORT")]
    pub(crate) pg_port: Option<u16>,
    /// Address at which PostgreSQL clients reach this node, if a port is forwarded to it.
    #[arg(long, env = "CORTADO_PG_ADVERTISE", value_name = "IP:PORT")]
    pub(crate) pg_advertise: Option<SocketAddr>,
    /// On SIGTERM, stop at once and keep the data, as on SIGINT.
    #[arg(long, env = "CORTADO_NO_DRAIN")]
    pub(crate) no_drain: bool,
    /// Let clients disturb this node's network and disk (`cortado chaos`), to see how the cluster
    /// bears it.
    #[arg(long, env = "CORTADO_ALLOW_CHAOS")]
    pub(crate) allow_chaos: bool,
    /// The data folder is an older copy: the node counts for no quorum until its peers have refilled it.
    #[arg(long, env = "CORTADO_RESTORED")]
    pub(crate) restored: bool,
    /// How the node writes its log: by default text on a terminal, and JSON otherwise.
    #[arg(long, env = "CORTADO_LOG_FORMAT", value_name = "FORMAT", value_enum)]
    pub(crate) log_format: Option<LogFormat>,
    /// What to do instead of running a node.
    #[command(subcommand)]
    pub(crate) command: Option<Command>,
    /// Print version, git revision and protocol version.
    #[arg(long, short = 'V')]
    pub(crate) version: bool,
}

/// What the program does instead of running a node.
#[derive(Debug, Clone, PartialEq, Eq, clap::Subcommand)]
pub(crate) enum Command {
    /// Ask the node on this machine how it is
    ///
    /// Prints `ok`, `starting`, or what is wrong. Exit code 0 for the first two, 1 otherwise. Asks no
    /// other node. Give --data DIR, or the node's --config.
    Health {
        /// Take `starting` for a failure: the node must serve
        #[arg(long)]
        ready: bool,
    },
    /// Restart the containers of one cluster for its nodes, so that no node needs the engine's socket
    Reviver(revive::service::Flags),
    /// Start a process that reads the files of a client
    #[command(hide = true)]
    ReadDataset,
}

/// The certificates of a node. Relative paths are relative to the configuration file.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TlsFiles {
    /// Certificate of the authority of nodes.
    pub(crate) peer_ca: PathBuf,
    /// Certificate of the authority of clients.
    pub(crate) client_ca: PathBuf,
    /// This node's certificate.
    pub(crate) cert: PathBuf,
    /// Its key.
    pub(crate) key: PathBuf,
}

/// A node's settings.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Settings {
    /// The cluster's name.
    pub(crate) cluster: String,
    /// This node's name; must be the one in its certificate.
    pub(crate) node: NodeId,
    /// Data folder.
    pub(crate) data: PathBuf,
    /// Address to listen on.
    #[serde(default = "loopback")]
    pub(crate) bind: IpAddr,
    /// Address the others reach this node at.
    pub(crate) advertise: Option<IpAddr>,
    /// UDP port of the membership datagrams.
    pub(crate) gossip_port: u16,
    /// UDP port of connections between nodes.
    pub(crate) peer_port: u16,
    /// UDP port of client connections.
    pub(crate) client_port: u16,
    /// TCP port of HTTP; without it, nothing is served over HTTP.
    pub(crate) http_port: Option<u16>,
    /// Address to listen on for HTTP.
    #[serde(default = "loopback")]
    pub(crate) http_bind: IpAddr,
    /// Where browsers reach this node over HTTP, if not at `advertise` and `http_port`.
    pub(crate) http_advertise: Option<SocketAddr>,
    /// TCP port for PostgreSQL clients, at `http_bind`.
    pub(crate) pg_port: Option<u16>,
    /// Where they reach this node, if not at the host of HTTP and `pg_port`.
    pub(crate) pg_advertise: Option<SocketAddr>,
    /// Who reads over HTTP without a token: `status` or `tokens` (nobody), `local`, or `everyone`.
    #[serde(default)]
    pub(crate) http_readers: Readers,
    /// Names under which this node is asked over HTTP, beside `localhost` and its own.
    #[serde(default)]
    pub(crate) http_hosts: Vec<String>,
    /// Origins whose web pages may send SQL with a token.
    #[serde(default)]
    pub(crate) http_origins: Vec<String>,
    /// Most MiB of a request with events, packed and unpacked.
    #[serde(default = "small::<_, 16>")]
    pub(crate) http_events_mib: u16,
    /// A statement over HTTP that takes so many milliseconds is logged; 0 logs none.
    #[serde(default = "large::<1_000>")]
    pub(crate) slow_statement_ms: u64,
    /// Whether HTTP and the PostgreSQL port do without TLS also beyond this host, unless there is an `http_cert`.
    #[serde(default)]
    pub(crate) http_plain_text: bool,
    /// Certificate and chain for HTTP (PEM); with it everything goes through TLS. Beyond this host, the default is
    /// the node's own certificate.
    pub(crate) http_cert: Option<PathBuf>,
    /// Its key.
    pub(crate) http_key: Option<PathBuf>,
    /// Authorities that vouch for webhooks (PEM); those of the system without it.
    pub(crate) webhook_ca: Option<PathBuf>,
    /// The only hosts and networks that webhooks may go to; without it every public address.
    #[serde(default)]
    pub(crate) webhook_allow: cortado_stream::Destinations,
    /// Events that each stream may keep, in MiB as they were sent; no limit without it.
    pub(crate) stream_quota_mib: Option<u64>,
    /// Gossip addresses of other nodes.
    #[serde(default)]
    pub(crate) join: Vec<String>,
    /// Members that must have joined before the first job is accepted.
    #[serde(default = "small::<_, 1>")]
    pub(crate) expected_nodes: u16,
    /// Copies aimed at (R).
    #[serde(default = "small::<_, 3>")]
    pub(crate) replicas: u8,
    /// Copies needed before an acknowledgement (W).
    #[serde(default = "small::<_, 2>")]
    pub(crate) min_copies: u8,
    /// The members with which the cluster has begun, if they were too few for R and W. These then rise with the members.
    pub(crate) first_nodes: Option<std::num::NonZeroU16>,
    /// The name of the nodes that may fail together with this one.
    pub(crate) zone: Option<Zone>,
    /// A key that has no effect. The node warns of it, so that a configuration of 0.3.0 still starts.
    pub(crate) max_protocol: Option<u32>,
    /// Slots of new jobs.
    #[serde(default = "small::<_, 64>")]
    pub(crate) slots: u8,
    /// Timing of the failure detector: `lan` or `shared`.
    #[serde(default = "lan")]
    pub(crate) profile: String,
    /// Jobs that run at once.
    #[serde(default = "small::<_, 4>")]
    pub(crate) max_running_jobs: u32,
    /// Memory for jobs, in MiB. Default: half of the machine's or of the control group's memory.
    pub(crate) memory_mib: Option<u64>,
    /// Time without a batch after which an upload loses its place in the queue.
    #[serde(default = "large::<30>")]
    pub(crate) upload_idle_seconds: u64,
    /// How long a member may be away before its copies are made anew elsewhere, while W others are left.
    #[serde(default = "large::<60>")]
    pub(crate) rereplicate_after_seconds: u64,
    /// How long a job is kept after its last sign of life.
    #[serde(default = "large::<86_400>")]
    pub(crate) job_ttl_seconds: u64,
    /// Time limit for the handover after SIGTERM.
    #[serde(default = "large::<20>")]
    pub(crate) drain_seconds: u64,
    /// Log filter, overridden by `CORTADO_LOG`; see `EnvFilter` in the crate `tracing-subscriber`.
    #[serde(default = "log")]
    pub(crate) log: String,
    /// Format of the log's lines.
    #[serde(default)]
    pub(crate) log_format: LogFormat,
    /// Where traces are sent (OTLP over HTTP), for example `http://127.0.0.1:4318/v1/traces`; nowhere if
    /// not given.
    pub(crate) otlp_endpoint: Option<String>,
    /// Free space below which the node takes no batches, in MiB.
    #[serde(default = "large::<256>")]
    pub(crate) disk_reserve_mib: u64,
    /// How this node brings other nodes back: `process` (those with folders beside its own),
    /// `docker` (those in labelled containers) or `none` (another program does it).
    #[serde(default = "none")]
    pub(crate) reviver: String,
    /// The socket of `cortado-node reviver`, for `reviver = "docker"`.
    #[serde(default = "reviver_socket")]
    pub(crate) reviver_socket: PathBuf,
    /// A key that has no effect. The node warns of it.
    pub(crate) docker_host: Option<String>,
    /// Whether clients may disturb this node's network and disk (`cortado chaos`).
    #[serde(default)]
    pub(crate) allow_chaos: bool,
    /// Worker threads; the number of cores if not given.
    pub(crate) workers: Option<usize>,
    /// Certificates.
    pub(crate) tls: TlsFiles,
    /// Whether the advertised address is looked up by the host's name.
    #[serde(skip)]
    pub(crate) follow_own_name: bool,
    /// Whether the data folder is an older copy.
    #[serde(skip)]
    pub(crate) restored: bool,
    /// The folder of the configuration file.
    #[serde(skip)]
    pub(crate) folder: PathBuf,
}

/// The format of the log's lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "snake_case")]
pub(crate) enum LogFormat {
    /// Text on a terminal, JSON otherwise.
    #[default]
    Auto,
    /// Text for people.
    Text,
    /// One JSON object a line.
    Json,
}

const fn loopback() -> IpAddr {
    IpAddr::V4(std::net::Ipv4Addr::LOCALHOST)
}
/// A default of at most 255, in any type of integers.
fn small<T: From<u8>, const N: u8>() -> T {
    N.into()
}

const fn large<const N: u64>() -> u64 {
    N
}

fn reviver_socket() -> PathBuf {
    revive::service::SOCKET.into()
}
fn log() -> String {
    "info".to_owned()
}
fn none() -> String {
    "none".to_owned()
}
fn lan() -> String {
    "lan".to_owned()
}

/// Range of `memory_mib`. With less than its start, even small jobs fail.
const MEMORY_MIB: std::ops::RangeInclusive<u64> = 32..=(1 << 30);
/// Memory for jobs if the system does not report its size.
const FALLBACK: u64 = 1 << 30;
/// Pause between two lookups of the host's own name.
const NAME_PAUSE: Duration = Duration::from_secs(1);

impl Settings {
    /// Reads the file, then applies flags and environment.
    ///
    /// # Errors
    /// A sentence that names the file and the key.
    pub(crate) fn load(flags: &Flags) -> anyhow::Result<Self> {
        let Some(path) = &flags.config else {
            bail!("no configuration: give --config FILE (`cortado local up` writes one per node)");
        };
        let text = std::fs::read_to_string(path)
            .with_context(|| format!("can't read {}", path.display()))?;
        let mut settings: Self =
            toml::from_str(&text).with_context(|| format!("{} is wrong", path.display()))?;
        let folder = path.parent().unwrap_or(Path::new("."));
        settings.resolve(folder);
        if let Some(data) = &flags.data {
            settings.data.clone_from(data);
        }
        settings.bind = flags.bind.unwrap_or(settings.bind);
        if let Some(join) = &flags.join {
            settings.join.clone_from(join);
        }
        // Kubernetes passes an empty value for a label that the pod lacks.
        if let Some(name) = flags.zone.as_ref().filter(|name| !name.is_empty()) {
            let wrong = || format!("--zone or CORTADO_ZONE is \"{name}\"");
            settings.zone = Some(Zone::try_from(name.clone()).with_context(wrong)?);
        }
        settings.http_bind = flags.http_bind.unwrap_or(settings.http_bind);
        settings
            .http_hosts
            .extend(flags.http_hosts.iter().filter(|name| !name.is_empty()).cloned());
        settings.http_plain_text |= flags.http_plain_text;
        settings.pg_port = flags.pg_port.or(settings.pg_port);
        settings.pg_advertise = flags.pg_advertise.or(settings.pg_advertise);
        settings.allow_chaos |= flags.allow_chaos;
        settings.restored = flags.restored;
        settings.log_format = flags.log_format.unwrap_or(settings.log_format);
        settings.advertise = flags.advertise.or(settings.advertise);
        settings.follow_own_name = settings.advertise.is_none() && settings.bind.is_unspecified();
        settings.check().with_context(|| format!("{} is wrong", path.display()))?;
        Ok(settings)
    }

    fn resolve(&mut self, folder: &Path) {
        self.folder = folder.to_owned();
        let tls = &mut self.tls;
        let files = [&mut tls.peer_ca, &mut tls.client_ca, &mut tls.cert, &mut tls.key];
        let http = self.http_cert.iter_mut().chain(&mut self.http_key).chain(&mut self.webhook_ca);
        for path in files.into_iter().chain([&mut self.data]).chain(http) {
            if path.is_relative() {
                *path = folder.join(&*path);
            }
        }
    }

    fn check(&self) -> anyhow::Result<()> {
        if self.slots == 0 || usize::from(self.slots) > limits::SLOTS {
            bail!("slots = {}: expected 1 to {}", self.slots, limits::SLOTS);
        }
        if self.min_copies == 0 || self.min_copies > self.replicas {
            bail!("min_copies = {}: expected 1 to replicas ({})", self.min_copies, self.replicas);
        }
        if usize::from(self.replicas) > limits::MEMBERS {
            bail!("replicas = {}: expected at most {}", self.replicas, limits::MEMBERS);
        }
        if let Err(error) = self.log.parse::<tracing_subscriber::EnvFilter>() {
            bail!("log = \"{}\": {error}; expected for example info,cortado_core=debug", self.log);
        }
        if let Some(url) = &self.otlp_endpoint {
            let parts = url.parse::<hyper::Uri>();
            let is_http = |url: &hyper::Uri| matches!(url.scheme_str(), Some("http" | "https"));
            if !parts.as_ref().is_ok_and(|url| is_http(url) && url.host().is_some()) {
                bail!(
                    "otlp_endpoint = \"{url}\": expected for example http://127.0.0.1:4318/v1/traces"
                );
            }
        }
        for listed in &self.http_origins {
            // A browser sends exactly this form, so no other would ever match.
            let origin = Url::parse(listed).map(|url| url.origin()).ok().filter(Origin::is_tuple);
            let sent = origin
                .map(|origin| origin.ascii_serialization())
                .filter(|sent| !sent.contains('*'));
            if sent.as_ref() != Some(listed) {
                let example = sent.as_deref().unwrap_or("https://app.example.com");
                bail!(
                    "http_origins has \"{listed}\": expected one whole origin, such as {example}"
                );
            }
        }
        if let Some(mib) = self.memory_mib.filter(|mib| !MEMORY_MIB.contains(mib)) {
            bail!("memory_mib = {mib}: expected {} or more", MEMORY_MIB.start());
        }
        if self.pg_port == Some(0) {
            bail!("pg_port: expected 1 to 65535");
        }
        if self.http_cert.is_some() != self.http_key.is_some() {
            bail!("http_cert and http_key: expected both or none");
        }
        if !(1..=1024).contains(&self.http_events_mib) {
            bail!("http_events_mib = {}: expected 1 to 1024", self.http_events_mib);
        }
        if self.max_running_jobs == 0 {
            bail!("max_running_jobs = 0: expected at least 1");
        }
        if self.advertise.is_some_and(|address| address.is_unspecified()) {
            bail!("advertise = \"{}\": expected the IP the others reach", self.advertised());
        }
        self.reviver()?;
        self.detector_profile().map(|_| ())
    }

    /// Makes the reviver that the settings name.
    ///
    /// # Errors
    /// If the name is unknown, or the reviver can't work with these settings.
    pub(crate) fn reviver(&self) -> anyhow::Result<Option<Arc<dyn Reviver>>> {
        revive::named(&self.reviver, &self.folder, &self.reviver_socket)
    }

    /// Timing of the failure detector.
    ///
    /// # Errors
    /// If the name is neither `lan` nor `shared`.
    pub(crate) fn detector_profile(&self) -> anyhow::Result<Profile> {
        match self.profile.as_str() {
            "lan" => Ok(Profile::Lan),
            "shared" => Ok(Profile::Shared),
            other => bail!("profile = \"{other}\": expected \"lan\" or \"shared\""),
        }
    }

    /// Looks up the advertised address if it follows the host's name. Repeats the lookup while the
    /// name service does not answer, or names another host.
    ///
    /// # Errors
    /// If the name resolves only to loopback addresses, and no address in `join` leads out of this host.
    pub(crate) fn find_own_address(&mut self) -> anyhow::Result<()> {
        let mut told = String::new();
        while self.follow_own_name && self.advertise.is_none() {
            let why = match own_addresses(self.bind, &self.join) {
                Ok(addresses) => {
                    self.advertise = addresses.first().copied();
                    continue;
                }
                Err(OwnName::Loopback(name)) => bail!(
                    "others can't reach this node by this host's name, {name}: it stands for a \
                     loopback address, and no address in `join` shows another way; give advertise = \
                     \"IP the others reach\""
                ),
                Err(why) => why.to_string(),
            };
            if told != why {
                tracing::warn!("waiting for an address to be reached at: {why}");
                told = why;
            }
            std::thread::sleep(NAME_PAUSE);
        }
        Ok(())
    }

    /// The address that the other nodes use for this node.
    pub(crate) fn advertised(&self) -> IpAddr {
        self.advertise.unwrap_or(self.bind)
    }

    /// Where browsers reach this node over HTTP, which listens on `port`; `None` if that is not known.
    pub(crate) fn http_addr(&self, port: u16) -> Option<SocketAddr> {
        let reachable = !self.http_bind.is_loopback() || self.advertised().is_loopback();
        let own = || reachable.then(|| SocketAddr::new(self.advertised(), port));
        self.http_advertise.or_else(own)
    }

    /// Where PostgreSQL clients reach this node; `None` without the port, or if that is not known.
    pub(crate) fn pg_addr(&self) -> Option<SocketAddr> {
        let port = self.pg_port?;
        self.pg_advertise.or_else(|| Some(SocketAddr::new(self.http_addr(port)?.ip(), port)))
    }

    /// The files of the certificate for HTTP and the PostgreSQL port, and of its key; `None` for plain text.
    pub(crate) fn http_certificate(&self) -> Option<(&Path, &Path)> {
        let own = || self.shows_own_certificate().then_some((&*self.tls.cert, &*self.tls.key));
        self.http_cert.as_deref().zip(self.http_key.as_deref()).or_else(own)
    }

    /// Whether HTTP and PostgreSQL clients get the node's own certificate, since they may be on other hosts.
    pub(crate) fn shows_own_certificate(&self) -> bool {
        let has_port = self.http_port.or(self.pg_port).is_some();
        let is_open = has_port && !self.http_bind.to_canonical().is_loopback();
        is_open && self.http_cert.is_none() && !self.http_plain_text
    }

    /// Bytes of memory for jobs.
    pub(crate) fn memory(&self) -> usize {
        let set = self.memory_mib.map(|mib| mib << 20);
        let bytes =
            set.unwrap_or_else(|| crate::system::machine::memory().map_or(FALLBACK, |all| all / 2));
        usize::try_from(bytes).unwrap_or(usize::MAX)
    }

    /// Number of threads that parse and fold.
    pub(crate) fn threads(&self) -> usize {
        self.workers.unwrap_or_else(crate::system::machine::cores).max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = r#"
        cluster = "c"
        node = "node-1"
        data = "data"
        gossip_port = 1
        peer_port = 2
        client_port = 3
        [tls]
        peer_ca = "a"
        client_ca = "b"
        cert = "c"
        key = "d"
    "#;

    fn load(text: &str) -> anyhow::Result<Settings> {
        let settings: Settings = toml::from_str(text)?;
        settings.check()?;
        Ok(settings)
    }

    #[test]
    fn defaults_fill_what_is_not_said() {
        let settings = load(GOOD).unwrap();
        assert_eq!((settings.replicas, settings.min_copies, settings.slots), (3, 2, 64));
        assert_eq!(settings.advertised(), loopback());
    }

    #[test]
    fn flags_set_the_zone_and_open_http() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), format!("zone = 'a'\nhttp_hosts = ['x']\n{GOOD}")).unwrap();
        let with = |flag: &str| {
            let words = ["cortado-node", "--config", file.path().to_str().unwrap(), flag];
            Settings::load(&<Flags as clap::Parser>::try_parse_from(words).unwrap())
        };
        assert_eq!(with("--zone=b").unwrap().zone.unwrap().to_string(), "b");
        assert_eq!(with("--zone=").unwrap().zone.unwrap().to_string(), "a");
        assert!(with("--zone=a b").unwrap_err().to_string().contains("CORTADO_ZONE"));
        assert!(with("--http-bind=0.0.0.0").unwrap().http_bind.is_unspecified());
        assert_eq!(with("--http-hosts=y,z").unwrap().http_hosts, ["x", "y", "z"]);
    }

    #[test]
    fn beyond_its_host_a_node_has_tls_unless_told_otherwise() {
        let own = "http_cert = 'web'\nhttp_key = 'k'";
        for port in ["http_port", "pg_port"] {
            for (bind, more, shown) in [
                ("127.0.0.1", "", None),
                ("::1", "", None),
                ("0.0.0.0", "", Some("c")),
                ("::", "", Some("c")),
                ("10.0.0.1", "", Some("c")),
                ("10.0.0.1", "http_plain_text = true", None),
                ("10.0.0.1", own, Some("web")),
                ("10.0.0.1", &*format!("http_plain_text = true\n{own}"), Some("web")),
            ] {
                let settings =
                    load(&format!("{port} = 4\nhttp_bind = '{bind}'\n{more}\n{GOOD}")).unwrap();
                let chain = settings.http_certificate().map(|(chain, _)| chain);
                assert_eq!(chain, shown.map(Path::new), "{port} at {bind} with {more}");
            }
        }
    }

    #[test]
    fn an_origin_is_written_as_browsers_send_it() {
        let load = |origin| load(&format!("http_origins = ['{origin}']\n{GOOD}"));
        assert!(load("http://localhost:3000").is_ok());
        for (wrong, right) in [
            ("https://Shop.example:443/usage", "https://shop.example"),
            ("https://*.shop.example", "https://app.example.com"),
            ("localhost:3000", "https://app.example.com"),
            ("null", "https://app.example.com"),
        ] {
            assert!(load(wrong).unwrap_err().to_string().ends_with(right), "{wrong}");
        }
    }

    #[test]
    fn mistakes_are_named() {
        for (line, told) in [
            ("replica = 3", "replica"),
            ("slots = 65", "slots = 65"),
            ("min_copies = 4", "min_copies = 4"),
            ("reviver = \"magic\"", "magic"),
            ("profile = \"wan\"", "profile = \"wan\""),
            ("advertise = \"0.0.0.0\"", "the IP the others reach"),
            ("max_running_jobs = 0", "max_running_jobs"),
            ("otlp_endpoint = \"ftp://h/v1/traces\"", "expected for example http://"),
            ("log_format = \"xml\"", "expected one of `auto`, `text`, `json`"),
        ] {
            let error = load(&format!("{line}\n{GOOD}")).expect_err(line);
            assert!(format!("{error:#}").contains(told), "{line}: {error:#}");
        }
    }
}
