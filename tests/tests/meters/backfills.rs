//! Old events: they count whole, or everybody is told.

use std::io::Write;

use serde_json::{Value, json};
use tests::cluster::wait_for;

use super::meter::{HOURLY, Meter, prompt, usage};

const TOTAL: &str = "SELECT sum(tokens) FROM hourly";

fn status(meter: &Meter) -> Value {
    meter.events(&["status", "--json"]).json()
}

fn await_retirement(meter: &Meter, day: &str) {
    wait_for("the retirement", 60, || {
        (status(meter)["retired_before"].as_str()? >= day).then_some(())
    });
}

#[test]
fn a_backfill_counts_whole_in_any_order_although_its_client_and_its_coordinator_die() {
    let meter = Meter::up(3, &[&usage("retention = '2d'"), HOURLY]);
    let publish = [
        "events",
        "publish",
        "--stream",
        "usage",
        "--backfill",
        "--publisher",
        "import",
        "--from",
        "-",
    ];
    let await_total =
        |tokens: &str| wait_for("the events", 60, || (meter.csv(TOTAL) == [tokens]).then_some(()));
    let (publisher, mut pipe) = meter.cluster.cortado(&publish).piped();
    writeln!(pipe, "{}", prompt(1, "12-01T10:00", "acme", 1)).unwrap();
    await_total("1");
    meter.publish(&[prompt(2, "12-20T10:00", "acme", 2)], &[]);
    meter.cluster.kill(status(&meter)["coordinator"].as_str().unwrap());
    await_total("3");
    writeln!(pipe, "{}", prompt(3, "06-01T10:00", "birch", 4)).unwrap();
    await_total("7");
    assert_eq!(status(&meter)["retirement_hold"]["publishers"], json!(["import"]));
    assert!(meter.events(&["status"]).stdout.contains("retirement is held"));

    publisher.kill();
    let (publisher, mut pipe) = meter.cluster.cortado(&publish).piped();
    writeln!(pipe, "{}", prompt(4, "01-01T10:00", "cedar", 8)).unwrap();
    drop(pipe);
    publisher.wait().ok();
    await_retirement(&meter, "2024-12-17");
    assert_eq!(status(&meter)["retirement_hold"], Value::Null);
    assert_eq!(meter.csv(TOTAL), ["15"]);
}

#[test]
fn the_publisher_and_the_queries_of_their_windows_tell_of_late_events() {
    let meter = Meter::up(1, &[&usage("retention = '2d'"), HOURLY]);
    meter.publish(&[prompt(1, "01-05T10:00", "acme", 1), prompt(2, "11-20T10:00", "acme", 2)], &[]);
    await_retirement(&meter, "2024-11-17");
    let events = [
        prompt(3, "02-05T10:30", "acme", 40),
        prompt(4, "11-20T10:00", "acme", "many"),
        prompt(5, "11-20T10:00", "acme", 4),
    ];
    let said = meter
        .publish(&events, &["--backfill", "--json", "--max-rejects", "2"])
        .exits(0, &["came too late"])
        .json();
    let counts = ["events", "accepted", "dead_count", "dead", "too_late"].map(|field| &said[field]);
    assert_eq!(counts, [3, 1, 2, 1, 1]);
    let said = meter.publish(
        &events,
        &["--publisher", said["publisher"].as_str().unwrap(), "--max-rejects", "100%"],
    );
    assert!(said.stdout.contains("2 of them dead letters (1 too late)"), "{}", said.stdout);
    said.exits(0, &["/data/tokens"]);

    let check_warnings = || {
        for (from, warns) in [
            ("hourly", true),
            ("hourly WHERE hour = '2024-02-05 10:00:00'", true),
            ("hourly WHERE hour < '2024-02-05 10:00:00'", false),
            ("hourly WHERE hour >= '2024-02-05 11:00:00'", false),
            ("usage", true),
            ("usage WHERE time >= '2024-03-01'", false),
        ] {
            let said = meter.sql(&format!("SELECT sum(tokens) FROM {from}")).run().ok().stderr;
            assert_eq!(said.contains("2 events that came too late"), warns, "{from}: {said}");
        }
    };
    check_warnings();
    // The warnings outlive the late events, their coordinator and the stream.
    meter.publish(&[prompt(6, "12-20T10:00", "acme", 8)], &[]);
    await_retirement(&meter, "2024-12-17");
    meter.cluster.kill("node-1");
    meter.cluster.start("node-1");
    check_warnings();
    meter.events(&["stop", "--wait"]);
    check_warnings();
}

#[test]
fn a_backfill_keeps_its_hold_after_bad_input_and_while_its_stream_is_full() {
    let meter = Meter::up(1, &[&usage("retention = '2d', quota_bytes = 100000"), HOURLY]);
    let publish = [
        "events",
        "publish",
        "--stream",
        "usage",
        "--backfill",
        "--publisher",
        "import",
        "--from",
        "-",
    ];
    let (publisher, mut pipe) = meter.cluster.cortado(&publish).piped();
    pipe.write_all(b"\x1f\x8b\x08 a broken gzip").unwrap();
    drop(pipe);
    assert_ne!(publisher.wait().code, Some(0));
    meter.post(&Vec::from_iter((0..1_000).map(|id| prompt(id, "12-01T10:00", "acme", 1))));
    let full = wait_for("the quota", 30, || {
        meter.try_post(&[prompt(0, "12-01T10:00", "acme", 1)]);
        Some(status(&meter)).filter(|status| status.to_string().contains("\"full\""))
    });
    assert_eq!(full["retirement_hold"]["publishers"], json!(["import"]));
}
