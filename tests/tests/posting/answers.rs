//! Answers are true: of events that are too late, and of streams that have just begun. Bad events hold up nothing.

use cortado_stream::{TOO_LATE, time_text};
use serde_json::json;
use tests::cluster::{Cluster, wait_for};

use super::bench::{AT, Bench, PLAIN, event, events};
use super::now_ms;

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        a_producer_of_invalid_events_holds_no_window_open,
        a_dead_letter_of_the_future_moves_no_watermark
    ]
);

tests::share_cluster!(
    cases_on_three_nodes,
    3,
    [the_answer_names_events_that_are_too_late, a_stream_is_found_as_soon_as_it_runs]
);

const DAY_MS: i64 = 86_400_000;

fn event_at(id: &str, at_ms: i64) -> String {
    event(id, "acme").replace(AT, &time_text(at_ms))
}

fn the_answer_names_events_that_are_too_late(cluster: Cluster) {
    let bench = Bench::new(cluster);
    let stream = bench.start("kept", &format!("{PLAIN}\nretention = '7d'"));
    stream.accepts(&[], event_at("live", now_ms()));
    wait_for("the first retirement", 30, || {
        (!stream.status()["retired_before"].is_null()).then_some(())
    });
    let mut told = Vec::new();
    for id in ["late-1", "late-2"] {
        let body = [
            event_at(&format!("{id}-in-time"), now_ms() - DAY_MS),
            event_at(id, now_ms() - 9 * DAY_MS),
        ];
        let receipt = stream.post(&[], body.join("\n")).receipt();
        let counts =
            ["received", "accepted", "dead_count", "too_late"].map(|count| &receipt[count]);
        assert_eq!(counts, [2, 1, 1, 1], "{receipt}");
        let dead = receipt["dead"][0].clone();
        assert!(dead["line"] == 2 && dead["reason"] == TOO_LATE, "{dead}");
        told.push(dead["id"].clone());
    }
    let letters = wait_for("the dead letters", 30, || {
        Some(stream.rows("deadletter.validation")).filter(|rows| rows.len() == 2)
    });
    assert_eq!(letters.iter().map(|row| row["dead_id"].clone()).collect::<Vec<_>>(), told);
    assert_eq!(stream.end()[0], 3);
}

fn a_stream_is_found_as_soon_as_it_runs(cluster: Cluster) {
    let bench = Bench::new(cluster);
    let get = |path: &str| bench.http.get(&format!("/api/v1/streams/fresh/{path}"));
    // Each request leaves a list of jobs in the node's cache, which the next command makes wrong.
    assert_eq!(get("status").status, 404);
    let stream = bench.start("fresh", PLAIN);
    assert_eq!(stream.accepts(&[], events(3, "acme").join("\n")), 3);
    for is_post in [true, false, true] {
        assert_eq!(get("status").status, 200);
        let job = stream.status()["job"].as_str().unwrap().to_owned();
        bench.cluster.cortado(&["cancel", &job]).run().ok();
        let stream = bench.start("fresh", PLAIN);
        if is_post {
            assert_eq!(stream.accepts(&[], event("a", "birch")), 1);
        } else {
            assert_eq!(get("w").status, 200);
        }
    }
    stream.ends_with(&json!({ "birch": 1 }));
    let stream = bench.start("fresh", PLAIN);
    assert_eq!(stream.accepts(&[], event("a", "cedar")), 1);
}

fn a_producer_of_invalid_events_holds_no_window_open(cluster: Cluster) {
    let bench = Bench::new(cluster);
    let stream = bench.start("noisy", PLAIN);
    assert_eq!(stream.post(&[], "{}").status, 422);
    stream.publish([event("a", "acme"), event_at("b", now_ms())].join("\n")).run().ok();
    wait_for("the window, while invalid events keep coming", 30, || {
        assert_eq!(stream.post(&[], "{}").receipt()["accepted"], 0);
        (stream.windows("w")[AT] == json!({ "acme": 1 })).then_some(())
    });
}

fn a_dead_letter_of_the_future_moves_no_watermark(cluster: Cluster) {
    let bench = Bench::new(cluster);
    let keys = format!("{PLAIN}\nretention = '7d'");
    let future = event("future", "acme").replace("2026", "2062");
    let stream = bench.start("imported", &keys);
    let lines = format!("{future}\n{}", events(2_500, "acme").join("\n"));
    stream
        .publish(lines)
        .args(&["--backfill"])
        .run()
        .exits(1, &["1 of the events are dead letters"]);
    assert_eq!(stream.end(), [2_500, 0, 1]);

    let stream = bench.start("posted", &keys);
    let without_id = json!({ "time": time_text(now_ms()) });
    assert_eq!(stream.post(&[], format!("{future}{without_id}{}", event("a", "acme"))).status, 422);
    let watermark = wait_for("the publisher's watermark", 30, || {
        stream.status()["publishers"][0]["watermark"].as_str().map(str::to_owned)
    });
    assert!(watermark.starts_with("2026-01-01T09:59:55"), "{watermark}");
    stream.accepts(&[], event("b", "acme"));
    assert_eq!(stream.end(), [2, 0, 2]);
}
