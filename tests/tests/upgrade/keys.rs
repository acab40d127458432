//! Streams whose typed keys the old program compared by their spelling.

use cortado_protocol::Rules;
use serde_json::json;
use tests::cluster::{Released, path_text};

use super::answers::{also_after_a_restart, assert_keeps};
use super::sql::{csv, post};
use super::streams::{ask, old_rows, rows};

const STREAMS: [&str; 2] = ["by_uuid", "by_time"];

/// Checks that these customers have one event each with this amount, in both streams and in their views.
fn assert_counted(cluster: &Released, events: &[(&str, &str)]) {
    let amounts: String = events.iter().map(|(who, n)| format!("{who},{n}\n")).collect();
    let calls: String = events.iter().map(|(who, _)| format!("{who},1\n")).collect();
    also_after_a_restart(cluster, || {
        for stream in STREAMS {
            assert_eq!(
                csv(cluster, &format!("SELECT who, n FROM {stream}")),
                format!("who,n\n{amounts}"),
                "{stream}"
            );
            assert_eq!(
                csv(cluster, &format!("SELECT * FROM {stream}_calls")),
                format!("who,calls\n{calls}"),
                "{stream}"
            );
            assert_eq!(ask(cluster, stream, &["check"])["ok"], true);
        }
    });
}

/// Starts the nodes, and waits until they have promised each other today's protocol.
fn start(cluster: &Released) {
    cluster.start_all();
}

pub(super) fn a_retry_across_the_change_of_rules_counts_once(cluster: &Released) {
    start(cluster);
    let counted = std::fs::read_to_string(cluster.path("inputs/keyed.ndjson")).unwrap();
    let respelled = [
        ("3b9d5c1e77aa4f028c6de1f0a2b4c6d1", "08:00:00+00:00", "ann", 1),
        ("3b9d5c1e-77aa-4f02-8c6d-e1f0a2b4c6d2", "08:00:00Z", "bob", 20),
        ("3b9d5c1e-77aa-4f02-8c6d-e1f0a2b4c6d5", "08:00:00Z", "eve", 5),
        ("3B9D5C1E77AA4F028C6DE1F0A2B4C6D5", "09:00:00.0+01:00", "eve", 5),
    ];
    let respelled = respelled.map(|(id, time, who, n)| {
        json!({ "id": id, "time": format!("2025-10-07T{time}"), "who": who, "n": n }).to_string()
    });
    let retries = path_text(&cluster.path("retries.ndjson"));
    std::fs::write(&retries, counted.clone() + &respelled.join("\n")).unwrap();
    for stream in STREAMS {
        assert_eq!(post(cluster, stream, counted.as_bytes())["accepted"], 3);
        assert_eq!(ask(cluster, stream, &["upgrade"])["rules"], Rules::NEWEST.0);
        ask(cluster, stream, &["publish", "--publisher", "retries", "--from", &retries]);
    }
    assert_counted(cluster, &[("ann", "1"), ("bob", "20"), ("dan", "4000"), ("eve", "5")]);
}

/// The letter of `dan` has the key of its correction, which counts.
pub(super) fn old_dead_letters_count_once_and_displace_nothing(cluster: &Released) {
    start(cluster);
    for stream in STREAMS {
        let output = "deadletter.validation";
        let (old, now) = (old_rows(cluster, stream, output), rows(cluster, stream, output, None));
        assert_eq!(old.len(), 2);
        assert_keeps(stream, &old.into(), &now.into(), &["reason"]);
        csv(cluster, &format!("ALTER STREAM {stream} ALTER COLUMN n TYPE decimal(30, 1)"));
        for _ in 0..2 {
            ask(cluster, stream, &["dead", "replay"]);
        }
    }
    assert_counted(
        cluster,
        &[("ann", "1.0"), ("bob", "20.0"), ("cat", "300.5"), ("dan", "4000.0")],
    );
}
