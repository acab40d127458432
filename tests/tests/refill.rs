//! Disks that are replaced, or put back from a copy.

use std::fs;
use std::process::Command;

use tests::cluster::{Cluster, path_text, wait_for};

/// The last line that some statements print.
fn sql(cluster: &Cluster, statements: &str) -> String {
    let printed = cluster.cortado(&["sql", statements]).run().ok().stdout;
    printed.lines().last().unwrap_or_default().to_owned()
}

/// What a node says about each member beside its state.
fn reasons(cluster: &Cluster, node: &str) -> Option<Vec<String>> {
    let view = cluster.cortado(&["nodes", "--json", "--connect", &cluster.address(node)]).run();
    let view = (view.code == Some(0)).then(|| view.json())?;
    let members = view["members"].as_array()?.iter();
    Some(members.filter_map(|member| Some(member["reason"].as_str()?.to_owned())).collect())
}

fn await_refill(cluster: &Cluster, node: &str) {
    wait_for(&format!("the refill of {node}"), 60, || reasons(cluster, node).filter(Vec::is_empty));
}

#[test]
fn a_table_outlasts_the_tombstone_of_its_predecessor_on_the_last_old_disk() {
    let cluster = Cluster::up(3);
    sql(&cluster, "CREATE TABLE t AS SELECT 1 AS n; DROP TABLE t");
    for node in ["node-1", "node-2"] {
        cluster.kill(node);
        cluster.local("wipe-disk").args(&[node]).run().ok();
        cluster.start(node);
        cluster.await_members();
        await_refill(&cluster, node);
    }
    cluster.kill("node-3");
    sql(&cluster, "CREATE TABLE t AS SELECT 42 AS n");
    cluster.start("node-3");
    cluster.await_members();
    assert_eq!(sql(&cluster, "SELECT n FROM t"), "42");
}

