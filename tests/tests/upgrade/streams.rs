//! Streams go on with their events, outputs, cursors, dead letters, schemas, webhooks and audit files.

use std::collections::BTreeSet;
use std::io::Write;

use serde_json::{Value, json};
use tests::cluster::{Released, case_line, path_text, wait_for};

use super::answers::{self, also_after_a_restart, assert_keeps, await_keeps};

const WINDOWS: &str = "analytics.window";

/// Fields of a stream's status that describe the present coordinator, or depend on the time.
const OF_THIS_RUN: [&str; 7] =
    ["coordinator", "waits_for", "still_ms", "left_ms", "idle", "slowed", "webhooks"];

/// The answer of `cortado events ARGUMENTS --stream STREAM --json`.
pub(super) fn ask(cluster: &Released, stream: &str, arguments: &[&str]) -> Value {
    cluster.json(&[&["events"], arguments, &["--stream", stream]].concat())
}

/// The rows of an output, or those behind a row.
pub(super) fn rows(
    cluster: &Released,
    stream: &str,
    output: &str,
    after: Option<&Value>,
) -> Vec<Value> {
    let tail = cluster.cortado(&["events", "tail", output, "--stream", stream, "--no-follow"]);
    let after = after.map(|row| ["--after", row["cursor"].as_str().unwrap()]);
    tail.args(after.as_slice().as_flattened()).run().ok().json_lines()
}

/// The rows of an output that the old program gave.
pub(super) fn old_rows(cluster: &Released, stream: &str, output: &str) -> Vec<Value> {
    let mut rows = answers::lines(cluster, &format!("streams/{stream}/rows/{output}"));
    // The path of a webhook is a secret.
    for url in rows.iter_mut().filter_map(|row| row.get_mut("webhook")) {
        let host: Vec<_> = url.as_str().unwrap().split('/').take(3).collect();
        *url = format!("{}/...", host.join("/")).into();
    }
    rows
}

/// Waits until a stream has received so many events, and has published all windows.
pub(super) fn await_counted(cluster: &Released, stream: &str, received: u64) {
    let counted = json!({ "events": { "received": received, "open": 0 }, "waiting": 0 });
    await_keeps(stream, &counted, &[], || ask(cluster, stream, &["status"]));
}

/// Checks status, outputs, dead letters and the second count of a stream.
pub(super) fn assert_as_it_was(cluster: &Released, stream: &str) {
    let folder = cluster.path(&format!("answers/streams/{stream}"));
    let mut old = answers::json(cluster, &format!("streams/{stream}/status.json"));
    // The time of retirement advances before there is a window to retire.
    old.as_object_mut().unwrap().retain(|name, value| name != "retired_before" || !value.is_null());
    await_keeps(stream, &old, &OF_THIS_RUN, || ask(cluster, stream, &["status"]));
    for output in answers::names(&folder.join("rows")) {
        let (old, now) = (old_rows(cluster, stream, &output), rows(cluster, stream, &output, None));
        assert_keeps(&format!("{output} of {stream}"), &old.into(), &now.into(), &[]);
    }
    for (id, old) in answers::files(&folder.join("dead")) {
        let now = cluster.cortado(&["events", "dead", "show", &id, "--stream", stream]).run().ok();
        assert_eq!(now.stdout, String::from_utf8_lossy(&old), "dead letter {id} of {stream}");
    }
    let old = answers::json(cluster, &format!("streams/{stream}/check.json"));
    assert_keeps(&format!("check of {stream}"), &old, &ask(cluster, stream, &["check"]), &[]);
}

pub(super) fn streams_are_as_they_were(cluster: &Released) {
    cluster.start_all();
    also_after_a_restart(cluster, || {
        for stream in ["events", "brief", "over"] {
            assert_as_it_was(cluster, stream);
        }
    });
}

/// The counts of the old program for a stream.
fn old_count(cluster: &Released, stream: &str, name: &str) -> u64 {
    let status = answers::json(cluster, &format!("streams/{stream}/status.json"));
    status["events"][name].as_u64().unwrap()
}

/// The killed publisher of the stream `events` returns, sends these lines through its pipe, and ends.
fn continue_live(cluster: &Released, lines: &[String]) {
    let publish = cluster.cortado(&["events", "publish", "--publisher", "live", "--from", "-"]);
    let (publisher, mut pipe) = publish.args(&["--max-rejects", "1"]).piped();
    pipe.write_all(lines.join("\n").as_bytes()).unwrap();
    drop(pipe);
    publisher.wait().ok();
    await_counted(cluster, "events", old_count(cluster, "events", "received") + lines.len() as u64);
}

pub(super) fn a_stream_goes_on_with_its_cursors_schemas_and_audit_file(cluster: &Released) {
    cluster.start_all();
    // Only the second schema set knows `isla`, and none knows `luna`. The event 7 has come before, in
    // another window; the event 279 is in a window that is still open.
    let new = [(5_000, "isla"), (5_001, "norte"), (5_002, "luna"), (7, "sur"), (279, "sur")];
    continue_live(cluster, &new.map(|(number, region)| case_line(number, 141_000, region)));
    let old = |name| old_count(cluster, "events", name);
    let counts = json!({
        "ok": true,
        "counted": old("counted") + old("open") + 2,
        "duplicates": old("duplicates"),
        "dead": old("dead") + 3,
    });
    also_after_a_restart(cluster, || {
        await_counted(cluster, "events", old("received") + 5);
        assert_keeps("check", &counts, &ask(cluster, "events", &["check"]), &[]);
        assert_cursors(cluster);
        assert_audit_continues(cluster);
    });

    // The event that the first schema set refused for its region is valid now.
    let replayed = ask(cluster, "events", &["dead", "replay", "--reason", "\"isla\""]);
    assert_keeps("dead replay", &json!({ "replayed": 1, "dead": 0, "gone": 0 }), &replayed, &[]);
}

