//! Tokens with the role publisher.

use serde_json::json;
use tests::cluster::{Cluster, Cortado, path_text};

use super::bench::{Bench, PLAIN, event};

#[test]
fn a_publisher_posts_to_its_streams_and_can_do_nothing_else() {
    let bench = Bench::new(Cluster::up(3));
    let cluster = &bench.cluster;
    let (orders, other) = (bench.start("orders", PLAIN), bench.start("other", PLAIN));
    let alice = cluster.path("alice");
    let client = |role| {
        cluster.cortado(&["init", "client", "alice", "--role", role, "--out", &path_text(&alice)])
    };
    client("publisher").run().exits(2, &["only a token"]);
    client("client").run().ok();
    let plan = bench.plan(PLAIN, "['subject']");
    for name in ["clicks", "planned"] {
        Cortado::at(&alice, &["events", "start", &plan, "--stream", name]).run().ok();
    }

    let make = |role| cluster.cortado(&["init", "token", "alice", "--role", role]);
    make("publisher").run().exits(2, &["--stream"]);
    make("client").args(&["--stream", "orders"]).run().exits(2, &["--role publisher"]);
    let streams = ["orders", "alice:clicks", "planned"];
    let made = streams.iter().fold(make("publisher"), |made, name| made.args(&["--stream", name]));
    let token = format!("Bearer {}", made.run().ok().stdout.trim());
    let listed = cluster.json(&["tokens"]);
    let listed = listed["tokens"]
        .as_array()
        .unwrap()
        .iter()
        .find(|token| token["role"] == "publisher")
        .unwrap();
    let mut names = listed["streams"].as_array().unwrap().iter();
    assert!(
        names.len() == 3 && names.all(|name| streams.iter().any(|known| name == known)),
        "{listed}"
    );
    assert!(cluster.cortado(&["tokens"]).run().ok().stdout.contains("alice:clicks"));

    bench.await_token(&token);
    let send = |method, path: &str| {
        let body = if method == "POST" { event("a", "acme") } else { String::new() };
        bench.http.send(method, path, &[("Authorization", &token)], body.as_bytes())
    };
    let post = |name: &str| send("POST", &format!("/api/v1/streams/{name}/events"));
    assert_eq!(post("orders").json()["publisher"], "http:alice@node-1");
    assert_eq!(post("alice%3Aclicks").json()["accepted"], 1);
    // The token's own name opens no stream of the client with that name.
    assert_eq!(post("planned").status, 404);
    let refused = ["other", "none", "clicks", "alice:planned"].map(post);
    assert!(
        refused.iter().all(|answer| answer.status == 403 && answer.body == refused[0].body),
        "{refused:?}"
    );
    for (method, path) in [
        ("GET", "/api/v1/streams"),
        ("GET", "/api/v1/streams/orders/status"),
        ("GET", "/api/v1/streams/orders/events"),
        ("GET", "/api/v1/streams/none/w"),
        ("GET", "/api/v1/nodes"),
        ("GET", "/metrics"),
        ("GET", "/data"),
        ("POST", "/api/v1/jobs?dataset=a"),
        ("PUT", "/api/v1/datasets/a/events"),
    ] {
        assert_eq!(send(method, path).status, 403, "{method} {path}");
    }
    orders.ends_with(&json!({ "acme": 1 }));
    assert_eq!(other.status()["events"]["received"], 0);
}
