//! Schemas that change while publishers are at work.

use serde_json::{Value, json};
use tests::cluster::{Cluster, wait_for};

const EVENTS: u64 = 8_000;

#[test]
fn a_publisher_goes_on_in_the_next_generation_once_newer_schemas_are_in_force() {
    let cluster = Cluster::up(3);
    cluster.cortado(&["events", "start", "--window", "1s"]).run().ok();
    let publish = || {
        let publish = ["events", "publish", "--publisher", "p", "--rate", "1000", "--count"];
        cluster.cortado(&publish).args(&[&EVENTS.to_string()])
    };
    // Batches of each generation that are durable without a gap.
    let generations = || -> Vec<u64> {
        let status = cluster.json(&["events", "status"]);
        let publishers = status["publishers"].as_array().expect("a list");
        publishers.iter().map(|publisher| publisher["prefix"].as_u64().expect("a number")).collect()
    };
    let running = publish().spawn();
    wait_for("some batches", 20, || generations().first().filter(|prefix| **prefix > 4).copied());
    cluster.cortado(&["events", "start", "--window", "1s", "--regions", "west"]).run().ok();
    wait_for("some batches of the next generation", 20, || {
        generations().get(1).filter(|prefix| **prefix > 4).copied()
    });
    // A process that follows it goes on there.
    running.kill();
    publish().run().ok();
    cluster.cortado(&["events", "stop"]).run().ok();
    let status: Value = wait_for("the end of the stream", 30, || {
        let status = cluster.json(&["events", "status"]);
        (status["ended"] == true).then_some(status)
    });
    assert_eq!((status["schema_set"].clone(), generations().len()), (json!(1), 2));
    assert_eq!(status["events"]["received"], EVENTS, "{status}");
    cluster.cortado(&["events", "check"]).run().ok();
}
