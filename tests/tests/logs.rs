//! The lines that nodes log: JSON with ids where standard error is no terminal, text on request.

use std::fs;
use std::process::{Command, Stdio};

use serde_json::Value;
use tests::cluster::{Cluster, job_id, path_text, wait_for};

/// All lines that a node has logged so far.
fn lines(cluster: &Cluster, node: &str) -> Vec<Value> {
    // The last one may not be whole yet.
    let text = cluster.log(node);
    let whole = text.rfind('\n').map_or("", |end| &text[..end]);
    let parse =
        |line: &str| serde_json::from_str(line).unwrap_or_else(|_| panic!("no JSON: {line}"));
    whole.lines().map(parse).collect()
}

#[test]
fn lines_are_json_and_have_the_ids_of_the_request_that_they_belong_to() {
    let cluster = Cluster::up(3);
    let nodes = ["node-1", "node-2", "node-3"];
    for node in nodes {
        cluster.restart_with(node, "log = \"info,cortado_core=debug\"");
    }
    cluster.await_members();
    // A job that no node knows: its coordinator asks all members, and logs that while it handles the
    // request.
    let job = job_id(77);
    let path = format!("/api/v1/jobs/{job}");
    for node in nodes {
        let id = format!("asked-{node}");
        let answer = cluster.http(node).try_get(&path, &[("X-Request-Id", &id)]).unwrap();
        assert_eq!((answer.status, answer.header("x-request-id")), (404, Some(&*id)));
    }
    let line = wait_for("the coordinator's line", 10, || {
        let all = nodes.iter().flat_map(|node| lines(&cluster, node));
        let mut asking = all.filter(|line| {
            line["message"] == "asking all members for the job" && line["request"].is_string()
        });
        asking.next()
    });
    let coordinator = line["node"].as_str().unwrap().to_owned();
    assert_eq!(line["request"], format!("asked-{coordinator}"));
    assert_eq!(line["job"], job);
    // What is to change something is logged, with its answer. An id that is not plain is not taken over.
    let http = cluster.http("node-1");
    let cancel = format!("{path}/cancel");
    let answer = http.send("POST", &cancel, &[("X-Request-Id", "a b")], b"");
    let id = answer.header("x-request-id").unwrap().to_owned();
    assert_eq!((answer.status, id.len()), (401, 32));
    assert_ne!(http.get("/healthz").header("x-request-id"), Some(&*id));
    let line = wait_for("the line about the answer", 10, || {
        lines(&cluster, "node-1").into_iter().find(|line| line["request"] == id)
    });
    let said = [&line["level"], &line["node"], &line["message"], &line["fields"]["path"]];
    assert_eq!(said, ["INFO", "node-1", "answered over HTTP", &*cancel]);
    assert_eq!(line["fields"]["status"], 401);
    // A client's request has an id, too.
    let at = cluster.address(&coordinator);
    let _ = cluster.cortado(&["status", &job, "--connect", &at]).run().exits(3, &[]);
    wait_for("a line of a client's request", 10, || {
        let all = lines(&cluster, &coordinator);
        all.iter().any(|line| line["job"] == job && line["request"].is_u64()).then_some(())
    });
}

#[test]
fn a_command_ends_its_connections_so_that_they_need_not_time_out() {
    let cluster = Cluster::up_with(2, "log = \"info,cortado_node::network::clients=debug\"");
    let at = cluster.address("node-1");
    // One datagram may be lost.
    wait_for("a client to say that it is done", 20, || {
        cluster.cortado(&["ring", "--connect", &at]).run().ok();
        cluster.log("node-1").contains("closed by peer: done").then_some(())
    });
}

#[test]
fn the_format_can_be_chosen_and_fatal_errors_are_json_too() {
    let cluster = Cluster::up(3);
    let before = cluster.log("node-1").len();
    cluster.restart_with("node-1", "log_format = \"text\"");
    cluster.await_members();
    let text = wait_for("the start", 10, || {
        let text = cluster.log("node-1")[before..].to_owned();
        text.contains(" INFO cortado_node::start: started node=node-1").then_some(text)
    });
    assert!(!text.contains('{'), "{text}");
    // Nothing but JSON leaves a node that can't start; the environment overrides the file.
    cluster.kill("node-1");
    let file = cluster.dir().join("node-1/node.toml");
    let settings = fs::read_to_string(&file).unwrap();
    let run = |settings: &str, format: &str| {
        fs::write(&file, settings).unwrap();
        let program = tests::cluster::program().with_file_name("cortado-node");
        let mut node = Command::new(program);
        node.args(["--config", &path_text(&file)]).env("CORTADO_LOG_FORMAT", format);
        let ended = node.stdin(Stdio::null()).output().unwrap();
        (ended.status.code(), String::from_utf8(ended.stderr).unwrap())
    };
    let wrong = format!("colour = \"blue\"\n{settings}");
    let (code, said) = run(&wrong, "auto");
    let line: Value = serde_json::from_str(&said).unwrap();
    assert_eq!((code, &line["level"]), (Some(2), &Value::from("ERROR")));
    assert!(line["message"].as_str().unwrap().contains("colour"), "{said}");
    let (code, said) = run(&wrong, "text");
    assert!(code == Some(2) && said.starts_with("cortado-node: "), "{said}");
    let (code, said) = run(&format!("log_format = \"xml\"\n{settings}"), "text");
    assert!(code == Some(2) && said.contains("`auto`, `text`, `json`"), "{said}");
    let foreign = settings.replace("node-1", "node-9");
    let (code, said) = run(&foreign, "json");
    let lines: Vec<Value> = said.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let last = lines.last().unwrap();
    assert_eq!((code, &last["node"]), (Some(1), &Value::from("node-9")), "{said}");
    assert!(last["message"].as_str().unwrap().contains("the certificate"), "{said}");
}
