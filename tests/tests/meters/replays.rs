//! Dead letters that are sent again.

use std::time::UNIX_EPOCH;

use serde_json::{Value, json};
use tests::cluster::{Cluster, wait_for};

use super::meter::{Meter, prompt, usage};

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        a_replay_displaces_no_correction_and_marks_its_letters,
        replays_side_by_side_count_a_letter_once_at_the_time_of_its_arrival,
        a_replay_counts_the_retries_of_a_post_without_ids_once,
        a_letter_with_a_wrong_time_is_superseded_at_any_time
    ]
);

const WIDEN: &str = "ALTER STREAM usage ALTER COLUMN tokens TYPE decimal(30, 1)";
const TOTAL: &str = "SELECT sum(tokens) FROM usage";

fn letters(meter: &Meter, count: usize) -> Vec<Value> {
    wait_for("the dead letters", 30, || {
        Some(meter.events(&["dead", "--json"]).json_lines()).filter(|all| all.len() == count)
    })
}

fn a_replay_displaces_no_correction_and_marks_its_letters(cluster: Cluster) {
    let meter = Meter::on(cluster, &[&usage("retention = '90d'")]);
    // A row has only the start of such a long event.
    let subject = "x".repeat(600);
    let mut wrong = Vec::from_iter((1..=4).map(|id| prompt(id, "05-05T08:00", &subject, 1.5)));
    wrong.push(prompt(5, "05-05T08:00", "acme", "many"));
    meter.post(&wrong);
    for (id, minute) in [(1, "05-05T07:00"), (2, "05-05T08:00"), (3, "05-06T08:00")] {
        meter.post(&[prompt(id, minute, "acme", 1_000)]);
    }
    assert!(letters(&meter, 5).iter().all(|letter| letter["replayed"] == false));
    meter.csv(WIDEN);
    for counts in [[2, 1, 3, 0], [1, 1, 3, 1]] {
        let said = meter.events(&["dead", "replay", "--json"]).json();
        assert_eq!(meter.csv(TOTAL), ["3001.5"]);
        assert_eq!(
            ["replayed", "dead", "superseded", "replayed_before"].map(|count| &said[count]),
            counts
        );
        let marks: Value =
            letters(&meter, 5).iter().map(|letter| letter["replayed"].clone()).collect();
        assert_eq!(marks, json!([false, false, false, true, false]));
    }
}

fn replays_side_by_side_count_a_letter_once_at_the_time_of_its_arrival(cluster: Cluster) {
    let with_ids = usage("arrival = true, horizon = '1ms'");
    let meter = Meter::on(cluster, &["SELECT 1"]);
    for stream in [
        with_ids
            .replace("PRIMARY KEY (source, id)", "note text")
            .replace("arrival", "id = false, arrival"),
        with_ids,
    ] {
        meter.csv(&format!("DROP STREAM IF EXISTS usage; {stream}"));
        for id in [1, 2] {
            meter.publish(&[prompt(id, "05-05T08:00", "acme", 4.5)], &["--max-rejects", "1"]);
        }
        let arrival = letters(&meter, 2)[0]["sent_at"].take();
        meter.csv(WIDEN);
        let replay =
            || meter.cluster.cortado(&["events", "dead", "replay", "--stream", "usage"]).spawn();
        for running in [replay(), replay(), replay()] {
            running.wait().ok();
        }
        assert_eq!(meter.csv(TOTAL), ["9.0"]);
        assert_eq!(
            meter.csv(&format!("{TOTAL} WHERE time = '{}'", arrival.as_str().unwrap())),
            ["4.5"]
        );
        assert_eq!(meter.events(&["dead", "replay", "--json"]).json()["replayed_before"], 2);
    }
}

fn a_replay_counts_the_retries_of_a_post_without_ids_once(cluster: Cluster) {
    let meter = Meter::on(
        cluster,
        &[&usage("id = false").replace("PRIMARY KEY (source, id)", "note text")],
    );
    let post = || {
        let headers = [("Authorization", &*meter.token), ("Idempotency-Key", "k")];
        let event = prompt(1, "05-05T08:00", "acme", 4.5).to_string();
        meter
            .cluster
            .http("node-1")
            .send("POST", "/api/v1/streams/usage/events", &headers, event.as_bytes())
            .receipt()
    };
    assert_eq!([post(), post()].map(|receipt| receipt["dead_count"].clone()), [1, 1]);
    meter.csv(WIDEN);
    meter.events(&["dead", "replay"]);
    assert_eq!(meter.csv(TOTAL), ["4.5"]);
    assert_eq!(post()["dead_count"], 0);
    assert_eq!(meter.csv(TOTAL), ["4.5"]);
}

fn a_letter_with_a_wrong_time_is_superseded_at_any_time(cluster: Cluster) {
    let meter = Meter::on(cluster, &[&usage("retention = '4000d', future = '1ms'")]);
    let mut early = prompt(1, "05-05T08:00", "acme", 7);
    let now_ms = UNIX_EPOCH.elapsed().unwrap().as_millis() as i64;
    early["time"] = cortado_stream::time_text(now_ms + 10_000).into();
    assert_eq!(meter.post(&[early, prompt(1, "05-05T08:00", "acme", 7)])["dead_count"], 1);
    let replay = || meter.events(&["dead", "replay", "--json"]).json();
    let said =
        wait_for("the letter's time", 60, || Some(replay()).filter(|said| said["dead"] == 0));
    assert_eq!((&said["superseded"], meter.csv(TOTAL)), (&json!(1), vec!["7".to_owned()]));
}
