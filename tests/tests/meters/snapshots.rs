//! A query at a snapshot reads the same rows, whatever happens afterwards.

use serde_json::{Value, json};
use tests::cluster::{Cluster, Cortado, wait_for};

use super::meter::{HOURLY, Meter, TOTALS, prompt, usage};

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        vacuum_names_the_snapshots_with_deleted_rows,
        a_snapshot_has_what_its_owner_sees_and_mistakes_are_named,
        a_snapshot_keeps_warnings_needs_no_other_snapshot_and_lacks_no_view
    ]
);

const BILL: &str = "CREATE VIEW bill AS SELECT subject, tokens * price AS due FROM totals JOIN prices USING (subject)";

#[test]
fn an_invoice_is_the_same_after_late_events_corrections_retirement_and_drops() {
    let means = "CREATE MATERIALIZED VIEW means AS SELECT avg(tokens) AS mean, sum(price) / 7 AS share, min(time)::date AS day FROM usage";
    let meter = Meter::on(
        Cluster::up_with(3, "job_ttl_seconds = 3"),
        &[&usage("retention = '2d', horizon = '1h'"), HOURLY, TOTALS, means],
    );
    meter.write("prices.csv", "subject,price\nacme,2\nbirch,3\ncedar,4\n");
    meter.csv(&format!(
        "CREATE TABLE prices AS FROM 'prices.csv'; DELETE FROM prices WHERE price = 4; {BILL}"
    ));
    meter.post(&[
        prompt(1, "10-31T10:00", "acme", 10),
        prompt(2, "10-31T11:00", "birch", 5),
        prompt(3, "10-31T12:00", "birch", 2),
    ]);
    let all = |at: &str| {
        let queries = ["usage", "hourly", "totals", "means", "prices", "bill"]
            .map(|name| format!("SELECT * FROM {name} {at}; DESCRIBE FROM {name} {at};"));
        meter.csv(&format!(
            "{} SELECT mean * 3000000000, share * 7 FROM means {at}",
            queries.concat()
        ))
    };
    let october = all("");
    meter.sql("CREATE SNAPSHOT October").run().exits(0, &["created the snapshot october"]);

    meter.post(&[prompt(4, "10-31T09:00", "acme", 100)]);
    meter.csv(
        "DELETE FROM usage WHERE id = '3'; UPDATE prices SET price = 1 WHERE subject = 'acme'",
    );
    let changes = "SELECT subject, now.due - before.due FROM bill AS now JOIN bill AT (SNAPSHOT => 'october') AS before USING (subject)";
    assert_eq!(meter.csv(changes), ["acme,90", "birch,-6"]);
    meter.csv(&format!(
        "{}; INSERT INTO copied SELECT * FROM usage AT (SNAPSHOT => 'october')",
        usage("horizon = '1h'").replace("usage", "copied")
    ));
    assert_eq!(meter.csv("SELECT sum(tokens) FROM copied"), ["17"]);
    meter.csv(
        &TOTALS.replace("CREATE", "CREATE OR REPLACE").replace("sum(tokens)", "sum(2 * tokens)"),
    );
    meter.post(&[prompt(5, "12-01T00:00", "acme", 1)]);
    meter.await_retirement(1);
    meter.csv(
        "CREATE SNAPSHOT december; VACUUM; DROP TABLE prices CASCADE; DROP STREAM usage CASCADE",
    );
    meter
        .sql("FROM usage AT (SNAPSHOT => 'december')")
        .run()
        .exits(0, &["lacks the events before 2024-11"]);
    // By the time that this load is deleted, so is all that no snapshot has.
    meter.csv("CREATE TABLE brief AS FROM 'prices.csv'; TRUNCATE brief");
    let has_job = |plan: &str| meter.cluster.json(&["jobs"]).to_string().contains(plan);
    wait_for("the load to go", 60, || (!has_job("brief")).then_some(()));
    meter.cluster.kill_all();
    meter.cluster.local("up").run().ok();
    assert_eq!(all("AT (SNAPSHOT => 'october')"), october);
    for (snapshot, due) in [("october", 41), ("december", 252)] {
        let asked = json!({ "sql": "SELECT sum(due) FROM bill AT (SNAPSHOT => $1)", "parameters": [snapshot] });
        assert_eq!(meter.rows(&asked.to_string()), json!([[due]]));
    }
    meter.csv("DROP SNAPSHOT october; DROP SNAPSHOT december");
    wait_for("the load that they had to go", 60, || (!has_job("prices")).then_some(()));
}

fn vacuum_names_the_snapshots_with_deleted_rows(cluster: Cluster) {
    let meter =
        Meter::on(cluster, &[&usage("horizon = '1h'"), TOTALS, "CREATE TABLE t AS SELECT 1 AS n"]);
    let named = |statements: &str| {
        let stderr = meter.sql(statements).run().ok().stderr;
        Vec::from_iter(
            ["first", "second"]
                .into_iter()
                .filter(|name| stderr.contains(&format!("DROP SNAPSHOT {name}"))),
        )
    };
    meter.post(&[prompt(1, "10-31T10:00", "acme", 10), prompt(2, "10-31T11:00", "birch", 5)]);
    assert!(named("CREATE SNAPSHOT first; INSERT INTO t VALUES (3); VACUUM").is_empty());
    assert_eq!(
        named("DELETE FROM usage WHERE id = '1'; CREATE SNAPSHOT second; VACUUM usage"),
        ["first"]
    );
    assert_eq!(named("DELETE FROM t WHERE n = 3; VACUUM t"), ["second"]);
    assert_eq!(named("DROP SNAPSHOT first; DROP TABLE t; VACUUM"), ["second"]);
}

