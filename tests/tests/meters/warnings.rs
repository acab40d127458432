//! Queries warn of a stale join, and of stored values that an added column can't read.

use serde_json::{Value, json};
use tests::cluster::Cluster;

use super::meter::{Meter, TOTALS, prompt, usage};

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        a_view_warns_while_its_table_differs_from_its_copy,
        views_and_scans_warn_of_stored_values_that_an_added_column_cannot_read
    ]
);

/// Checks the only row of a query, and a part of its only warning.
fn check(meter: &Meter, query: &str, row: &Value, warning: Option<&str>) {
    let answer = meter.ask(query).json();
    assert_eq!(answer["rows"], json!([row]), "{query}");
    assert_eq!(answer["warnings"].as_array().map(Vec::len), Some(warning.iter().len()), "{answer}");
    assert!(answer["warnings"].to_string().contains(warning.unwrap_or_default()), "{answer}");
}

fn a_view_warns_while_its_table_differs_from_its_copy(cluster: Cluster) {
    let table =
        |rate: u32| format!("CREATE TABLE rates AS SELECT 'acme' AS subject, {rate} AS rate");
    let view = "CREATE MATERIALIZED VIEW cost WITH (tables = 'frozen') AS SELECT sum(tokens * rate) AS cost FROM usage JOIN rates USING (subject)";
    let mut meter = Meter::on(cluster, &[&usage("retention = '90d'"), &table(2), view]);
    meter.post(&[prompt(1, "11-05T10:00", "acme", 1)]);
    meter.token = meter.cluster.token("page", "reader");
    for (statement, warning) in [
        ("INSERT INTO rates SELECT * FROM rates WHERE rate < 0", None),
        ("INSERT INTO rates VALUES ('birch', 3)", Some("has changed")),
        ("DROP TABLE rates", Some("was dropped")),
        (&table(3), Some("has changed")),
        (&format!("DROP TABLE rates; {}", table(2)), None),
    ] {
        meter.csv(statement);
        check(&meter, "FROM cost", &json!([2]), warning);
    }
}

fn views_and_scans_warn_of_stored_values_that_an_added_column_cannot_read(cluster: Cluster) {
    let meter =
        Meter::on(cluster, &[&usage("retention = '90d'"), "ALTER STREAM usage DROP COLUMN tokens"]);
    let precise = prompt(2, "11-05T10:30", "acme", 900.5);
    meter.post(&[prompt(1, "11-05T10:00", "acme", 2), precise.clone(), precise]);
    meter.post(&[prompt(3, "11-05T10:40", "acme", Value::Null)]);
    meter.csv(&format!(
        "ALTER STREAM usage ADD tokens bigint AS (data.tokens); ALTER STREAM usage ADD exact decimal(9, 1) AS (data.tokens);
         {TOTALS}; CREATE MATERIALIZED VIEW whole AS SELECT sum(exact) AS tokens FROM usage"
    ));
    let misfit = "a stored value of the added column 'tokens' is no bigint";
    meter.sql("SELECT tokens FROM totals").run().exits(2, &["would lack events", misfit]);
    for (query, row, warning) in [
        ("FROM whole", json!([902.5]), None),
        ("SELECT sum(tokens), count(*) FROM usage", json!([2, 3]), Some("1 stored value as null")),
        ("SELECT count(*) FROM usage WHERE tokens > 5", json!([0]), Some("'tokens'")),
        ("SELECT sum(tokens) FROM usage WHERE time < '2024-11-05 10:30:00'", json!([2]), None),
        ("SELECT sum(exact) FROM usage", json!([902.5]), None),
    ] {
        check(&meter, query, &row, warning);
    }
    meter.events(&["stop", "--wait"]);
    assert_eq!(meter.events(&["check", "--json"]).json()["views"][0]["unreadable"], 1);
    check(&meter, "SELECT sum(tokens) FROM usage", &json!([2]), Some("1 stored value"));
    meter.sql("SELECT tokens FROM totals").run().exits(2, &["would lack events", misfit]);
    meter.csv("ALTER MATERIALIZED VIEW totals ACKNOWLEDGE WARNINGS");
    check(&meter, "SELECT tokens FROM totals", &json!([2]), None);
}
