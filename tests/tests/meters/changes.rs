//! Streams and views that change in place.

use serde_json::json;
use tests::cluster::{Cluster, Webhook, wait_for};

use super::meter::{HOURLY, Meter, TOTALS, prompt, usage};

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        retired_rows_survive_a_new_name_of_their_column_and_a_new_threshold,
        a_retry_changes_nothing_after_a_change_of_the_horizon,
        a_threshold_is_published_once_and_a_new_webhook_goes_on
    ]
);

#[test]
fn a_replaced_view_keeps_retired_rows_and_no_value_is_too_small() {
    let meter = Meter::up(3, &[&usage("retention = '2d', horizon = '1h'"), HOURLY, TOTALS]);
    meter.post(&[prompt(1, "11-01T10:00", "acme", 1)]);
    meter.post(&[prompt(2, "11-20T10:00", "acme", 20), prompt(3, "11-20T10:00", "birch", 300)]);
    meter.await_retirement(2);
    let replace = |view: &str, from: &str, to: &str| {
        meter.sql(&view.replace("CREATE", "CREATE OR REPLACE").replace(from, to)).run()
    };
    replace(HOURLY, "count(*) AS calls", "max(tokens) AS most").ok();
    replace(TOTALS, " FROM", ", count(*) AS calls FROM").ok();
    replace(TOTALS, "subject", "model").exits(2, &["groups by other keys"]);
    for _ in 0..2 {
        assert_eq!(meter.csv("SELECT tokens, most FROM hourly"), ["1,", "20,20", "300,300"]);
        let answer = meter.ask("SELECT * FROM totals").json();
        assert_eq!(answer["rows"], json!([["acme", 21, null], ["birch", 300, 1]]));
        assert!(answer["warnings"].to_string().contains("has null for calls"), "{answer}");
        meter.cluster.kill_all();
        meter.cluster.local("up").run().ok();
    }
    meter.events(&["check"]);
}

fn retired_rows_survive_a_new_name_of_their_column_and_a_new_threshold(cluster: Cluster) {
    let view = |column: &str, least: u32| {
        format!(
            "CREATE OR REPLACE MATERIALIZED VIEW daily WITH (retention = '400d') AS SELECT subject, time::date AS day, sum(tokens) AS {column} FROM usage GROUP BY ALL HAVING sum(tokens) > {least}"
        )
    };
    let meter =
        Meter::on(cluster, &[&usage("retention = '2d', horizon = '1h'"), &view("tokens", 5)]);
    meter.post(&[prompt(1, "11-01T10:00", "acme", 1), prompt(2, "11-01T10:00", "birch", 10)]);
    meter.post(&[prompt(3, "11-20T10:00", "cedar", 100)]);
    meter.await_retirement(1);
    for (column, least, sum) in [("total", 0, "111"), ("amount", 50, "100"), ("tokens", 5, "110")] {
        assert_eq!(
            meter.csv(&format!("{}; SELECT sum({column}) FROM daily", view(column, least))),
            [sum]
        );
    }
}

fn a_retry_changes_nothing_after_a_change_of_the_horizon(cluster: Cluster) {
    let meter = Meter::on(cluster, &[&usage("horizon = '1h'"), TOTALS]);
    let events = [prompt(1, "11-01T00:00", "acme", 1), prompt(1, "11-01T05:00", "acme", 10)];
    meter.publish(&events, &["--publisher", "m"]);
    meter.csv("ALTER STREAM usage SET (horizon = '24h')");
    for name in ["a", "b", "z"] {
        meter.publish(&events[1..], &["--publisher", name]);
    }
    assert_eq!(meter.csv("SELECT * FROM totals"), ["acme,11"]);
}

