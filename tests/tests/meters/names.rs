//! Tables, streams and views of different owners that have one name.

use serde_json::json;

use super::meter::{Meter, TOTALS, prompt, usage};

#[test]
fn the_object_of_another_owner_never_answers_for_the_callers_own() {
    let stream = usage("retention = '90d'");
    let mut meter = Meter::up(1, &[&stream, TOTALS]);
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
    meter.sql("INSERT INTO usage VALUES (2)").run().exits(2, &["is a stream"]);
    meter.sql("DROP TABLE IF EXISTS totals").run().exits(2, &["is a view"]);
    meter.sql("CREATE TABLE IF NOT EXISTS prices (n bigint)").run().exits(0, &["belongs to 'eve'"]);
    meter
        .sql(&format!("DROP MATERIALIZED VIEW totals; {TOTALS}"))
        .run()
        .exits(0, &["belongs to 'eve'"]);
    meter.csv(&TOTALS.replace("totals", "IF NOT EXISTS totals"));
    meter.csv("INSERT INTO \"eve:usage\" VALUES (2); DROP TABLE \"eve:prices\"");
    assert_eq!((meter.rows(&total("usage")), meter.csv("SHOW TABLES").len()), (json!([[3]]), 2));

    meter.token = String::new();
    assert_eq!(meter.rows(&total("totals")), json!([[77]]));
    meter.token = meter.cluster.token("bob", "reader");
    assert_eq!(meter.rows(&total("totals")), json!([[5]]));
    assert_ne!(meter.send("GET", "streams/usage/status", "").json()["job"], meter.job());
}
