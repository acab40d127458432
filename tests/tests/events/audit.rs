//! Audit files and exports.

use std::fs;

use rustix::process::Signal;
use serde_json::{Value, json};
use tests::cluster::{Cluster, case_line, path_text, plain_events, wait_for};

use super::retention::forgetful;
use super::{start, status};

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        an_interrupted_audit_leaves_one_plain_file,
        exports_and_audit_files_label_the_events_that_do_not_count
    ]
);

fn an_interrupted_audit_leaves_one_plain_file(cluster: Cluster) {
    start(&cluster);
    cluster.publish_plain("a", 0, 1);
    let (folder, lag) = (cluster.path("audit"), cluster.path("lag.prom"));
    fs::create_dir(&folder).unwrap();
    let (file, lag_file) = (path_text(&folder.join("a.db")), path_text(&lag));
    let follow = ["events", "audit", "--out", &file, "--follow", "--lag-file", &lag_file];
    let mut audit = cluster.cortado(&follow).spawn();
    wait_for("the audit to run", 20, || lag.exists().then_some(()));
    assert!(folder.join("a.db-wal").exists());
    audit.signal(Signal::INT);
    let _ = audit.wait().exits(130, &["interrupted"]);
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 1);
    assert_eq!(cluster.json(&["events", "audit", "--out", &file])["counted"], 100);
}

fn exports_and_audit_files_label_the_events_that_do_not_count(cluster: Cluster) {
    cluster.start_stream(&forgetful("retention = \"4s\""));
    cluster.publish_plain("old", 0, 1);
    cluster.publish_plain("new", 20, 2);
    wait_for("the old windows to be retired", 30, || {
        let before_ms = cortado_stream::parse_time(status(&cluster)["retired_before"].as_str()?)?;
        (before_ms >= plain_events("", 1).start_ms).then_some(())
    });
    let file = path_text(&cluster.path("audit.db"));
    let _ = cluster.json(&["events", "audit", "--out", &file]);
    let events = [(1, 21_000, "sur"), (1, 21_000, "sur"), (1, 21_000, "norte"), (2, 0, "sur")];
    let events = events.map(|(n, at_ms, region)| case_line(n, at_ms, region));
    cluster.publish_lines("mixed", &events);
    wait_for("the dead letter of the late event", 20, || {
        let letters = cluster.rows("deadletter.validation");
        letters
            .iter()
            .any(|row| row["reason"].as_str().unwrap().starts_with("retired"))
            .then_some(())
    });
    let kinds = ["counted", "duplicate", "conflict", "too_late"];

    let export = cluster.path("events.ndjson");
    let _ = cluster.json(&["events", "audit", "--jsonl", &path_text(&export)]);
    let text = fs::read_to_string(export).unwrap();
    let lines = text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let lines: Vec<_> = lines.filter(|line| line["publisher"] == "mixed").collect();
    assert_eq!(
        lines.iter().map(|line| line["contribution_type"].clone()).collect::<Vec<_>>(),
        kinds
    );
    assert_eq!(lines[3]["event"], serde_json::from_str::<Value>(&events[3]).unwrap());

    let counts = cluster.json(&["events", "audit", "--out", &file]);
    assert_eq!([&counts["duplicates"], &counts["conflicts"], &counts["too_late"]], [1; 3]);
    let sql = "SELECT contribution_type AS kind FROM trace JOIN events_in USING (event_id, contribution_type)
               WHERE publisher = 'mixed' ORDER BY batch, position";
    let traced = cluster.json(&["events", "audit", "--out", &file, "--sql", sql]);
    assert_eq!(traced, json!(kinds.map(|kind| json!({ "kind": kind }))));
}
