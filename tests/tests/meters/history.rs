//! Views keep what they have of retired events, whatever changes.

mod model;

use std::collections::BTreeMap;

use serde_json::{Value, json};
use tests::cluster::{Cluster, Webhook, wait_for};

use super::meter::{Meter, prompt, usage};

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        a_refresh_prices_the_kept_events_and_says_from_when,
        a_joined_table_and_its_columns_get_other_names,
        a_wider_condition_gives_no_short_sum,
        a_summed_column_becomes_fractional,
        a_delete_from_a_view_chooses_its_rows_once_and_counts_them,
        a_delete_from_a_view_warns_of_a_row_that_stays_below_its_condition,
        a_failing_expression_breaks_only_its_column_and_its_row_can_be_deleted
    ]
);

const MONTHLY: &str = "CREATE OR REPLACE MATERIALIZED VIEW monthly WITH (retention = '3650d') AS
    SELECT subject, date_trunc('month', time) AS month, sum(tokens) AS n FROM usage GROUP BY ALL";
const CUSTOMERS: &str =
    "CREATE TABLE customers (subject text PRIMARY KEY, zone text, price bigint, cap bigint);
    INSERT INTO customers VALUES ('acme', 'Europe/Berlin', 2, 50)";

/// January is retired, February in part, and March is kept.
fn with_history(cluster: Cluster, statements: &[&str]) -> Meter {
    let meter = Meter::on(cluster, &[&[&*usage("retention = '30d'")], statements].concat());
    let events =
        [("01-10T10:00", 10), ("02-02T10:00", 100), ("02-26T10:00", 1_000), ("03-20T10:00", 5)];
    let events = (0..).zip(events).map(|(id, (minute, tokens))| prompt(id, minute, "acme", tokens));
    meter.post(&Vec::from_iter(events));
    meter.await_retirement(2);
    meter
}

/// The rows that a reader holds after these publications, by their keys.
fn held(published: impl IntoIterator<Item = Value>) -> BTreeMap<String, Value> {
    let mut rows = Vec::from_iter(published);
    rows.sort_by_key(|row| (row["revision"].as_u64(), row["cut"].to_string()));
    let mut last = BTreeMap::from_iter(rows.into_iter().map(|row| (row["key"].to_string(), row)));
    last.retain(|_, row| row["deleted"] != true);
    last
}

fn a_refresh_prices_the_kept_events_and_says_from_when(cluster: Cluster) {
    let view = |name: &str, month: &str, having: &str| {
        format!(
            "CREATE MATERIALIZED VIEW {name} WITH (retention = '3650d', tables = 'frozen') AS SELECT subject, {month} AS month,
             sum(tokens * customers.price) AS cost FROM usage JOIN customers USING (subject) GROUP BY ALL {having}"
        )
    };
    let meter = with_history(
        cluster,
        &[
            CUSTOMERS,
            &view("utc", "date_trunc('month', time)", ""),
            &view("own", "date_trunc('month', time AT TIME ZONE zone)", ""),
            &view("over", "date_trunc('month', time)", "HAVING sum(tokens) > max(cap)"),
        ],
    );
    for (change, costs) in [
        ("INSERT INTO customers VALUES ('birch', 'UTC', 1, 1)", ["20", "2200", "10"]),
        ("UPDATE customers SET price = 3", ["20", "3200", "15"]),
    ] {
        meter.csv(change);
        for (view, costs) in [("utc", &costs[..]), ("own", &costs), ("over", &costs[1..2])] {
            let refreshed = meter.sql(&format!("REFRESH MATERIALIZED VIEW {view}")).run();
            refreshed.exits(0, &["the change holds for the events from 2024-02-"]);
            let query = format!("SELECT cost FROM {view} ORDER BY month");
            assert_eq!(meter.csv(&query), costs, "{view}");
            assert_eq!(meter.ask(&query).json()["warnings"], json!([]), "{view}");
        }
    }
}

