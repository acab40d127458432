//! Transactions over tables and streams.

use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::{Value, json};
use tests::cluster::Cluster;

use super::meter::Meter;

tests::share_cluster!(
    cases_on_three_nodes,
    3,
    [
        a_retry_costs_nothing_and_an_overdraft_stores_no_event,
        callers_at_the_same_time_keep_within_a_credit_and_a_limit,
        a_transaction_reads_its_own_events_and_commits_all_or_nothing,
        an_upsert_from_a_snapshot_undoes_a_delete,
        events_return_whole_from_a_snapshot,
        an_upsert_changes_one_event_and_counts_no_retired_one_again,
        a_statement_on_a_stream_happens_once_under_an_idempotency_key,
        snapshots_and_replacements_succeed_beside_refreshes,
        an_insert_fails_for_each_kind_of_repeat_and_brings_a_deleted_key_back,
        a_transaction_of_an_insert_and_a_debit_debits_once,
        a_repeat_under_a_key_gets_the_rows_of_the_first_request,
        a_snapshot_has_the_row_that_came_before_an_event
    ]
);

pub(super) const SCHEMA: [&str; 4] = [
    "CREATE STREAM usage (id text PRIMARY KEY, time timestamptz, subject text NOT NULL, cost bigint NOT NULL CHECK (cost >= 0))
        WITH (time = 'time', horizon = '1h')",
    "CREATE MATERIALIZED VIEW spent AS SELECT subject, sum(cost) AS cost FROM usage GROUP BY ALL",
    "CREATE TABLE credits (subject text PRIMARY KEY, balance bigint NOT NULL CHECK (balance >= 0))",
    "INSERT INTO credits VALUES ('acme', 100)",
];

pub(super) fn row(id: &str, cost: u32) -> String {
    format!("('{id}', '2024-11-05 10:00:00Z', 'acme', {cost})")
}

fn event(id: &str, minute: &str, cost: u32) -> Value {
    json!({ "id": id, "time": format!("2024-11-05T{minute}:00Z"), "subject": "acme", "cost": cost })
}

pub(super) fn spending(id: &str, cost: u32) -> String {
    format!(
        "WITH fresh AS (INSERT INTO usage VALUES {} ON CONFLICT DO NOTHING RETURNING subject, cost),
            paid AS (UPDATE credits SET balance = balance - cost FROM fresh WHERE credits.subject = fresh.subject
                RETURNING credits.subject, balance)
        SELECT balance FROM fresh LEFT JOIN paid USING (subject)",
        row(id, cost)
    )
}

/// Repeats a step in another thread while some work is done.
fn beside(step: impl Fn(u32) + Sync, work: impl FnOnce() + Send) {
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| (0..).take_while(|_| !is_done.load(Ordering::Relaxed)).for_each(&step));
        let outcome = scope.spawn(work).join();
        is_done.store(true, Ordering::Relaxed);
        outcome.unwrap();
    });
}

fn a_retry_costs_nothing_and_an_overdraft_stores_no_event(cluster: Cluster) {
    let meter = Meter::on(cluster, &SCHEMA);
    assert_eq!(meter.rows(&spending("a", 30)), json!([[70]]));
    assert_eq!(meter.rows(&spending("a", 30)), json!([]));
    assert!(meter.ask(&spending("b", 71)).body.contains("23514"));
    // The look-up reaches one horizon in both directions, and a charged event outranks an earlier post.
    meter.post(&[
        event("early", "09:00", 1),
        event("late", "11:00", 2),
        event("far", "11:01", 4),
        event("a", "09:59", 8),
    ]);
    for step in ["SELECT 1", "VACUUM usage"] {
        meter.csv(step);
        assert_eq!(["early", "late", "a"].map(|id| meter.csv(&spending(id, 5)).len()), [0; 3]);
    }
    assert_eq!(meter.csv(&spending("far", 10)), ["60"]);
    assert_eq!(meter.csv("FROM spent"), ["acme,47"]);
    // A refund is not undone by a late retry.
    meter.csv(
        "WITH refunded AS (DELETE FROM usage WHERE id = 'a' RETURNING subject, cost)
        UPDATE credits SET balance = balance + cost FROM refunded WHERE credits.subject = refunded.subject",
    );
    assert_eq!(meter.rows(&spending("a", 30)), json!([]));
    // A plain INSERT asks for the key again.
    assert_eq!(meter.csv(&format!("INSERT INTO usage VALUES {} RETURNING id", row("a", 1))), ["a"]);
    assert_eq!(meter.csv("FROM spent"), ["acme,18"]);
    meter.csv("DELETE FROM usage WHERE id = 'a'");
    assert_eq!(
        meter.csv("SELECT balance, cost FROM credits JOIN spent USING (subject)"),
        ["90,17"]
    );
    meter.events(&["stop"]);
    assert_eq!(
        meter.csv("SELECT balance, cost FROM credits JOIN spent USING (subject)"),
        ["90,17"]
    );
    meter.events(&["check"]);
}

