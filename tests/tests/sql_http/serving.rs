//! Queries that are no jobs: in place, or transient on the nodes.

use std::collections::BTreeSet;
use std::time::UNIX_EPOCH;

use cortado_stream::time_text;
use serde_json::{Value, json};
use tests::cluster::{Cluster, wait_for};

use super::Caller;

tests::share_cluster!(
    cases_on_three_nodes,
    3,
    [
        a_kept_result_answers_at_every_node_and_no_other_query_has_an_id,
        every_look_up_sees_the_write_before_it_at_another_node,
        a_view_joins_a_large_table_and_its_own_events_on_the_nodes
    ]
);

const METER: &str = "CREATE STREAM usage (id text, time timestamp, subject text, tokens bigint, PRIMARY KEY (id)) WITH (time = 'time');
    CREATE MATERIALIZED VIEW spent AS SELECT subject, sum(tokens) AS tokens FROM usage GROUP BY ALL;
    CREATE TABLE prices (subject text PRIMARY KEY, price bigint); INSERT INTO prices VALUES ('a', 2), ('b', 3)";
/// 10,000 numbers, and 300,000 rows that no session reads in place.
const NUMBERS: &str = "CREATE TABLE d AS SELECT * FROM (VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9)) AS t (n);
    CREATE TABLE few AS SELECT a.n + 10 * b.n + 100 * c.n + 1000 * e.n AS n FROM d a, d b, d c, d e;
    CREATE TABLE many (n bigint PRIMARY KEY, text text);
    INSERT INTO many SELECT n, (n * 7919 % 1000003)::text || '-' || (n * 104729 % 999983)::text || '-' || (n * 15485863 % 999979)::text FROM (SELECT few.n + 10000 * a.n + 100000 * b.n AS n FROM few, d a, d b WHERE b.n < 3)";
/// It takes much longer than any test waits.
const ENDLESS: &str = "SELECT count(*) FROM few a, few b, few c WHERE a.n + b.n + c.n <> 987654";

impl Caller {
    fn at(&self, cluster: &Cluster, node: &str) -> Self {
        Self { http: cluster.http(node), token: self.token.clone() }
    }

    fn ask(&self, query: &str, sql: &str) -> Value {
        self.post(query, "*/*", sql).json()
    }

    fn send_event(&self, id: &str, subject: &str, tokens: u64) -> Value {
        self.send_dated(id, subject, tokens, 0)
    }

    /// Posts an event of so many seconds ago.
    fn send_dated(&self, id: &str, subject: &str, tokens: u64, ago: i64) -> Value {
        let time = time_text(UNIX_EPOCH.elapsed().unwrap().as_millis() as i64 - 1_000 * ago);
        let event = json!({ "id": id, "time": time, "subject": subject, "tokens": tokens });
        let headers = [("Authorization", &*self.token)];
        self.http
            .send("POST", "/api/v1/streams/usage/events", &headers, event.to_string().as_bytes())
            .json()
    }

    /// The job of the one statement that runs on the nodes.
    fn running_job(&self) -> String {
        wait_for("a query on the nodes", 30, || {
            Some(self.rows("SHOW QUERIES")[0][0].as_str()?.to_owned())
        })
    }
}

fn a_kept_result_answers_at_every_node_and_no_other_query_has_an_id(cluster: Cluster) {
    let (admin, reader) =
        (Caller::new(&cluster, "ops", "admin"), Caller::new(&cluster, "panel", "reader"));
    admin.rows(NUMBERS);
    admin.rows("CREATE TABLE plans (id bigint PRIMARY KEY, name text); INSERT INTO plans VALUES (1, 'free')");
    let by_key = "SELECT name FROM plans WHERE id = 1";
    // The plan is made, made generic, and taken from the cache.
    for look_up in [(); 3].map(|()| admin.ask("", by_key)) {
        assert_eq!((&look_up["job"], &look_up["rows"][0][0]), (&Value::Null, &"free".into()));
    }
    let queries = [
        ("?keep=true", "SELECT n FROM many WHERE n = 123456", "n\n123456\n"),
        ("", "SELECT count(DISTINCT text) AS n FROM many", "n\n300000\n"),
        ("", "SELECT name FROM plans", "name\nfree\n"),
        ("?keep=true", by_key, "name\nfree\n"),
    ];
    for (options, sql, csv) in queries {
        let kept = admin.ask(options, sql);
        let job = kept["job"].as_str().unwrap();
        assert!(kept["receipt"].as_str().unwrap().starts_with("complete"), "{kept}");
        cluster.cortado(&["verify", job]).run().ok();
        assert_eq!(cluster.status(job)["state"], "done");
        for node in ["node-1", "node-2", "node-3"] {
            assert_eq!(
                cluster
                    .http(node)
                    .send(
                        "GET",
                        &format!("/api/v1/jobs/{job}/results/result.csv"),
                        &[("Authorization", &admin.token)],
                        b""
                    )
                    .body,
                csv
            );
        }
        for other in [admin.ask("?keep=false", sql), reader.ask("", sql)] {
            assert_eq!((&other["job"], &other["rows"]), (&Value::Null, &kept["rows"]));
        }
        let alone = cluster.cortado(&["sql", "--no-keep", "--format", "csv", sql]).run().ok();
        assert_eq!((&*alone.stdout, alone.stderr.contains("job ")), (csv, false));
    }
}

