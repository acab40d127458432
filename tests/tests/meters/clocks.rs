//! One clock of several is wrong, and destroys nothing.

use cortado_sdk::publisher::now_ms;
use serde_json::{Value, json};
use tests::cluster::{ShiftedClock, Webhook, wait_for};

use super::meter::Meter;

const DAY: i64 = 86_400;
const USAGE: [&str; 2] = [
    "CREATE STREAM usage (id text PRIMARY KEY, time timestamptz DEFAULT now(), n bigint) WITH (retention = '90d', idle = '100ms')",
    "CREATE MATERIALIZED VIEW daily AS SELECT date_trunc('day', time) AS day, sum(n) AS n FROM usage GROUP BY ALL",
];
const SIXTY_DAYS: &str = "INSERT INTO usage SELECT i::text, now() - i * INTERVAL '1 day', 1 FROM generate_series(1, 60) AS s (i)";
const CREDITS: &str =
    "CREATE TABLE credits (id bigint PRIMARY KEY, n bigint, changed timestamptz DEFAULT now());
    INSERT INTO credits (id, n) VALUES (1, 0)";

/// Waits until exactly this node is ill, and for its clock.
fn await_blame(meter: &Meter, node: &str) {
    wait_for("the wrong clock to be blamed", 30, || {
        let members = meter.cluster.json(&["nodes"])["members"].take();
        let is_right = |member: &Value| match member["id"] == node {
            true => {
                member["state"] == "ill"
                    && member["reason"].as_str().is_some_and(|why| why.contains("its clock"))
            }
            false => member["state"] == "alive",
        };
        members.as_array()?.iter().all(is_right).then_some(())
    });
}

fn sums(meter: &Meter) -> Value {
    meter.rows("SELECT (SELECT sum(n) FROM usage), (SELECT sum(n) FROM daily)")
}

#[test]
fn a_node_whose_clock_jumps_stores_none_of_its_times_and_is_ill_until_it_is_set_right() {
    let mut meter = Meter::up(3, &[USAGE[0], USAGE[1], SIXTY_DAYS, CREDITS]);
    let clock = ShiftedClock::of(&meter.cluster, "node-3");
    meter.node = "node-3".into();
    assert_eq!(meter.post(&[json!({ "id": "before", "n": 1 })])["accepted"], 1);
    for (seconds, side) in [(200 * DAY, "ahead of"), (-300, "behind")] {
        // Gossip has had no time to notice.
        clock.set_ahead(seconds);
        let answers = [
            meter.try_post(&[json!({ "id": "posted", "n": 1000 })]),
            meter.ask("INSERT INTO usage (id, n) VALUES ('inserted', 1000)"),
            meter.ask("INSERT INTO credits (id, n) VALUES (2, 1000)"),
            meter.ask("BEGIN; UPDATE credits SET n = 1000, changed = now(); COMMIT"),
        ];
        for answer in answers {
            let error = answer.json_error();
            assert!(
                answer.status == 503
                    && error.contains(side)
                    && error.contains("nothing was stored"),
                "{error}"
            );
        }
        await_blame(&meter, "node-3");
        assert_eq!(sums(&meter), json!([[61, 61]]), "it still answers queries");
    }
    clock.set_ahead(0);
    assert_eq!(meter.post(&[json!({ "id": "after", "n": 1 })])["accepted"], 1);
    meter.cluster.await_members();
    assert_eq!(sums(&meter), json!([[62, 62]]));
    assert_eq!(meter.rows("SELECT id, n FROM credits"), json!([[1, 0]]));
}

/// Of two clocks, neither is known to be the wrong one.
#[test]
fn an_event_from_a_clock_that_is_ahead_retires_only_what_the_present_does() {
    let mut meter = Meter::up(2, &[USAGE[0], USAGE[1]]);
    let clock = ShiftedClock::of(&meter.cluster, "node-2");
    clock.set_ahead(200 * DAY);
    meter.csv("INSERT INTO usage VALUES ('old', now() - INTERVAL '120 days', 0)");
    meter.csv(SIXTY_DAYS);
    meter.node = "node-2".into();
    assert_eq!(meter.post(&[json!({ "id": "ahead", "n": 0 })])["accepted"], 1);
    clock.set_ahead(0);
    meter.await_retirement(61);
    assert_eq!(meter.post(&[json!({ "id": "new", "n": 1 })])["accepted"], 1);
    assert_eq!(sums(&meter), json!([[61, 61]]));
}