fn callers_at_the_same_time_keep_within_a_credit_and_a_limit(cluster: Cluster) {
    let meter = &Meter::on(cluster, &SCHEMA);
    let callers = |call: &(dyn Fn(u32) + Sync)| {
        std::thread::scope(|scope| {
            (0..6).for_each(|caller| {
                drop(scope.spawn(move || (0..4).for_each(|turn| call(4 * caller + turn))))
            })
        });
    };
    let audit = |_| {
        let sum = "SELECT balance + coalesce(cost, 0) FROM credits LEFT JOIN spent USING (subject)";
        assert_eq!(meter.csv(sum), ["100"]);
    };
    beside(audit, || {
        callers(&|call| {
            let answer = meter.ask(&spending(&(call % 18).to_string(), 7));
            assert!(answer.status == 200 || answer.body.contains("23514"), "{}", answer.body);
        })
    });
    assert_eq!(meter.csv("SELECT balance, (SELECT count(*) FROM usage) FROM credits"), ["2,14"]);
    callers(&|call| {
        meter.rows(&format!("INSERT INTO usage SELECT 'more {call}', TIMESTAMP '2024-11-05 10:00:00', subject, 10 FROM spent WHERE cost + 10 <= 150"));
    });
    assert_eq!(meter.csv("FROM spent"), ["acme,148"]);
}

fn a_transaction_reads_its_own_events_and_commits_all_or_nothing(cluster: Cluster) {
    let meter = Meter::on(cluster, &SCHEMA);
    meter.csv("CREATE STREAM notes (time timestamp, note text) WITH (time = 'time', id = false)");
    meter.post(&[event("old", "10:00", 1)]);
    let [old, a, b, c] =
        [("old", 64), ("a", 2), ("b", 4), ("c", 8)].map(|(id, cost)| row(id, cost));
    let changes = format!(
        "BEGIN; INSERT INTO usage VALUES {old}, {a}, {b} ON CONFLICT DO NOTHING; SAVEPOINT early; INSERT INTO usage VALUES {c}; ROLLBACK TO early;
        DELETE FROM usage WHERE id = 'a'; UPDATE usage SET cost = cost * 10;
        INSERT INTO notes SELECT time, id FROM usage; DELETE FROM notes WHERE note = 'old';
        UPDATE credits SET balance = balance - (SELECT sum(cost) FROM usage WHERE time < '2024-11-06');"
    );
    let state = "SELECT balance, cost, (SELECT string_agg(note, ' ') FROM notes) FROM credits JOIN spent USING (subject)";
    meter.csv(&format!("{changes} ROLLBACK"));
    assert!(
        meter
            .ask(&format!("{changes} UPDATE credits SET balance = -1; COMMIT"))
            .body
            .contains("23514")
    );
    assert!(
        meter.ask(&format!("{changes} SELECT * FROM spent; COMMIT")).body.contains("COMMIT first")
    );
    assert_eq!(meter.csv(state), ["100,1,"]);
    meter.sql(&format!("{changes} COMMIT")).run().ok();
    assert_eq!(meter.csv(state), ["50,50,b"]);

    // Posts change no view and no event within a transaction.
    beside(
        |id| drop(meter.post(&[event(&id.to_string(), "10:00", 1)])),
        || {
            let reads = "SELECT cost FROM spent; SELECT sum(cost) AS cost FROM usage WHERE time < '2024-11-06';".repeat(5);
            let mut sums = meter.csv(&format!("BEGIN READ ONLY; {reads} COMMIT"));
            sums.retain(|line| line.parse::<u32>().is_ok());
            assert_eq!(sums, vec![sums[0].clone(); 10]);
        },
    );
}

