//! Conflicts go by key, and those who want one key take turns.

use tests::cluster::{Cluster, Postgres};

use super::meter::Meter;

const SCHEMA: [&str; 4] = [
    "CREATE STREAM usage (id text PRIMARY KEY, time timestamptz, k bigint) WITH (time = 'time')",
    "CREATE TABLE t (k bigint PRIMARY KEY, n bigint)",
    "CREATE TABLE pairs (k numeric, name text, PRIMARY KEY (name, k))",
    ROWS,
];
const ROWS: &str = "INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)";

tests::share_cluster!(
    cases_on_three_nodes,
    3,
    [
        only_a_shared_key_is_a_conflict,
        either_a_drop_or_a_new_view_of_its_stream_succeeds,
        a_row_changes_twice_beside_another_commit,
        a_change_that_widens_its_returned_column_says_that_it_is_stored,
        callers_take_turns_with_a_locked_row
    ]
);

pub(super) fn connect(meter: &Meter, caller: usize) -> Postgres {
    let address = meter.cluster.nodes()[caller % 3].pg_addr().unwrap();
    Postgres::log_in(address, "billing", meter.token.trim_start_matches("Bearer ")).unwrap()
}

pub(super) fn rows(connection: &mut Postgres, statements: &str) -> Vec<String> {
    let answer = connection.query(statements);
    assert_eq!(answer.error, None, "{statements}");
    answer.rows
}

fn only_a_shared_key_is_a_conflict(cluster: Cluster) {
    let meter = Meter::on(cluster, &SCHEMA);
    let [one, other] = &mut [0, 1].map(|node| connect(&meter, node));
    let put = |k| format!("INSERT INTO t VALUES ({k}, 1) ON CONFLICT (k) DO UPDATE SET n = 1");
    let pair = |k| format!("INSERT INTO pairs VALUES ({k}, 'a')");
    let spending = "WITH fresh AS (INSERT INTO usage VALUES (now()::text, now(), 1) ON CONFLICT DO NOTHING RETURNING k),
        paid AS (UPDATE t SET n = n - 1 FROM fresh WHERE t.k = fresh.k RETURNING t.k, n)
        SELECT n FROM fresh LEFT JOIN paid USING (k)";
    for (statement, harmless, conflicting) in [
        ("UPDATE t SET n = 5 WHERE k = 1", Some(put(2)), put(1)),
        ("DELETE FROM t WHERE k IN (1, 7)", Some(put(8)), put(7)),
        ("UPDATE t SET k = 7 WHERE k = 1", Some(put(8)), put(7)),
        (
            "SELECT n FROM t WHERE k = 1 OR k = 7",
            Some("DELETE FROM t WHERE k = 2".into()),
            "UPDATE t SET k = 8 WHERE k = 1".into(),
        ),
        (&put(1), Some(put(2)), "DELETE FROM t WHERE n = 0".into()),
        ("SELECT * FROM pairs WHERE name = 'a' AND k = 1.5", Some(pair("2")), pair("1.50")),
        (spending, Some(put(2)), put(1)),
        ("SELECT * FROM pairs WHERE name = 'a'", None, pair("3")),
        ("SELECT * FROM t WHERE k = 7.0", None, put(7)),
        ("SELECT * FROM t WHERE k = 1 OR n = 1", None, put(7)),
        ("SELECT * FROM t a, t b WHERE a.k = 1", None, put(7)),
        ("SELECT * FROM t LEFT JOIN (VALUES (1)) v (k) USING (k)", None, put(7)),
        ("SELECT * FROM (SELECT * FROM t ORDER BY k LIMIT 1) first WHERE k = 1", None, put(0)),
    ] {
        for (change, code) in
            harmless.map(|change| (change, None)).into_iter().chain([(conflicting, Some("40001"))])
        {
            rows(one, &format!("DELETE FROM t WHERE k >= 0; {ROWS}"));
            // After an error a transaction can't run again, so its conflict shows.
            one.query("BEGIN; SAVEPOINT s; SELECT nothing");
            rows(one, &format!("ROLLBACK TO s; {statement}; INSERT INTO t VALUES (99, 0)"));
            rows(other, &change);
            let error = one.query("COMMIT").error;
            assert_eq!(error.as_ref().map(|(code, _)| &**code), code, "{statement}; {change}");
        }
    }
}

