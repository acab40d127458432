//! `cortado events` and the HTTP routes of streams, for a stream with columns.

use std::io::Write;

use serde_json::{Value, json};
use tests::cluster::{Cluster, path_text, wait_for};

use super::status;

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        each_view_is_an_output_whose_rows_keep_their_digits,
        check_and_trace_say_which_rows_have_retired_events,
        a_check_right_after_a_replacement_compares_the_rows_of_the_new_view
    ]
);

/// A float would drop the zeros of twice this price.
const PRICE: &str = "0.000005";
const TWICE: &str = "\"price\":0.000010,";

fn metered(cluster: Cluster, options: &str) -> Cluster {
    let script = format!(
        "CREATE STREAM events (id text, time timestamp, who text, n bigint, price decimal(18, 6), PRIMARY KEY (id))
           WITH (time = 'time'{options});
         CREATE MATERIALIZED VIEW hourly AS
           SELECT date_trunc('hour', time) AS hour, who, sum(price) AS price FROM events GROUP BY ALL;
         CREATE MATERIALIZED VIEW rests AS SELECT who, sum(7 % n) AS rest FROM events GROUP BY ALL"
    );
    cluster.cortado(&["sql", &script]).run().ok();
    cluster
}

fn event(id: &str, time: &str, who: &str, n: &str) -> String {
    format!(
        r#"{{"id":"{id}","time":"2024-05-01T{time}:00Z","who":"{who}","n":{n},"price":{PRICE}}}"#
    )
}

/// Three events that count, of which one fails in `rests`, a duplicate, and a value that does not fit.
fn first_events() -> [String; 5] {
    [
        event("1", "10:10", "a/b", "2"),
        event("2", "10:20", "a/b", "0"),
        event("1", "10:10", "a/b", "2"),
        event("3", "11:30", "c", "4"),
        event("4", "11:40", "c", "1.5"),
    ]
}

/// Waits for a row of `hourly`, and returns its key.
fn await_row(cluster: &Cluster, is_wanted: impl Fn(&Value) -> bool) -> String {
    let row = wait_for("a row to be published", 30, || {
        cluster.rows("hourly").into_iter().find(&is_wanted)
    });
    row["key"].as_str().unwrap().to_owned()
}

/// The number of compared and of skipped rows of each view, by a check that finds no difference.
fn checked(cluster: &Cluster, arguments: &[&str]) -> Value {
    let check = cluster.json(arguments);
    assert_eq!(check["differences"], json!([]));
    let views = check["views"].as_array().unwrap().iter();
    views
        .map(|view| (view["name"].as_str().unwrap(), json!([view["rows"], view["skipped"]])))
        .collect()
}

#[test]
fn rows_of_views_are_checked_and_traced_after_a_displacement_and_a_killed_coordinator() {
    // With a horizon, the event with the earliest time counts.
    let cluster = metered(Cluster::up(3), ", horizon = '24h'");
    assert_eq!(cluster.publish_lines("first", &first_events())["dead"], 1);
    let [kept, displaced] = ["a/b", "c"].map(|who| await_row(&cluster, |row| row["who"] == who));
    let trace = |key: &str| cluster.cortado(&["events", "trace", key]).run();
    assert_eq!([trace(&kept).ok().stdout, trace(&displaced).ok().stdout], ["1\n2\n", "3\n"]);
    assert_eq!(checked(&cluster, &["events", "check"])["hourly"], json!([2, 0]));
    trace("hourly/nobody").exits(3, &["no row has the key"]);

    cluster.kill(status(&cluster)["coordinator"].as_str().unwrap());
    cluster.publish_lines("second", &[event("3", "09:00", "d", "5")]);
    cluster.cortado(&["events", "stop"]).run().ok();
    assert_eq!(await_row(&cluster, |row| row["deleted"] == true), displaced);
    assert_eq!(trace(&displaced).ok().stdout, "");
    assert_eq!(checked(&cluster, &["events", "check"])["hourly"], json!([3, 0]));

    let out = path_text(&cluster.path("rows.ndjson"));
    let replay = [
        "events",
        "replay",
        "--from",
        "2024-05-01T10:00:00Z",
        "--to",
        "2024-05-01T11:00:00Z",
        "--out",
        &out,
    ];
    // The row of `rests` lacks an event, and so has no sum to compare.
    assert_eq!(checked(&cluster, &replay), json!({ "hourly": [1, 0], "rests": [0, 1] }));
    assert!(std::fs::read_to_string(out).unwrap().contains(TWICE));

    let audit = cluster.json(&["events", "audit", "--out", &path_text(&cluster.path("audit.db"))]);
    assert_eq!([&audit["counted"], &audit["duplicates"], &audit["conflicts"]], [3, 1, 1]);
    let letters = cluster.cortado(&["events", "dead", "--json"]).run().ok().json_lines();
    assert!(
        letters.len() == 2 && letters.iter().any(|letter| letter["path"] == "/n"),
        "{letters:?}"
    );
}

