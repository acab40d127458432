//! Tables, streams and views of different owners that have one name.

use serde_json::json;
use tests::cluster::Cluster;

use super::meter::{Meter, TOTALS, prompt, usage};

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        the_object_of_another_owner_never_answers_for_the_callers_own,
        the_job_of_a_stream_names_the_stream_and_its_views,
        show_create_gives_statements_that_make_a_stream_and_a_view_again_without_secrets
    ]
);

fn the_object_of_another_owner_never_answers_for_the_callers_own(cluster: Cluster) {
    let stream = usage("retention = '90d'");
    let mut meter = Meter::on(cluster, &[&stream, TOTALS]);
    let total = |from: &str| format!("SELECT sum(tokens) FROM {from}");
    meter.post(&[prompt(1, "11-05T10:00", "acme", 77)]);
    meter.token = meter.cluster.token("bob", "client");
    meter.rows(&format!("{stream}; {TOTALS}"));
    meter.post(&[prompt(1, "11-05T10:00", "acme", 5)]);
    meter.token = meter.cluster.token("eve", "client");
    for name in ["totals", "usage", "prices"] {
        meter.rows(&format!("CREATE TABLE {name} AS SELECT 1 AS tokens"));
        assert_eq!(meter.rows(&total(name)), json!([[1]]));
    }

    for (from, tokens) in
        [("totals", "77"), ("usage", "77"), ("\"eve:totals\"", "1"), ("prices", "1")]
    {
        assert_eq!(meter.csv(&total(from)), [tokens], "{from}");
    }
    meter.sql("INSERT INTO usage VALUES (2)").run().exits(2, &["the id is no text"]);
    meter.sql("DROP TABLE IF EXISTS totals").run().exits(2, &["is a view"]);
    meter.sql("CREATE TABLE IF NOT EXISTS prices (n bigint)").run().exits(0, &["belongs to 'eve'"]);
    meter
        .sql(&format!("DROP MATERIALIZED VIEW totals; {TOTALS}"))
        .run()
        .exits(0, &["belongs to 'eve'"]);
    meter.csv(&TOTALS.replace("totals", "IF NOT EXISTS totals"));
    meter.csv("INSERT INTO \"eve:usage\" VALUES (2); DROP TABLE \"eve:prices\"");
    assert_eq!((meter.rows(&total("usage")), meter.csv("SHOW TABLES").len()), (json!([[3]]), 2));

    meter.token = meter.cluster.token("onlooker", "reader");
    assert_eq!(meter.rows(&total("totals")), json!([[77]]));
    meter.token = meter.cluster.token("bob", "reader");
    assert_eq!(meter.rows(&total("totals")), json!([[5]]));
    assert_ne!(meter.send("GET", "streams/usage/status", "").json()["job"], meter.job());
}

#[test]
fn of_tables_streams_and_views_that_take_one_name_at_once_one_gets_it() {
    let meter = Meter::up(
        3,
        &[&usage("retention = '90d'"), &usage("retention = '90d'").replace("usage", "other")],
    );
    for round in 0..6 {
        let name = format!("x{round}");
        let mut rivals = [
            format!("CREATE TABLE {name} AS SELECT 1 AS c0"),
            format!("CREATE STREAM {name} (c1 timestamp) WITH (time = 'c1', id = false)"),
            format!("CREATE STREAM {name} (c2 timestamp) WITH (time = 'c2', id = false)"),
            format!("CREATE MATERIALIZED VIEW {name} AS SELECT count(*) AS c3 FROM usage"),
            format!("CREATE MATERIALIZED VIEW {name} AS SELECT count(*) AS c4 FROM other"),
        ];
        let rivals = &mut rivals[round / 2 * 3 / 2..];
        rivals.rotate_left(round % 2);
        let running = Vec::from_iter(rivals.iter().map(|create| meter.sql(create).spawn()));
        let ended = rivals.iter().zip(running).map(|(create, running)| (create, running.wait()));
        let (won, lost): (Vec<_>, Vec<_>) = ended.partition(|(_, ended)| ended.code == Some(0));
        assert_eq!(won.len(), 1, "round {round}");
        assert!(won[0].0.contains(&meter.csv(&format!("DESCRIBE {name}"))[0][..2]));
        for (_, ended) in lost {
            ended.exits(2, &["42P07"]);
        }
    }
    assert_eq!(
        ["TABLES", "STREAMS", "VIEWS"]
            .map(|kind| meter.csv(&format!("SHOW {kind}")).len())
            .iter()
            .sum::<usize>(),
        8
    );
}