/// A reader that has read up to an old cursor gets exactly the rest.
fn assert_cursors(cluster: &Released) {
    let read = answers::lines(cluster, "streams/events/delivered.ndjson");
    let (old, all) = (old_rows(cluster, "events", WINDOWS), rows(cluster, "events", WINDOWS, None));
    assert!(read.len() < old.len() && old.len() < all.len(), "{} rows", all.len());
    assert_keeps("the old windows", &old.clone().into(), &all[..old.len()].into(), &[]);
    for read in [read, old] {
        assert_eq!(rows(cluster, "events", WINDOWS, read.last()), all[read.len()..]);
    }
}

/// The old audit file gets the events that it lacks, and then equals a new one.
fn assert_audit_continues(cluster: &Released) {
    let old = path_text(&cluster.path("audit.db"));
    // The table of events also has the numbers of its rows, which depend on the order of reading.
    let events = "event_id, timestamp, region, source, schema_version, correlation_id, payload_json, \
                  publisher, generation, batch, position, contribution_type";
    for (table, columns) in [("events_in", events), ("metrics_out", "*"), ("trace", "*")] {
        let sorted = |out: &[&str]| {
            let select = format!("SELECT {columns} FROM {table}");
            let rows = ask(cluster, "events", &[&["audit", "--sql", &select], out].concat());
            let mut rows: Vec<_> = rows.as_array().unwrap().iter().map(Value::to_string).collect();
            rows.sort();
            rows
        };
        let (continued, new) = (sorted(&["--out", &old]), sorted(&[]));
        assert!(!new.is_empty());
        assert_eq!(continued, new, "{table}");
    }
}

pub(super) fn a_webhook_gets_the_rows_that_it_has_not_taken(cluster: &Released) {
    cluster.start_all();
    let key = |row: &Value| format!("{} {}", row["window_start"], row["cut"]);
    let taken_before = answers::lines(cluster, "streams/events/delivered.ndjson").len();
    let assert_rest_is_taken = || {
        let all = rows(cluster, "events", WINDOWS, None);
        let rest: BTreeSet<_> = all[taken_before..].iter().map(key).collect();
        let taken = wait_for("the webhook to get the rest", 30, || {
            let taken = cluster.webhook().taken();
            let windows = taken.iter().filter(|(_, row)| row.get("window_start").is_some());
            Some(windows.map(|(_, row)| key(row)).collect()).filter(|taken| rest.is_subset(taken))
        });
        assert!(!rest.is_empty());
        assert_eq!(taken, rest);
    };
    assert_rest_is_taken();

    // Metrics that the webhook refused are dead letters, and come only on request.
    let metrics = || {
        let taken = cluster.webhook().taken();
        taken.iter().filter(|(_, row)| row.get("metric_id").is_some()).count()
    };
    let refused = old_rows(cluster, "events", "deadletter.processing").len();
    assert_eq!(metrics(), 0);
    let replayed = ask(cluster, "events", &["dead", "replay", "--reason", "not delivered"]);
    assert_eq!(replayed["rows"], refused);
    wait_for("the refused metrics", 30, || (metrics() == refused).then_some(()));

    cluster.restart();
    continue_live(cluster, &[case_line(5_000, 141_000, "norte")]);
    assert_rest_is_taken();
}

pub(super) fn retired_windows_stay_retired(cluster: &Released) {
    cluster.start_all();
    // The first event is too late for its window. The second one makes further windows retire.
    let file = cluster.path("brief.ndjson");
    let lines = [case_line(5_000, 0, "norte"), case_line(5_001, 100_000, "norte")];
    std::fs::write(&file, lines.join("\n")).unwrap();
    ask(
        cluster,
        "brief",
        &["publish", "--publisher", "next", "--from", &path_text(&file), "--max-rejects", "1"],
    );
    let old = |name| old_count(cluster, "brief", name);
    let counts = json!({ "counted": old("counted") + 1, "retired": old("retired") + 1 });
    also_after_a_restart(cluster, || {
        await_counted(cluster, "brief", old("received") + 2);
        wait_for("further windows to retire", 30, || {
            let status = ask(cluster, "brief", &["status"]);
            let before_ms = cortado_stream::parse_time(status["retired_before"].as_str()?)?;
            (before_ms >= 1_790_000_060_000).then_some(())
        });
        assert_keeps("check", &counts, &ask(cluster, "brief", &["check"]), &[]);
        // The metric of the day still counts the windows that the old program has retired.
        let old = old_rows(cluster, "brief", "metrics.daily");
        let old = old.iter().rfind(|row| row["region"] == "norte").unwrap();
        let count = |row: &Value| row["metrics"]["migration.case"]["count"].as_u64().unwrap();
        let now = ask(cluster, "brief", &["metrics", "--region", "norte"]);
        assert_eq!(count(&now[0]), count(old) + 1);
    });
}