fn an_upsert_from_a_snapshot_undoes_a_delete(cluster: Cluster) {
    let meter = Meter::on(cluster, &SCHEMA);
    meter.post(&[event("a", "10:00", 1), event("b", "10:00", 2), event("c", "10:00", 4)]);
    meter.csv("CREATE SNAPSHOT before");
    assert_eq!(meter.csv("DELETE FROM usage WHERE id = 'a' RETURNING id, cost"), ["a,1"]);
    assert_eq!(meter.csv("UPDATE usage SET cost = 20 WHERE id = 'b' RETURNING cost + 1"), ["21"]);
    let upsert =
        "ON CONFLICT (id) DO UPDATE SET cost = excluded.cost WHERE usage.cost <> excluded.cost";
    let undo = format!(
        "INSERT INTO usage SELECT * FROM usage AT (SNAPSHOT => 'before') {upsert} RETURNING id, cost"
    );
    let mut undone = meter.csv(&undo);
    undone.sort();
    assert_eq!(undone, ["a,1", "b,2"]);
    assert!(
        meter
            .ask(&format!("INSERT INTO usage VALUES {}, {} {upsert}", row("d", 1), row("d", 2)))
            .body
            .contains("21000")
    );
    assert_eq!(meter.csv("FROM spent"), ["acme,7"]);
    meter.events(&["check"]);
}

fn events_return_whole_from_a_snapshot(cluster: Cluster) {
    let meter = Meter::on(cluster, &SCHEMA[..1]);
    let mut keyed = event("a", "10:00", 1);
    keyed["key"] = json!("k1");
    meter.post(&[keyed, event("b", "10:00", 2)]);
    meter.csv("CREATE SNAPSHOT whole");
    let columns = meter.sql("FROM usage AT (SNAPSHOT => 'whole')").run().ok().stdout;
    assert_eq!(columns.lines().next(), Some("id,time,subject,cost"));
    let add_key = "ALTER STREAM usage ADD COLUMN key text";
    for mistake in [format!("DROP STREAM usage; {}", SCHEMA[0]), "DELETE FROM usage".to_owned()] {
        meter.csv(&mistake);
        meter.csv(
            "INSERT INTO usage SELECT * FROM usage AT (SNAPSHOT => 'whole') WHERE usage.cost = 1",
        );
        assert_eq!(meter.csv(&format!("{add_key}; SELECT id, key FROM usage")), ["a,k1"]);
        meter.csv("ALTER STREAM usage DROP COLUMN key");
    }
    let old = "usage AT (SNAPSHOT => 'whole')";
    let missing = format!("SELECT * FROM {old} EXCEPT SELECT * FROM usage");
    for lossy in [
        format!("WITH o AS (SELECT * FROM {old}) INSERT INTO usage SELECT * FROM o WHERE id = 'b'"),
        format!("INSERT INTO usage {missing}"),
    ] {
        meter.sql(&lossy).run().exits(2, &["would lose their undeclared fields"]);
    }
    meter.csv(&format!("INSERT INTO usage (id, time, subject, cost) {missing}"));
    assert_eq!(meter.csv("SELECT id FROM usage"), ["a", "b"]);
}

