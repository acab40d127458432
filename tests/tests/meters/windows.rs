//! A stream that a TOML plan has made gets parts, too, and SQL reads it.

use serde_json::{Value, json};
use tests::cluster::{Cluster, path_text, wait_for};

use super::erasure::{ERASED, files_with};
use super::meter::{Meter, prompt};

const PLAN: &str = r#"
name = "usage"
[stream]
id = "id"
time = "time"
idle = "1s"
horizon = "2d"
[[windows]]
output = "hours"
every = "1h"
group_by = ["subject"]
[[windows]]
output = "days"
every = "1d"
group_by = ["type"]
[[rollups]]
output = "metrics.daily"
every = "1d"
per = ["subject"]
by = "type"
"#;

fn start(cluster: Cluster, plan: &str) -> Meter {
    let meter = Meter::on(cluster, &["SELECT 1"]);
    meter.events(&["start", &meter.write("usage.toml", plan)]);
    meter
}

/// The second count, once so many events are received and all windows are published.
fn check(meter: &Meter, received: u32) -> Value {
    wait_for("all windows", 60, || {
        let events = &meter.events(&["status", "--json"]).json()["events"];
        (events["received"] == received && events["open"] == 0).then_some(())
    });
    meter.events(&["check", "--json"]).json()
}

#[test]
fn windows_get_revisions_from_parts_after_a_restart() {
    let meter = start(Cluster::up_with(3, "memory_mib = 32"), PLAN);
    let event = |id: u32| prompt(id, &format!("11-{:02}T10:00", 2 + id % 10), "acme", id);
    (0..600).for_each(|id| drop(meter.post(&[event(id)])));
    wait_for("a compaction", 60, || {
        (1..=3).find(|node| {
            meter.cluster.log(&format!("node-{node}")).contains("a checkpoint is written")
        })
    });
    check(&meter, 600);
    meter.csv("VACUUM usage");
    meter.cluster.kill_all();
    meter.cluster.local("up").run().ok();
    // A copy, a new event, and one that displaces an event of a part.
    meter.post(&[event(1), event(601), prompt(0, "11-01T10:00", "birch", 0)]);
    let days = "SELECT time::date, count(*) FROM usage WHERE time < '2024-11-04' GROUP BY 1";
    let expected = ["2024-11-01,1", "2024-11-02,59", "2024-11-03,61"];
    assert_eq!(meter.csv(days), expected);
    assert_eq!(
        meter.rows("SELECT event FROM usage WHERE id = '7'"),
        json!([[event(7).to_string()]])
    );
    let checked = check(&meter, 603);
    assert_eq!([&checked["recounted"], &checked["duplicates"], &checked["dead"]], [601, 1, 1]);
    let audit = meter.events(&["audit", "--out", &meter.write("audit.db", ""), "--json"]).json();
    assert_eq!([&audit["counted"], &audit["duplicates"], &audit["conflicts"]], [601, 1, 1]);

    meter.events(&["stop"]);
    wait_for("the end", 60, || {
        (meter.events(&["status", "--json"]).json()["ended"] == true).then_some(())
    });
    assert_eq!(meter.csv(days), expected);
    assert_eq!(check(&meter, 603)["recounted"], 601);
}

#[test]
fn without_a_horizon_the_first_event_counts_for_as_long_as_it_is_kept() {
    let meter = start(Cluster::up(3), &PLAN.replace("horizon = \"2d\"", "retention = '16d'"));
    let counts = |received| {
        let checked = check(&meter, received);
        ["counted", "duplicates", "dead"].map(|count| checked[count].as_u64().unwrap())
    };
    let days = "SELECT id, time::date FROM usage ORDER BY id";
    meter.post(&[prompt(1, "11-02T10:00", "acme", 1), prompt(2, "11-10T10:00", "acme", 1)]);
    assert_eq!(counts(2), [2, 0, 0]);
    meter.csv("VACUUM usage");
    // Retries with a later and an earlier time, and another event with a taken id.
    meter.post(&[prompt(1, "11-12T10:00", "acme", 1), prompt(2, "11-01T10:00", "acme", 1)]);
    meter.post(&[prompt(1, "11-12T10:00", "birch", 1)]);
    assert_eq!(counts(5), [2, 2, 1]);
    assert_eq!(meter.csv(days), ["1,2024-11-02", "2,2024-11-10"]);
    let audit = meter.events(&["audit", "--out", &meter.write("audit.db", ""), "--json"]).json();
    assert_eq!([&audit["counted"], &audit["duplicates"], &audit["conflicts"]], [2, 2, 1]);

    // The retry of a retired event does not take its place, and a late event blocks nothing.
    meter.post(&[prompt(3, "11-22T10:00", "acme", 1)]);
    meter.await_retirement(2);
    meter.csv("VACUUM usage");
    meter.cluster.cortado(&["local", "restart"]).run().ok();
    assert_eq!(meter.try_post(&[prompt(4, "11-01T10:00", "acme", 1)]).status, 422);
    meter.post(&[prompt(4, "11-12T10:00", "acme", 1), prompt(1, "11-13T10:00", "acme", 1)]);
    assert_eq!(counts(9), [4, 3, 1]);
    assert_eq!(meter.csv(days), ["2,2024-11-10", "3,2024-11-22", "4,2024-11-12"]);
}

