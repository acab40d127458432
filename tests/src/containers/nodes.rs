//! The nodes of a cluster as containers.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::{Deref, Range};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::Value;

use super::engine::{Engine, docker, run};
use super::janitor::Janitor;
use super::proxy::EngineProxy;
use super::repository::repository;
use super::{engine, image, proxy};
use crate::cluster::{Client, Coffee, Turn, path_text, wait_for};

/// The script that writes compose files.
const SCRIPT: &str = "scripts/compose.sh";

/// Such a script, independent of this process's environment.
fn compose_script(file: &Path) -> Command {
    let mut script = Command::new("bash");
    script.arg(file);
    let path = std::env::var_os("PATH").unwrap_or_default();
    script.env_clear().env("PATH", path);
    script
}

/// The output of `scripts/compose.sh` for so many nodes, and the file in the repository.
///
/// # Panics
/// If the script fails, or there is no such file.
#[must_use]
pub fn compose_files(nodes: usize) -> [String; 2] {
    let mut script = compose_script(&repository().join(SCRIPT));
    script.arg(nodes.to_string()).env("COMPOSE_FILE", "-");
    let written = run(&mut script).unwrap_or_else(|why| panic!("{why}"));
    let kept = std::fs::read_to_string(repository().join("docker-compose.yml"));
    [written, kept.expect("the repository has a compose file").trim_end().to_owned()]
}

/// The repository's compose file as Compose reads it with these variables; `None` if there is no engine.
///
/// # Panics
/// If Compose refuses the file.
#[must_use]
pub fn compose_config(variables: &[(&str, &str)]) -> Option<String> {
    let mut compose = Engine::find()?.compose();
    compose.args(["--file", "docker-compose.yml"]);
    compose.args(["--profile", "events", "config"]).envs(variables.iter().copied());
    Some(run(compose.current_dir(repository())).unwrap_or_else(|why| panic!("{why}")))
}

/// Lines of each node's log that a failed test prints.
const LOG_LINES: &str = "40";
/// Published ports lie below those of local clusters and those that the system gives to outgoing sockets.
/// So no other test takes one while its container is down.
const PORTS: Range<u16> = 7_500..10_000;
/// Distance between the published ports of two nodes in the compose file.
const PORT_STEP: u16 = 10;
/// The PostgreSQL ports follow those of HTTP, with room for a cluster to grow.
const PG_OFFSET: u16 = 20;
/// Seconds until a cluster is whole, at its start or after a fault.
pub(super) const WHOLE: u64 = 60;

/// A cluster of containers in a folder of its own.
pub struct Containers {
    // The fields are dropped in this order.
    pub(super) proxy: Option<EngineProxy>,
    pub(super) _janitor: Janitor,
    pub(super) root: tempfile::TempDir,
    pub(super) _turn: Turn,
    pub(super) client: Client,
    pub(super) engine: Engine,
    /// Name of the cluster and of the compose project.
    pub(super) name: String,
    pub(super) nodes: usize,
    pub(super) first_port: u16,
}

/// The state of a node's container, as the engine reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct State {
    /// The container's id.
    pub id: String,
    /// Time of its last start: with the id, this identifies a run.
    pub started: String,
    /// `running`, `exited`, `paused` …
    pub status: String,
    /// Exit code of its last end.
    pub exit_code: i64,
    /// Its address in the cluster's network; empty if it has none.
    pub address: String,
    /// Seconds that it may take to stop.
    pub stop_seconds: Option<i64>,
    /// Whether its rights are minimal: not root, only its volume is writable, no capabilities, no
    /// way to get any, no further group, and no socket of the engine.
    pub confined: bool,
}

impl Containers {
    /// Starts a cluster; `None` if there is no engine.
    ///
    /// # Panics
    /// If the cluster does not start, like all methods here: a test can't continue then.
    #[must_use]
    pub fn up(nodes: usize) -> Option<Self> {
        let cluster = Self::prepare(nodes)?;
        cluster.write_file(nodes, &cluster.engine.socket);
        cluster.start_all();
        Some(cluster)
    }

