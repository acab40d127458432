//! What `events status` says of streams whose publishers are held back or hold others back, and the options of
//! the built-in stream.

use std::collections::BTreeSet;
use std::io::Write;

use serde_json::{Value, json};
use tests::cluster::{Cluster, case_line, short_windows, wait_for};

/// The status of one publisher.
fn publisher<'s>(status: &'s Value, name: &str) -> Option<&'s Value> {
    status["publishers"].as_array()?.iter().find(|listed| listed["name"] == name)
}

#[test]
fn the_status_names_the_publisher_that_holds_windows_back_and_how_fast_events_come() {
    let cluster = Cluster::up(3);
    cluster.start_stream(&short_windows().replace("idle = \"3s\"", "idle = \"60s\""));
    let north = ["events", "publish", "--publisher", "north", "--rate", "200"];
    let north = cluster.cortado(&north).spawn();
    wait_for("a published window", 30, || {
        let status = cluster.json(&["events", "status"]);
        status["published"].as_u64().filter(|published| *published > 0)
    });
    // A publisher whose only event is old.
    let still = ["events", "publish", "--publisher", "still", "--from", "-", "--max-rejects", "1"];
    let (still, mut pipe) = cluster.cortado(&still).piped();
    writeln!(pipe, "{}", case_line(1, 0, "norte")).expect("it reads");
    let status = wait_for("windows to wait for it", 30, || {
        let status = cluster.json(&["events", "status", "--over", "1s"]);
        let still = publisher(&status, "still")?;
        let waits = still["holds_windows"] == true && still["still_ms"].as_u64()? >= 2_000;
        (waits && status["lag_ms"].as_u64()? >= 2_000).then_some(status)
    });
    let north_of = publisher(&status, "north").expect("it publishes");
    assert_eq!(north_of["holds_windows"], false, "{status}");
    // Far from 200 on a machine that does other things, too.
    let rates =
        [&status, north_of].map(|sender| sender["events_per_second"].as_f64().expect("a rate"));
    assert!(rates.iter().all(|rate| (20.0..2_000.0).contains(rate)), "{status}");
    assert!(status["waiting"].as_u64() >= Some(5), "{status}");
    let text = cluster.cortado(&["events", "status"]).run().ok().stdout;
    for part in [
        "open windows wait for the watermark of still, which has stood still for ",
        "lag: the newest published window ends ",
        "backlog: ",
        "rate: ",
    ] {
        assert!(text.lines().any(|line| line.starts_with(part)), "no '{part}' in\n{text}");
    }
    // Its end lets the windows go.
    drop(pipe);
    still.wait().ok();
    wait_for("the windows to be published", 30, || {
        let status = cluster.json(&["events", "status"]);
        (status["lag_ms"].as_u64()? < 2_000).then_some(())
    });
    north.kill();
}

#[test]
fn a_publisher_that_full_disks_slow_down_is_named_with_the_reason() {
    // The log's first segment takes 4 MiB and the reserve 2.
    let Some(cluster) = Cluster::up_on_small_disks(&[6_656; 3], "disk_reserve_mib = 2") else {
        return;
    };
    cluster.start_stream(&short_windows());
    let north = ["events", "publish", "--publisher", "north", "--rate", "20000"];
    let mut north = cluster.cortado(&north).spawn();
    let slowed = || {
        let status = cluster.json(&["events", "status"]);
        publisher(&status, "north").map(|found| found["slowed"].clone())
    };
    let why = wait_for("the publisher to be slowed down", 60, || {
        slowed().filter(|why| why.as_str().is_some_and(|why| why.contains("its disk is full")))
    });
    assert!(why.as_str().is_some_and(|why| why.starts_with("node-")), "{why}");
    let text = cluster.cortado(&["events", "status"]).run().ok().stdout;
    assert!(text.contains("slowed down: north: node-"), "{text}");
    assert!(north.is_running(), "{}", north.stderr());
    north.kill();
}

#[test]
fn the_built_in_stream_takes_other_windows_and_regions() {
    let cluster = Cluster::up(3);
    let start = |window: &str, regions: &str| {
        cluster.cortado(&["events", "start", "--window", window, "--regions", regions, "--json"])
    };
    let _ = start("7s", "north").run().exits(2, &["windows of 7s"]);
    assert_eq!(start("1s", "north,south").run().ok().json()["new"], true);
    let publish = |publisher: &str, regions: &str| {
        let events = ["events", "publish", "--publisher", publisher, "--regions", regions];
        cluster.cortado(&events).args(&["--rate", "500", "--count", "500", "--json"])
    };
    assert_eq!(publish("a", "north,south").run().ok().json()["dead"], 0);
    // A stream that runs takes more regions, and keeps its windows.
    let _ = start("5s", "west").run().exits(2, &["runs with another plan"]);
    assert_eq!(publish("b", "west").run().exits(1, &["500 of the events"]).json()["dead"], 500);
    assert_eq!(start("1s", "west").run().ok().json()["new"], false);
    assert_eq!(publish("c", "west").run().ok().json()["dead"], 0);
    cluster.cortado(&["events", "stop"]).run().ok();
    let windows = cluster.cortado(&["events", "tail", "analytics.window"]).run().ok().json_lines();
    let regions = windows.iter().filter_map(|row| row["stats_by_region"].as_object());
    let regions: BTreeSet<_> = regions.flat_map(|stats| stats.keys().cloned()).collect();
    assert_eq!(json!(regions), json!(["north", "south", "west"]));
    let length = |row: &Value| {
        let time = |field: &str| row[field].as_str().and_then(cortado_stream::parse_time);
        Some(time("window_end")? - time("window_start")?)
    };
    assert!(windows.iter().all(|row| length(row) == Some(1_000)), "{windows:?}");

    // Events are printed instead of sent.
    let printed = publish("a", "north").args(&["--dry-run"]).run().ok().json_lines();
    assert_eq!(printed.len(), 500);
    assert!(printed.iter().all(|event| event["region"] == "north"));
}
