//! Streams that forget, and publishers that are gone.

use std::io::Write;

use serde_json::{Value, json};
use tests::cluster::{Cluster, path_text, short_windows, wait_for};

use super::{start, status, valid_events};

/// The plan of the built-in stream, with short windows, without alerts, and with another retention.
pub(super) fn forgetful(retention: &str) -> String {
    let mut text = short_windows();
    let alerts = text.find("[[alerts]]").unwrap()..text.find("[audit]").unwrap();
    text.replace_range(alerts, "");
    let text = text.replace("retention = \"7d\"", retention);
    let text = text.replace("horizon = \"10m\"", "horizon = \"1s\"");
    assert!(text.contains(retention));
    text
}

#[test]
fn a_stream_forgets_what_is_older_than_its_retention_and_still_accounts_for_every_event() {
    let cluster = Cluster::up(3);
    cluster.await_moves();
    cluster.start_stream(&forgetful("retention = \"4s\""));
    let options = valid_events(5);
    let publish = |name: &str, numbers: std::ops::Range<u64>| {
        let lines: Vec<_> = numbers.map(|n| options.event(n).line).collect();
        cluster.publish_lines(name, &lines)
    };
    let retired = |before: i64| {
        wait_for("windows to be retired", 30, || {
            let status = status(&cluster);
            let at = cortado_stream::parse_time(status["retired_before"].as_str()?).unwrap();
            (at >= options.start_ms + before).then_some(status)
        })
    };
    assert_eq!(publish("a", 0..1_000)["events"], 1_000);
    let status_of_a = retired(5_000);
    assert_eq!(status_of_a["events"]["counted"], 1_000);
    let coordinator = status_of_a["coordinator"].as_str().unwrap();
    let line = cluster.await_line(coordinator, "windows are retired");
    let line: serde_json::Value = serde_json::from_str(&line).unwrap();
    assert_eq!((&line["node"], &line["stream"]), (&json!(coordinator), &json!("events")));
    assert!(line["job"].is_string(), "{line}");
    cluster.cortado(&["events", "check"]).run().ok();
    // A day's metrics still count what is gone.
    let days = |expected: u64| {
        let rows = cluster.json(&["events", "metrics"]);
        let counts = rows.as_array().unwrap().iter().flat_map(|row| {
            let parts = row["metrics"].as_object().unwrap().values();
            parts.map(|part| part["count"].as_u64().unwrap()).collect::<Vec<_>>()
        });
        assert_eq!(counts.sum::<u64>(), expected, "{rows}");
    };
    days(1_000);
    let first = cluster.rows("analytics.window");
    let oldest = first.iter().map(|row| row["window_start"].as_str().unwrap()).min().unwrap();
    assert!(cortado_stream::parse_time(oldest).unwrap() > options.start_ms, "rows are gone, too");

    let early = path_text(&cluster.path("early.db"));
    let audited = cluster.json(&["events", "audit", "--out", &early])["counted"].as_u64().unwrap();

    // Two of three nodes retire windows.
    let victim = &cluster.nodes()[2].name().to_string();
    cluster.kill(victim);
    assert_eq!(publish("b", 1_000..3_000)["events"], 2_000);
    let status_of_b = retired(24_000);
    cluster.start(victim);
    assert_eq!(status_of_b["events"]["counted"], 3_000);

    // An audit file keeps retired events until it is pruned.
    let audit = |more: &[&str]| {
        let counts = cluster.json(&[&["events", "audit", "--out", &early], more].concat());
        (counts["counted"].as_u64().unwrap(), counts["pruned"].as_u64().unwrap())
    };
    let (all, (kept, pruned)) = (audit(&[]), audit(&["--prune"]));
    assert_eq!(all, (kept + pruned, 0));
    assert!(audited > 0 && pruned >= audited && kept >= 400, "{audited} {pruned} {kept}");

    // Events for a retired window are not counted, and are reported.
    assert_eq!(publish("late", 3_000..3_001)["events"], 1);
    assert_eq!(publish("later", 0..10)["events"], 10);
    wait_for("late events to be told", 20, || {
        let events = status(&cluster)["events"].clone();
        (events["retired"] == 10 && events["received"] == 3_011).then_some(())
    });
    let check = cluster.cortado(&["events", "check", "--json"]).run().ok().json();
    assert_eq!((&check["ok"], &check["retired"]), (&json!(true), &json!(10)));
    days(3_001);
    let rows = cluster.rows("deadletter.validation");
    let late: Vec<_> = rows.iter().filter(|row| row["publisher"] == "later").collect();
    assert_eq!(late.len(), 10);
    let are_shown = || {
        for (row, n) in late.iter().zip(0..) {
            assert!(row["reason"].as_str().unwrap().starts_with("retired"), "{row}");
            let id = row["dead_id"].as_str().unwrap();
            let shown = cluster.cortado(&["events", "dead", "show", id]).run().ok();
            assert_eq!(shown.stdout.trim_end(), options.event(n).line);
        }
    };
    are_shown();
    // Their rows are younger than they are, and outlive them.
    assert_eq!(publish("more", 3_001..3_201)["events"], 200);
    let _ = retired(27_000);
    are_shown();

    // All nodes begin again with what their disks say.
    cluster.kill_all();
    cluster.local("up").run().ok();
    wait_for("the stream to stand as before", 30, || {
        let told = cluster.cortado(&["events", "status", "--json"]).run();
        let events = (told.code == Some(0)).then(|| told.json())?["events"].clone();
        (events["counted"] == 3_201 && events["retired"] == 10).then_some(())
    });
    cluster.cortado(&["events", "check"]).run().ok();
    days(3_201);
    // An audit file says what it lacks.
    let file = path_text(&cluster.path("audit.db"));
    let _ = cluster.cortado(&["events", "audit", "--out", &file]).run().exits(0, &["retention"]);
}

