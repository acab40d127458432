//! A mock of the engine. It ignores all filters and does whatever it is asked, so only the service protects a container.

use std::path::Path;
use std::sync::{Arc, Mutex};

use cortado_session::lock;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::task::JoinSet;

/// In the environment of each container, and in each error.
const SECRET: &str = "/home/ann/secret";

/// Id, cluster, node and Compose project of each container; an empty text stands for no label. All have been killed.
const CONTAINERS: [[&str; 4]; 13] = [
    ["service", "", "", "ours"],
    ["one", "shop", "node-1", "ours"],
    ["one-of-run", "shop", "node-1", "ours"],
    ["one-elsewhere", "shop", "node-1", "ours-2"],
    ["other-cluster", "shop-2", "node-2", "ours"],
    ["other-project", "shop", "node-3", "ours-2"],
    ["no-project", "shop", "node-4", ""],
    ["no-cluster", "", "node-5", "ours"],
    ["six-of-run", "shop", "node-6", "ours"],
    ["twin-a", "shop", "node-7", "ours"],
    ["twin-b", "shop", "node-7", "ours"],
    ["broken", "shop", "node-8", "ours"],
    ["database", "", "", ""],
];

#[derive(Default)]
struct State {
    /// Method and path of each request.
    requests: Vec<String>,
    running: Vec<String>,
}

pub(super) struct MockEngine {
    state: Arc<Mutex<State>>,
    _serving: JoinSet<()>,
}

impl MockEngine {
    pub(super) fn at(socket: &Path) -> Self {
        let (listener, state) = (UnixListener::bind(socket).unwrap(), Arc::default());
        let (shared, mut serving) = (Arc::clone(&state), JoinSet::new());
        serving.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                // The service may close a connection early.
                let _ = answer(stream, &shared).await;
            }
        });
        Self { state, _serving: serving }
    }

    /// All requests so far.
    pub(super) fn requests(&self) -> Vec<String> {
        lock(&self.state).requests.clone()
    }

    /// Those that change something.
    pub(super) fn changes(&self) -> Vec<String> {
        self.requests().into_iter().filter(|request| !request.starts_with("GET ")).collect()
    }
}

async fn answer(stream: UnixStream, state: &Mutex<State>) -> std::io::Result<()> {
    let (mut stream, mut head) = (BufReader::new(stream), String::new());
    while !head.ends_with("\r\n\r\n") {
        if stream.read_line(&mut head).await? == 0 {
            return Ok(());
        }
    }
    let words: Vec<_> = head.split([' ', '?']).collect();
    let path = words[1].split('/').skip_while(|part| part.is_empty() || part.starts_with("v1."));
    let (status, body) = route(words[0], &path.collect::<Vec<_>>(), &mut lock(state));
    let length = body.len();
    let head = format!("HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Length: {length}");
    stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).await
}

fn route(method: &str, path: &[&str], state: &mut State) -> (u16, String) {
    state.requests.push(format!("{method} /{}", path.join("/")));
    let ids = CONTAINERS.map(|[id, ..]| id);
    match *path {
        ["version"] => (200, json!({ "ApiVersion": "1.41" }).to_string()),
        ["events"] => {
            let end = |id| json!({ "Actor": { "ID": id, "Attributes": labels(id) } });
            (200, ids.map(|id| format!("{}\n", end(id))).concat())
        }
        ["containers", "json"] => {
            (200, json!(ids.map(|id| json!({ "Id": id, "Labels": labels(id) }))).to_string())
        }
        ["containers", id, "json"] => {
            let runs = state.running.iter().any(|running| running == id);
            let status = if runs { "running" } else { "exited" };
            let found = json!({
                "State": { "Status": status, "Running": runs, "ExitCode": 137 },
                "Config": { "Labels": labels(id), "Env": [format!("KEY={SECRET}")] },
            });
            (200, found.to_string())
        }
        ["containers", "broken", "start"] => (500, json!({ "message": SECRET }).to_string()),
        ["containers", id, verb] => {
            state.running.retain(|running| running != id);
            state.running.extend((verb == "start").then(|| id.to_owned()));
            (204, String::new())
        }
        _ => (204, String::new()),
    }
}

fn labels(id: &str) -> Value {
    let [_, cluster, node, project] = CONTAINERS.into_iter().find(|[its, ..]| *its == id).unwrap();
    let labels = [
        ("cortado.cluster", cluster),
        ("cortado.node", node),
        ("com.docker.compose.project", project),
        ("com.docker.compose.oneoff", if id.ends_with("-of-run") { "True" } else { "False" }),
    ];
    labels.into_iter().filter(|(_, value)| !value.is_empty()).collect()
}
