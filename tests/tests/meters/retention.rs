//! What a stream keeps, and what its views keep.

use serde_json::json;
use tests::cluster::{Cluster, short_windows, wait_for};

use super::meter::{HOURLY, Meter, prompt, usage};

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        a_view_outlives_the_events_and_answers_say_what_they_lack,
        a_view_that_names_no_retention_keeps_its_windows,
        a_stream_beyond_its_quota_refuses_events_until_the_quota_is_raised,
        a_shorter_retention_of_the_stream_drops_no_history_in_silence
    ]
);

fn a_view_outlives_the_events_and_answers_say_what_they_lack(cluster: Cluster) {
    let view = |name: &str, days: &str| HOURLY.replace("hourly", name).replace("400d", days);
    let meter = Meter::on(
        cluster,
        &[&usage("retention = '2d', horizon = '1h'"), HOURLY, &view("brief", "5d")],
    );
    for (id, minute) in [(1, "11-01T10:00"), (2, "11-17T10:00"), (4, "11-20T10:00")] {
        meter.post(&[prompt(id, minute, "acme", id)]);
    }
    let total = |from: &str| meter.ask(&format!("SELECT sum(tokens) FROM {from}")).json();
    let lacks = |from: &str, tokens: u32, warning: &str| {
        let answer = wait_for(&format!("{tokens} tokens in {from}"), 40, || {
            Some(total(from)).filter(|answer| answer["rows"] == json!([[tokens]]))
        });
        assert!(answer["warnings"].to_string().contains(warning), "{answer}");
    };
    lacks("brief", 6, "the view 'brief' lacks the windows that end by 2024-11-1");
    lacks("usage", 4, "the stream 'usage' lacks the events before 2024-11-1");
    meter.sql(&view("later", "1d")).run().exits(0, &["retention is shorter than its stream's"]);
    lacks("later", 4, "retired when it was created");
    for (from, tokens) in [
        ("hourly", 7),
        ("brief WHERE hour >= '2024-11-17'", 6),
        ("later WHERE hour >= '2024-11-20'", 4),
        ("usage WHERE time >= '2024-11-20'", 4),
    ] {
        let answer = total(from);
        assert_eq!(
            [&answer["rows"], &answer["warnings"]],
            [&json!([[tokens]]), &json!([])],
            "{from}"
        );
    }
}

fn a_stream_beyond_its_quota_refuses_events_until_the_quota_is_raised(cluster: Cluster) {
    let meter = Meter::on(cluster, &[&usage("quota_bytes = 1000"), HOURLY]);
    let acknowledged = 100;
    meter.post(&Vec::from_iter((0..acknowledged).map(|id| prompt(id, "11-05T10:00", "acme", 1))));
    wait_for("the stream to be full", 20, || {
        meter.events(&["status", "--json"]).stdout.contains("quota_bytes").then_some(())
    });
    let more =
        meter.write("more.ndjson", &prompt(acknowledged, "11-05T10:00", "acme", 1).to_string());
    let publisher =
        meter.cluster.cortado(&["events", "publish", "--stream", "usage", "--from", &more]).spawn();
    wait_for("the refusal", 20, || publisher.stderr().contains("quota_bytes").then_some(()));
    let refused = meter.try_post(&[prompt(acknowledged + 1, "11-05T10:00", "acme", 1)]);
    assert_eq!(refused.status, 503);
    assert!(refused.json_error().starts_with("the stream takes no events: it keeps more than"));
    assert_eq!(meter.rows("SELECT calls FROM hourly"), json!([[acknowledged]]));

    meter.csv("ALTER STREAM usage SET (quota_bytes = 1000000); ALTER STREAM usage ADD region text");
    publisher.wait().ok();
    meter.post(&[prompt(acknowledged + 1, "11-05T10:00", "acme", 1)]);
    assert_eq!(meter.rows("SELECT calls FROM hourly"), json!([[acknowledged + 2]]));
    let status = meter.events(&["status", "--json"]).json();
    assert_eq!(
        status["publishers"].as_array().unwrap().len(),
        2,
        "a refusal costs no generation: {status}"
    );
}