fn a_joined_table_and_its_columns_get_other_names(cluster: Cluster) {
    let view = |table: &str, key: &str, price: &str| {
        format!(
            "CREATE OR REPLACE MATERIALIZED VIEW cost WITH (tables = 'frozen') AS
             SELECT sum(tokens * c.{price}) AS cost FROM usage JOIN {table} c ON c.{key} = usage.subject"
        )
    };
    let meter = with_history(cluster, &[CUSTOMERS, &view("customers", "subject", "price")]);
    for (change, view, cost) in [
        (
            "ALTER TABLE customers RENAME COLUMN price TO cents",
            view("customers", "subject", "cents"),
            json!(2_230),
        ),
        (
            "ALTER TABLE customers RENAME COLUMN subject TO who",
            view("customers", "who", "cents"),
            json!(2_230),
        ),
        ("ALTER TABLE customers RENAME TO plans", view("plans", "who", "cents"), json!(2_230)),
        (
            "CREATE TABLE others AS FROM plans; UPDATE others SET cents = 7",
            view("others", "who", "cents"),
            Value::Null,
        ),
        ("SELECT 1", view("plans", "who", "cents"), json!(2_230)),
        ("SELECT 1", view("plans", "who", "cap"), Value::Null),
    ] {
        meter.csv(&format!("{change}; {view}"));
        let answer = meter.ask("FROM cost").json();
        assert_eq!(
            (&answer["rows"][0][0], answer["warnings"] != json!([])),
            (&cost, cost.is_null()),
            "{view}"
        );
    }
}

#[test]
fn a_replacement_can_be_taken_back_after_a_restart() {
    let first = MONTHLY.replace("GROUP", "WHERE subject NOT LIKE 'test%' GROUP");
    let meter = with_history(Cluster::up(1), &[&first]);
    let months = |column: &str| {
        let answer = meter.ask(&format!("SELECT {column} FROM monthly ORDER BY month")).json();
        (answer["rows"].clone(), answer["warnings"].to_string())
    };
    let whole = (json!([[10], [1_100], [5]]), "[]".to_owned());
    meter.csv(&format!("SET dialect = 'cortado'; {first}"));
    assert_eq!(months("n"), whole);

    let narrow = first.replace("GROUP", "AND tokens > 5 GROUP");
    meter.sql(&narrow).run().exits(0, &["has null for n in"]);
    meter.csv(&narrow.replace("AS n", "AS total"));
    let (rows, warnings) = months("total");
    assert!(
        rows == json!([[10], [null]]) && warnings.contains("null for total"),
        "{rows} {warnings}"
    );

    meter.cluster.kill_all();
    meter.cluster.local("up").run().ok();
    meter.csv(&first);
    assert_eq!(months("n"), whole);
    let thousands = first.replace("sum(tokens)", "sum(tokens) / 1000");
    meter.sql(&thousands).run().exits(0, &["the new expression of n also applies"]);
    assert_eq!(
        meter.csv("SELECT n FROM monthly ORDER BY month"),
        ["0.010000", "1.100000", "0.005000"]
    );
}

fn a_wider_condition_gives_no_short_sum(cluster: Cluster) {
    let total = "CREATE OR REPLACE MATERIALIZED VIEW total AS SELECT subject, sum(tokens) AS n FROM usage GROUP BY ALL";
    let narrow = total.replace("GROUP", "WHERE subject <> 'acme' GROUP");
    let meter = with_history(cluster, &[&narrow]);
    meter.csv(total);
    assert_eq!(meter.rows("FROM total"), json!([["acme", null]]));
    meter.csv(&narrow);
    let answer = meter.ask("FROM total").json();
    assert_eq!([&answer["rows"], &answer["warnings"]], [&json!([]); 2]);
}

#[test]
fn readers_hear_of_the_keys_that_a_replacement_or_a_name_ends() {
    let webhook = Webhook::start();
    let view = |keys: &str| {
        format!(
            "CREATE OR REPLACE MATERIALIZED VIEW v WITH (webhook = '{}') AS
             SELECT {keys}, sum(tokens) AS n FROM usage GROUP BY ALL",
            webhook.url()
        )
    };
    let meter = Meter::up(1, &[&usage("horizon = '1h'"), &view("subject")]);
    meter.post(&[prompt(1, "11-01T10:00", "acme", 200), prompt(2, "11-01T10:00", "small", 300)]);
    let mut followed = Vec::<Value>::new();
    let live = meter.cluster.cortado(&["events", "tail", "v", "--stream", "usage"]).spawn();
    for (change, name, keys) in [
        ("SELECT 1".to_owned(), "v", &["v/acme", "v/small"][..]),
        (view("model"), "v", &["v/small"]),
        (view("model, time::date AS day"), "v", &["v/small/2024-11-01"]),
        (view("time::date AS day, model"), "v", &["v/2024-11-01/small"]),
        ("ALTER MATERIALIZED VIEW v RENAME TO w".to_owned(), "w", &["w/2024-11-01/small"]),
    ] {
        meter.csv(&change);
        let is_whole = |rows: BTreeMap<String, Value>| {
            rows.values().map(|row| &row["key"]).eq(keys)
                && rows.values().filter_map(|row| row["n"].as_u64()).sum::<u64>() == 500
        };
        wait_for(&format!("readers to hold {keys:?}"), 30, || {
            let after =
                followed.last().and_then(|row| row["cursor"].as_str()).unwrap_or("0").to_owned();
            followed.extend(
                meter.events(&["tail", name, "--no-follow", "--after", &after]).json_lines(),
            );
            let delivered = webhook.taken().into_iter().map(|(_, row)| row);
            let printed = live.stdout();
            let printed = printed.lines().filter_map(|line| serde_json::from_str(line).ok());
            [held(followed.clone()), held(delivered), held(printed)]
                .into_iter()
                .all(is_whole)
                .then_some(())
        });
        meter.events(&["check"]);
    }
    assert!(live.kill().stderr.contains("the view 'v' is now called 'w'"));
}