#[test]
fn an_idempotency_key_holds_at_a_node_and_for_a_client_whose_clocks_are_days_off() {
    let mut meter = Meter::up(3, &[CREDITS]);
    let clock = ShiftedClock::of(&meter.cluster, "node-3");
    let top_up = "UPDATE credits SET n = n + 1";
    let by_node =
        |meter: &Meter| meter.send_with("POST", "sql", ("Idempotency-Key", "first"), top_up).status;
    let by_client = |meter: &Meter, key: &str| meter.sql(top_up).args(&["--idempotency-key", key]);
    assert_eq!(by_node(&meter), 200);
    by_client(&meter, "second").run().ok();
    clock.set_ahead(-2 * DAY);
    clock.give_to(by_client(&meter, "third")).run().ok();
    clock.set_ahead(2 * DAY);
    meter.node = "node-3".into();
    assert_eq!(by_node(&meter), 200);
    clock.give_to(by_client(&meter, "second")).run().ok();
    // It merges the parts with the keys.
    clock.give_to(meter.sql("VACUUM")).run().ok();
    meter.node = "node-1".into();
    assert_eq!(by_node(&meter), 200);
    for key in ["second", "third"] {
        by_client(&meter, key).run().ok();
    }
    assert_eq!(meter.rows("SELECT n FROM credits"), json!([[3]]));
}

#[test]
fn a_coordinator_whose_clock_is_behind_stops_no_spending_at_other_nodes() {
    let mut meter = Meter::up(3, &USAGE);
    let slow = meter.cluster.coordinator(&meter.job());
    let clock = ShiftedClock::of(&meter.cluster, &slow);
    meter.node = meter.cluster.others(&slow).remove(0);
    clock.set_ahead(-300);
    let spend = |id| {
        meter.rows(&format!(
            "INSERT INTO usage VALUES ('{id}', now(), 1) ON CONFLICT DO NOTHING RETURNING n"
        ))
    };
    assert_eq!(spend("at once"), json!([[1]]));
    await_blame(&meter, &slow);
    assert_eq!(meter.cluster.coordinator(&meter.job()), slow, "it keeps its roles");
    assert_eq!(spend("later"), json!([[1]]));
    let metrics = meter.cluster.http(&meter.node).get("/metrics").body;
    let is_blame = |line: &str| {
        line.starts_with("cortado_member_ill{")
            && line.contains(&slow)
            && line.contains("illness=\"clock\"")
    };
    assert!(metrics.lines().any(is_blame), "{metrics}");
}

/// Receivers refuse a request whose time is minutes off.
#[test]
fn a_webhook_has_the_time_of_the_cluster_although_its_coordinator_is_days_ahead() {
    let (meter, webhook) = (Meter::up(3, &[USAGE[0]]), Webhook::start());
    let wrong = meter.cluster.coordinator(&meter.job());
    ShiftedClock::of(&meter.cluster, &wrong).set_ahead(2 * DAY);
    await_blame(&meter, &wrong);
    assert_eq!(meter.cluster.coordinator(&meter.job()), wrong);
    let before_s = now_ms() / 1000;
    meter.csv(&format!(
        "CREATE MATERIALIZED VIEW total WITH (webhook = '{}') AS SELECT id, sum(n) AS n FROM usage GROUP BY ALL;
         INSERT INTO usage (id, n) VALUES ('a', 1)",
        webhook.url()
    ));
    let request = wait_for("the row", 30, || webhook.requests().pop());
    let sent_s: i64 = request.headers["webhook-timestamp"].parse().unwrap();
    assert!((before_s - 30..=now_ms() / 1000 + 30).contains(&sent_s), "{sent_s}");
}
