//! The files beside the log are damaged, or go back to an older state.

use std::fs;
use std::path::{Path, PathBuf};

use tests::cluster::{Cluster, path_text, wait_for};

fn sql(cluster: &Cluster, statements: &str) -> String {
    cluster.cortado(&["sql", statements]).run().ok().stdout
}

fn state_files(cluster: &Cluster, node: &str) -> Vec<PathBuf> {
    let files = fs::read_dir(cluster.node(node).path().join("data")).unwrap();
    let files = files.map(|entry| entry.unwrap());
    let is_state = |name: &str| name.starts_with("state-") && !name.contains('.');
    files
        .filter(|file| is_state(&file.file_name().to_string_lossy()))
        .map(|file| file.path())
        .collect()
}

fn damage(file: &Path) {
    let mut bytes = fs::read(file).unwrap();
    *bytes.last_mut().unwrap() ^= 4;
    fs::write(file, bytes).unwrap();
}

/// Starts a node, and deletes the files that it asks for. Returns what it has said.
fn start_as_advised(cluster: &Cluster, node: &str) -> String {
    let mut said = String::new();
    while cluster.local("start").args(&[node]).run().code != Some(0) {
        let advice = cluster.log(node).lines().last().unwrap().to_owned();
        let mut named = state_files(cluster, node);
        named.retain(|file| {
            let name = file.file_name().unwrap();
            advice.split([' ', ',', ';', '/']).any(|word| word == name)
        });
        assert!(advice.contains("delete") && !named.is_empty(), "{advice}");
        named.iter().for_each(|file| fs::remove_file(file).unwrap());
        said += &advice;
    }
    said
}

#[test]
fn a_node_with_damaged_state_files_says_what_to_delete_and_is_refilled() {
    let cluster = Cluster::up(3);
    let token = cluster.token("billing", "admin");
    sql(
        &cluster,
        "CREATE TABLE t AS SELECT 7 AS n; CREATE STREAM s (id text PRIMARY KEY, time timestamp) WITH (time = 'time');
         INSERT INTO s VALUES ('a', '2024-05-05 08:00:00')",
    );
    cluster.kill("node-2");
    state_files(&cluster, "node-2").iter().for_each(|file| damage(file));
    // Its first start may have logged that line, too.
    let refills = || cluster.log("node-2").matches("the refill is complete").count();
    let before = refills();
    assert!(start_as_advised(&cluster, "node-2").contains("while its peers run"));
    wait_for("the refill", 60, || (refills() > before).then_some(()));
    cluster.await_members();
    cluster.await_refills();
    cluster.await_moves();
    cluster.kill("node-1");
    let (query, headers) =
        ("SELECT n + (SELECT count(*) FROM s) FROM t", [("Authorization", &*token)]);
    let answer = wait_for("an answer", 60, || {
        let answer = cluster.http("node-2").send("POST", "/api/v1/sql", &headers, query.as_bytes());
        (answer.status == 200).then_some(answer)
    });
    assert_eq!(answer.json()["rows"][0][0], 8);
}

#[test]
fn a_lone_node_keeps_its_tables_and_tokens_although_its_state_files_are_damaged() {
    let cluster = Cluster::up(1);
    let token = cluster.token("billing", "admin");
    sql(&cluster, "CREATE TABLE t AS SELECT 7 AS n");
    cluster.kill("node-1");
    let mut files = state_files(&cluster, "node-1");
    files.retain(|file| {
        !["state-catalog-", "state-spare-"].iter().any(|copy| path_text(file).contains(copy))
    });
    files.iter().for_each(|file| damage(file));
    assert!(start_as_advised(&cluster, "node-1").contains("delete that, and start again"));
    let headers = [("Authorization", &*token)];
    assert_eq!(cluster.http("node-1").send("POST", "/api/v1/sql", &headers, b"FROM t").status, 200);
    assert_eq!(sql(&cluster, "INSERT INTO t VALUES (1); SELECT sum(n) AS n FROM t"), "n\n8\n");
}

#[test]
fn a_commit_that_a_restored_image_has_helped_to_overwrite_is_kept_and_told() {
    let cluster = Cluster::up(3);
    sql(&cluster, "CREATE TABLE t AS SELECT 1 AS n");
    cluster.await_moves();
    cluster.kill_together(&["node-2", "node-3"]);
    let image = Vec::from_iter(
        state_files(&cluster, "node-2").into_iter().map(|file| (fs::read(&file).unwrap(), file)),
    );
    cluster.start("node-2");
    sql(&cluster, "INSERT INTO t VALUES (10)");
    sql(&cluster, "CREATE VIEW later AS SELECT 1");
    cluster.kill_together(&["node-1", "node-2"]);
    image.iter().for_each(|(bytes, file)| fs::write(file, bytes).unwrap());
    ["node-2", "node-3"].into_iter().for_each(|node| cluster.start(node));
    sql(&cluster, "INSERT INTO t VALUES (100)");
    cluster.start("node-1");

    let problem = wait_for("the contradiction", 60, || {
        let problem = cluster.json(&["nodes"])["catalog"]["problem"].as_str()?.to_owned();
        problem.contains("contradicts").then_some(problem)
    });
    // Either history may have won the last election.
    if problem.contains("stop all nodes but node-1,") {
        cluster.kill_together(&["node-2", "node-3"]);
        wait_for("two nodes to be down", 60, || {
            let members = cluster.members_seen_by("node-1")?;
            (members.values().filter(|state| *state == "down").count() == 2).then_some(())
        });
    }
    assert_eq!(cluster.json(&["recover", "--yes"])["recovered"], true);
    cluster.local("up").run().ok();
    cluster.await_members();
    assert_eq!(sql(&cluster, "SELECT sum(n) AS n FROM t"), "n\n11\n");
}