fn an_upsert_changes_one_event_and_counts_no_retired_one_again(cluster: Cluster) {
    let meter = Meter::on(cluster, &SCHEMA);
    let upsert = |id| {
        meter.ask(&format!(
            "INSERT INTO usage VALUES ('{id}', '2024-11-06 00:00:00Z', 'acme', 8)
            ON CONFLICT (id) DO UPDATE SET cost = excluded.cost"
        ))
    };
    // This stream retires whole days.
    let next_day = |id: &str, minute: &str, cost: u32| {
        let mut event = event(id, minute, cost);
        event["time"] = json!(format!("2024-11-06T{minute}:00Z"));
        event
    };
    meter.post(&[event("a", "23:15", 1), next_day("a", "00:45", 2), event("b", "23:15", 4)]);
    assert!(upsert("a").body.contains("21000"));
    meter.csv("ALTER STREAM usage SET (retention = '2h'); INSERT INTO usage VALUES ('c', '2024-11-06 02:00:30Z', 'acme', 0)");
    meter.post(&[next_day("d", "02:05", 0)]);
    meter.await_retirement(3);
    assert!(upsert("b").body.contains("the key of a retired event"));
    assert_eq!((upsert("e").status, meter.csv("FROM spent")), (200, vec!["acme,15".to_owned()]));
}

fn a_statement_on_a_stream_happens_once_under_an_idempotency_key(cluster: Cluster) {
    let meter = Meter::on(cluster, &SCHEMA);
    meter.post(&[event("a", "10:00", 1)]);
    for _ in 0..2 {
        meter
            .sql("UPDATE usage SET cost = cost + 1")
            .args(&["--idempotency-key", "once"])
            .run()
            .ok();
        assert_eq!(meter.csv("FROM spent"), ["acme,2"]);
    }
}

fn a_snapshot_has_the_row_that_came_before_an_event(cluster: Cluster) {
    let meter = Meter::on(cluster, &SCHEMA);
    meter.csv("CREATE TABLE calls (id bigint)");
    let call = |id: u32| {
        meter.rows(&format!("INSERT INTO calls VALUES ({id})"));
        meter.post(&[event(&id.to_string(), "10:00", 1)]);
    };
    beside(call, || {
        for name in ["first", "second", "third"] {
            meter.csv(&format!("CREATE SNAPSHOT {name}"));
            let [rows, events] = ["calls", "usage"]
                .map(|source| format!("(SELECT count(*) FROM {source} AT (SNAPSHOT => '{name}'))"));
            assert_eq!(meter.csv(&format!("SELECT {rows} - {events} IN (0, 1)")), ["true"]);
        }
    });
}

fn snapshots_and_replacements_succeed_beside_refreshes(cluster: Cluster) {
    let meter = Meter::on(cluster, &SCHEMA);
    meter.post(&Vec::from_iter((0..5_000).map(|id| event(&id.to_string(), "10:00", 1))));
    let refresh = |_| drop(meter.csv("REFRESH MATERIALIZED VIEW spent"));
    beside(refresh, || (0..5).for_each(|at| drop(meter.csv(&format!("CREATE SNAPSHOT s{at}")))));
    let replace = SCHEMA[1].replace("CREATE", "CREATE OR REPLACE");
    let rivals =
        [1, 2, 3].map(|at| meter.sql(&format!("{replace} HAVING count(*) > {at}")).spawn());
    rivals.into_iter().for_each(|rival| drop(rival.wait().ok()));
    assert_eq!(meter.csv("FROM spent"), ["acme,5000"]);
}