#[test]
fn without_a_horizon_all_kinds_of_windows_retire_together() {
    // The steps of this retention have 15 hours, and one ends on November 5 at 12:00.
    let meter = start(Cluster::up(1), &PLAN.replace("horizon = \"2d\"", "retention = '5d'"));
    meter.post(&[prompt(1, "11-01T10:00", "acme", 1), prompt(2, "11-10T23:00", "acme", 1)]);
    meter.await_retirement(1);
    let status = meter.events(&["status", "--json"]).json();
    assert_eq!(status["retired_before"], "2024-11-05T00:00:00Z");
    assert_eq!(meter.try_post(&[prompt(3, "11-04T23:00", "acme", 1)]).status, 422);
    meter.post(&[prompt(3, "11-10T10:00", "acme", 1), prompt(4, "11-05T01:00", "acme", 1)]);
    assert_eq!(meter.csv("SELECT id FROM usage ORDER BY id"), ["2", "3", "4"]);
}

#[test]
fn dead_letters_are_erased_and_sql_changes_nothing() {
    let meter = start(Cluster::up(1), PLAN);
    meter.post(&[
        prompt(1, "11-01T10:00", "acme", 1),
        prompt(1, "11-01T11:00", ERASED, 1),
        json!({ "subject": ERASED }),
    ]);
    assert_eq!(check(&meter, 3)["dead"], 2);
    assert_eq!(
        meter.events(&["dead", "delete", "--containing", ERASED, "--json"]).json()["left"],
        0
    );
    assert!(files_with(&meter.cluster.dir(), ERASED).is_empty());
    meter.post(&[prompt(2, "11-01T11:00", "acme", 1)]);
    assert_eq!(check(&meter, 4)["recounted"], 2);
    for _ in 0..2 {
        let audit = meter
            .events(&["audit", "--out", &path_text(&meter.cluster.path("audit.db")), "--json"])
            .json();
        assert_eq!([&audit["counted"], &audit["lag"]], [2, 0]);
    }
    for statement in
        ["DELETE FROM usage", "CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM usage"]
    {
        meter.sql(statement).run().exits(2, &["SQL only reads it"]);
    }
}

#[test]
fn an_event_that_came_too_late_is_erased_with_its_letter() {
    let meter = start(Cluster::up(1), &PLAN.replace("[stream]", "[stream]\nretention = '4d'"));
    meter.post(&[prompt(1, "11-01T10:00", "acme", 1)]);
    meter.post(&[prompt(2, "11-07T10:00", "acme", 1)]);
    meter.await_retirement(1);
    meter.post(&[prompt(3, "11-02T10:00", ERASED, 1), prompt(4, "11-02T10:00", "acme", 1)]);
    meter.csv("VACUUM usage");
    meter.sql("SELECT count(*) FROM usage").run().exits(0, &["leaves out 2 events"]);
    assert_eq!(
        meter.events(&["dead", "delete", "--containing", ERASED, "--json"]).json()["deleted"],
        1
    );
    assert!(files_with(&meter.cluster.dir(), ERASED).is_empty());
    meter.events(&["stop"]).ok();
    meter.sql("SELECT count(*) FROM usage").run().exits(0, &["leaves out 1 event"]);
}

#[test]
fn a_publisher_resumes_only_the_input_that_has_gone_into_parts() {
    let cluster = Cluster::up(1);
    cluster.cortado(&["events", "start"]).run().ok();
    let publish = |seed, count| {
        cluster.cortado(&[
            "events",
            "publish",
            "--publisher",
            "north",
            "--rate",
            "100",
            "--seed",
            seed,
            "--count",
            count,
        ])
    };
    let received = || cluster.json(&["events", "status"])["events"]["received"].as_u64().unwrap();
    let running = publish("1", "1000000").spawn();
    wait_for("events", 30, || (received() >= 100).then_some(()));
    drop(running);
    cluster.cortado(&["sql", "VACUUM events"]).run().ok();
    let count = (received() + 100).to_string();
    publish("2", &count).run().exits(2, &["has sent other events before"]);
    publish("1", &count).run().ok();
    wait_for("the other events", 30, || (received().to_string() == count).then_some(()));
}