/// A publisher that never comes back does not keep its stream from ending, and what was acknowledged counts.
#[test]
fn a_stream_ends_without_a_publisher_that_is_gone() {
    let cluster = Cluster::up(3);
    start(&cluster);
    let gone = ["events", "publish", "--publisher", "gone", "--rate", "500"];
    let gone = cluster.cortado(&gone).spawn();
    let of_gone = |status: &Value| {
        let publishers = status["publishers"].as_array().unwrap();
        publishers.iter().find(|publisher| publisher["name"] == "gone").cloned()
    };
    wait_for("some batches", 20, || {
        of_gone(&status(&cluster))?["prefix"].as_u64().filter(|prefix| *prefix > 2)
    });
    let _ = gone.kill();
    cluster.cortado(&["events", "stop"]).run().ok();
    let end = wait_for("the stream to end", 40, || {
        let status = status(&cluster);
        (status["ended"] == true).then_some(status)
    });
    let gone = of_gone(&end).unwrap();
    assert_eq!((&gone["sealed"], &gone["void"]), (&json!(true), &json!(0)));
    assert_eq!(gone["events"], end["events"]["counted"]);
    cluster.cortado(&["events", "check"]).run().ok();
}

/// A stream that may keep few bytes retires its oldest windows although they are young.
#[test]
fn a_stream_keeps_no_more_bytes_than_its_plan_allows() {
    let cluster = Cluster::up(3);
    cluster.start_stream(&forgetful("retention = \"2m\"\nretention_bytes = 50_000"));
    // 1,200 events of some 330 bytes, in batches of up to 256 KiB, which go as a whole.
    cluster.publish_plain("p", 0, 12);
    let status = wait_for("windows to be retired", 30, || {
        let status = cluster.json(&["events", "status"]);
        (status["kept_bytes"].as_u64()? <= 200_000 && status["retired_before"].is_string())
            .then_some(status)
    });
    assert_eq!(status["events"]["received"], 1_200, "{status}");
    let shown = cluster.cortado(&["events", "status"]).run().ok().stdout;
    assert!(shown.contains("kept: ") && shown.contains("retired: windows"), "{shown}");
    cluster.cortado(&["events", "check"]).run().ok();
}

/// A publisher that is silent for longer than events are kept is ended, so that a stream does not keep all
/// publishers that it ever had. If it was only silent, it continues by itself.
#[test]
fn a_silent_publisher_leaves_a_stream_that_forgets_and_goes_on_by_itself() {
    let cluster = Cluster::up(3);
    cluster.start_stream(&forgetful("retention = \"4s\"\nseal = \"2s\""));
    let options = valid_events(6);
    let arguments = ["events", "publish", "--publisher", "pipe", "--from", "-"];
    let (publisher, mut pipe) = cluster.cortado(&arguments).piped();
    writeln!(pipe, "{}", options.event(0).line).unwrap();
    let of_pipe = |status: &Value| {
        let all = status["publishers"].as_array().unwrap().clone();
        all.into_iter().filter(|publisher| publisher["name"] == "pipe").collect::<Vec<_>>()
    };
    wait_for("the first event", 20, || {
        of_pipe(&status(&cluster)).first().filter(|publisher| publisher["events"] == 1).map(drop)
    });
    let lines: Vec<_> = (1..2_000).map(|n| options.event(n).line).collect();
    cluster.publish_lines("other", &lines);
    wait_for("the silent publisher to be ended", 60, || {
        of_pipe(&status(&cluster)).iter().all(|publisher| publisher["sealed"] == true).then_some(())
    });
    for n in 2_000..2_010 {
        writeln!(pipe, "{}", options.event(n).line).unwrap();
    }
    drop(pipe);
    let _ = publisher.wait().ok();
    let status = wait_for("the other events", 20, || {
        let status = status(&cluster);
        (status["events"]["counted"] == 2_010).then_some(status)
    });
    let newest = of_pipe(&status).pop().unwrap();
    assert!(newest["generation"].as_u64() > Some(0) && newest["ended"] == true, "{newest}");
    assert_eq!(newest["events"], 10);
    cluster.cortado(&["events", "check"]).run().ok();
}

#[test]
fn readers_over_http_are_told_of_rows_that_are_gone_behind_their_cursor() {
    let cluster = Cluster::up(1);
    cluster.start_stream(&forgetful("retention = \"4s\""));
    let (http, path) = (cluster.http("node-1"), "/api/v1/streams/events/analytics.window");
    cluster.publish_plain("a", 0, 2);
    let first = wait_for("a row", 20, || cluster.rows("analytics.window").first().cloned());
    let behind = format!("{path}?after={}", first["cursor"].as_str().unwrap());
    assert_eq!(http.get(&behind).header("cortado-gone-batches"), None);
    cluster.publish_plain("b", 20, 2);
    wait_for("the rows behind the cursor to be retired", 30, || {
        http.get(&behind).header("cortado-gone-batches").map(drop)
    });
    let _ = cluster.json(&["events", "stop"]);

    let events = |path: &str| http.try_get(path, &[("Accept", "text/event-stream")]).unwrap().body;
    assert!(!events(path).contains("event: gone"));
    assert_eq!(http.get(path).header("cortado-gone-batches"), None);
    let lines = http.get(&behind);
    let gone = lines.header("cortado-gone-batches").unwrap();
    assert!(gone != "0" && lines.body.contains("window_start"), "{lines:?}");
    let sent = events(&behind);
    assert!(
        sent.starts_with("event: gone\ndata: {\"batches\":") && sent.contains("window_start"),
        "{sent}"
    );
}
