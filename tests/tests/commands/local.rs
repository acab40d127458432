//! `cortado local restart`, the token of the page, and who can read a local cluster's folder.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use serde_json::json;
use tests::cluster::{Cluster, wait_for};

fn sql(cluster: &Cluster, statement: &str) -> String {
    cluster.cortado(&["sql", statement]).run().ok().stdout
}

#[test]
fn a_restart_replaces_all_processes_and_keeps_data_settings_and_a_stopped_node_down() {
    let cluster = Cluster::up(4);
    sql(&cluster, "CREATE TABLE t AS SELECT 7 AS n");
    cluster.local("stop").args(&["node-4"]).run().ok();
    let processes = || ["node-1", "node-2", "node-3"].map(|node| cluster.process(node).unwrap());
    let before = processes();

    let file = cluster.dir().join("node-2/node.toml");
    let own = format!("# mine\nslots = 64\n{}", fs::read_to_string(&file).unwrap());
    fs::write(&file, own.replace("slots = 64", "slots = 65")).unwrap();
    let _ = cluster.local("restart").run().exits(2, &["no node was stopped", "slots = 65"]);
    fs::write(&file, &own).unwrap();
    let other = cluster.local("restart").env("CORTADO_NODE", "/bin/true");
    let _ = other.run().exits(2, &["no node was stopped", "is not of release"]);
    assert_eq!(processes(), before);

    cluster.pause("node-3");
    let restarted = cluster.local("restart").args(&["--json"]).run().ok().json();
    assert_eq!(restarted["started"], json!(["node-1", "node-2", "node-3"]));
    assert!(before.iter().all(|process| !process.is_running()) && !cluster.is_running("node-4"));
    assert!(!cluster.node("node-1").log_tail(usize::MAX).contains("handed over and left"));
    assert_eq!(fs::read_to_string(&file).unwrap(), own);
    assert_eq!(sql(&cluster, "SELECT n FROM t"), "n\n7\n");
}

#[test]
fn the_page_has_one_token_that_only_reads_and_no_other_user_can_enter_the_folder() {
    let cluster = Cluster::empty();
    let up = || {
        let said = cluster.local("up").args(&["--nodes", "2"]).run().ok();
        assert!(said.stdout.contains("nothing survives the loss of its disk"), "{}", said.stdout);
        let page = said.stderr.lines().find_map(|line| line.strip_prefix("page: ")).unwrap();
        page.split_once("/#token=").unwrap().1.to_owned()
    };
    let ask = |token: &str, statement: &str| {
        let header = [("Authorization", &*format!("Bearer {token}"))];
        cluster.http("node-1").send("POST", "/api/v1/sql", &header, statement.as_bytes()).status
    };
    let await_status = |token: &str, status: u16| {
        wait_for("the token to spread", 20, || (ask(token, "FROM t") == status).then_some(()));
    };
    let first = up();
    sql(&cluster, "CREATE TABLE t AS SELECT 7 AS n");
    await_status(&first, 200);
    assert_eq!(ask(&first, "DROP TABLE t"), 403);

    let is_private = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o77 == 0;
    let folders = ["", "node-1", "node-2"].map(|name| cluster.dir().join(name));
    let files =
        ["page.token", "node-1/node.log", "node-1/data"].map(|name| cluster.dir().join(name));
    assert!(folders.iter().chain(&files).all(|path| is_private(path)));
    for folder in &folders {
        fs::set_permissions(folder, Permissions::from_mode(0o755)).unwrap();
    }
    // A data folder may be anywhere, and the operator may have made it.
    cluster.kill("node-1");
    fs::set_permissions(&files[2], Permissions::from_mode(0o755)).unwrap();
    assert_eq!(up(), first);
    assert!(folders.iter().chain(&files).all(|path| is_private(path)));

    fs::remove_file(&files[0]).unwrap();
    let second = up();
    await_status(&first, 401);
    await_status(&second, 200);
    let listed = wait_for("one token", 20, || {
        let listed = cluster.json(&["tokens"])["tokens"].take();
        (listed.as_array()?.len() == 1).then_some(listed)
    });
    assert_eq!(listed[0]["role"], "reader");
}