#[test]
fn names_options_and_joined_tables_change() {
    let spent = "CREATE MATERIALIZED VIEW spent WITH (tables = 'frozen') AS SELECT subject, sum(tokens * cents) AS cents FROM usage JOIN prices USING (model) GROUP BY ALL";
    let meter = Meter::up(
        3,
        &[
            &usage("horizon = '1h'"),
            "CREATE TABLE prices AS SELECT 'small' AS model, 2 AS cents",
            spent,
        ],
    );
    meter.post(&[prompt(1, "11-01T10:00", "acme", 1)]);
    meter.csv(
        "ALTER STREAM usage SET (horizon = '7d'); ALTER MATERIALIZED VIEW spent RENAME TO costs",
    );
    meter.post(&[prompt(2, "11-02T10:00", "acme", 10), prompt(2, "11-04T10:00", "acme", 10)]);
    meter.csv("ALTER STREAM usage RENAME TO calls; UPDATE prices SET cents = 3");
    assert_eq!(meter.csv("SELECT * FROM costs"), ["acme,22"]);
    assert_eq!(meter.csv("REFRESH MATERIALIZED VIEW costs; SELECT * FROM costs"), ["acme,33"]);
    assert_eq!(meter.try_post(&[prompt(3, "11-20T10:00", "acme", 100)]).status, 404);
    meter.sql("SELECT * FROM spent").run().exits(2, &["there is no table 'spent'"]);

    meter.csv("ALTER STREAM calls RENAME TO usage; ALTER STREAM usage SET (retention = '8d')");
    meter.post(&[prompt(3, "11-30T10:00", "acme", 100)]);
    meter.await_retirement(1);
    assert_eq!(meter.csv("SELECT * FROM costs"), ["acme,333"]);
}

fn a_threshold_is_published_once_and_a_new_webhook_goes_on(cluster: Cluster) {
    let (first, second) = (Webhook::start(), Webhook::start());
    let view = format!(
        "CREATE MATERIALIZED VIEW over WITH (webhook = '{}') AS SELECT subject FROM usage GROUP BY 1 HAVING sum(tokens) > 100",
        first.url()
    );
    let meter = Meter::on(cluster, &[&usage("horizon = '1h'"), &view]);
    let heard = |hook: &Webhook, rows: usize| {
        wait_for("rows", 30, || {
            Some(Vec::from_iter(hook.taken().into_iter().map(|(_, row)| row["subject"].clone())))
                .filter(|all| all.len() >= rows)
        })
    };
    meter.post(&[prompt(1, "11-01T10:00", "acme", 101), prompt(2, "11-01T10:00", "birch", 60)]);
    assert_eq!(heard(&first, 1), ["acme"]);
    meter.post(&[prompt(3, "11-01T10:00", "acme", 1), prompt(4, "11-01T10:00", "birch", 60)]);
    assert_eq!(heard(&first, 2), ["acme", "birch"]);
    meter.csv(&format!("ALTER MATERIALIZED VIEW over SET (webhook = '{}')", second.url()));
    meter.post(&[prompt(5, "11-01T10:00", "cedar", 200)]);
    wait_for("the new row", 30, || heard(&second, 1).contains(&json!("cedar")).then_some(()));
    assert_eq!(
        (first.taken().len(), meter.csv("SELECT count(*) FROM over")),
        (2, vec!["3".to_owned()])
    );
}

#[test]
fn a_stream_has_256_views() {
    let view = |n: u32| {
        format!("CREATE MATERIALIZED VIEW v{n} AS SELECT sum(tokens + {n}) AS tokens FROM usage;")
    };
    let meter = Meter::up(1, &[&usage("horizon = '1h'"), &String::from_iter((0..256).map(view))]);
    meter.sql(&view(256)).run().exits(2, &["at most 256 views"]);
    meter.post(&[prompt(1, "11-01T10:00", "acme", 1_000)]);
    assert_eq!(
        meter.csv("VACUUM usage; SELECT v0.tokens, v255.tokens AS last FROM v0, v255"),
        ["1000,1255"]
    );
}
