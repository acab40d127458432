//! Streams that publish whatever their input is, or say why they stand still.

use std::collections::BTreeSet;
use std::io::Write;

use cortado_stream::time_text;
use serde_json::{Value, json};
use tests::cluster::{Cluster, path_text, wait_for};

use super::status;

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        a_line_from_the_far_future_retires_no_window,
        keys_with_slashes_have_their_own_metrics,
        the_audit_file_agrees_that_an_equal_event_which_arrives_in_a_later_window_is_a_copy
    ]
);

const START_MS: i64 = 1_790_000_000_000;

/// Starts a stream that counts by `subject`, with further keys of `[stream]`.
fn start(cluster: &Cluster, every: &str, keys: &str) -> String {
    let plan = format!(
        "name = 'usage'\n[stream]\nid = 'id'\ntime = 'time'\nlateness = '0s'\n{keys}\n\
         [[windows]]\noutput = 'w'\nevery = '{every}'\ngroup_by = ['subject']\n\
         [[rollups]]\noutput = 'r'\nevery = '1d'\nper = ['subject']\nby = 'type'\n"
    );
    let path = cluster.path("usage.toml");
    std::fs::write(&path, plan).unwrap();
    cluster.json(&["events", "start", &path_text(&path)])["job"].as_str().unwrap().to_owned()
}

fn event(id: i64, at_ms: i64, subject: &str, kind: &str) -> String {
    let time = time_text(START_MS + at_ms);
    json!({ "id": format!("e{id}"), "time": time, "subject": subject, "type": kind }).to_string()
}

/// Stops the stream, and returns its counts right after that.
fn stop(cluster: &Cluster) -> Value {
    let stopped = cluster.cortado(&["events", "stop", "--json"]).within(180).run().ok().json();
    assert_eq!((&stopped["ended"], &stopped["waits_for"]), (&json!(true), &json!([])));
    status(cluster)["events"].clone()
}

/// The rows of this round have 20 MB, and the window's row alone is longer than an entry may be.
#[test]
fn a_hundred_thousand_customers_of_one_window_get_their_rows() {
    let cluster = Cluster::up(3);
    start(&cluster, "1h", "");
    let customer = |n| format!("customer_{n:036}");
    let lines: Vec<_> = (0..100_000).map(|n| event(n, 0, &customer(n), "call")).collect();
    cluster.publish_lines("p", &lines);
    assert_eq!(stop(&cluster)["counted"], 100_000);
    let rows = cluster.rows("r");
    assert!(rows.iter().all(|row| row["metrics"]["call"]["count"] == 1));
    let customers: BTreeSet<_> = rows.iter().map(|row| row["subject"].as_str().unwrap()).collect();
    assert_eq!((rows.len(), customers.len()), (100_000, 100_000));
    let windows = cluster.rows("w");
    assert_eq!(windows.last().unwrap()["stats"].as_object().unwrap().len(), 100_000);
}

#[test]
fn events_that_are_sent_again_with_a_field_changed_all_become_dead_letters() {
    let cluster = Cluster::up(3);
    start(&cluster, "1h", "");
    for kind in ["call", "changed"] {
        let lines: Vec<_> = (0..48_000).map(|n| event(n, 0, "one", kind)).collect();
        cluster.publish_lines(kind, &lines);
    }
    let events = stop(&cluster);
    assert_eq!((&events["counted"], &events["dead"]), (&json!(48_000), &json!(48_000)));
    cluster.cortado(&["events", "check"]).within(120).run().ok();
}

#[test]
fn stop_returns_when_the_last_windows_are_published_and_names_a_publisher_that_sends() {
    let cluster = Cluster::up(3);
    start(&cluster, "1s", "");
    let lines: Vec<_> = (0..20_000).map(|n| event(n, n * 25, "one", "call")).collect();
    cluster.publish_lines("file", &lines);
    let (live, mut input) =
        cluster.cortado(&["events", "publish", "--publisher", "live", "--from", "-"]).piped();
    writeln!(input, "{}", event(20_000, 500_000, "one", "call")).unwrap();
    wait_for("the live event", 30, || {
        (status(&cluster)["events"]["received"] == 20_001).then_some(())
    });
    let stopped = cluster.json(&["events", "stop"]);
    assert_eq!((&stopped["ended"], &stopped["waits_for"]), (&json!(false), &json!(["live"])));

    let waiting = cluster.cortado(&["events", "stop", "--wait", "--json"]).spawn();
    drop(input);
    live.wait().ok();
    assert_eq!(waiting.wait().ok().json()["ended"], true);
    let metrics = cluster.json(&["events", "metrics", "--output", "r"]);
    assert_eq!(metrics[0]["metrics"]["call"]["count"], 20_001, "{metrics}");
}

