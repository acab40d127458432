//! Ids, times and groups as producers write them.

use serde_json::json;
use tests::cluster::{Cluster, path_text};

use super::bench::{AT, Bench, PLAIN, event};

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        ids_may_be_compound_nested_or_integers,
        times_may_be_unix_times_spelled_otherwise_or_left_to_the_receiver,
        a_missing_group_is_null_a_key_may_have_a_dot_and_a_sum_is_refused,
        events_without_ids_count_once_for_each_key_and_body,
        events_without_own_ids_wait_for_their_repaired_request,
        dead_letters_without_ids_count_once_however_often_they_are_replayed
    ]
);

fn ndjson<const N: usize>(events: [serde_json::Value; N]) -> String {
    events.map(|event| event.to_string()).join("\n")
}

fn ids_may_be_compound_nested_or_integers(cluster: Cluster) {
    let bench = Bench::new(cluster);
    let stream = bench.start("sources", "id = ['source', 'id']\ntime = 'time'");
    let event_with = |source| json!({ "id": "1", "source": source, "time": AT, "subject": "acme" });
    stream.accepts(&[], ndjson(["eu", "us", "us"].map(event_with)));
    assert_eq!(stream.end(), [2, 1, 0]);

    let stream = bench.start("integers", PLAIN);
    stream.accepts(
        &[],
        ndjson([17, 18, 17].map(|id| json!({ "id": id, "time": AT, "subject": "acme" }))),
    );
    assert_eq!(stream.end(), [2, 1, 0]);

    let stream = bench.start_by("nested", "id = 'meta.id'\ntime = 'meta.dt'", "['meta.domain']");
    let event_with = |id| json!({ "meta": { "id": id, "dt": AT, "domain": "a.example" } });
    stream.accepts(&[], ndjson(["u0", "u1"].map(event_with)));
    stream.ends_with(&json!({ "a.example": 2 }));

    // An id counts once, within the horizon if the plan names one.
    let horizons = [("near", "horizon = '10m'", 2), ("far", "horizon = '1h'", 1), ("none", "", 1)];
    for (name, horizon, counted) in horizons {
        let stream = bench.start(name, &format!("{PLAIN}\n{horizon}"));
        stream.accepts(&[], event("pay-1", "acme"));
        stream.accepts(&[], event("pay-1", "acme").replace("10:00:00", "10:15:00"));
        assert_eq!(stream.end()[0], counted, "{name}");
    }
}

fn times_may_be_unix_times_spelled_otherwise_or_left_to_the_receiver(cluster: Cluster) {
    let bench = Bench::new(cluster);
    let spellings = json!([
        "2026-01-01T10:00:00",
        "2026-01-01 10:00:00",
        "2026-01-01 10:00:00+00:00",
        "2026-01-01 10:00:00 UTC",
        "2026-01-01T10:00Z"
    ]);
    for (name, time, values) in [
        (
            "seconds",
            "{ field = 'time', format = 'unix' }",
            json!([1_767_261_600, 1_767_261_600.5, "1767261600"]),
        ),
        ("millis", "{ field = 'time', format = 'unix_ms' }", json!([1_767_261_600_123_i64])),
        ("spellings", "'time'", spellings),
        ("zone", "{ field = 'time', zone = 'Europe/Berlin' }", json!(["2026-01-01 11:00:00", AT])),
    ] {
        let stream = bench.start(name, &format!("id = 'id'\ntime = {time}"));
        let values = values.as_array().unwrap();
        let event_with =
            |(id, time)| json!({ "id": id, "time": time, "subject": "acme" }).to_string();
        stream.accepts(&[], values.iter().enumerate().map(event_with).collect::<String>());
        stream.ends_with(&json!({ "acme": values.len() }));
    }
    let stream = bench.start("arrival", "id = 'id'\ntime = { arrival = true }");
    let before_ms = super::now_ms();
    stream.accepts(&[], ndjson(["a", "b"].map(|id| json!({ "id": id, "subject": "acme" }))));
    assert_eq!(stream.end(), [2, 0, 0]);
    let start_ms =
        cortado_stream::parse_time(stream.rows("w")[0]["window_start"].as_str().unwrap());
    assert!((before_ms - 60_000..=super::now_ms()).contains(&start_ms.unwrap()));
}