fn every_look_up_sees_the_write_before_it_at_another_node(cluster: Cluster) {
    let admin = Caller::new(&cluster, "ops", "admin");
    admin.rows(METER);
    std::thread::scope(|scope| {
        for subject in ["a", "b"] {
            let (writer, reader) = (admin.at(&cluster, "node-2"), &admin);
            scope.spawn(move || {
let cost = format!("SELECT tokens * price FROM spent JOIN prices USING (subject) WHERE subject = '{subject}'");
for round in 1..=15 {
writer.send_event(&format!("{subject}{round}"), subject, 10);
writer.rows(&format!("UPDATE prices SET price = {round} WHERE subject = '{subject}'"));
let answer = reader.ask("", &cost);
assert_eq!((&answer["rows"], &answer["job"]), (&json!([[10 * round * round]]), &Value::Null));
}
});
        }
    });
    admin.rows("DROP TABLE prices; CREATE TABLE prices AS SELECT 'a' AS subject, 0.5 AS price");
    assert_eq!(
        admin.rows(
            "SELECT tokens * price FROM spent JOIN prices USING (subject) WHERE subject = 'a'"
        ),
        json!([[75.0]])
    );
}

fn a_view_joins_a_large_table_and_its_own_events_on_the_nodes(cluster: Cluster) {
    let admin = Caller::new(&cluster, "ops", "admin");
    admin.rows(&format!("{METER}; {NUMBERS}"));
    let joined = "SELECT subject, count(DISTINCT text) FROM spent JOIN many ON n < tokens GROUP BY ALL ORDER BY 1";
    assert_eq!(admin.rows(joined), json!([]));
    admin.send_event("1", "a", 70);
    admin.send_event("2", "b", 5);
    assert_eq!(admin.rows(joined), json!([["a", 70], ["b", 5]]));
    let both =
        admin.ask("", "SELECT (SELECT sum(tokens) FROM spent), (SELECT sum(tokens) FROM usage)");
    assert_eq!((&both["rows"], &both["job"]), (&json!([[75, 75]]), &Value::Null));
}

#[test]
fn a_long_query_is_listed_and_ends_by_its_timeout_or_by_cancel_and_outlives_its_coordinator() {
    let cluster = Cluster::up_with(3, "slow_statement_ms = 200");
    let admin = Caller::new(&cluster, "ops", "admin");
    admin.rows(NUMBERS);
    assert_eq!(
        admin.rows("SET statement_timeout = 90000; SHOW statement_timeout"),
        json!([["90s"]])
    );
    let late = admin.refused(
        &format!("SET statement_timeout = '300ms'; {ENDLESS}"),
        409,
        "statement_timeout",
    );
    assert_eq!((&late["code"], admin.rows("SHOW QUERIES")), (&json!("57014"), json!([])));
    let outline = ENDLESS.replace("987654", "?");
    assert!(!cluster.await_line("node-1", &outline).contains("987654"));

    let client = cluster.cortado(&["sql", ENDLESS]).spawn();
    let first = admin.running_job();
    assert_eq!(admin.rows("SHOW QUERIES")[0][4], outline);
    assert_eq!(Caller::new(&cluster, "alice", "client").rows("SHOW QUERIES"), json!([]));
    let coordinator = cluster.coordinator(&first);
    cluster.kill(&coordinator);
    let survivor = admin.at(&cluster, &cluster.others(&coordinator)[0]);
    let second = survivor.running_job();
    assert_ne!(first, second);
    cluster.cortado(&["cancel", &second]).run().ok();
    assert!(client.wait().stderr.contains("was cancelled"));
    wait_for("the kept state", 30, || {
        (cluster.try_status(&second)?["state"] == "cancelled").then_some(())
    });
}

#[test]
fn single_posts_of_several_tokens_share_a_publisher_and_count_once() {
    let cluster = Cluster::up(1);
    let posters = ["a", "b", "c", "d"].map(|name| (name, Caller::new(&cluster, name, "admin")));
    let admin = &posters[0].1;
    admin.rows(METER);
    let mut rounds = 0;
    wait_for("a shared publisher", 60, || {
        rounds += 1;
        let publishers: BTreeSet<_> = std::thread::scope(|scope| {
            let post = |(name, poster): &(&str, Caller)| {
                let ago = if *name == "d" { 600 } else { 0 };
                let ids = (0..40).map(|number| format!("{name}-{rounds}-{}", number / 2));
                let answers = ids.map(|id| poster.send_dated(&id, name, 1, ago));
                let publishers = Vec::from_iter(
                    answers.map(|answer| answer["publisher"].as_str().unwrap().to_owned()),
                );
                assert!(
                    ago == 0 || publishers.iter().all(|publisher| publisher == "http:d@node-1"),
                    "a token that lags keeps its watermark"
                );
                publishers
            };
            let threads =
                Vec::from_iter(posters.iter().map(|poster| scope.spawn(move || post(poster))));
            threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
        });
        publishers.contains("http1@node-1").then_some(())
    });
    assert_eq!(
        admin.rows("SELECT count(*), min(tokens), max(tokens) FROM spent"),
        json!([[4, 20 * rounds, 20 * rounds]])
    );
}