/// The bad lines go on until the windows are retired, which one node does not see.
#[test]
fn windows_close_and_are_retired_under_invalid_events_while_a_node_is_dead() {
    let cluster = Cluster::up(3);
    // In the first moments of a cluster, its nodes are recovering.
    cluster.await_moves();
    let job = start(&cluster, "1s", "idle = '1s'\nhorizon = '1s'\nretention = '5s'");
    let victim = cluster.others(&cluster.coordinator(&job)).remove(0);
    cluster.kill_together(&[&victim]);
    let (noise, mut input) =
        cluster.cortado(&["events", "publish", "--publisher", "noise", "--from", "-"]).piped();
    let lines: Vec<_> = (0..600).map(|n| event(n, n * 100, "one", "call")).collect();
    writeln!(input, "{{}}").unwrap();
    cluster.publish_lines("file", &lines);
    let retired = wait_for("windows to be retired", 60, || {
        writeln!(input, "{{}}").unwrap();
        let status = status(&cluster);
        let is_whole = status["events"]["counted"] == 600;
        status["retired_before"].as_str().filter(|_| is_whole).map(str::to_owned)
    });
    assert!(retired > time_text(START_MS + 40_000), "{retired}");
    drop(input);
    noise.wait().exits(1, &["dead letters"]);
}

fn a_line_from_the_far_future_retires_no_window(cluster: Cluster) {
    start(&cluster, "1s", "retention = '7d'");
    let line = |n| event(n, if n == 1 { 36 * 365 * 86_400_000 } else { n }, "one", "call");
    let (publisher, mut input) = cluster.cortado(&["events", "publish", "--from", "-"]).piped();
    writeln!(input, "{}\n{}", line(0), line(1)).unwrap();
    wait_for("the dead letter", 30, || cluster.rows("deadletter.validation").pop());
    (2..1_002).for_each(|n| writeln!(input, "{}", line(n)).unwrap());
    drop(input);
    publisher.wait().exits(1, &["1 of the events"]);
    let events = stop(&cluster);
    assert_eq!((&events["counted"], &events["retired"]), (&json!(1_001), &json!(0)));
}

fn keys_with_slashes_have_their_own_metrics(cluster: Cluster) {
    let plan = "name = 'x'\n[stream]\nid = 'id'\ntime = 'time'\n\
                [[windows]]\noutput = 'w'\nevery = '1s'\ngroup_by = ['type']\n\
                [[rollups]]\noutput = 'r'\nevery = '1d'\nper = ['subject', 'type']\nby = 'type'\n";
    let path = cluster.path("x.toml");
    std::fs::write(&path, plan).unwrap();
    cluster.cortado(&["events", "start", &path_text(&path)]).run().ok();
    cluster.publish_lines("p", &[event(0, 0, "/shop", "a/b"), event(1, 0, "/shop/a", "b")]);
    stop(&cluster);
    let metrics = cluster.json(&["events", "metrics", "--output", "r"]);
    let ids = metrics.as_array().unwrap().iter().map(|row| row["metric_id"].as_str().unwrap());
    let ids: BTreeSet<_> = ids.collect();
    assert_eq!(ids.len(), 2, "{metrics}");
    for id in ids {
        cluster.cortado(&["events", "trace", id]).run().ok();
    }
}

