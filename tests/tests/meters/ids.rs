//! An id counts once for as long as its event is kept, and the first event to arrive counts.

use cortado_protocol::client::{ClientRequest, ClientResponse};
use serde_json::{Value, json};
use tests::cluster::{Cluster, wait_for};

use super::meter::Meter;

tests::share_cluster!(
    cases_on_three_nodes,
    3,
    [
        the_first_event_counts_whatever_time_a_repeat_has,
        no_retirement_changes_which_event_counts,
        queries_warn_of_a_conflict_until_it_is_acknowledged,
        an_insert_finds_an_event_of_a_later_time,
        a_request_with_a_key_counts_once_in_a_stream_without_ids
    ]
);

const USAGE: &str =
    "CREATE STREAM usage (id text PRIMARY KEY, time timestamp, n bigint) WITH (time = 'time'";
const TOTAL: &str = "CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM usage";

fn event(id: &str, day: &str, n: u32) -> Value {
    json!({ "id": id, "time": format!("2024-{day}T10:00:00Z"), "n": n })
}

/// Checks the view and the kept events, before and after a compaction, and counts them a second time.
fn check(meter: &Meter, total: &str, kept: &[&str]) {
    for _ in 0..2 {
        assert_eq!(meter.csv("FROM total"), [total]);
        assert_eq!(meter.csv("SELECT id, n FROM usage ORDER BY id"), kept);
        meter.events(&["check"]);
        meter.csv("VACUUM usage");
    }
}

fn the_first_event_counts_whatever_time_a_repeat_has(cluster: Cluster) {
    let meter = Meter::on(cluster, &[&format!("{USAGE})"), TOTAL]);
    meter.post(&[event("a", "06-01", 1), event("b", "06-01", 10), event("b", "01-01", 20)]);
    for (day, n) in [("11-01", 1), ("01-01", 1), ("02-01", 500)] {
        meter.post(&[event("a", day, n)]);
        assert!(meter.csv("SELECT * FROM usage WHERE time < '2024-06-01'").is_empty());
        assert!(meter.csv("SELECT * FROM usage WHERE time > '2024-06-02'").is_empty());
        check(&meter, "11", &["a,1", "b,10"]);
    }
    let counts = meter.events(&["status", "--json"]).json()["events"].take();
    assert_eq!([&counts["counted"], &counts["duplicates"], &counts["dead"]], [2, 2, 2]);
    let export = meter.cluster.path("events.ndjson");
    meter.events(&["audit", "--jsonl", &tests::cluster::path_text(&export)]);
    let exported = std::fs::read_to_string(export).unwrap();
    let labels = ["counted", "duplicate", "conflict"];
    assert_eq!(labels.map(|label| exported.matches(&format!("\"{label}\"")).count()), [2, 2, 2]);

    meter.sql("INSERT INTO usage VALUES ('a', '2023-01-01', 1)").run().exits(2, &["23505"]);
    meter.csv(
        "INSERT INTO usage VALUES ('a', '2023-01-01', 2) ON CONFLICT (id) DO UPDATE SET n = 2",
    );
    meter.csv("DELETE FROM usage WHERE id = 'b'");
    meter.post(&[event("b", "12-01", 10), event("b", "03-01", 10)]);
    check(&meter, "2", &["a,2"]);
}

fn no_retirement_changes_which_event_counts(cluster: Cluster) {
    let meter = Meter::on(cluster, &[&format!("{USAGE}, retention = '16d')"), TOTAL]);
    meter.post(&[event("a", "06-01", 1), event("b", "06-10", 10), event("gone", "06-01", 100)]);
    meter.post(&[event("a", "06-10", 1), event("b", "06-01", 10), event("c", "06-01", 7)]);
    meter.csv("DELETE FROM usage WHERE id = 'c'; UPDATE usage SET n = 1 WHERE id = 'a'");
    meter.post(&[event("c", "06-10", 7), event("new", "06-22", 1_000)]);
    meter.await_retirement(2);
    check(&meter, "1111", &["b,10", "new,1000"]);

    // The repeat of a retired event keeps its id taken.
    let again = "INSERT INTO usage VALUES ('a', '2024-06-20', 1)";
    meter.sql(again).run().exits(2, &["23505"]);
    let upsert = format!("{again} ON CONFLICT (id) DO UPDATE SET n = 1");
    meter.sql(&upsert).run().exits(2, &["the key of a retired event"]);
    meter.csv("DELETE FROM usage WHERE id = 'b'");
    meter.csv(
        "INSERT INTO usage VALUES ('b', '2024-06-11', 10) ON CONFLICT (id) DO UPDATE SET n = 0",
    );

    // Events that come too late displace nothing, and block nothing.
    meter.try_post(&[event("b", "05-01", 10), event("d", "05-01", 10_000)]);
    meter.post(&[event("d", "06-20", 10_000), event("a", "06-20", 1), event("gone", "06-20", 100)]);
    check(&meter, "11211", &["b,10", "d,10000", "gone,100", "new,1000"]);

    meter.post(&[event("last", "09-01", 0)]);
    meter.await_retirement(1);
    wait_for("the retired events to leave the disks", 60, || {
        let status = meter.events(&["status", "--json"]).json();
        (status["kept_bytes"].as_u64()? < 100).then_some(())
    });
    check(&meter, "11211", &["last,0"]);
}

