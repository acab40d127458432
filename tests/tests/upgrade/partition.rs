//! The copy that was acknowledged replaces another content under its number.

use tests::cluster::{Released, wait_for};

use super::answers::{self, also_after_a_restart};
use super::sql::csv;

#[test]
fn exactly_the_acknowledged_inserts_of_a_partition_count() {
    let cluster = Released::unpack("e6832cd/data-partitioned");
    let (acknowledged, cut_off) =
        (answers::text(&cluster, "acknowledged"), answers::text(&cluster, "cut-off"));
    let mut acknowledged = Vec::from_iter(acknowledged.lines());
    acknowledged.sort_unstable();
    let check = || {
        for source in ["usage", "ids"] {
            let rows = csv(&cluster, &format!("SELECT id FROM {source} ORDER BY id"));
            assert_eq!(Vec::from_iter(rows.lines().skip(1)), acknowledged, "{source}");
        }
        let recount = cluster.json(&["events", "check", "--stream", "usage"]);
        assert_eq!(recount["recounted"], acknowledged.len());
    };

    cluster.start_all();
    wait_for("all nodes to count under today's protocol", 90, || {
        let nodes = cluster.json(&["nodes"]);
        let are_refilled = nodes["members"].as_array()?.iter().all(|node| node["reason"].is_null());
        are_refilled.then_some(())
    });
    also_after_a_restart(&cluster, check);

    // Now queries must read the copies of the node that was cut off.
    let other = ["node-1", "node-2"].into_iter().find(|node| *node != cut_off.trim()).unwrap();
    cluster.kill(other);
    check();
}