#[test]
fn a_stream_that_was_stopped_or_cancelled_keeps_its_events_until_it_is_dropped() {
    let stream = usage("retention = '90d'");
    let cluster = Cluster::up_with(3, "job_ttl_seconds = 2");
    let meter = Meter::on(cluster, &[&stream, HOURLY]);
    meter.post(&[prompt(1, "11-05T10:00", "acme", 7)]);
    for name in ["stopped", "cancelled"] {
        meter.csv(&stream.replace("usage", name));
        meter.csv(&format!("INSERT INTO {name} SELECT * FROM usage"));
    }
    let cluster = &meter.cluster;
    let of_plan = cluster.start_stream(&short_windows());
    cluster.publish_plain("first", 0, 2);
    meter.events(&["stop", "--wait"]);
    cluster.cortado(&["events", "stop", "--wait", "--stream", "stopped"]).run().ok();
    let cancelled = cluster.json(&["events", "status", "--stream", "cancelled"])["job"].take();
    for job in [cancelled.as_str().unwrap(), &of_plan] {
        assert_eq!(cluster.json(&["cancel", job])["state"], "done");
        cluster.cortado(&["delete", job]).run().exits(2, &["DROP STREAM"]);
    }
    let windows = cluster.rows("analytics.window");
    assert!(!windows.is_empty());

    meter.write("one.csv", "n\n1\n");
    let later = meter.sql("FROM 'one.csv'").args(&["--detach"]).run().ok().stdout;
    wait_for("a job that has ended later to expire", 60, || {
        let status = cluster.cortado(&["status", later.trim()]).run();
        (status.code == Some(3)).then_some(())
    });
    for from in ["hourly", "usage", "stopped", "cancelled"] {
        assert_eq!(meter.rows(&format!("SELECT tokens FROM {from}")), json!([[7]]), "{from}");
    }
    assert_eq!(cluster.rows("analytics.window"), windows);
    meter.csv(
        "DROP STREAM usage CASCADE; DROP STREAM stopped; DROP STREAM cancelled; DROP STREAM events",
    );
    assert_eq!(meter.rows("SHOW STREAMS"), json!([]));
}

fn a_view_that_names_no_retention_keeps_its_windows(cluster: Cluster) {
    let plain = HOURLY.replace("WITH (retention = '400d')", "");
    let meter = Meter::on(cluster, &[&usage("retention = '2d', horizon = '1h'"), &plain]);
    meter.post(&[prompt(1, "01-01T10:00", "acme", 1_200)]);
    meter.post(&[prompt(2, "12-30T10:00", "acme", 5)]);
    meter.await_retirement(1);
    let answer = meter.ask("SELECT sum(tokens) FROM hourly").json();
    assert_eq!([&answer["rows"], &answer["warnings"]], [&json!([[1_205]]), &json!([])]);
}

fn a_shorter_retention_of_the_stream_drops_no_history_in_silence(cluster: Cluster) {
    let own = |days: &str| HOURLY.replace("hourly", "own").replace("400d", days);
    let plain = HOURLY.replace("WITH (retention = '400d')", "");
    let meter = Meter::on(cluster, &[&usage("horizon = '1h'"), &plain, &own("30d")]);
    meter.post(&[prompt(1, "01-01T10:00", "acme", 1), prompt(2, "10-25T10:00", "acme", 10)]);
    meter
        .sql("ALTER STREAM usage SET (retention = '20d')")
        .run()
        .exits(0, &["'own' has the retention '30d', so it drops"]);
    meter.csv("ALTER STREAM usage SET (retention = '2d')");
    meter.post(&[prompt(3, "11-01T10:00", "acme", 100)]);
    meter.await_retirement(1);
    for (view, tokens) in [("hourly", 111), ("own", 110)] {
        assert_eq!(
            meter.rows(&format!("SELECT sum(tokens) FROM {view}")),
            json!([[tokens]]),
            "{view}"
        );
    }
}
