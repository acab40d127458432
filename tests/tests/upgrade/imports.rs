//! A publisher of a file goes on. Two of its four batches were acknowledged, and the third is on the disk
//! of node-3 only. Each batch has events that the schemas refuse.

use std::collections::BTreeMap;

use serde_json::Value;
use tests::cluster::{Released, path_text};

use super::answers::{self, also_after_a_restart, assert_keeps};
use super::streams::{ask, assert_as_it_was, await_counted, old_rows, rows};

const STREAM: &str = "imports";
/// The stream in which the old program has published the whole file.
const WHOLE: &str = "imported";

pub(super) fn an_interrupted_publisher_goes_on(cluster: &Released) {
    cluster.start_all();
    let sent = publish(cluster);
    assert!(sent["batches_known"].as_u64().unwrap() >= 2, "{sent}");
    also_after_a_restart(cluster, || assert_whole(cluster));
}

/// Without node-3, today's program maps the third batch again. Then node-3 returns with the old copy.
pub(super) fn a_batch_that_is_sent_again_agrees_with_its_old_copy(cluster: &Released) {
    cluster.start("node-1");
    cluster.start("node-2");
    assert_as_it_was(cluster, STREAM);
    let sent = publish(cluster);
    assert_eq!(sent["batches_known"], 2, "{sent}");
    assert_whole(cluster);
    cluster.start_all();
    cluster.await_moves();
    also_after_a_restart(cluster, || assert_whole(cluster));
}

fn publish(cluster: &Released) -> Value {
    let file = path_text(&cluster.path("inputs/imports.ndjson"));
    ask(cluster, STREAM, &["publish", "--publisher", "archive", "--from", &file])
}

/// Checks that the stream has the counts, the windows and the dead letters of the whole file.
fn assert_whole(cluster: &Released) {
    let old = answers::json(cluster, &format!("streams/{WHOLE}/check.json"));
    await_counted(cluster, STREAM, old["received"].as_u64().unwrap());
    assert_keeps("check", &old, &ask(cluster, STREAM, &["check"]), &["cut"]);
    let of_the_run = ["cursor", "cut", "revision", "sent_at"];
    for (output, key) in
        [("analytics.window", "window_start"), ("deadletter.validation", "dead_id")]
    {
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
