//! A publisher of a file goes on. Two of its four batches were acknowledged, and the third is on the disk
//! of node-3 only. Each batch has events that the schemas refuse.

use std::collections::BTreeMap;

use serde_json::Value;
use tests::cluster::{Cortado, Released, path_text, wait_for};

use super::answers::{self, also_after_a_restart, assert_keeps};
use super::streams::{ask, assert_as_it_was, await_counted, old_rows, rows};

const STREAM: &str = "imports";
/// The stream in which the old program has published the whole file.
const WHOLE: &str = "imported";
const LETTERS: &str = "deadletter.validation";

pub(super) fn an_interrupted_publisher_goes_on(cluster: &Released) {
    cluster.start_all();
    let run = publish(cluster).run();
    let sent = run.json();
    // It also counts the dead letters of the interrupted run.
    let dead = ask(cluster, WHOLE, &["status"])["publishers"][0]["dead"].as_u64().unwrap();
    assert!(dead > sent["dead"].as_u64().unwrap(), "{sent}");
    run.exits(1, &[&format!("{dead} of the events are dead")]);
    assert!(sent["batches_known"].as_u64().unwrap() >= 2, "{sent}");
    also_after_a_restart(cluster, || assert_whole(cluster));
}

/// Today's program maps the third batch again, and node-3 compares the outcome with its old copy. The
/// other disks are full until then: otherwise they would fetch that copy, and the batch would not be sent.
pub(super) fn a_batch_that_is_sent_again_agrees_with_its_old_copy(cluster: &Released) {
    // Each disk fills while its node is alone. Together they would compact, and a log that has just written takes some
    // more bytes before it looks at the free space again.
    cluster.migrate();
    cluster.start("node-1");
    cluster.chaos(&["disk-full", "node-1", "--for", "10m"]);
    cluster.pause("node-1");
    cluster.start("node-2");
    cluster.chaos(&["disk-full", "node-2", "--for", "10m"]);
    cluster.resume("node-1");
    assert_as_it_was(cluster, STREAM);
    cluster.start_all();
    let mut publisher = publish(cluster).spawn();
    wait_for("the publisher to wait for the full disks", 30, || {
        let status = ask(cluster, STREAM, &["status"]);
        let slowed = status["publishers"][0]["slowed"].as_str().unwrap_or_default();
        // The nodes also refuse the copy that they fetch, maybe before the publisher has learned what is there.
        let has_begun = publisher.stderr().contains("events on disk");
        (has_begun && slowed.contains("disk is full") || !publisher.is_running()).then_some(())
    });
    cluster.chaos(&["heal"]);
    let sent = publisher.wait().exits(1, &["are dead letters"]).json();
    assert_eq!(sent["batches_known"], 2, "{sent}");
    also_after_a_restart(cluster, || assert_whole(cluster));
}

/// The publisher ends its generation under the old rules, so the third batch does not conflict with itself.
pub(super) fn a_stream_gets_newer_rules_while_a_publisher_is_interrupted(cluster: &Released) {
    cluster.start_all();
    ask(cluster, STREAM, &["upgrade"]);
    publish(cluster).run().exits(1, &["are dead letters"]);
    assert_whole(cluster);
    // A new publisher sends the first line again. The new rules refuse it in the same words.
    let (file, again) = (cluster.path("inputs/imports.ndjson"), cluster.path("again.ndjson"));
    std::fs::write(&again, std::fs::read_to_string(file).unwrap().lines().next().unwrap()).unwrap();
    ask(
        cluster,
        STREAM,
        &["publish", "--publisher", "again", "--from", &path_text(&again), "--max-rejects", "1"],
    );
    let old = &old_rows(cluster, STREAM, LETTERS)[0];
    also_after_a_restart(cluster, || {
        let new = wait_for("the new dead letter", 30, || {
            rows(cluster, STREAM, LETTERS, None).into_iter().find(|row| row["publisher"] == "again")
        });
        assert_eq!(ask(cluster, STREAM, &["status"])["schema_set"], 1);
        for field in ["raw", "reason", "path"] {
            assert_eq!(new[field], old[field]);
        }
    });
}

fn publish(cluster: &Released) -> Cortado {
    let file = path_text(&cluster.path("inputs/imports.ndjson"));
    let publish = cluster.cortado(&["events", "publish", "--stream", STREAM, "--json"]);
    publish.args(&["--publisher", "archive", "--from", &file])
}

/// Checks that the stream has the counts, the windows and the dead letters of the whole file.
fn assert_whole(cluster: &Released) {
    let old = answers::json(cluster, &format!("streams/{WHOLE}/check.json"));
    await_counted(cluster, STREAM, old["received"].as_u64().unwrap());
    assert_keeps("check", &old, &ask(cluster, STREAM, &["check"]), &["cut"]);
    let of_the_run = ["cursor", "cut", "revision", "sent_at"];
    for (output, key) in [("analytics.window", "window_start"), (LETTERS, "dead_id")] {
        // Of the rows with one key, the last one counts.
        let by_key = |rows: Vec<Value>| -> Value {
            let rows: BTreeMap<_, _> =
                rows.into_iter().map(|row| (row[key].to_string(), row)).collect();
            rows.into_values().collect()
        };
        let (old, now) = (old_rows(cluster, WHOLE, output), rows(cluster, STREAM, output, None));
        assert!(!old.is_empty());
        assert_keeps(output, &by_key(old), &by_key(now), &of_the_run);
    }
}
