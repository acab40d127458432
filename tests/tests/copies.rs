//! The number of copies as a cluster grows, and losses that are more than its copies cover.

use std::fs;

use serde_json::{Value, json};
use tests::cluster::{Cluster, Cortado, path_text, wait_for};

const TOTALS: &str = "SELECT (SELECT sum(cents) FROM invoices) AS cents, (SELECT count(*) FROM usage) AS events, \
                      (SELECT sum(tokens) FROM totals) AS tokens";
const WHOLE: &str = "cents,events,tokens\n600,300,900\n";

fn csv(cluster: &Cluster, statements: &str) -> Cortado {
    cluster.cortado(&["sql", "--format", "csv", statements])
}

/// Stores a table, a stream and a view, whose totals are [`WHOLE`].
fn fill(cluster: &Cluster) {
    let definitions = "CREATE TABLE invoices AS SELECT 250 AS cents; INSERT INTO invoices VALUES (350);
        CREATE STREAM usage (id text PRIMARY KEY, time timestamp, tokens bigint) WITH (time = 'time');
        CREATE MATERIALIZED VIEW totals AS SELECT id, sum(tokens) AS tokens FROM usage GROUP BY ALL";
    csv(cluster, definitions).run().ok();
    let event = |id| {
        format!(
            "{}\n",
            json!({ "id": format!("e{id}"), "time": "2025-10-07T09:15:00Z", "tokens": 3 })
        )
    };
    let events = cluster.path("events.ndjson");
    fs::write(&events, (0..300).map(event).collect::<String>()).unwrap();
    cluster
        .cortado(&["events", "publish", "--stream", "usage", "--from", &path_text(&events)])
        .run()
        .ok();
}

fn replace_disks(cluster: &Cluster, nodes: &[&str]) {
    cluster.kill_together(nodes);
    for node in nodes {
        cluster.local("wipe-disk").args(&[node]).run().ok();
    }
    nodes.iter().for_each(|node| cluster.start(node));
    cluster.await_members();
}

fn await_summary(cluster: &Cluster, text: &str) {
    wait_for(&format!("`cortado nodes` to say '{text}'"), 60, || {
        cluster.json(&["nodes"])["tolerance"]["summary"].as_str()?.contains(text).then_some(())
    });
}

#[test]
fn a_cluster_that_has_begun_with_one_node_survives_the_loss_of_that_nodes_disk() {
    let cluster = Cluster::up(1);
    fill(&cluster);
    let added = cluster.local("add").args(&["--count", "2", "--json"]).run().ok().json();
    assert_eq!(added["durability"]["min_copies"], 2, "{added}");
    assert_eq!(added["durability"]["replicas"], 3, "{added}");
    await_summary(&cluster, "can lose 1 more node");
    replace_disks(&cluster, &["node-1"]);
    assert_eq!(csv(&cluster, TOTALS).run().ok().stdout, WHOLE);
}

#[test]
fn a_single_copy_is_named_and_a_command_raises_it_for_all_stored_data() {
    let cluster = Cluster::empty().with(3, &["--replicas", "1", "--min-copies", "1"]);
    fill(&cluster);
    await_summary(&cluster, "cannot lose another node; the loss of one disk may lose data");
    let raise = |options: &[&str]| cluster.cortado(&["raise-copies"]).args(options).run();
    let _ = raise(&["--replicas", "4"]).exits(2, &["3 members"]);
    assert!(raise(&[]).ok().stdout.contains("2 of 3"));
    await_summary(&cluster, "can lose 1 more node");
    let _ = raise(&["--min-copies", "1"]).exits(2, &["never falls"]);

    // The configurations still name one copy.
    cluster.kill_all();
    cluster.local("up").run().ok();
    replace_disks(&cluster, &["node-2"]);
    assert_eq!(csv(&cluster, TOTALS).run().ok().stdout, WHOLE);
}

#[test]
fn streams_answer_nothing_after_too_many_lost_disks_until_an_admin_accepts_that() {
    let cluster = Cluster::up(5);
    fill(&cluster);
    cluster.await_moves();
    assert_eq!(cluster.json(&["accept-loss"])["accepted"], false);
    replace_disks(&cluster, &["node-2", "node-4"]);
    await_summary(&cluster, "may have lost acknowledged events");
    let refuses = || {
        for query in ["SELECT count(*) FROM usage", "SELECT tokens FROM totals WHERE id = 'e7'"] {
            let _ = csv(&cluster, query).run().exits(2, &["cortado accept-loss"]);
        }
        let tail = ["events", "tail", "totals", "--stream", "usage"];
        let _ = cluster.cortado(&tail).run().exits(2, &["cortado accept-loss"]);
    };
    refuses();
    wait_for("the refills", 60, || {
        (cluster.json(&["nodes"])["tolerance"]["refilling"] == json!([])).then_some(())
    });
    cluster.kill_all();
    cluster.local("up").run().ok();
    refuses();

    assert_eq!(cluster.json(&["accept-loss"])["accepted"], true);
    // Each batch had a third copy, which nothing could prove.
    assert_eq!(csv(&cluster, TOTALS).run().ok().stdout, WHOLE);
}

#[test]
fn full_disks_are_shown_and_fail_changes_at_once_but_not_a_drop() {
    let cluster = Cluster::up_for_trouble(3);
    fill(&cluster);
    cluster.chaos(&["disk-full", "node-2", "--for", "10m"]);
    await_summary(&cluster, "cannot lose another node; disk full: node-2");
    csv(&cluster, "UPDATE invoices SET cents = 600 - cents").run().ok();

    cluster.chaos(&["disk-full", "node-3", "--for", "10m"]);
    await_summary(&cluster, "has no room for new data");
    let (http, token) = (cluster.http("node-1"), cluster.token("ops", "admin"));
    // A log that has just written takes another MiB before it looks at the free space again, so a large change comes first.
    let large = "CREATE TABLE pairs AS SELECT md5(a.id || b.id) AS x, md5(b.id || '-' || a.id) AS y \
                 FROM usage AS a CROSS JOIN usage AS b";
    for change in
        [large, "DELETE FROM usage WHERE id = 'e7'", "UPDATE invoices SET cents = cents + 1"]
    {
        let answer =
            http.send("POST", "/api/v1/sql", &[("Authorization", &token)], change.as_bytes());
        let problem: Value = serde_json::from_str(&answer.body).unwrap();
        assert_eq!(
            (answer.status, &problem["code"]),
            (507, &json!("53100")),
            "{change}: {problem}"
        );
    }
    // One query of all three would have to store the view's rows for the nodes.
    for (query, total) in [
        ("SELECT sum(cents) AS n FROM invoices", 600),
        ("SELECT count(*) AS n FROM usage", 300),
        ("SELECT sum(tokens) AS n FROM totals", 900),
    ] {
        assert_eq!(csv(&cluster, query).run().ok().stdout, format!("n\n{total}\n"));
    }
    csv(&cluster, "TRUNCATE invoices; DROP MATERIALIZED VIEW totals; DROP STREAM usage").run().ok();
}
