//! Tables, streams and views keep their rows and owners, and unfinished statements go on.

use serde_json::Value;
use tests::cluster::{Cortado, Released, path_text};

use super::access::bearer;
use super::answers::{self, also_after_a_restart, await_keeps};
use super::jobs::id_of;

/// What `cortado sql` prints.
pub(super) fn csv(cluster: &Released, statements: &str) -> String {
    cluster.cortado(&["sql", statements]).run().ok().stdout
}

/// Posts events with the publisher's token that the old program made.
pub(super) fn post(cluster: &Released, stream: &str, events: &[u8]) -> Value {
    let headers = [("Authorization", &*bearer(cluster, "gateway"))];
    let path = format!("/api/v1/streams/{stream}/events");
    cluster.http("node-1").send("POST", &path, &headers, events).receipt()
}

/// Checks that each query in a folder of `answers/sql/` gives the bytes that the old program gave.
pub(super) fn assert_answers(cluster: &Released, folder: &str) {
    let files = answers::names(&cluster.path(&format!("answers/sql/{folder}")));
    let names: Vec<_> = files.iter().filter_map(|file| file.strip_suffix(".sql")).collect();
    assert!(!names.is_empty());
    for name in names {
        let [query, old] = ["sql", "csv"]
            .map(|kind| answers::text(cluster, &format!("sql/{folder}/{name}.{kind}")));
        if query.contains("FROM failing") {
            accept_failures(cluster);
        }
        let mut ran = cluster.cortado(&["sql", &query, "--dialect", "cortado"]).run();
        // A price was added for the events that `spent` counts as unpriced. The acknowledgement keeps the old answer.
        if query.contains("FROM spent") && ran.stderr.contains("no partner") {
            csv(cluster, "ALTER MATERIALIZED VIEW spent ACKNOWLEDGE WARNINGS");
            ran = cluster.cortado(&["sql", &query, "--dialect", "cortado"]).run();
        }
        assert_eq!(ran.ok().stdout, old, "{query}");
    }
}

/// The changelog's upgrade step for the view that leaves events out.
fn accept_failures(cluster: &Released) {
    csv(cluster, "ALTER MATERIALIZED VIEW failing ACKNOWLEDGE WARNINGS");
}

pub(super) fn tables_streams_and_views_are_as_they_were(cluster: &Released) {
    cluster.start_all();
    cluster.cortado(&["sql", "FROM failing"]).run().exits(2, &["would lack events"]);
    also_after_a_restart(cluster, || {
        assert_answers(cluster, "stored");
        let show =
            "SHOW TABLES; SHOW STREAMS; SHOW VIEWS; DESCRIBE kinds; DESCRIBE usage; DESCRIBE daily";
        let old = answers::lines(cluster, "sql/catalog.ndjson").into();
        await_keeps("the catalog", &old, &["error"], || {
            cluster.cortado(&["sql", show, "--format", "ndjson"]).run().ok().json_lines().into()
        });
        for (view, warning) in [("sliding", "lacks the windows"), ("regions", "lacks the events")] {
            cluster.cortado(&["sql", &format!("SELECT * FROM {view}")]).run().exits(0, &[warning]);
        }
    });
}

pub(super) fn tables_wait_for_a_dead_member_until_it_is_forgotten(cluster: &Released) {
    ["node-1", "node-2"].into_iter().for_each(|node| cluster.start(node));
    let listed = cluster.cortado(&["sql", "SHOW TABLES", "--timeout", "8"]).run();
    listed.exits(5, &["the catalog begins once all members answer: start node-3"]);
    cluster.cortado(&["forget", "node-3"]).run().ok();
    assert_answers(cluster, "stored");
}

pub(super) fn loads_and_a_query_go_on_and_tables_change(cluster: &Released) {
    cluster.start_all();
    let data = path_text(&cluster.path("inputs"));
    for name in ["create", "insert", "query"] {
        let (job, out) = (id_of(cluster, name), path_text(&cluster.path(name)));
        cluster.cortado(&["resume", &job, "--data", &data, "--out", &out]).run().ok();
    }
    let result = std::fs::read_to_string(cluster.path("query/result.csv")).unwrap();
    assert_eq!(result, answers::text(cluster, "jobs/query/result/result.csv"));

    let alice = |sql| Cortado::at(&cluster.path("profiles/alice"), &["sql", sql]).run();
    alice("INSERT INTO offers VALUES ('new', 0.25)").ok();
    csv(
        cluster,
        "INSERT INTO no_rows VALUES (4); CREATE TABLE dropped AS SELECT 2 AS n; DROP TABLE kinds;
         DROP TABLE again; CREATE TABLE again AS SELECT 3 AS n",
    );
    cluster
        .cortado(&["sql", "INSERT INTO prices VALUES ('tiny', 0.0000004)"])
        .run()
        .exits(0, &["were rounded"]);
    alice("INSERT INTO offers VALUES ('finer', 0.005)").exits(0, &["keeps the further digits"]);
    also_after_a_restart(cluster, || {
        assert_answers(cluster, "resumed");
        let all =
            "SELECT n FROM dropped UNION ALL SELECT n FROM again UNION ALL SELECT n FROM no_rows";
        assert_eq!(csv(cluster, all), "n\n2\n3\n4\n");
        cluster.cortado(&["sql", "SELECT * FROM kinds"]).run().exits(2, &["kinds"]);
        assert_eq!(alice("SELECT sum(price) AS sum FROM offers").ok().stdout, "sum\n9.005\n");
        alice("SELECT * FROM sales").exits(2, &["sales"]);
    });
}

pub(super) fn a_backup_and_a_snapshot_have_all_of_it(cluster: &Released) {
    cluster.start_all();
    accept_failures(cluster);
    let (target, sales) =
        (path_text(&cluster.path("backups")), csv(cluster, "CREATE SNAPSHOT released; FROM sales"));
    for object in cluster.json(&["backup", "create", &target])["objects"].as_array().unwrap() {
        let [kind, owner, name] =
            ["kind", "owner", "name"].map(|key| object[key].as_str().unwrap());
        let is_shared = kind == "stream" && owner != "alice";
        let name = if is_shared { name.to_owned() } else { format!("{owner}:{name}") };
        if kind != "snapshot" {
            csv(cluster, &format!("DROP {kind} IF EXISTS \"{name}\" CASCADE"));
        }
    }
    assert_eq!(
        csv(cluster, "FROM sales AT (SNAPSHOT => 'released'); DROP SNAPSHOT released"),
        sales
    );
    cluster.cortado(&["backup", "restore", &target]).run().ok();
    also_after_a_restart(cluster, || {
        assert_answers(cluster, "stored");
        assert_eq!(csv(cluster, "FROM sales AT (SNAPSHOT => 'released')"), sales);
    });
}