#[test]
fn snapshots_share_the_months_that_have_not_changed() {
    let meter = Meter::up(1, &[&usage("horizon = '1h'")]);
    let event = |id: u32| {
        prompt(
            id,
            &format!("0{}-10T10:{:02}", 1 + id % 4, id % 60),
            &format!("{:x}", cortado_protocol::wide_hash(&id.to_le_bytes())),
            1,
        )
    };
    meter.publish(&Vec::from_iter((0..40_000).map(event)), &[]);
    meter.csv("CREATE SNAPSHOT a; DELETE FROM usage WHERE id = '7'; CREATE SNAPSHOT b");
    let own_percent = || {
        let row: Value = meter.rows("SHOW SNAPSHOTS")[0].take();
        100 * row[5].as_u64().unwrap() / row[4].as_u64().unwrap()
    };
    assert!((23..=27).contains(&own_percent()), "{}", own_percent());
    assert_eq!(meter.csv("SELECT id FROM usage AT (SNAPSHOT => 'a') EXCEPT SELECT id FROM usage AT (SNAPSHOT => 'b')"), ["7"]);
    meter.csv("DROP SNAPSHOT a");
    assert_eq!(own_percent(), 100);
    assert_eq!(meter.csv("SELECT count(*) FROM usage AT (SNAPSHOT => 'b')"), ["39999"]);
}

fn a_snapshot_has_what_its_owner_sees_and_mistakes_are_named(cluster: Cluster) {
    let meter = Meter::on(cluster, &["CREATE TABLE secret AS SELECT 1 AS n"]);
    let [alice, reader] = [("alice", "client"), ("auditor", "reader")].map(|(name, role)| {
        let profile = meter.cluster.profile(name, role);
        move |sql: &str| Cortado::at(&profile, &["sql", sql]).run()
    });
    alice("CREATE TABLE own AS SELECT 2 AS n; CREATE SNAPSHOT hers").ok();
    meter.csv("CREATE SNAPSHOT whole; CREATE SNAPSHOT IF NOT EXISTS whole; DROP SNAPSHOT IF EXISTS none; CREATE VIEW old AS FROM secret AT (SNAPSHOT => 'whole')");
    alice("FROM secret AT (SNAPSHOT => 'hers')").exits(2, &["the snapshot 'hers' has no 'secret'"]);
    alice("FROM secret AT (SNAPSHOT => 'whole')").exits(2, &["there is no snapshot 'whole'"]);
    assert_eq!(
        reader("FROM own AT (SNAPSHOT => 'whole') UNION ALL FROM old").ok().stdout,
        "n\n1\n2\n"
    );
    reader("DROP SNAPSHOT hers").exits(2, &["role"]);
    assert_eq!(meter.csv("SELECT before.n FROM secret before, secret changes"), ["1"]);
    for (statement, error) in [
        ("CREATE SNAPSHOT whole", "exists"),
        ("DROP SNAPSHOT whole", "the view 'old' reads the snapshot"),
        ("BEGIN; CREATE SNAPSHOT later; COMMIT", "outside of the transaction"),
        ("FROM secret BEFORE (SNAPSHOT => 'whole')", "expected AT (SNAPSHOT => 'name')"),
        (
            "WITH secret AS (SELECT 5) FROM secret AT (SNAPSHOT => 'whole')",
            "a snapshot of a WITH query",
        ),
        ("DELETE FROM secret AT (SNAPSHOT => 'whole')", "syntax error"),
    ] {
        meter.sql(statement).run().exits(2, &[error]);
    }
}

fn a_snapshot_keeps_warnings_needs_no_other_snapshot_and_lacks_no_view(cluster: Cluster) {
    let meter = Meter::on(cluster, &[&usage("horizon = '1h'"), "CREATE TABLE p AS SELECT 'acme' AS subject, 6 AS rate;
        CREATE MATERIALIZED VIEW joined WITH (tables = 'frozen') AS SELECT sum(rate) AS n FROM usage JOIN p USING (subject);
        CREATE MATERIALIZED VIEW ratio AS SELECT 10 / sum(tokens) AS n FROM usage;
        CREATE VIEW near AS SELECT rate FROM p; CREATE SNAPSHOT last; CREATE VIEW old AS FROM near AT (SNAPSHOT => 'last')"]);
    meter.post(&[prompt(1, "10-31T10:00", "acme", 0)]);
    meter.csv("ALTER STREAM usage ADD COLUMN x bigint AS (subject); UPDATE p SET rate = 99");
    meter.sql("CREATE SNAPSHOT s").run().exits(2, &["the view 'ratio'", "divides by zero"]);
    assert_eq!(meter.csv("SHOW SNAPSHOTS").len(), 1);
    meter.csv("CREATE OR REPLACE MATERIALIZED VIEW ratio AS SELECT 10 / nullif(sum(tokens), 0) AS n FROM usage");
    meter.csv("CREATE SNAPSHOT s");
    assert_eq!(meter.csv("SELECT count(*), count(n) FROM ratio AT (SNAPSHOT => 's')"), ["1,0"]);
    meter.csv("DROP VIEW old; DROP SNAPSHOT last; CREATE SNAPSHOT last");
    assert_eq!(meter.csv("FROM old AT (SNAPSHOT => 's')"), ["6"]);
    for (name, code, told) in [
        ("usage", 0, "'usage', and reads 1 stored value as null"),
        ("joined", 0, "joins the table 'p' as it was"),
    ] {
        meter.sql(&format!("FROM {name} AT (SNAPSHOT => 's')")).run().exits(code, &[told]);
    }
}
