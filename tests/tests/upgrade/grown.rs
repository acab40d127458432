//! A cluster that grew from one node under release 0.3.0 has one copy of its data, until an admin raises that.

use tests::cluster::{Released, wait_for};

use super::sql::{assert_answers, csv};

pub(super) fn its_rows_stay_and_survive_a_lost_disk_once_the_copies_are_raised(cluster: &Released) {
    cluster.start_all();
    assert_answers(cluster, "stored");
    wait_for("the alert's metric", 30, || {
        let metrics = cluster.http("node-1").get("/metrics").body;
        metrics.lines().any(|line| line == "cortado_copies_too_few 1.0").then_some(())
    });
    cluster.cortado(&["raise-copies"]).run().ok();
    wait_for("a node to spare", 60, || {
        (cluster.json(&["nodes"])["tolerance"]["losses"] == 1).then_some(())
    });

    cluster.kill_all();
    std::fs::remove_dir_all(cluster.node("node-2").path().join("data")).unwrap();
    cluster.start_all();
    assert_answers(cluster, "stored");
    let next = csv(cluster, "SELECT calls + 1 AS calls, tokens + 7 AS tokens FROM total");
    csv(cluster, "INSERT INTO usage VALUES ('new', '2025-12-01', 7)");
    assert_eq!(csv(cluster, "FROM total"), next);
}
