//! `?strict=true`: a post with an event that would not count stores nothing.

use serde_json::{Value, json};
use tests::cluster::{Answer, Cluster};

use super::meter::{Meter, prompt, usage};

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        one_invalid_event_refuses_all_batches_of_its_request,
        requests_that_share_a_batch_are_judged_alone,
        the_present_columns_and_retired_windows_decide
    ]
);

fn post(meter: &Meter, body: &str) -> Answer {
    meter.send("POST", "streams/usage/events?strict=true", body)
}

fn lines(events: &[Value]) -> String {
    events.iter().map(|event| format!("{event}\n")).collect()
}

fn refusal(answer: &Answer) -> Value {
    assert_eq!(answer.status, 400, "{}", answer.body);
    serde_json::from_str(&answer.body).unwrap()
}

/// Ends the stream; returns how many events it has received and counted, and its dead letters.
pub(super) fn counts(meter: &Meter) -> [u64; 3] {
    meter.events(&["stop", "--wait"]);
    let counts = meter.events(&["status", "--json"]).json()["events"].take();
    ["received", "counted", "dead"].map(|count| counts[count].as_u64().unwrap())
}

fn one_invalid_event_refuses_all_batches_of_its_request(cluster: Cluster) {
    let meter = Meter::on(cluster, &[&usage("idle = '1s'")]);
    let mut events = Vec::from_iter((0..9_000).map(|id| prompt(id, "05-05T08:00", "acme", 1)));
    events[8_999]["data"]["tokens"] = "many".into();
    let said = refusal(&post(&meter, &format!("\n{}", lines(&events))));
    let reason = "the value does not fit the column 'tokens' of type bigint";
    assert_eq!(
        said["invalid"],
        json!([{ "line": 9_001, "event": 9_000, "reason": reason, "path": "/data/tokens" }])
    );
    assert_eq!(
        said["error"],
        format!("event 9000 of 9000 is not valid: {reason} (at /data/tokens); nothing was stored")
    );

    let said = refusal(&post(&meter, &format!("{}\n{}", events[0], "{}\nx\n".repeat(100))));
    assert_eq!(
        (&said["invalid_count"], said["invalid"].as_array().unwrap().len()),
        (&json!(200), 100)
    );

    let without_line_ends = String::from_iter(events[..3].iter().map(Value::to_string));
    assert_eq!(post(&meter, &without_line_ends).json()["accepted"], 3);
    assert_eq!(counts(&meter), [3, 3, 0]);
}

fn requests_that_share_a_batch_are_judged_alone(cluster: Cluster) {
    let meter = Meter::on(cluster, &[&usage("idle = '1s'")]);
    let event = |id, tokens: Value| prompt(id, "05-05T08:00", "acme", tokens);
    std::thread::scope(|scope| {
        for client in 0..9 {
            let meter = &meter;
            scope.spawn(move || {
                for id in client * 100..client * 100 + 20 {
                    let mixed = [event(id, 1.into()), event(id + 50, "many".into())];
                    match client % 3 {
                        0 => assert_eq!(post(meter, &lines(&mixed[..1])).json()["accepted"], 1),
                        1 => assert_eq!(
                            refusal(&post(meter, &lines(&mixed)))["invalid"][0]["event"],
                            2
                        ),
                        _ => {
                            let id = meter.post(&mixed)["dead"][0]["id"].take();
                            let path = format!("streams/usage/dead/{}", id.as_str().unwrap());
                            assert_eq!(
                                meter.send("GET", &path, "").json()["raw"],
                                mixed[1].to_string()
                            );
                        }
                    }
                }
            });
        }
    });
    assert_eq!(counts(&meter), [180, 120, 60]);
}

fn the_present_columns_and_retired_windows_decide(cluster: Cluster) {
    let meter = Meter::on(cluster, &[&usage("retention = '2d', horizon = '1h', idle = '1s'")]);
    let one =
        |id, minute, tokens: Value| post(&meter, &prompt(id, minute, "acme", tokens).to_string());
    assert_eq!(one(1, "11-01T10:00", 1.into()).json()["accepted"], 1);
    refusal(&one(2, "11-20T10:00", 0.5.into()));
    meter.csv("ALTER STREAM usage ALTER COLUMN tokens TYPE numeric");
    // Publishers learn of new columns within a second.
    tests::cluster::wait_for("the wider column", 10, || {
        (one(2, "11-20T10:00", 0.5.into()).status == 200).then_some(())
    });
    meter.await_retirement(1);
    assert_eq!(
        refusal(&one(3, "11-01T10:00", 1.into()))["invalid"][0]["reason"],
        cortado_stream::TOO_LATE
    );
    assert_eq!(counts(&meter), [2, 2, 0]);

    meter.csv("DROP STREAM usage; CREATE STREAM usage (id text PRIMARY KEY, time timestamp DEFAULT now())");
    assert_eq!(post(&meter, r#"{"id":"a"}"#).json()["accepted"], 1);
}