fn a_row_changes_twice_beside_another_commit(cluster: Cluster) {
    let meter = Meter::on(cluster, &SCHEMA);
    let [one, other] = &mut [0, 1].map(|node| connect(&meter, node));
    let add = |k| format!("UPDATE t SET n = n + 1 WHERE k = {k}");
    rows(one, &format!("BEGIN; {}; {}", add(1), add(1)));
    rows(other, &add(2));
    assert_eq!(rows(one, "COMMIT; SELECT * FROM t ORDER BY k"), ["1|2", "2|1", "3|0"]);
}

fn a_change_that_widens_its_returned_column_says_that_it_is_stored(cluster: Cluster) {
    let meter = Meter::on(cluster, &["CREATE TABLE c AS SELECT 1 AS n"]);
    let own = &mut connect(&meter, 0);
    assert_eq!(
        own.execute("INSERT INTO c VALUES ($1::numeric) RETURNING n", &["2.25"]).error.unwrap().0,
        "08007"
    );
    assert_eq!(rows(own, "SELECT sum(n) FROM c"), ["3.25"]);
}

fn callers_take_turns_with_a_locked_row(cluster: Cluster) {
    let meter = Meter::on(cluster, &SCHEMA);
    let lock = |k| format!("BEGIN; SELECT n FROM t WHERE k = {k} FOR UPDATE");
    let mut idle = connect(&meter, 0);
    rows(&mut idle, &lock(2));
    // More wait at one node than it lets run.
    let callers = Vec::from_iter((0..12).map(|caller| connect(&meter, caller.max(9))));
    std::thread::scope(|scope| {
        for mut caller in callers {
            scope.spawn(move || {
                for end in ["COMMIT", "ROLLBACK", "COMMIT"] {
                    let n = rows(&mut caller, &lock(1)).remove(0);
                    rows(&mut caller, &format!("UPDATE t SET n = {n} + 1 WHERE k = 1; {end}"));
                }
                rows(&mut caller, "UPDATE t SET n = n + 1 WHERE k = 1");
                // If a closed connection kept its lock, the others would run out of patience.
                rows(&mut caller, &lock(1));
            });
        }
    });
    let mut late = connect(&meter, 1);
    let answer = late.query(&format!("SET statement_timeout = 500; {}", lock(2)));
    assert_eq!(answer.error.unwrap().0, "57014");
    for statement in [&lock(2), "UPDATE t SET n = 1 WHERE k = 2"] {
        let mut late = connect(&meter, 1);
        rows(&mut late, "SET statement_timeout = '20s'; SET lock_timeout = 100");
        assert_eq!(late.query(statement).error.unwrap().0, "55P03");
    }
    assert_eq!(rows(&mut idle, "COMMIT; SELECT n FROM t WHERE k = 1"), ["36"]);
}

fn either_a_drop_or_a_new_view_of_its_stream_succeeds(cluster: Cluster) {
    let meter = Meter::on(cluster, &SCHEMA);
    let [one, other] = &mut [0, 1].map(|node| connect(&meter, node));
    for head_start in 0..8 {
        let errors = std::thread::scope(|scope| {
            let create =
                "CREATE MATERIALIZED VIEW calls AS SELECT k, count(*) AS n FROM usage GROUP BY k";
            let created = scope.spawn(|| one.query(create).error);
            (0..head_start).for_each(|_| drop(rows(other, "SELECT n FROM t")));
            [other.query("DROP STREAM usage").error, created.join().unwrap()]
        });
        assert_eq!(errors.iter().flatten().count(), 1, "{errors:?}");
        rows(one, "DROP STREAM IF EXISTS usage CASCADE");
        rows(one, SCHEMA[0]);
    }
}