fn queries_warn_of_a_conflict_until_it_is_acknowledged(cluster: Cluster) {
    let meter = Meter::on(cluster, &[&format!("{USAGE})"), TOTAL]);
    let warnings = |query: &str| meter.ask(query).json()["warnings"].to_string();
    meter.post(&[event("a", "06-01", 1), event("a", "06-02", 1)]);
    assert!(!warnings("FROM total").contains("leaves out"));
    for n in [2, 3] {
        meter.post(&[event("a", "06-03", n)]);
        for query in ["FROM total", "FROM usage"] {
            assert!(warnings(query).contains("leaves out 1 event between 2024-06-03"), "{query}");
        }
        assert!(!warnings("SELECT * FROM usage WHERE time < '2024-06-03'").contains("leaves out"));
        meter.csv("ALTER STREAM usage ACKNOWLEDGE WARNINGS");
        assert!(!warnings("FROM total").contains("leaves out"));
    }
}

fn an_insert_finds_an_event_of_a_later_time(cluster: Cluster) {
    let meter = Meter::on(cluster, &[&format!("{USAGE}, horizon = '3d')")]);
    meter.post(&[event("a", "06-03", 1)]);
    meter.sql("INSERT INTO usage VALUES ('a', '2024-06-01', 2)").run().exits(2, &["23505"]);
}

fn a_request_with_a_key_counts_once_in_a_stream_without_ids(cluster: Cluster) {
    let stream = "CREATE STREAM usage (time timestamp DEFAULT now(), n bigint) WITH (id = false)";
    let meter = Meter::on(cluster, &[stream, TOTAL]);
    let ClientResponse::Spec(spec, _) =
        meter.cluster.request(&ClientRequest::Spec(meter.job().parse().unwrap()))
    else {
        panic!("the stream does not describe itself")
    };
    assert!(!cortado_stream::StreamPlan::parse(&spec.plan_toml).unwrap().has_horizon());
    for key in ["a", "b", "a"] {
        let answer = meter.send_with(
            "POST",
            "streams/usage/events",
            ("Idempotency-Key", key),
            r#"{"n": 1}"#,
        );
        assert_eq!(answer.status, 200);
        meter.csv("VACUUM usage");
    }
    meter.post(&[json!({ "n": 10 }), json!({ "n": 10 })]);
    assert_eq!(meter.csv("FROM total"), ["22"]);
    meter.csv("DELETE FROM usage WHERE n = 1; UPDATE usage SET n = 20");
    meter.send_with("POST", "streams/usage/events", ("Idempotency-Key", "a"), r#"{"n": 1}"#);
    assert_eq!(meter.csv("FROM total"), ["40"]);
    meter.events(&["check"]);
}

#[test]
fn a_new_coordinator_knows_which_batches_came_before_a_retirement() {
    let meter = Meter::up(3, &[&format!("{USAGE}, retention = '16d')"), TOTAL]);
    meter.post(&[event("a", "06-01", 1)]);
    meter.post(&[event("a", "06-10", 1), event("new", "06-22", 10)]);
    meter.await_retirement(1);
    meter.cluster.cortado(&["local", "restart"]).run().ok();
    meter.post(&[event("a", "06-21", 1)]);
    check(&meter, "11", &["new,10"]);
    meter.events(&["stop"]);
    assert_eq!(meter.csv("SELECT id FROM usage"), ["new"]);
    meter.events(&["check"]);
}