/// Only `node-2` has the last writes, and no running node has seen them.
fn put_an_old_folder_back(is_snapshot: bool) {
    let cluster = Cluster::up(3);
    sql(
        &cluster,
        "CREATE TABLE t AS SELECT 1 AS n;
         CREATE STREAM s (id text, time timestamp, n bigint, PRIMARY KEY (id)) WITH (time = 'time');
         CREATE MATERIALIZED VIEW v AS SELECT id, sum(n) AS n FROM s GROUP BY ALL",
    );
    let (data, copy) = (cluster.nodes()[0].path().join("data"), cluster.path("copy"));
    cluster.kill_together(&["node-1", "node-3"]);
    assert!(Command::new("cp").arg("-a").args([&data, &copy]).status().unwrap().success());
    cluster.start("node-1");
    sql(&cluster, "INSERT INTO t VALUES (20)");
    let events = cluster.path("events.ndjson");
    fs::write(&events, r#"{"id":"a","time":"2024-05-05T08:00:00Z","n":7}"#).unwrap();
    cluster
        .cortado(&["events", "publish", "--stream", "s", "--from", &path_text(&events)])
        .run()
        .ok();

    cluster.kill_together(&["node-1", "node-2"]);
    for name in fs::read_dir(&data).unwrap().map(|entry| entry.unwrap().file_name()) {
        if !copy.join(&name).exists() {
            fs::remove_file(data.join(name)).unwrap();
        }
    }
    // In place, so that the files keep their inodes.
    assert!(Command::new("cp").arg("-aT").args([&copy, &data]).status().unwrap().success());
    if is_snapshot {
        // The node can't tell a snapshot from its own folder. It is told once, and has to remember that.
        fs::remove_file(data.join("original")).unwrap();
        cluster.local("start").args(&["node-1"]).env("CORTADO_RESTORED", "true").run().ok();
        cluster.await_line("node-1", "the data folder is a copy");
        cluster.kill("node-1");
    }
    cluster.start("node-1");
    cluster.start("node-3");
    let waits = "being refilled, counts for no quorum; waits for node-2";
    wait_for(waits, 30, || reasons(&cluster, "node-3").filter(|all| all == &[waits]));
    let queries = ["SELECT sum(n) FROM t", "SELECT sum(n) FROM v"];
    for refused in queries.map(|query| cluster.cortado(&["sql", query, "--timeout", "8"]).spawn()) {
        let _ = refused.wait().exits(5, &["node-1 must be refilled"]);
    }

    cluster.start("node-2");
    await_refill(&cluster, "node-1");
    cluster.kill("node-2");
    assert_eq!(queries.map(|query| sql(&cluster, query)), ["21", "7"]);
}

#[test]
fn a_folder_that_is_put_back_from_a_copy_counts_only_after_its_refill() {
    put_an_old_folder_back(false);
}

#[test]
fn a_node_that_starts_as_restored_counts_only_after_its_refill() {
    put_an_old_folder_back(true);
}

#[test]
fn a_stream_that_only_an_absent_member_has_is_neither_denied_nor_made_again() {
    let cluster = Cluster::up(3);
    cluster.kill("node-3");
    cluster.cortado(&["events", "start", "--stream", "s"]).run().ok();
    cluster.kill_together(&["node-1", "node-2"]);
    cluster.local("wipe-disk").args(&["node-2"]).run().ok();
    cluster.start("node-2");
    cluster.start("node-3");
    let waits = "being refilled, counts for no quorum; waits for node-1";
    for node in ["node-2", "node-3"] {
        wait_for(waits, 30, || {
            reasons(&cluster, node).filter(|all| all.iter().any(|why| why.starts_with(waits)))
        });
        let _ = cluster
            .cortado(&["jobs", "--connect", &cluster.address(node)])
            .run()
            .exits(0, &["node-1 did not answer"]);
    }
    for command in ["status", "start"] {
        let _ = cluster
            .cortado(&["events", command, "--stream", "s", "--timeout", "3"])
            .run()
            .exits(5, &[]);
    }
    assert_eq!(cluster.http("node-3").get("/api/v1/streams/s/status").status, 503);
    let _ = cluster.cortado(&["forget", "node-1"]).run().exits(0, &["the last copy"]);
}

#[test]
fn a_node_that_is_added_beside_a_dead_one_needs_no_refill() {
    let cluster = Cluster::up(3);
    sql(&cluster, "CREATE TABLE t AS SELECT 7 AS n");
    // A process that has read its roster from disk tells a newcomer from the first members.
    cluster.kill("node-1");
    cluster.start("node-1");
    cluster.await_members();
    cluster.local("pause").args(&["node-3"]).run().ok();
    let _adding = cluster.local("add").spawn();
    cluster.await_line("node-1", "node-4 is alive");
    cluster.await_line("node-4", "this node counts for quorums");
    assert_eq!(sql(&cluster, "SELECT n FROM t"), "7");
}

#[test]
fn a_lone_node_whose_log_lacks_a_file_starts_only_as_restored() {
    let cluster = Cluster::up(1);
    sql(&cluster, "CREATE TABLE t AS SELECT 7 AS n");
    cluster.kill("node-1");
    let files = fs::read_dir(cluster.nodes()[0].path().join("data")).unwrap().map(Result::unwrap);
    fs::remove_file(files.max_by_key(|file| file.metadata().unwrap().len()).unwrap().path())
        .unwrap();
    let start = || cluster.local("start").args(&["node-1"]);
    for _ in 0..2 {
        let _ = start().run().exits(5, &["no peer has copies"]);
    }
    start().env("CORTADO_RESTORED", "true").run().ok();
    cluster.kill("node-1");
    start().run().ok();
}

#[test]
fn a_wiped_node_refuses_no_token_before_it_has_heard_the_members() {
    let cluster = Cluster::up(2);
    let token = cluster.token("billing", "admin");
    cluster.kill_together(&["node-1", "node-2"]);
    cluster.local("wipe-disk").args(&["node-1"]).run().ok();
    cluster.start("node-1");
    let ask = |token| cluster.http("node-1").try_get("/api/v1/jobs", &[("Authorization", token)]);
    let early = wait_for("the node to start", 30, || {
        ask(&token).filter(|answer| !answer.body.contains("reads its log"))
    });
    assert!(early.status == 503 && early.body.contains("tokens"), "{}", early.body);
    cluster.start("node-2");
    cluster.await_members();
    await_refill(&cluster, "node-1");
    assert_eq!([&token, "Bearer cortado_1_x"].map(|token| ask(token).unwrap().status), [200, 401]);
}