fn the_job_of_a_stream_names_the_stream_and_its_views(cluster: Cluster) {
    let meter =
        Meter::on(cluster, &[&usage("retention = '90d'"), TOTALS, "CREATE TABLE events (n int)"]);
    meter.post(&[prompt(1, "11-05T10:00", "acme", 77)]);
    let job = meter.job();
    assert_eq!(
        meter.csv(&format!(r#"SELECT a.tokens + b.tokens FROM "{job}" a, "{job}:totals" b"#)),
        ["154"]
    );
    meter.cluster.cortado(&["events", "start"]).run().ok();
    meter.sql("SHOW STREAMS").run().exits(0, &["one 'events' can't be reached"]);
    meter.cluster.cortado(&["events", "start", "--stream", "totals"]).run().ok();
    meter.events(&["stop", "--yes"]);
    meter.events(&["start"]);
    assert_eq!(
        meter.sql("FROM totals").run().exits(0, &[&job]).stdout,
        "subject,tokens\nacme,77\n"
    );
    meter.sql("DROP MATERIALIZED VIEW totals").run().exits(2, &[&format!("DROP STREAM \"{job}\"")]);
    meter.sql("SHOW CREATE STREAM events").run().exits(2, &["a TOML plan has made it"]);
    meter.sql("SHOW CREATE VIEW events").run().exits(2, &["write SHOW CREATE TABLE"]);
    assert_eq!(meter.csv("CREATE OR REPLACE TABLE events AS SELECT 5; FROM events"), ["5"]);
    assert_eq!(
        meter.csv(&format!(
            r#"DROP STREAM "{job}" CASCADE; DROP STREAM totals; CREATE TABLE totals AS SELECT 6; FROM totals"#
        )),
        ["6"]
    );
}

fn show_create_gives_statements_that_make_a_stream_and_a_view_again_without_secrets(
    cluster: Cluster,
) {
    let meter = Meter::on(
        cluster,
        &[
            &usage("retention = '90d', horizon = '2d'"),
            r#"ALTER STREAM usage ADD COLUMN "it's" date AS (data."a.b") FORMAT '%d.%m.%Y'"#,
            "ALTER STREAM usage ADD COLUMN share double; ALTER STREAM usage SET (quota_bytes = 900000000)",
            &TOTALS.replace(" AS\n", " WITH (retention = '400d', refresh = '90s') AS "),
        ],
    );
    let shown =
        |what: &str| meter.rows(&format!("SHOW CREATE {what}"))[0][0].as_str().unwrap().to_owned();
    let (before, columns) =
        (["STREAM usage", "VIEW totals"].map(shown), meter.csv("DESCRIBE usage"));
    for part in [
        r#""it's" date AS ('data."a.b"') FORMAT '%d.%m.%Y'"#,
        r#"KEY ("source", "id")"#,
        "horizon = '2d'",
        "quota_bytes = 900000000",
        "'400d'",
        "'90s'",
    ] {
        assert!(before.concat().contains(part), "{part} is not in {before:?}");
    }
    meter.csv(&format!("DROP STREAM usage CASCADE; {}", before.join(";")));
    assert_eq!(
        (["STREAM usage", "VIEW totals"].map(shown), meter.csv("DESCRIBE usage")),
        (before, columns)
    );

    meter.csv("CREATE TABLE x AS SELECT 1 AS a; CREATE VIEW w (p, q) AS SELECT *, 7 FROM x; ALTER TABLE x ADD z int");
    assert_eq!(meter.csv(&format!("DROP VIEW w; {}; FROM w", shown("VIEW w"))), ["1,7"]);

    let webhook = tests::cluster::Webhook::start();
    let url = webhook.url();
    meter.csv(&format!(
        "CREATE MATERIALIZED VIEW sent WITH (webhook = '{url}/private', headers.key = 'private', attempts = 3) AS \
         SELECT subject, count(*) FROM usage GROUP BY ALL"
    ));
    assert!(shown("VIEW sent").contains("attempts = 3") && !shown("VIEW sent").contains("private"));
}

#[test]
fn either_of_two_nodes_reads_the_catalog_without_the_other() {
    let meter = Meter::up(2, &[&usage("retention = '90d'"), "CREATE TABLE t (n int)"]);
    for (node, sum) in [("node-1", "1"), ("node-2", "2")] {
        meter.csv("INSERT INTO t VALUES (1)");
        meter.cluster.kill(node);
        assert_eq!(meter.csv("SHOW STREAMS").len(), 1);
        assert_eq!(meter.csv("BEGIN READ ONLY; SELECT sum(n) FROM t; COMMIT"), [sum]);
        assert_eq!(meter.csv("SELECT sum(n) FROM t"), [sum]);
        meter.cluster.await_members();
        assert_eq!(meter.csv("SELECT 6 * 7"), ["42"]);
        meter.cluster.start(node);
        meter.cluster.await_members();
    }
}

#[test]
fn a_dropped_stream_stays_dropped_when_a_node_returns_that_no_tombstone_has_outlasted() {
    let meter = Meter::up(3, &[&usage("retention = '90d'"), TOTALS]);
    meter.post(&[prompt(1, "11-05T10:00", "acme", 77)]);
    let (cluster, job) = (&meter.cluster, meter.job());
    cluster.kill("node-3");
    meter.csv("DROP STREAM usage CASCADE; CREATE TABLE totals AS SELECT 5");
    cluster.kill_together(&["node-1", "node-2"]);
    let files =
        cluster.nodes().into_iter().flat_map(|node| node.path().join("data").read_dir().unwrap());
    let tombstones = files
        .map(|file| file.unwrap().path())
        .filter(|path| path.to_string_lossy().contains("state-tombstones"));
    assert_eq!(tombstones.map(|path| std::fs::remove_file(path).unwrap()).count(), 2);
    ["node-1", "node-2", "node-3"].into_iter().for_each(|node| cluster.start(node));
    cluster.await_members();
    assert_eq!(
        (meter.csv("SHOW STREAMS").len(), meter.csv("FROM totals")),
        (0, vec!["5".to_owned()])
    );
    tests::cluster::wait_for("the second deletion", 90, || {
        cluster.cortado(&["status", &job]).run().stderr.contains("deleted").then_some(())
    });
}