    /// Starts a cluster that reaches the engine through a proxy that can be closed.
    #[must_use]
    pub fn up_behind_proxy(nodes: usize) -> Option<Self> {
        let mut cluster = Self::prepare(nodes)?;
        let proxy = EngineProxy::open_in(&cluster.path("engine"), &cluster.engine.socket);
        cluster.write_file(nodes, proxy.folder());
        cluster.proxy = Some(proxy);
        let text = std::fs::read_to_string(cluster.file()).expect("it was written");
        let flag = "--engine, /var/run/docker.sock";
        let text = text.replace(flag, &format!("{flag}/{}", proxy::SOCKET));
        std::fs::write(cluster.file(), text).expect("it can be written");
        cluster.start_all();
        Some(cluster)
    }

    pub(super) fn prepare(nodes: usize) -> Option<Self> {
        let engine = Engine::find()?;
        let turn = Turn::take();
        let root = tempfile::tempdir().expect("a temporary folder can be made");
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let name = format!("cortado-test-{}-{}", std::process::id(), since.as_millis());
        Some(Self {
            proxy: None,
            _janitor: Janitor::of(&name),
            client: Client::new(root.path()),
            root,
            _turn: turn,
            engine,
            name,
            nodes,
            first_port: free_ports(nodes),
        })
    }

    /// Starts a cluster that has ports for up to `most` nodes. [`Self::names`] lists all of these.
    #[must_use]
    pub fn up_with_room(nodes: usize, most: usize) -> Option<Self> {
        let cluster = Self::prepare(most)?;
        cluster.resize(nodes);
        Some(cluster)
    }

    /// Writes the compose file for so many nodes, and lets Compose add and remove containers.
    pub fn resize(&self, nodes: usize) {
        self.write_file(nodes, &self.engine.socket);
        let _ = self.compose(&["up", "-d", "--remove-orphans"]);
        self.await_whole();
    }

    pub(super) fn write_file(&self, nodes: usize, socket: &Path) {
        self.write_file_by(&repository().join(SCRIPT), &image::ensure(), nodes, socket);
    }

    pub(super) fn write_file_by(&self, script: &Path, image: &str, nodes: usize, socket: &Path) {
        // The files in it get the owner of this folder.
        std::fs::create_dir_all(self.dir()).expect("a folder can be made");
        let mut script = compose_script(script);
        script
            .arg(nodes.to_string())
            .env("COMPOSE_DIR", self.dir())
            .env("COMPOSE_FILE", self.file())
            .env("CLUSTER_NAME", &self.name)
            .env("FIRST_PORT", self.first_port.to_string())
            .env("HTTP_PORT", (self.first_port + 1).to_string())
            .env("PG_PORT", (self.first_port + PG_OFFSET).to_string())
            .env("DOCKER_SOCKET", socket)
            .env("IMAGE", image);
        run(&mut script).unwrap_or_else(|why| panic!("{why}"));
    }

    /// Runs `docker compose up`, and waits until the cluster is whole.
    pub fn start_all(&self) {
        let _ = self.compose(&["up", "-d"]);
        self.await_whole();
    }

    /// Runs `docker compose --profile events up`, which also publishes events.
    pub fn start_events(&self) {
        let _ = self.compose(&["--profile", "events", "up", "-d"]);
    }

    /// Leaves a second container with the labels of a node, as `docker compose run` does.
    pub fn run_once(&self, name: &str) {
        let _ = self.compose(&["run", "-T", "--no-deps", name, "--version"]);
    }

    /// Makes the container of a node in another project, as a second checkout does. It is
    /// not started, and is removed when the result is dropped.
    #[must_use]
    pub fn other_checkout(&self, name: &str) -> impl Sized + use<> {
        let project = format!("{}-other", self.name);
        let janitor = Janitor::of(&project);
        let _ = self.compose(&["--project-name", &project, "up", "--no-start", "--no-deps", name]);
        janitor
    }

    /// The text that `docker compose up` prints before the nodes start.
    #[must_use]
    pub fn greeting(&self) -> String {
        self.compose(&["logs", "--no-color", "init"])
    }

    /// The address and the token of the last URL that `docker compose up` has printed. Waits for that service's end.
    #[must_use]
    pub fn page(&self) -> (SocketAddr, String) {
        let id = self.container_of("page");
        let ended = || docker(&["inspect", "--format", "{{.State.Status}}", &id]) == "exited";
        wait_for("the service page to end", WHOLE, || ended().then_some(()));
        let said = self.compose(&["logs", "--no-color", "page"]);
        let url = said.rsplit_once("http://").and_then(|(_, url)| url.split_whitespace().next());
        let parts = url.and_then(|url| url.split_once("/#token="));
        let (address, token) = parts.unwrap_or_else(|| panic!("no URL in: {said}"));
        (address.parse().expect("an address"), token.to_owned())
    }

