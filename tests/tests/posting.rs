//! Events by HTTP: what is posted at any node counts once, and each line is answered.

mod answers;
mod bench;
mod bodies;
mod identities;
mod outside;
mod tokens;

use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};
use tests::cluster::{Answer, Cluster, Http, case_line, short_windows, wait_for};

const EVENTS: &str = "/api/v1/streams/events/events";

fn now_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as i64
}

/// A token, as a header.
fn token(cluster: &Cluster, name: &str, role: &str) -> String {
    let made = cluster.cortado(&["init", "token", name, "--role", role]).run().ok();
    format!("Bearer {}", made.stdout.trim())
}

/// Posts lines, until the node answers something else than that it can't now, or that it does not know the
/// token yet.
fn post(http: &Http, token: &str, key: Option<&str>, lines: &[String]) -> Answer {
    let mut headers = vec![("Authorization", token)];
    headers.extend(key.map(|key| ("Idempotency-Key", key)));
    let body = lines.join("\n");
    wait_for("an answer", 60, || {
        let answer = http.try_send("POST", EVENTS, &headers, body.as_bytes())?;
        (![401, 503].contains(&answer.status)).then_some(answer)
    })
}

#[test]
fn what_is_posted_counts_once_although_it_is_repeated_and_nodes_die() {
    let cluster = Cluster::up(3);
    cluster.start_stream(&short_windows());
    let token = token(&cluster, "camera", "admin");
    let nodes = ["node-1", "node-2", "node-3"].map(|node| cluster.http(node));
    let (posts, size) = (60, 20);
    for n in 0..posts {
        if n == 20 {
            cluster.kill("node-2");
        }
        if n == 40 {
            cluster.start("node-2");
            cluster.await_members();
        }
        let lines: Vec<_> =
            (0..size).map(|i| case_line(n * size + i, (n * size + i) * 5, "norte")).collect();
        // Each is posted at two nodes.
        for at in [n, n + 1] {
            let mut at = at as usize % 3;
            if at == 1 && (20..40).contains(&n) {
                at = 2;
            }
            let receipt = post(&nodes[at], &token, None, &lines).json();
            assert_eq!((&receipt["received"], &receipt["accepted"]), (&json!(20), &json!(20)));
        }
    }
    // Publishers of nodes end when the stream is to end.
    assert_eq!(cluster.json(&["events", "stop"])["ended"], true);
    let status = cluster.json(&["events", "status"]);
    let events = &status["events"];
    let total = posts * size;
    let counts = [&events["received"], &events["counted"], &events["duplicates"]];
    assert_eq!(counts, [&json!(2 * total), &json!(total), &json!(total)], "{status}");
    cluster.cortado(&["events", "check"]).run().ok();
    // A node that was started again sends under the same name, with the next generation.
    let generations = |name: &str| {
        let all = status["publishers"].as_array().unwrap().iter();
        all.filter(|publisher| publisher["name"].as_str().unwrap().starts_with(name)).count()
    };
    assert_eq!(generations("http:camera@node-1"), 1, "{status}");
    assert_eq!(generations("http:camera@node-2"), 2, "{status}");
}

#[test]
fn each_line_of_a_request_is_answered() {
    let cluster = Cluster::up(3);
    cluster.start_stream(&short_windows());
    let [root, rita, alice] = [("root", "admin"), ("rita", "reader"), ("alice", "client")]
        .map(|(name, role)| token(&cluster, name, role));
    let (first, second) = (cluster.http("node-1"), cluster.http("node-2"));
    let lines = [
        case_line(1, 0, "norte"),
        "no json".to_owned(),
        String::new(),
        case_line(2, 1, "nowhere"),
        case_line(3, 2, "sur"),
    ];
    let receipt = post(&first, &root, None, &lines).receipt();
    assert_eq!((&receipt["received"], &receipt["accepted"]), (&json!(4), &json!(2)));
    assert_eq!(receipt["publisher"], "http:root@node-1");
    let dead = receipt["dead"].as_array().unwrap();
    let told = |field: &str| dead.iter().map(|dead| dead[field].clone()).collect::<Vec<Value>>();
    assert_eq!(told("line"), [2, 4]);
    assert_eq!(told("path"), ["", "/region"]);
    assert_eq!(told("output"), ["deadletter.validation", "deadletter.validation"]);
    // The same dead letters as those of the stream, under the same ids.
    let id = dead[1]["id"].as_str().unwrap();
    let letter = second.get(&format!("/api/v1/streams/events/dead/{id}")).json();
    assert_eq!(letter["raw"], lines[3]);
    assert_eq!(letter["reason"], dead[1]["reason"]);

    // Events without an id count once if the request has a key, at any node.
    let bare = [7, 8].map(|n| {
        let line = case_line(n, 3, "este");
        let (_, rest) = line.split_once(',').unwrap();
        format!("{{{rest}")
    });
    let without = post(&first, &root, None, &bare).receipt();
    assert_eq!(without["accepted"], 0);
    for http in [&first, &second, &first] {
        assert_eq!(post(http, &root, Some("upload-7"), &bare).json()["accepted"], 2);
    }
    // What can't be taken is refused with a reason.
    let refused = |token: Option<&str>, key: &str, path: &str, body: &[u8]| {
        let mut headers = vec![("Idempotency-Key", key)];
        headers.extend(token.map(|token| ("Authorization", token)));
        let answer = first.send("POST", path, &headers, body);
        (answer.status, answer.json_error())
    };
    let event = case_line(9, 4, "sur");
    let event = event.as_bytes();
    let large = vec![b'x'; (16 << 20) + 1];
    let many = b"{}\n".repeat(262_145);
    for (token, key, path, body, status, why) in [
        (None, "k", EVENTS, event, 401, "takes a token"),
        (Some(&*rita), "k", EVENTS, event, 403, "'rita' is a reader"),
        (Some(&alice), "k", EVENTS, event, 403, "role"),
        (Some(&root), "k", "/api/v1/streams/none/events", event, 404, "no stream 'none'"),
        (Some(&root), &"k".repeat(256), EVENTS, event, 400, "Idempotency-Key"),
        (Some(&root), "k", "/api/v1/streams/events/events?backfil=1", event, 400, "backfil"),
        (Some(&root), "k", EVENTS, b"\n\n", 400, "no events"),
        (Some(&root), "k", EVENTS, &many, 413, "262144 events"),
        (Some(&root), "k", EVENTS, &large, 413, "at most 16 MiB"),
    ] {
        let said = refused(token, key, path, body);
        assert!(said.0 == status && said.1.contains(why), "{status} {why}: {said:?}");
    }
    cluster.cortado(&["events", "stop"]).run().ok();
    let status = wait_for("the stream to end", 60, || {
        let status = cluster.json(&["events", "status"]);
        (status["ended"] == true).then_some(status)
    });
    let late = refused(Some(&root), "k", EVENTS, event);
    assert_eq!(late.0, 409, "{late:?}");
    let counts = |count: &str| status["events"][count].clone();
    // 2 + 2 valid ones count; 4 lines with a key are copies; 2 + 2 are dead letters.
    assert_eq!([counts("received"), counts("counted")], [12, 4], "{status}");
    assert_eq!([counts("duplicates"), counts("dead")], [4, 4], "{status}");
    cluster.cortado(&["events", "check"]).run().ok();
}