fn each_view_is_an_output_whose_rows_keep_their_digits(cluster: Cluster) {
    let cluster = metered(cluster, "");
    let http = cluster.http("node-1");
    let live = http.events("/api/v1/streams/events/hourly", None);
    cluster.publish_lines("first", &first_events());
    cluster
        .cortado(&["events", "publish", "--count", "1"])
        .run()
        .exits(2, &["the file of your events"]);
    cluster.cortado(&["events", "metrics"]).run().exits(2, &["views instead of metrics"]);
    cluster.cortado(&["events", "stop"]).run().ok();

    let rows = cluster.cortado(&["events", "tail", "hourly"]).run().ok().stdout;
    assert!(rows.contains(TWICE), "{rows}");
    assert_eq!(http.get("/api/v1/streams/events/hourly").body, rows);
    assert_eq!(live.map(|(_, row)| row + "\n").collect::<String>(), rows);
    assert!(http.get("/api/v1/streams/events/daily").json_error().contains("hourly"));
    assert_eq!(http.get("/api/v1/streams").json()[0]["views"], json!(["hourly", "rests"]));

    let views = &status(&cluster)["views"];
    assert!(views[0]["published_batches"].as_u64() > Some(0), "{views}");
    assert_eq!([&views[0]["failed"], &views[1]["failed"]], [0, 1]);
    assert_eq!(http.get("/api/v1/streams/events/status").json()["views"], *views);
    let text = cluster.cortado(&["events", "status"]).run().ok().stdout;
    assert!(text.lines().any(|line| line.starts_with("rests") && line.contains("zero")), "{text}");
}

fn check_and_trace_say_which_rows_have_retired_events(cluster: Cluster) {
    let cluster = metered(cluster, ", retention = '4h', horizon = '1h'");
    let times = ["01:00", "18:00", "19:00"];
    let (publisher, mut pipe) = cluster.cortado(&["events", "publish", "--from", "-"]).piped();
    times.iter().for_each(|time| writeln!(pipe, "{}", event(time, time, "a", "1")).unwrap());
    wait_for("the first event to be retired", 30, || {
        (status(&cluster)["retired_before"].as_str() > Some("2024-05-01T12")).then_some(())
    });
    drop(pipe);
    publisher.wait().ok();
    cluster.cortado(&["events", "stop"]).run().ok();
    let views = checked(&cluster, &["events", "check"]);
    assert_eq!((&views["hourly"][0], &views["rests"]), (&json!(2), &json!([0, 1])));
    let trace = cluster.json(&["events", "trace", "rests/a"]);
    assert_eq!(
        trace,
        json!({ "key": "rests/a", "complete": false, "corrections": [], "event_ids": times[1..] })
    );
}

fn a_check_right_after_a_replacement_compares_the_rows_of_the_new_view(cluster: Cluster) {
    let cluster = metered(cluster, "");
    let insert = "INSERT INTO events SELECT n::text, timestamp '2024-05-01', n::text, n, 1
                  FROM generate_series(1, 3000) AS g(n)";
    cluster.cortado(&["sql", insert]).run().ok();
    wait_for("all rows to be published", 60, || {
        (cluster.rows("rests").len() >= 3_000).then_some(())
    });
    let replace = "CREATE OR REPLACE MATERIALIZED VIEW rests AS
                   SELECT who, sum(7 % n) AS rest, max(n) AS most FROM events GROUP BY ALL";
    cluster.cortado(&["sql", replace]).run().ok();
    assert_eq!(checked(&cluster, &["events", "check"])["rests"], json!([3_000, 0]));
}