fn a_missing_group_is_null_a_key_may_have_a_dot_and_a_sum_is_refused(cluster: Cluster) {
    let bench = Bench::new(cluster);
    let both =
        "['subject']\n[[windows]]\noutput = 'by_model'\nevery = '1m'\ngroup_by = ['data.model']";
    let stream = bench.start_by("models", PLAIN, both);
    let data =
        [("a", json!({ "model": "small" })), ("b", json!({})), ("c", json!({ "model": null }))];
    let event_with = |(id, data)| json!({ "id": id, "time": AT, "subject": "acme", "data": data });
    stream.accepts(&[], ndjson(data.map(event_with)));
    stream.ends_with(&json!({ "acme": 3 }));
    assert_eq!(stream.windows("by_model"), json!({ AT: { "small": 1, "null": 2 } }));

    for (name, group_by) in [("bare", "['service.name']"), ("quoted", "['\"service.name\"']")] {
        let stream = bench.start_by(name, PLAIN, group_by);
        stream.accepts(&[], ndjson([json!({ "id": "a", "time": AT, "service.name": "api" })]));
        stream.ends_with(&json!({ "api": 1 }));
    }
    let plan = bench.plan(PLAIN, "['sum(x)']");
    bench.cluster.cortado(&["events", "start", &plan]).run().exits(2, &["sum(x)"]);
}

fn events_without_ids_count_once_for_each_key_and_body(cluster: Cluster) {
    let bench = Bench::new(cluster);
    let bare = |subject| json!({ "time": AT, "subject": subject }).to_string();
    let key = [("Idempotency-Key", "fixed")];
    for (name, id) in [("keyed", "'meta.id'"), ("without", "false")] {
        let stream = bench.start(name, &format!("id = {id}\ntime = 'time'"));
        for body in [bare("acme").repeat(2), bare("birch"), bare("acme").repeat(2)] {
            stream.accepts(&key, body);
        }
        let mut counts = json!({ "acme": 2, "birch": 1 });
        if id == "false" {
            stream.accepts(&[], bare("cedar"));
            stream.accepts(&[], bare("cedar"));
            counts["cedar"] = json!(2);
        }
        stream.ends_with(&counts);
    }
}

fn events_without_own_ids_wait_for_their_repaired_request(cluster: Cluster) {
    let bench = Bench::new(cluster);
    let key = [("Idempotency-Key", "k")];
    for (name, id, headers, own) in [
        ("keyed", "'id'", &key[..], false),
        ("tagged", "false", &key, false),
        ("plain", "false", &[], false),
        ("own", "'id'", &key, true),
    ] {
        let stream = bench.start(name, &format!("id = {id}\ntime = 'time'"));
        let body = |time: &str| {
            let mut events = [AT, time, AT].map(|time| json!({ "time": time, "subject": "acme" }));
            for (id, event) in events.iter_mut().enumerate().filter(|(id, _)| own && *id != 1) {
                event["id"] = id.into();
            }
            format!("\n{}", ndjson(events))
        };
        let answer = stream.post(headers, body("soon"));
        let (receipt, counted) = (answer.receipt(), if own { 2 } else { 0 });
        let counts = ["received", "accepted", "dead_count"].map(|count| &receipt[count]);
        assert_eq!(counts, [3, counted, 1], "{name}");
        assert_eq!([&receipt["dead"][0]["event"], &receipt["dead"][0]["line"]], [2, 3]);
        assert_eq!(answer.json_error().contains("post them again"), !own, "{receipt}");
        assert_eq!(stream.accepts(headers, body(AT)), 3);
        assert_eq!(stream.end(), [3, counted, 1], "{name}");
        assert_eq!(stream.rows("deadletter.validation")[0]["dead_id"], receipt["dead"][0]["id"]);
    }
}

fn dead_letters_without_ids_count_once_however_often_they_are_replayed(cluster: Cluster) {
    let bench = Bench::new(cluster);
    let keys = "id = false\ntime = 'time'\nevents_at = 'in'\n[schemas]\nenvelope = 'event.json'";
    std::fs::create_dir(bench.cluster.path("schemas")).unwrap();
    let schemas = path_text(&bench.cluster.path("schemas"));
    bench.file("schemas/event.json", r#"{"required":["subject"]}"#);
    let stream = bench.named("replayed");
    stream.cortado(&["start", &bench.plan(keys, "['subject']"), "--schemas", &schemas]).run().ok();
    // Each event has the key of the wrapper, too.
    let event = json!({ "time": AT, "in": { "time": AT, "subject": "nested" } });
    assert_eq!(
        stream.post(&[], json!({ "in": [event, event] }).to_string()).receipt()["dead_count"],
        2
    );
    tests::cluster::wait_for("the dead letters", 30, || {
        (stream.rows("deadletter.validation").len() == 2).then_some(())
    });
    bench.file("schemas/event.json", "{}");
    stream.cortado(&["reload", "--schemas", &schemas]).run().ok();
    for _ in 0..2 {
        assert_eq!(stream.cortado(&["dead", "replay", "--json"]).run().ok().json()["dead"], 0);
    }
    assert_eq!(stream.end(), [2, 0, 2]);
    assert_eq!(stream.windows("w"), json!({ AT: { "null": 2 } }));
}