fn an_insert_fails_for_each_kind_of_repeat_and_brings_a_deleted_key_back(cluster: Cluster) {
    let meter = Meter::on(cluster, &SCHEMA);
    meter.post(&[event("posted", "10:00", 1)]);
    let text = |ids: &[&str], cost| {
        format!(
            "INSERT INTO usage VALUES {}",
            Vec::from_iter(ids.iter().map(|id| row(id, cost))).join(",")
        )
    };
    let rivals =
        [(); 4].map(|()| meter.sql(&text(&["a", "b"], 1)).spawn()).map(|rival| rival.wait());
    assert_eq!(
        rivals.iter().filter(|ran| ran.stderr.contains("an event with this key")).count(),
        3
    );
    for ids in [["posted", "c"], ["d", "a"], ["f", "f"]] {
        let answer = meter.ask(&text(&ids, 1));
        assert!(answer.body.contains("23505"), "{}", answer.body);
    }
    meter.csv("DELETE FROM usage WHERE id = 'b'");
    let skipping = text(&["posted", "a", "b", "c", "c"], 10) + " ON CONFLICT DO NOTHING";
    meter.sql(&skipping).run().exits(0, &["inserted 1 row"]);
    assert_eq!(meter.csv("FROM spent"), ["acme,12"]);
    meter.csv(&text(&["b"], 100));
    meter.csv(&format!(
        "BEGIN; DELETE FROM usage WHERE id = 'posted'; {}; COMMIT",
        text(&["posted"], 1_000)
    ));
    meter.post(&[event("posted", "10:00", 1), event("b", "10:01", 1)]);
    meter.post(&[event("c", "10:01", 500)]);
    let letters = meter.csv("SELECT left(reason, 8) FROM dead_letters('usage')");
    assert_eq!(letters, ["conflict"]);
    assert_eq!(meter.csv("FROM spent"), ["acme,1111"]);
    assert_eq!(meter.csv("SELECT sum(cost) FROM usage"), ["1111"]);
    meter.events(&["check"]);
}

fn a_transaction_of_an_insert_and_a_debit_debits_once(cluster: Cluster) {
    let meter = Meter::on(cluster, &SCHEMA);
    let debit = format!(
        "BEGIN; INSERT INTO usage VALUES {}; UPDATE credits SET balance = balance - 30; COMMIT",
        row("a", 30)
    );
    assert_eq!([(); 3].map(|()| meter.ask(&debit).body.contains("23505")), [false, true, true]);
    assert_eq!(meter.csv("SELECT balance, cost FROM credits, spent"), ["70,30"]);

    meter.csv("CREATE STREAM calls (id text PRIMARY KEY, time timestamptz DEFAULT now())");
    let is_now = "BEGIN; SELECT count(*) FROM usage; INSERT INTO calls (id) VALUES ('a') RETURNING time = now(); COMMIT";
    assert_eq!(meter.rows(is_now), json!([[true]]));
}

fn a_repeat_under_a_key_gets_the_rows_of_the_first_request(cluster: Cluster) {
    let meter =
        Meter::on(cluster, &["CREATE TABLE invoices (number bigserial PRIMARY KEY, who text)"]);
    let send = |key, sql: &str| meter.send_with("POST", "sql", ("Idempotency-Key", key), sql);
    let scripts = [
        (
            "1",
            "INSERT INTO invoices (who) VALUES ('o''hara') RETURNING number, who, NULL AS no",
            json!([[1, "o'hara", null]]),
        ),
        (
            "2",
            "BEGIN; INSERT INTO invoices (who) VALUES ('bob'); SELECT lastval(); COMMIT",
            json!([[2]]),
        ),
        (
            "3",
            "BEGIN; INSERT INTO invoices (who) VALUES ('cy'); SELECT count(*) FROM invoices; COMMIT",
            json!([[3]]),
        ),
    ];
    for (key, script, rows) in scripts.iter().chain(&scripts) {
        assert_eq!(send(key, script).json()["rows"], *rows, "{script}");
    }
    meter.csv("INSERT INTO invoices (who) VALUES ('later')");
    assert_eq!(send("3", scripts[2].1).json()["rows"], json!([[3]]));
    let many = "INSERT INTO invoices (who) SELECT repeat('x', 1000) FROM generate_series(1, 300) RETURNING who";
    assert!(send("4", many).body.contains("at most 256 KiB"));
    assert_eq!(meter.csv("SELECT count(*) FROM invoices"), ["4"]);
}
