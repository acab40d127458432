//! A node's reviver and the service, in front of a mock of the engine.

mod mock;

use std::os::unix::fs::PermissionsExt;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::task::JoinSet;

use self::mock::MockEngine;
use super::engine::Engine;
use super::*;

const QUICK: Limits = Limits { look: Duration::from_millis(50), revive: Duration::from_millis(50) };

/// A service in this process.
pub(crate) struct Service {
    folder: tempfile::TempDir,
    serving: JoinSet<io::Error>,
}

impl Service {
    /// A service outside of any container.
    pub(crate) fn of(cluster: &str, engine: &Path) -> Self {
        let mut service = Self::stopped();
        service.start(Engine::new(engine, cluster, None, Limits::USUAL));
        service
    }

    pub(crate) fn reviver(&self) -> DockerReviver {
        DockerReviver::new(&self.socket())
    }

    /// The service of the cluster `shop` in the Compose project `ours`.
    fn with_mock() -> (Self, MockEngine) {
        let mut service = Self::stopped();
        let engine = MockEngine::at(&service.engine());
        service.start_in_project(Limits::USUAL);
        (service, engine)
    }

    fn stopped() -> Self {
        Self { folder: tempfile::tempdir().unwrap(), serving: JoinSet::new() }
    }

    fn start_in_project(&mut self, limits: Limits) {
        self.start(Engine::new(&self.engine(), "shop", Some("service"), limits));
    }

    fn start(&mut self, engine: Engine) {
        self.serving.spawn(service::serve(service::listen(&self.socket()).unwrap(), engine));
    }

    fn socket(&self) -> PathBuf {
        self.folder.path().join("reviver.sock")
    }

    fn engine(&self) -> PathBuf {
        self.folder.path().join("engine.sock")
    }

    /// All that the service answers to these bytes.
    async fn answer_to(&self, request: &str) -> String {
        let (mut stream, mut answer) = (UnixStream::connect(self.socket()).await.unwrap(), vec![]);
        stream.write_all(request.as_bytes()).await.unwrap();
        // The system reports a reset after the answer if the service has left bytes unread.
        let _ = stream.read_to_end(&mut answer).await;
        String::from_utf8(answer).unwrap()
    }
}

fn id(name: &str) -> NodeId {
    name.parse().unwrap()
}

#[tokio::test]
async fn a_node_of_the_cluster_is_inspected_started_and_killed() {
    let (service, engine) = Service::with_mock();
    let (reviver, node) = (service.reviver(), id("node-1"));
    assert_eq!(reviver.inspect(node).await, Evidence::Exited);
    reviver.revive(node, false).await.unwrap();
    assert_eq!(reviver.inspect(node).await, Evidence::Healthy);
    reviver.revive(node, false).await.unwrap();
    reviver.revive(node, true).await.unwrap();
    let expected = ["start", "kill", "start"].map(|verb| format!("POST /containers/one/{verb}"));
    assert_eq!(engine.changes(), expected);
}

#[tokio::test]
async fn no_other_container_is_inspected_or_touched() {
    let (service, engine) = Service::with_mock();
    let reviver = service.reviver();
    let like_named = ["node-2", "node-3", "node-4", "node-5", "node-6", "node-", "node-10"];
    for name in like_named.into_iter().chain(["one", "database", "service", "..", "json"]) {
        assert_eq!(reviver.inspect(id(name)).await, Evidence::Unknown, "{name}");
        for refused in [reviver.revive(id(name), false).await, reviver.revive(id(name), true).await]
        {
            assert!(refused.unwrap_err().to_string().contains("no container"), "{name}");
        }
    }
    let twins = reviver.revive(id("node-7"), false).await.unwrap_err().to_string();
    assert!(twins.ends_with("all but one of twin-a, twin-b"), "{twins}");
    let mut requests = engine.requests();
    requests.sort();
    requests.dedup();
    assert_eq!(requests, ["GET /containers/json", "GET /containers/service/json", "GET /version"]);
}

#[tokio::test]
async fn a_service_of_no_project_touches_no_container_of_a_project() {
    let (other, engine) = Service::with_mock();
    let service = Service::of("shop", &other.engine());
    assert!(service.reviver().revive(id("node-3"), false).await.is_err());
    service.reviver().revive(id("node-4"), false).await.unwrap();
    assert_eq!(engine.changes(), ["POST /containers/no-project/start"]);
}

