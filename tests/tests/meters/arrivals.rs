//! `DEFAULT now()`: an event without a time gets that of its arrival, at every door.

use cortado_sdk::publisher::now_ms;
use cortado_stream::time_text;
use serde_json::{Value, json};
use tests::cluster::{Cluster, Postgres, wait_for};

use super::meter::Meter;

tests::share_cluster!(
    cases_on_three_nodes,
    3,
    [
        each_door_gives_the_time_of_arrival_and_a_retry_at_any_door_counts_once,
        statements_keep_the_time_that_an_event_has_got,
        a_replay_keeps_the_first_arrival_and_the_own_times,
        only_the_time_of_events_has_a_default
    ]
);

const STREAM: &str = "CREATE STREAM usage (id text PRIMARY KEY, time timestamp NOT NULL DEFAULT now(), n bigint) WITH (time = 'time')";
const TOTAL: &str = "CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM usage";
const EVENTS: &str = "SELECT id, time FROM usage ORDER BY id";
const DOORS: usize = 6;

/// Sends an event without a time through one of the doors.
/// Returns whether the door has taken the event.
fn send(meter: &mut Meter, door: usize, id: usize) -> bool {
    let (event, node) = (json!({ "id": format!("e{id}"), "n": 1 }), (door + id) % 3);
    meter.node = format!("node-{}", node + 1);
    let is_new = |said: &str| !said.contains("23505");
    match door {
        0 => meter.post(&[event])["accepted"] == 1,
        1 => meter.publish(&[event], &[]).code == Some(0),
        2 => is_new(
            &meter.sql(&format!("INSERT INTO usage (id, n) VALUES ('e{id}', 1)")).run().stderr,
        ),
        3 => is_new(&meter.ask(&format!("INSERT INTO usage VALUES ('e{id}', DEFAULT, 1)")).body),
        4 => {
            meter.write("rows.csv", &format!("id,time,n\ne{id},,1\n"));
            is_new(&meter.sql("INSERT INTO usage FROM 'rows.csv'").run().stderr)
        }
        _ => {
            let address = meter.cluster.nodes()[node].pg_addr().unwrap();
            let mut port =
                Postgres::log_in(address, "billing", &meter.token["Bearer ".len()..]).unwrap();
            let error = port.copy("COPY usage FROM STDIN", &format!("e{id}\t\\N\t1\n")).error;
            error.is_none_or(|(code, _)| is_new(&code))
        }
    }
}

fn each_door_gives_the_time_of_arrival_and_a_retry_at_any_door_counts_once(cluster: Cluster) {
    let mut meter = Meter::on(cluster, &[STREAM, TOTAL]);
    let before = time_text(now_ms());
    (0..DOORS).for_each(|door| assert!(send(&mut meter, door, door)));
    let arrived = format!(
        "SELECT count(*) FROM usage WHERE time BETWEEN '{before}' AND '{}'",
        time_text(now_ms())
    );
    assert_eq!(meter.csv(&arrived), [DOORS.to_string()]);

    let first = meter.csv(EVENTS);
    meter.csv("VACUUM usage");
    for id in 0..DOORS {
        for door in [id, (id + 1) % DOORS] {
            // A statement says that its key is taken.
            assert_eq!(send(&mut meter, door, id), door < 2);
        }
    }
    assert_eq!(meter.csv(EVENTS), first);
    assert_eq!(meter.csv("FROM total"), [DOORS.to_string()]);
    meter.events(&["stop", "--wait"]);
    let counts = meter.events(&["status", "--json"]).json()["events"].take();
    assert_eq!(["counted", "duplicates", "dead"].map(|count| &counts[count]), [DOORS, 4, 0]);
    meter.events(&["check"]);
}