    /// The id of the container of any service.
    pub(super) fn container_of(&self, service: &str) -> String {
        let project = format!("label=com.docker.compose.project={}", self.name);
        let service = format!("label=com.docker.compose.service={service}");
        docker(&["ps", "-aq", "--filter", &project, "--filter", &service])
    }

    /// The address of a node for HTTP clients on this machine.
    #[must_use]
    pub fn http_address(&self, name: &str) -> SocketAddr {
        let number: u16 = name.trim_start_matches("node-").parse().expect("a node's name");
        (Ipv4Addr::LOCALHOST, self.first_port + number).into()
    }

    pub(super) fn file(&self) -> PathBuf {
        self.root.path().join("docker-compose.yml")
    }

    /// Runs `docker compose ARGUMENTS` for this cluster.
    pub(super) fn compose(&self, arguments: &[&str]) -> String {
        let mut compose = self.engine.compose();
        compose.args(arguments).env("COMPOSE_FILE", self.file());
        compose.env("COMPOSE_PROJECT_NAME", &self.name).current_dir(self.root.path());
        run(&mut compose).unwrap_or_else(|why| panic!("{why}"))
    }

    /// All nodes, running or not.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        (1..=self.nodes).map(|number| format!("node-{number}")).collect()
    }

    /// The address of a node for clients on this machine.
    #[must_use]
    pub fn address(&self, name: &str) -> String {
        let number: u16 = name.trim_start_matches("node-").parse().expect("a node's name");
        format!("127.0.0.1:{}", self.first_port + PORT_STEP * (number - 1))
    }

    /// The states of all containers.
    #[must_use]
    pub fn states(&self) -> BTreeMap<String, State> {
        let ours = format!("label=cortado.cluster={}", self.name);
        let project = format!("label=com.docker.compose.project={}", self.name);
        let filters = [&*ours, &*project, "label=com.docker.compose.oneoff=False"];
        let filters = filters.into_iter().flat_map(|filter| ["--filter", filter]);
        let list: Vec<_> = ["ps", "-aq", "--no-trunc"].into_iter().chain(filters).collect();
        let ids = docker(&list);
        let inspect: Vec<_> = std::iter::once("inspect").chain(ids.lines()).collect();
        if inspect.len() == 1 {
            return BTreeMap::new();
        }
        let found: Value = serde_json::from_str(&docker(&inspect)).expect("docker prints JSON");
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let state = |found: &Value| {
            let network = &found["NetworkSettings"]["Networks"][self.network()];
            let state = State {
                id: text(&found["Id"]),
                started: text(&found["State"]["StartedAt"]),
                status: text(&found["State"]["Status"]),
                exit_code: found["State"]["ExitCode"].as_i64().unwrap_or_default(),
                address: text(&network["IPAddress"]),
                stop_seconds: found["Config"]["StopTimeout"].as_i64(),
                confined: is_confined(found),
            };
            (text(&found["Config"]["Labels"]["cortado.node"]), state)
        };
        found.as_array().expect("a list").iter().map(state).collect()
    }

    /// The state of a node's container.
    #[must_use]
    pub fn state(&self, name: &str) -> State {
        self.states().remove(name).unwrap_or_else(|| panic!("{name} has no container"))
    }

    /// The text of a file in a node's container.
    ///
    /// # Panics
    /// If there is no such file.
    #[must_use]
    pub fn read_file(&self, name: &str, path: &str) -> String {
        let copy = self.root.path().join("copied");
        docker(&["cp", &format!("{}:{path}", self.state(name).id), &copy.to_string_lossy()]);
        std::fs::read_to_string(copy).expect("the copy can be read")
    }

    /// The containers' network.
    pub(super) fn network(&self) -> String {
        format!("{}_default", self.name)
    }

    /// The JSON output of a command at one node.
    pub(super) fn ask(&self, name: &str, arguments: &[&str]) -> Option<Value> {
        let address = self.address(name);
        // A call that fails is repeated by the caller, so it must not take the 30 s of a client.
        let look = self.cortado(arguments).args(&["--json", "--connect", &address]);
        let asked = look.args(&["--timeout", "3"]).run();
        (asked.code == Some(0)).then(|| asked.json())
    }

    /// The members that a node sees alive, with their generations.
    pub(super) fn view(&self, name: &str) -> Option<BTreeMap<String, u64>> {
        let nodes = self.ask(name, &["nodes"]).filter(|nodes| nodes["answered_by"] == name)?;
        let alive = nodes["members"].as_array()?.iter().filter(|m| m["state"] == "alive");
        let named = alive.map(|m| Some((m["id"].as_str()?.to_owned(), m["generation"].as_u64()?)));
        named.collect()
    }

    /// Waits until all running nodes have the same view: exactly the running nodes alive, in their
    /// present runs.
    pub fn await_whole(&self) {
        wait_for("all running nodes to see the same", WHOLE, || {
            let states = self.states().into_iter();
            let running = states.filter(|(_, state)| state.status == "running");
            let running: Vec<String> = running.map(|(name, _)| name).collect();
            let views: Option<Vec<_>> = std::thread::scope(|scope| {
                let asking: Vec<_> =
                    running.iter().map(|name| scope.spawn(|| self.view(name))).collect();
                asking.into_iter().map(|asking| asking.join().ok()?).collect()
            });
            let views = views?;
            let whole = views.first()?.keys().eq(&running);
            (whole && views.windows(2).all(|pair| pair[0] == pair[1])).then_some(())
        });
    }

    /// Checks the reports of a job, fetched from one node only.
    pub fn check_result(&self, data: &Coffee, job: &str, name: &str) {
        let folder = self.path(&format!("{job}-by-{name}"));
        let (out, address) = (path_text(&folder), self.address(name));
        let _ = self.cortado(&["result", job, "--out", &out, "--connect", &address]).run().ok();
        data.check_reports(&folder);
    }

    /// Waits until every running node reports that all entries have reached their owners.
    pub fn await_moves(&self) {
        for (name, _) in self.states().iter().filter(|(_, state)| state.status == "running") {
            wait_for(&format!("{name} to have moved everything"), WHOLE, || {
                let ring = self.ask(name, &["ring"])?;
                ring["moves"].as_array()?.is_empty().then_some(())
            });
        }
    }
}