#[test]
fn a_stream_beyond_its_quota_says_so_and_takes_events_again_when_the_quota_is_raised() {
    let cluster = Cluster::up(1);
    cluster.restart_with("node-1", "stream_quota_mib = 1");
    start(&cluster, "1s", "");
    let lines: Vec<_> = (0..20_000).map(|n| event(n, n, "one", "call")).collect();
    cluster.publish_lines("first", &lines[..15_000]);
    let stall = wait_for("the stall", 30, || status(&cluster)["stall"].as_object().cloned());
    assert_eq!(stall["cause"], "full");
    let shown = cluster.cortado(&["events", "status", "--over", "0s"]).run().ok().stdout;
    assert!(shown.contains("stalled for") && shown.contains("(full)"), "{shown}");
    let figure = "cortado_stream_stalled_seconds{stream=\"events\",cause=\"full\"} ";
    wait_for("the stall in /metrics", 30, || {
        let metrics = cluster.http("node-1").get("/metrics").body;
        let seconds = metrics.lines().find_map(|line| line.strip_prefix(figure))?;
        (seconds.parse::<f64>().unwrap() > 0.0).then_some(())
    });
    let path = cluster.path("more.ndjson");
    std::fs::write(&path, lines[15_000..].join("\n")).unwrap();
    let more = ["events", "publish", "--publisher", "more", "--from", &path_text(&path)];
    let publisher = cluster.cortado(&more).spawn();
    wait_for("the reason", 30, || publisher.stderr().contains("stream_quota_mib").then_some(()));
    assert_eq!(status(&cluster)["events"]["received"], 15_000);

    cluster.restart_with("node-1", "stream_quota_mib = 100");
    publisher.wait().ok();
    assert_eq!(stop(&cluster)["counted"], 20_000);
}

/// A finished job shows when the time to live is over, on the new coordinator, too.
#[test]
fn an_idle_stream_outlives_the_time_to_live_and_its_coordinator() {
    let cluster = Cluster::up_with(3, "job_ttl_seconds = 2");
    let job = start(&cluster, "1s", "");
    cluster.publish_lines("p", &[event(0, 0, "one", "call")]);
    let coordinator = cluster.coordinator(&job);
    cluster.kill_together(&[&coordinator]);
    let file = cluster.path("one.csv");
    std::fs::write(&file, "n\n1\n").unwrap();
    let query = format!("FROM '{}'", file.display());
    let other = cluster.cortado(&["sql", &query, "--detach"]).run().ok().stdout.trim().to_owned();
    cluster.start(&coordinator);
    let has_expired = || {
        let jobs = cluster.json(&["jobs"]).to_string();
        (!jobs.contains(&other)).then_some(jobs)
    };
    assert!(wait_for("the job that has ended to expire", 90, has_expired).contains(&job));
    assert_eq!(stop(&cluster)["counted"], 1);
}

#[test]
fn a_stream_ends_without_a_publisher_that_is_gone_while_a_node_is_dead() {
    let cluster = Cluster::up(3);
    cluster.await_moves();
    start(&cluster, "1s", "idle = '1s'");
    let (publisher, mut input) = cluster.cortado(&["events", "publish", "--from", "-"]).piped();
    writeln!(input, "{}", event(0, 0, "one", "call")).unwrap();
    wait_for("the event", 30, || (status(&cluster)["events"]["received"] == 1).then_some(()));
    drop(publisher.kill());
    cluster.kill_together(&["node-3"]);
    assert_eq!(cluster.json(&["events", "stop", "--wait"])["ended"], true);
    let status = status(&cluster);
    assert_eq!(
        (&status["events"]["counted"], &status["publishers"][0]["sealed"]),
        (&json!(1), &json!(true))
    );
}

fn the_audit_file_agrees_that_an_equal_event_which_arrives_in_a_later_window_is_a_copy(
    cluster: Cluster,
) {
    let plan = "name = 'x'\n[stream]\nid = 'id'\ntime = { arrival = true }\nhorizon = '30s'\n\
                [[windows]]\noutput = 'w'\nevery = '100ms'\ngroup_by = ['type']\n";
    let path = cluster.path("x.toml");
    std::fs::write(&path, plan).unwrap();
    cluster.cortado(&["events", "start", &path_text(&path)]).run().ok();
    for (sent, name) in (1..).zip(["first", "again"]) {
        cluster.publish_lines(name, &[event(0, 0, "one", "call")]);
        wait_for("its window", 30, || (cluster.rows("w").len() == sent).then_some(()));
    }
    let events = stop(&cluster);
    let audited = cluster.json(&["events", "audit", "--out", &path_text(&cluster.path("a.db"))]);
    for counts in [events, audited] {
        assert_eq!((&counts["counted"], &counts["duplicates"]), (&json!(1), &json!(1)), "{counts}");
    }
}