fn statements_keep_the_time_that_an_event_has_got(cluster: Cluster) {
    let meter = Meter::on(cluster, &[STREAM]);
    let receipt = meter.post(&[
        json!({ "id": "a", "time": "2024-05-05T08:00:00.123456Z", "n": 1 }),
        json!({ "id": "b", "time": null, "n": 2 }),
        json!({ "id": "c", "time": "soon", "n": 4 }),
        json!({ "id": "d", "time": [], "n": 8 }),
    ]);
    assert_eq!([&receipt["accepted"], &receipt["dead_count"]], [2, 2]);
    meter.csv("INSERT INTO usage VALUES ('e', '2024-05-06 09:00:00', 16)");
    let first = meter.csv(EVENTS);
    assert_eq!(
        [&first[0], &first[2]],
        ["a,2024-05-05 08:00:00.123456+00", "e,2024-05-06 09:00:00+00"]
    );

    let spend = "INSERT INTO usage (id, n) VALUES ('b', 2) ON CONFLICT DO NOTHING RETURNING id";
    assert_eq!(meter.rows(spend), json!([]));
    meter.csv("UPDATE usage SET n = n + 100");
    meter.csv("INSERT INTO usage (id, n) VALUES ('b', 1000) ON CONFLICT (id) DO UPDATE SET n = excluded.n");
    assert_eq!(meter.csv("SELECT sum(n) FROM usage"), ["1217"]);
    assert_eq!(meter.csv(EVENTS), first);

    let shown =
        meter.rows("SHOW CREATE STREAM usage")[0].as_array().unwrap().last().unwrap().clone();
    let shown = shown.as_str().unwrap();
    assert!(shown.contains("NOT NULL DEFAULT now()"), "{shown}");
    meter.csv(&format!(
        "{}; INSERT INTO copied SELECT * FROM usage",
        shown.replace("usage", "copied").trim_end_matches(';')
    ));
    meter.csv("INSERT INTO copied (id, n) VALUES ('b', 1000) ON CONFLICT DO NOTHING");
    assert_eq!(meter.csv(&EVENTS.replace("usage", "copied")), first);
    let default = "SELECT column_default FROM information_schema.columns WHERE table_name = 'usage' AND column_name = 'time'";
    assert_eq!(meter.csv(default), ["now()"]);
}

fn a_replay_keeps_the_first_arrival_and_the_own_times(cluster: Cluster) {
    let meter = Meter::on(cluster, &[STREAM]);
    meter.post(&[
        json!({ "id": "a", "n": 0.5 }),
        json!({ "id": "b", "time": "2024-05-05T08:00:00Z", "n": 1.5 }),
    ]);
    let letters: Vec<Value> = wait_for("the dead letters", 30, || {
        Some(meter.events(&["dead", "--json"]).json_lines()).filter(|all| all.len() == 2)
    });
    meter.csv("ALTER STREAM usage ALTER COLUMN n TYPE numeric");
    for before in [0, 2] {
        assert_eq!(meter.events(&["dead", "replay", "--json"]).json()["replayed_before"], before);
    }
    let at = |time: &str| meter.csv(&format!("SELECT id FROM usage WHERE time = '{time}'"));
    assert_eq!(
        [at(letters[0]["sent_at"].as_str().unwrap()), at("2024-05-05T08:00:00Z")],
        [["a"], ["b"]]
    );
}

fn only_the_time_of_events_has_a_default(cluster: Cluster) {
    let meter = Meter::on(
        cluster,
        &[
            "CREATE STREAM usage (id text PRIMARY KEY, time timestamptz DEFAULT CURRENT_TIMESTAMP NOT NULL)",
        ],
    );
    assert_eq!(meter.post(&[json!({ "id": "a" })])["accepted"], 1);
    for (rest, why) in [
        (
            "(t timestamp, u timestamp DEFAULT now()) WITH (time = 't')",
            "only the column with the time",
        ),
        ("(t text DEFAULT now())", "make it a timestamp"),
        ("(t timestamp DEFAULT now() PRIMARY KEY)", "a retry would get another time"),
        ("(t timestamp DEFAULT now()) WITH (arrival = true)", "choose one"),
        ("(t timestamp DEFAULT now(), n text DEFAULT 'a')", "only DEFAULT now()"),
    ] {
        meter.sql(&format!("CREATE STREAM other {rest}")).run().exits(2, &[why]);
    }
    meter
        .sql("ALTER STREAM usage ADD COLUMN u timestamp DEFAULT now()")
        .run()
        .exits(2, &["only CREATE STREAM"]);
}