impl Deref for Containers {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.client
    }
}

impl Drop for Containers {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        let ours = format!("label=com.docker.compose.project={}", self.name);
        let all = engine::try_docker(&["ps", "-a", "--filter", &ours, "--format", "{{.Names}}"]);
        for name in all.unwrap_or_default().lines() {
            let mut logs = Command::new("docker");
            let logs = logs.args(["logs", "--tail", LOG_LINES, name]).output();
            let text = logs.map(|logs| String::from_utf8_lossy(&logs.stderr).into_owned());
            eprintln!("--- end of the log of {name}\n{}", text.unwrap_or_default());
        }
    }
}

/// Reads the rights from the output of `docker inspect`.
fn is_confined(found: &Value) -> bool {
    let host = &found["HostConfig"];
    let root = found["Config"]["User"].as_str().is_none_or(|user| {
        user.is_empty() || user.split(':').any(|part| part == "0" || part == "root")
    });
    !root
        && host["ReadonlyRootfs"] == true
        && host["Privileged"] == false
        && host["CapDrop"] == serde_json::json!(["ALL"])
        && host["CapAdd"].is_null()
        && host["GroupAdd"].is_null()
        && !found["Mounts"].to_string().contains("docker.sock")
        && host["SecurityOpt"] == serde_json::json!(["no-new-privileges:true"])
}

/// The first of the nodes' published ports. All are free at the moment: those for clients (UDP), and those
/// for HTTP (TCP), which follow the first one.
fn free_ports(nodes: usize) -> u16 {
    let nodes = u16::try_from(nodes).expect("a few nodes");
    let is_free = |first: &u16| {
        (0..nodes).all(|node| {
            UdpSocket::bind((Ipv4Addr::LOCALHOST, first + node * PORT_STEP)).is_ok()
                && [1, PG_OFFSET].iter().all(|offset| {
                    TcpListener::bind((Ipv4Addr::LOCALHOST, first + offset + node)).is_ok()
                })
        })
    };
    let mut rng = StdRng::seed_from_u64(std::process::id().into());
    let firsts = PORTS.start..PORTS.end - nodes * PORT_STEP;
    wait_for("free ports", 10, || Some(rng.random_range(firsts.clone())).filter(is_free))
}
