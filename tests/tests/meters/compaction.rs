//! Small posts become parts, so their number fills no index.

use serde_json::json;
use tests::cluster::Cluster;

use super::meter::{Meter, TOTALS, prompt, usage};

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        checkpoints_go_on_and_retire_nothing_once_events_are_kept_for_ever,
        a_part_gives_each_key_back_as_it_was_sent
    ]
);

#[test]
fn single_posts_become_parts_and_everything_still_reads_them() {
    let meter =
        Meter::on(Cluster::up_with(3, "memory_mib = 32"), &[&usage("horizon = '1d'"), TOTALS]);
    let post =
        |id: u32| meter.post(&[prompt(id, &format!("11-{:02}T10:00", 1 + id % 30), "acme", id)]);
    meter.post(&[prompt(9_000, "11-01T10:00", "acme", "many")]);
    (0..2_000).for_each(|id| drop(post(id)));
    assert_eq!(meter.rows("SELECT count(*), sum(tokens) FROM usage"), json!([[2_000, 1_999_000]]));
    meter.csv("VACUUM usage");
    (0..2_000).step_by(100).for_each(|id| drop(post(id)));
    meter.cluster.kill_all();
    meter.cluster.local("up").run().ok();
    assert_eq!(meter.csv("SELECT * FROM totals"), ["acme,1999000"]);
    assert_eq!(
        meter.csv("SELECT count(*), sum(tokens) FROM usage WHERE time < '2024-11-02'"),
        ["67,66330"]
    );
    let checked = meter.events(&["check", "--json"]).json();
    assert_eq!([&checked["recounted"], &checked["duplicates"], &checked["dead"]], [2_000, 20, 1]);
    assert_eq!(meter.events(&["dead", "--json"]).json_lines().len(), 1);
}

#[test]
fn a_pane_takes_more_events_after_each_compaction() {
    let meter = Meter::up(1, &[&usage("horizon = '1d'"), TOTALS]);
    let checkpoints = || meter.cluster.log("node-1").matches("a checkpoint is written").count();
    meter.post(&[
        prompt(1, "11-01T10:00", "acme", 1),
        prompt(2, "11-01T10:00", "acme", 10),
        prompt(1, "11-01T10:00", "acme", 7),
    ]);
    meter.csv("VACUUM usage");
    let before = checkpoints();
    meter.csv("ALTER STREAM usage ADD COLUMN region text");
    tests::cluster::wait_for("the part to get the column", 60, || {
        (checkpoints() > before).then_some(())
    });
    meter.post(&[prompt(3, "11-01T10:00", "acme", 100)]);
    assert_eq!(meter.csv("SELECT * FROM totals"), ["acme,111"]);
    let conflict = meter.events(&["dead", "--json"]).json_lines().remove(0);
    assert!(
        meter
            .events(&["dead", "show", conflict["dead_id"].as_str().unwrap()])
            .stdout
            .contains(r#""tokens":7"#)
    );
}

fn checkpoints_go_on_and_retire_nothing_once_events_are_kept_for_ever(cluster: Cluster) {
    let meter =
        Meter::on(cluster, &[&usage("retention = '1h', horizon = '1m', pane = '10ms'"), TOTALS]);
    meter.post(&[prompt(1, "11-01T08:00", "acme", 1)]);
    meter.post(&[prompt(2, "11-01T10:00", "acme", 10)]);
    meter.await_retirement(1);
    meter.csv("ALTER STREAM usage SET (retention = 'forever')");
    let warnings = || meter.ask("SELECT count(*) FROM usage").json()["warnings"].to_string();
    let before = warnings();
    assert!(before.contains("lacks the events before 2024-11-01T0"), "{before}");
    // Each takes two ballots, and a pane has ten milliseconds.
    meter.csv(&"VACUUM usage;".repeat(8));
    assert_eq!(
        (warnings(), meter.csv("SELECT * FROM totals")),
        (before, vec!["acme,11".to_owned()])
    );
}

fn a_part_gives_each_key_back_as_it_was_sent(cluster: Cluster) {
    let meter = Meter::on(cluster, &[&usage("horizon = '1h'")]);
    let ids = [
        "0F8FAD5B-D9CB-469F-A165-70867728950E",
        "7c9e6679-7425-40de-944b-e07fc1f90ae7",
        "a/b%2F/cdef",
        "x",
        "ééé",
    ];
    for id in ids {
        let mut event = prompt(0, "11-01T10:00", "acme", 1);
        (event["id"], event["source"]) = (id.into(), "a/i".into());
        meter.post(&[event]);
        meter.csv("VACUUM usage");
    }
    assert_eq!(meter.csv("SELECT id, source FROM usage"), ids.map(|id| format!("{id},a/i")));
}

#[test]
fn a_cursor_does_not_grow_with_the_coordinators_of_its_stream() {
    let meter = Meter::up(1, &[&usage("retention = '2d', horizon = '1h'"), TOTALS]);
    for month in 1..=6 {
        meter.cluster.kill_all();
        meter.cluster.local("up").run().ok();
        meter.post(&[prompt(month, &format!("{month:02}-01T10:00"), "acme", 1)]);
        meter.await_retirement(1);
        meter.csv("VACUUM usage");
    }
    meter.post(&[prompt(7, "06-01T10:00", "acme", 1)]);
    meter.events(&["stop"]);
    let last = meter.events(&["tail", "totals", "--json"]).json_lines().pop().unwrap();
    assert_eq!(last["tokens"], 7);
    // The baseline, all past coordinators, and the last two.
    assert!(last["cursor"].as_str().unwrap().split('_').count() <= 4, "{last}");
}
