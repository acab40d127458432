//! With the defaults, what does not count is an error, and no short sum.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use tests::cluster::{Cluster, wait_for};

use super::meter::Meter;

tests::share_cluster!(
    cases_on_three_nodes,
    3,
    [
        a_stream_needs_a_key_and_its_numbers,
        a_long_id_and_a_clock_that_is_minutes_ahead_count,
        a_post_is_too_late_by_a_retention_that_was_added,
        sql_reads_each_open_dead_letter_once,
        a_plan_with_columns_needs_its_numbers,
        only_the_rows_that_lack_an_event_fail,
        a_follower_gets_an_error_in_place_of_a_short_sum,
        a_join_at_the_reading_has_new_customers_and_is_a_look_up
    ]
);

const USAGE: &str =
    "CREATE STREAM usage (id text PRIMARY KEY, time timestamp DEFAULT now(), who text, n bigint,
    cached bigint NULL, retries numeric DEFAULT 1.5)";
const SHARES: &str = "CREATE MATERIALIZED VIEW shares AS
    SELECT date_trunc('day', time) AS day, who, sum(100 // n) AS share FROM usage GROUP BY ALL";

fn event(id: &str, day: u32, who: &str, n: impl Into<Value>) -> Value {
    json!({ "id": id, "time": format!("2024-11-{day:02}T10:00:00Z"), "who": who, "n": n.into() })
}

fn a_stream_needs_a_key_and_its_numbers(cluster: Cluster) {
    let meter = Meter::on(cluster, &[USAGE]);
    let keyless = "CREATE STREAM other (time timestamp DEFAULT now())";
    meter.sql(keyless).run().exits(2, &["no PRIMARY KEY", "id = false"]);
    meter.csv(&format!("{keyless} WITH (id = false)"));

    let answer = meter.try_post(&[json!({ "id": "a", "m": 5 }), json!({ "id": "b", "n": 5 })]);
    assert_eq!((answer.status, &answer.receipt()["dead"][0]["path"]), (422, &json!("/n")));
    meter.csv("INSERT INTO usage (id, time, n, retries) VALUES ('c', DEFAULT, 1, DEFAULT), ('d', now(), 1, 4)");
    meter.csv("UPDATE usage SET retries = DEFAULT WHERE id = 'c'");
    for null in [
        "INSERT INTO usage (id, n, retries) VALUES ('e', 1, NULL)",
        "INSERT INTO usage (id, n, retries) SELECT 'e', 1, NULL::numeric",
        "UPDATE usage SET retries = NULL",
    ] {
        meter.sql(null).run().exits(2, &["has a default, and so takes no null"]);
    }
    meter.csv("ALTER STREAM usage ADD COLUMN tip bigint DEFAULT -2; VACUUM usage");
    let sums = "SELECT sum(n), sum(cached), sum(retries) = 7, sum(tip) FROM usage";
    assert_eq!(meter.rows(sums), json!([[7, null, true, -6]]));

    let shown = meter.rows("SHOW CREATE STREAM usage")[0][0].as_str().unwrap().to_owned();
    meter.csv(&format!("DROP STREAM usage; {shown}"));
    assert!(shown.contains("bigint NOT NULL") && shown.contains("bigint NULL"), "{shown}");
    assert_eq!(meter.rows("SHOW CREATE STREAM usage")[0][0], shown);
    let misfit = "CREATE STREAM bad (id text PRIMARY KEY, time timestamp DEFAULT now(), n bigint DEFAULT 0.5)";
    meter.sql(misfit).run().exits(2, &["can't have the default 0.5"]);
}

fn a_plan_with_columns_needs_its_numbers(cluster: Cluster) {
    let meter = Meter::on(cluster, &["SELECT 1"]);
    let plan = r#"
        name = "usage"
        stream = { id = "id", time = "time" }
        columns = [
            { name = "id", type = "text" },
            { name = "time", type = "timestamp" },
            { name = "n", type = "int" },
            { name = "cached", type = "int", required = false },
        ]"#;
    meter.events(&["start", &meter.write("usage.toml", plan)]);
    let answer = meter.try_post(&[event("a", 1, "acme", Value::Null), event("b", 1, "acme", 5)]);
    assert_eq!((answer.status, &answer.receipt()["dead"][0]["path"]), (422, &json!("/n")));
    meter.csv("ALTER STREAM usage ADD COLUMN tip bigint");
    meter.post(&[event("c", 1, "acme", 2)]);
    assert_eq!(
        meter.rows("SELECT sum(n), sum(cached), sum(tip) FROM usage"),
        json!([[7, null, null]])
    );
}

fn a_long_id_and_a_clock_that_is_minutes_ahead_count(cluster: Cluster) {
    let meter = Meter::on(cluster, &[USAGE]);
    let status = |bytes: usize, minutes: i64| {
        let time = cortado_stream::time_text(cortado_sdk::publisher::now_ms() + minutes * 60_000);
        meter.try_post(&[json!({ "id": "x".repeat(bytes), "time": time, "n": 1 })]).status
    };
    assert_eq!(
        [status(2_048, 0), status(2_049, 0), status(1, 4), status(2, 9)],
        [200, 422, 200, 422]
    );
    assert_eq!(meter.csv("SELECT sum(length(id)) FROM usage"), ["2049"]);
}

fn a_post_is_too_late_by_a_retention_that_was_added(cluster: Cluster) {
    let meter = Meter::on(cluster, &[USAGE, "ALTER STREAM usage SET (retention = '2d')"]);
    for day in [5, 10, 15, 20] {
        meter.post(&[event(&format!("old {day}"), day - 1, "acme", 1)]);
        meter.post(&[event(&format!("new {day}"), day + 3, "acme", 1)]);
        meter.await_retirement(1);
        let late = meter.try_post(&[event(&format!("late {day}"), day - 1, "acme", 1)]);
        assert_eq!((late.status, &late.receipt()["too_late"]), (422, &json!(1)));
    }
}

fn sql_reads_each_open_dead_letter_once(cluster: Cluster) {
    let meter =
        Meter::on(cluster, &[USAGE, "CREATE VIEW open AS SELECT * FROM dead_letters('usage')"]);
    let long = event("long", 1, &"x".repeat(2_000), "many");
    let bad = [event("a", 1, "acme", "many"), event("b", 1, "acme", 2.5), long.clone()];
    (0..3).for_each(|_| assert_eq!(meter.try_post(&bad).status, 422));
    let ids =
        "SELECT raw::jsonb ->> 'id', path, arrived <= now() FROM dead_letters('usage') ORDER BY 1";
    assert_eq!(meter.csv(ids), ["a,/n,true", "b,/n,true", "long,/n,true"]);
    let longest = meter.rows("SELECT raw FROM open ORDER BY length(raw) DESC LIMIT 1");
    assert_eq!(longest, json!([[long.to_string()]]));
    assert_eq!(meter.events(&["dead", "--json"]).json_lines().len(), 3);

    meter.post(&[event("a", 1, "acme", 7)]);
    meter.csv("ALTER STREAM usage ALTER COLUMN n TYPE numeric");
    meter.events(&["dead", "replay"]);
    assert_eq!(meter.csv(ids), ["long,/n,true"]);
    meter.events(&["dead", "delete", &meter.csv("SELECT id FROM open")[0]]);
    assert_eq!(meter.csv("SELECT count(*) FROM open"), ["0"]);

    let stranger = Meter { token: meter.cluster.token("eve", "client"), ..meter };
    let answer = stranger.ask("SELECT * FROM dead_letters('usage')");
    assert!(answer.body.contains("no stream"), "{}", answer.body);
}

fn only_the_rows_that_lack_an_event_fail(cluster: Cluster) {
    let meter = Meter::on(cluster, &[USAGE, SHARES]);
    meter.post(&[event("a", 1, "acme", 0), event("b", 2, "acme", 5), event("c", 1, "zeta", 4)]);
    for failing in
        ["FROM shares", "SELECT sum(share) FROM shares WHERE who = 'acme'", "CREATE SNAPSHOT bill"]
    {
        let answer = meter.ask(failing);
        assert!(answer.status == 400 && answer.body.contains("divides by zero"), "{}", answer.body);
    }
    assert_eq!(meter.csv("SELECT share FROM shares WHERE who = 'zeta'"), ["25"]);
    assert_eq!(meter.csv("SELECT share FROM shares WHERE day >= '2024-11-02'"), ["20"]);
    meter.csv("UPDATE usage SET n = 1 WHERE id = 'a'");
    assert_eq!(meter.csv("SELECT sum(share) FROM shares"), ["145"]);
    for null in
        ["UPDATE usage SET n = NULL", "INSERT INTO usage (id, time) VALUES ('z', '2024-11-01')"]
    {
        meter.sql(null).run().exits(2, &["23502"]);
    }

    // An acknowledgement names its events: it hides none that fails in the place of one.
    meter.post(&[event("d", 1, "acme", 0)]);
    meter.csv("ALTER MATERIALIZED VIEW shares ACKNOWLEDGE WARNINGS");
    assert_eq!(meter.csv("SELECT sum(share) FROM shares"), ["145"]);
    meter.csv("DELETE FROM usage WHERE id = 'd'");
    meter.post(&[event("e", 1, "acme", 0)]);
    meter.sql("FROM shares").run().exits(2, &["would lack events"]);
}

#[test]
fn rows_that_lack_an_event_also_fail_after_the_end_of_their_stream() {
    let meter = Meter::up(3, &[USAGE, SHARES]);
    meter.post(&[event("a", 1, "acme", 0), event("b", 1, "acme", 5), event("c", 1, "zeta", 4)]);
    meter.events(&["stop", "--wait"]);
    meter.sql("FROM shares").run().exits(2, &["would lack events", "The stream has ended"]);
    assert_eq!(meter.csv("SELECT share FROM shares WHERE who = 'zeta'"), ["25"]);
    meter.csv("ALTER MATERIALIZED VIEW shares ACKNOWLEDGE WARNINGS");
    assert_eq!(meter.csv("SELECT sum(share) FROM shares"), ["45"]);
    meter.cluster.cortado(&["local", "restart"]).run().ok();
    assert_eq!(meter.csv("SELECT sum(share) FROM shares"), ["45"]);
}

fn a_follower_gets_an_error_in_place_of_a_short_sum(cluster: Cluster) {
    let meter = Meter::on(cluster, &[USAGE, SHARES]);
    let await_held = |expected: [Option<u64>; 3]| {
        wait_for(&format!("the shares {expected:?}"), 60, || {
            let tail = meter.events(&["tail", "shares", "--no-follow"]).stdout;
            let mut rows = Vec::from_iter(tail.lines().map(|row| row.parse::<Value>().unwrap()));
            rows.sort_by_key(|row| {
                (row["revision"].as_u64(), row["cut"].as_str().map(str::to_owned))
            });
            let held = BTreeMap::from_iter(rows.iter().map(|row| (row["key"].as_str(), row)));
            assert!(
                rows.iter().all(|row| row["error"].is_string() != row["share"].is_number()),
                "{tail}"
            );
            held.values().map(|row| row["share"].as_u64()).eq(expected).then_some(())
        });
    };
    meter.post(&[event("a", 1, "acme", 10), event("b", 1, "zeta", 4), event("c", 2, "acme", 5)]);
    await_held([Some(10), Some(25), Some(20)]);
    meter.post(&[event("d", 1, "acme", 0)]);
    await_held([None, Some(25), Some(20)]);
    meter.events(&["check"]);
    meter.csv("DELETE FROM usage WHERE id = 'd'");
    await_held([Some(10), Some(25), Some(20)]);

    meter.post(&[event("e", 2, "acme", 0), event("f", 2, "acme", 50)]);
    await_held([Some(10), Some(25), None]);
    meter.csv("ALTER MATERIALIZED VIEW shares ACKNOWLEDGE WARNINGS");
    await_held([Some(10), Some(25), Some(22)]);
}

fn a_join_at_the_reading_has_new_customers_and_is_a_look_up(cluster: Cluster) {
    let meter = Meter::on(
        cluster,
        &[USAGE, SHARES, "CREATE TABLE rates (who text PRIMARY KEY, rate bigint)"],
    );
    let joined =
        "AS SELECT who, sum(n * rate) AS cost FROM usage JOIN rates USING (who) GROUP BY ALL";
    let refused = meter.sql(&format!("CREATE MATERIALIZED VIEW cost {joined}")).run();
    refused.exits(2, &["CREATE VIEW cost", "tables = 'frozen'"]);
    meter.csv(&format!("CREATE MATERIALIZED VIEW cost WITH (tables = 'frozen') {joined}"));
    assert!(meter.csv("SHOW CREATE MATERIALIZED VIEW cost")[0].contains("tables = 'frozen'"));
    meter.csv(
        "CREATE TABLE seats (who text, k integer); INSERT INTO seats VALUES ('zeta', 3);
         CREATE MATERIALIZED VIEW used WITH (tables = 'frozen') AS SELECT sum(k) AS k FROM usage JOIN seats USING (who)",
    );

    // A scan would meet the row that fails.
    meter.post(&[event("a", 1, "acme", 0), event("c", 1, "zeta", 4)]);
    meter.csv("INSERT INTO rates VALUES ('acme', 1), ('zeta', 2)");
    let bill = "SELECT share * rate FROM rates JOIN shares USING (who) WHERE who = 'zeta'";
    assert_eq!(meter.csv(bill), ["50"]);
    assert_eq!(meter.csv("SELECT k FROM used"), ["3"]);
}