#[tokio::test]
async fn no_other_request_reaches_the_engine() {
    let (service, engine) = Service::with_mock();
    let too_long = format!("{}{{\"start\":\"node-1\"}}", " ".repeat(5_000));
    for request in [
        "POST /containers/create HTTP/1.1\r\n\r",
        "POST /containers/one/exec HTTP/1.1\r\n\r",
        "GET /containers/one/archive?path=/ HTTP/1.1\r\n\r",
        "GET /containers/one/json HTTP/1.1\r\n\r",
        r#"{"exec":"node-1"}"#,
        r#"{"create":{"Image":"cortado"}}"#,
        r#"{"start":"node-1","restart":"node-1"}"#,
        r#"{"start":{"id":"database"}}"#,
        r#"{"start":"node-1/../database"}"#,
        r#"{"start":"node-1%2f"}"#,
        r#"{"restart":"node-1?signal=HUP"}"#,
        r#"{"start":"node-1\u0000"}"#,
        r#"{"inspect":""}"#,
        r#"{"ends":"0&filters="}"#,
        "",
        &too_long,
    ] {
        let answer = service.answer_to(&format!("{request}\n")).await;
        assert!(answer.starts_with(r#"{"refused":"this service only"#), "{request}: {answer}");
    }
    assert_eq!(engine.requests(), [""; 0]);
}

#[tokio::test]
async fn a_node_learns_only_states_and_the_names_of_its_peers() {
    let (service, _engine) = Service::with_mock();
    assert_eq!(service.answer_to("{\"inspect\":\"node-1\"}\n").await, "{\"found\":\"exited\"}\n");
    let ends = ["node-1", "node-7", "node-7", "node-8"].map(|n| format!("{{\"ended\":\"{n}\"}}\n"));
    assert_eq!(service.answer_to("{\"ends\":0}\n").await, format!("\"done\"\n{}", ends.concat()));
    assert_eq!(
        service.reviver().revive(id("node-8"), false).await.unwrap_err().to_string(),
        "the container engine has failed; the log of `cortado-node reviver` says why"
    );
}

#[tokio::test]
async fn a_service_that_has_died_starts_again_and_is_found() {
    let (mut service, _engine) = Service::with_mock();
    let (reviver, node) = (Arc::new(service.reviver()), id("node-1"));
    service.serving.shutdown().await;
    let mut ends = Arc::clone(&reviver).ends();
    assert_eq!(reviver.inspect(node).await, Evidence::Unknown);
    assert!(
        reviver.revive(node, false).await.unwrap_err().to_string().contains("start that service")
    );
    service.start_in_project(Limits::USUAL);
    assert_eq!(ends.recv().await, Some(node));
    reviver.revive(node, false).await.unwrap();
}

#[tokio::test]
async fn the_socket_is_closed_to_others_and_replaces_nothing_in_use() {
    let (service, _engine) = Service::with_mock();
    assert_eq!(service.socket().metadata().unwrap().permissions().mode() & 0o777, 0o660);
    let file = service.folder.path().join("file");
    std::fs::write(&file, "kept").unwrap();
    for taken in [&file, &service.socket(), &service.engine()] {
        assert_eq!(service::listen(taken).unwrap_err().kind(), io::ErrorKind::AddrInUse);
    }
    assert_eq!(service.reviver().inspect(id("node-1")).await, Evidence::Exited);
}

#[tokio::test]
async fn an_engine_that_hangs_is_no_evidence() {
    // No answer, and half an answer.
    for said in ["", "HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n"] {
        let mut service = Service::stopped();
        let listener = UnixListener::bind(service.engine()).unwrap();
        let engine = tokio::spawn(async move {
            let mut connections = Vec::new();
            while let Ok((mut connection, _)) = listener.accept().await {
                let _ = connection.read(&mut [0; 1 << 10]).await;
                let _ = connection.write_all(said.as_bytes()).await;
                connections.push(connection);
            }
        });
        service.start_in_project(QUICK);
        let (reviver, node) = (service.reviver(), id("node-1"));
        assert_eq!(reviver.inspect(node).await, Evidence::Unknown);
        for refused in [reviver.revive(node, false).await, reviver.revive(node, true).await] {
            assert!(refused.unwrap_err().to_string().contains("has not answered"));
        }
        engine.abort();
    }
}

#[tokio::test]
async fn an_engine_that_is_gone_is_no_evidence() {
    let mut service = Service::stopped();
    service.start_in_project(Limits::USUAL);
    let (reviver, node) = (service.reviver(), id("node-1"));
    assert_eq!(reviver.inspect(node).await, Evidence::Unknown);
    assert!(reviver.revive(node, false).await.unwrap_err().to_string().contains("engine's socket"));
}

#[tokio::test]
async fn a_service_that_hangs_is_no_evidence() {
    let service = Service::stopped();
    let _silent = UnixListener::bind(service.socket()).unwrap();
    let (reviver, node) = (DockerReviver { limits: QUICK, ..service.reviver() }, id("node-1"));
    assert_eq!(reviver.inspect(node).await, Evidence::Unknown);
    assert!(reviver.revive(node, false).await.unwrap_err().to_string().contains("timed out"));
}
