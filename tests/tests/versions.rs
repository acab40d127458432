//! Nodes that are upgraded one at a time, nodes whose R or W does not fit, and tokens that an earlier release has made.

use std::collections::BTreeMap;
use std::path::PathBuf;

use cortado_protocol::access::{AccessRequest, Token};
use cortado_protocol::client::ClientRequest;
use cortado_protocol::rights::Role;
use ring::digest::{SHA256, digest};
use serde_json::Value;
use tests::cluster::{Cluster, Coffee, Postgres, Released, Shape, job_id, wait_for};

/// The regular files of a node's data folder.
fn files_of(cluster: &Cluster, node: &str) -> BTreeMap<PathBuf, Vec<u8>> {
    let entries = std::fs::read_dir(cluster.dir().join(node).join("data")).unwrap();
    let files = entries.map(|entry| entry.unwrap().path()).filter(|path| path.is_file());
    files.map(|path| (path.clone(), std::fs::read(path).unwrap())).collect()
}

#[test]
fn a_node_changes_nothing_until_most_members_run_this_release() {
    let cluster = Released::unpack("e6832cd/data-partitioned");
    let before = files_of(&cluster, "node-1");
    let waits = ["waits for release", "on 1 of node-2, node-3", "restart all nodes"];
    cluster.local("start").args(&["node-1"]).run().exits(0, &waits);
    let first = cluster.address("node-1");
    cluster.cortado(&["nodes", "--connect", &first, "--timeout", "1"]).run().exits(5, &waits);
    cluster.local("stop").args(&["node-1"]).run().ok();
    assert!(files_of(&cluster, "node-1") == before);

    let await_alone = |node: &str| {
        let ask = ["nodes", "--json", "--connect", &cluster.address(node), "--timeout", "30"];
        assert_eq!(cluster.cortado(&ask).run().ok().json()["answered_by"], node);
    };
    ["node-1", "node-2"].into_iter().for_each(|node| cluster.start(node));
    ["node-1", "node-2"].into_iter().for_each(await_alone);
    // A migrated node never waits again, and it counts for a member that comes later.
    ["node-1", "node-2"].into_iter().for_each(|node| cluster.kill(node));
    for node in ["node-1", "node-3"] {
        cluster.start(node);
        await_alone(node);
    }
}

/// Waits until node-1 shows a member as ill for this reason, and checks that the member owns no slot.
fn await_misfit(cluster: &Cluster, name: &str, why: &str) {
    let first = cluster.address("node-1");
    let is_named = |member: &Value| {
        let reason = member["reason"].as_str().unwrap_or_default();
        member["id"] == name && member["state"] == "ill" && reason.contains(why)
    };
    wait_for(&format!("{name} to be named"), 30, || {
        let nodes = cluster.json(&["nodes", "--connect", &first]);
        nodes["members"].as_array()?.iter().any(is_named).then_some(())
    });
    let text = cluster.cortado(&["nodes", "--connect", &first]).run().ok().stdout;
    assert!(text.contains(why), "{text}");
    let ring = cluster.json(&["ring", "--connect", &first]);
    assert!(!ring["slots"].to_string().contains(name), "{ring}");
}

fn run_job(cluster: &Cluster, coffee: &Coffee, number: u64) -> String {
    let job = job_id(number);
    cluster.run_coffee(coffee.dir(), &job, &job).run().ok();
    coffee.check(cluster, &job, &job);
    job
}

#[test]
fn a_node_with_another_w_is_named_and_takes_no_roles_until_it_is_mended() {
    let (coffee, cluster) = (Coffee::new(Shape::TINY), Cluster::up(4));
    let file = cluster.dir().join("node-4/node.toml");
    let right = std::fs::read_to_string(&file).unwrap();
    let others = right.lines().filter(|line| !line.starts_with("min_copies"));
    std::fs::write(&file, format!("min_copies = 1\n{}", others.collect::<Vec<_>>().join("\n")))
        .unwrap();
    cluster.kill("node-4");
    cluster.start("node-4");
    await_misfit(&cluster, "node-4", "min_copies = 1, and the cluster 3 and 2");
    run_job(&cluster, &coffee, 1);

    std::fs::write(&file, right).unwrap();
    cluster.kill("node-4");
    cluster.start("node-4");
    cluster.await_slots("node-1", "node-4");
}

#[test]
fn a_token_that_a_client_without_scram_has_made_is_a_plain_password() {
    let (cluster, secret) = (Cluster::up(1), "5e".repeat(32));
    let hash = digest(&SHA256, secret.as_bytes()).as_ref().try_into().unwrap();
    let token = Token { id: 9, hash, name: "old".into(), role: Role::Client, made_ms: 1 };
    cluster.request(&ClientRequest::Access(AccessRequest::Add(token)));
    let new = cluster.token("new", "client");

    let (address, old) =
        (cluster.nodes()[0].pg_addr().unwrap(), format!("cortado_{:016x}_{secret}", 9));
    let sessions = [
        Postgres::log_in_plainly(address, "old", &old),
        Postgres::log_in(address, "new", new.trim_start_matches("Bearer ")),
    ];
    for session in sessions {
        assert_eq!(session.unwrap().query("SELECT 1").rows, ["1"]);
    }
    assert_eq!(Postgres::log_in_plainly(address, "old", "wrong").err().unwrap(), "28P01");
}