fn a_summed_column_becomes_fractional(cluster: Cluster) {
    let cost = "CREATE MATERIALIZED VIEW cost WITH (tables = 'frozen') AS
                SELECT sum(tokens * customers.price) AS cost FROM usage JOIN customers USING (subject)";
    let sizes = "CREATE MATERIALIZED VIEW sizes AS SELECT tokens, count(*) AS calls FROM usage GROUP BY ALL";
    let meter = with_history(cluster, &[CUSTOMERS, MONTHLY, cost, sizes]);
    let widen = "ALTER STREAM usage ALTER COLUMN tokens TYPE numeric";
    meter.sql(widen).run().exits(2, &["the view 'sizes' reads the column 'tokens'"]);
    meter.csv(&format!("DROP MATERIALIZED VIEW sizes; UPDATE customers SET price = 9; {widen}"));
    meter.post(&[prompt(9, "03-20T11:00", "acme", 0.5)]);
    assert_eq!(meter.csv("SELECT n FROM monthly ORDER BY month"), ["10", "1100", "5.5"]);
    // The view keeps its copy of the table.
    assert_eq!(meter.csv("FROM cost"), ["2231"]);
    meter.events(&["check"]);
}

fn a_failing_expression_breaks_only_its_column_and_its_row_can_be_deleted(cluster: Cluster) {
    let view = MONTHLY.replace("AS n", "AS n, 100 / (sum(tokens) - 10) AS rate");
    let meter = with_history(cluster, &[&view]);
    meter.sql("FROM monthly").run().exits(1, &["divides by zero"]);
    assert_eq!(meter.csv("SELECT n FROM monthly ORDER BY month"), ["10", "1100", "5"]);
    meter.csv("DELETE FROM monthly WHERE n = 10");
    assert_eq!(meter.csv("SELECT n, round(rate) FROM monthly ORDER BY month"), ["1100,0", "5,-20"]);
}

fn a_delete_from_a_view_chooses_its_rows_once_and_counts_them(cluster: Cluster) {
    let meter = with_history(cluster, &[MONTHLY]);
    let oldest = "SET timezone = 'Asia/Tokyo'; DELETE FROM monthly WHERE month = (SELECT min(month) FROM monthly)";
    for (deleted, warns, rest) in
        [("deleted 1 row", false, "1100"), ("deleted 0 rows", true, "1000")]
    {
        let done = meter.sql(oldest).run().ok();
        let said = format!("{}{}", done.stdout, done.stderr);
        assert!(said.contains(deleted), "{said}");
        assert_eq!(
            said.contains("1 of these rows have lost only their retired events"),
            warns,
            "{said}"
        );
        assert_eq!(meter.csv("SELECT n FROM monthly ORDER BY month"), [rest, "5"]);
    }
}

fn a_delete_from_a_view_warns_of_a_row_that_stays_below_its_condition(cluster: Cluster) {
    let meter = with_history(cluster, &[MONTHLY]);
    let done = meter.sql("DELETE FROM monthly WHERE n > 1000").run().ok();
    let said = format!("{}{}", done.stdout, done.stderr);
    assert!(said.contains("deleted 0 rows") && said.contains("1 of these rows have"), "{said}");
    assert_eq!(meter.csv("SELECT n FROM monthly ORDER BY month"), ["10", "1000", "5"]);
}
