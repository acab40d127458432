//! What views compute, and how queries read them.

use serde_json::json;
use tests::cluster::{Cluster, path_text};

use super::meter::{HOURLY, Meter, prompt, usage};

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        views_that_are_added_later_have_all_events,
        a_query_reads_only_the_hours_and_keys_that_it_names,
        views_and_streams_mix_with_tables_and_files,
        bad_values_are_reported_and_count_once_their_column_is_corrected,
        clients_have_their_own_names_and_readers_query_only_views
    ]
);

/// Events around two ends of months in Berlin. One amount is a text, and one event is sent twice.
fn filled(cluster: Cluster) -> Meter {
    let meter = Meter::on(cluster, &[&usage("retention = '90d'"), HOURLY]);
    meter.post(&[
        prompt(1, "10-31T22:59", "acme", 1),
        prompt(2, "10-31T23:00", "acme", 2),
        prompt(3, "11-30T20:59", "acme", 4),
        prompt(4, "11-30T21:00", "acme", "8"),
        prompt(5, "11-30T22:59", "acme", 16),
        prompt(6, "11-30T22:10", "birch", 32),
        prompt(5, "11-30T22:59", "acme", 16),
        prompt(7, "11-30T23:00", "acme", 64),
    ]);
    meter
}

fn views_that_are_added_later_have_all_events(cluster: Cluster) {
    let meter = filled(cluster);
    let range = "SELECT sum(calls), sum(tokens) FROM hourly WHERE subject = $1 AND hour >= $2 AND hour < $3";
    let range = json!({ "sql": range, "parameters": ["acme", "2024-11-30 21:00:00", "2024-11-30 23:00:00"] });
    assert_eq!(meter.rows(&range.to_string()), json!([[2, 24]]));
    assert_eq!(meter.rows("SELECT count(*) FROM hourly WHERE subject = 'nobody'"), json!([[0]]));
    assert_eq!(meter.rows("SELECT count(*) FROM hourly WHERE false"), json!([[0]]));

    let view = |name: &str, query: &str| {
        meter.csv(&format!("CREATE MATERIALIZED VIEW {name} AS {query}; FROM {name}"))
    };
    assert_eq!(
        view(
            "daily",
            "SELECT date_trunc('day', time) AS day, subject, sum(tokens) AS n FROM usage GROUP BY ALL"
        ),
        [
            "2024-10-31 00:00:00+00,acme,3",
            "2024-11-30 00:00:00+00,acme,92",
            "2024-11-30 00:00:00+00,birch,32"
        ]
    );
    let local = "date_trunc('month', time AT TIME ZONE 'Europe/Berlin')";
    assert_eq!(
        view(
            "monthly",
            &format!("SELECT {local} AS month, sum(tokens) AS n FROM usage GROUP BY ALL")
        ),
        ["2024-10-01 00:00:00,1", "2024-11-01 00:00:00,62", "2024-12-01 00:00:00,64"]
    );
    let hop = "hop(usage, time, INTERVAL '1 hour', INTERVAL '2 hours')";
    assert_eq!(
        view(
            "sliding",
            &format!(
                "SELECT window_start, sum(tokens) AS n FROM {hop} WHERE tokens > 8 GROUP BY ALL"
            )
        ),
        ["2024-11-30 21:00:00+00,48", "2024-11-30 22:00:00+00,112", "2024-11-30 23:00:00+00,64"]
    );
    let total =
        "SELECT count(DISTINCT subject) AS subjects, arg_max(tokens, time) AS latest FROM usage";
    assert_eq!(view("total", total), ["2,64"]);
    let typical = "SELECT median(tokens) AS p50, quantile_disc(tokens, 0.9) AS p90 FROM usage";
    assert_eq!(view("typical", typical), ["8.0,64"]);

    meter.csv("CREATE TABLE tiers AS SELECT 'acme' AS subject, 'gold' AS tier");
    let by_tier =
        "SELECT tier, sum(tokens) AS n FROM usage LEFT JOIN tiers USING (subject) GROUP BY ALL";
    meter.csv(&format!("CREATE MATERIALIZED VIEW by_tier WITH (tables = 'frozen') AS {by_tier}"));
    assert_eq!(meter.csv("FROM by_tier"), ["gold,95", ",32"]);
    meter.csv("DROP TABLE tiers");
    meter.post(&[prompt(8, "11-02T08:00", "acme", 128)]);
    let both =
        meter.ask("SELECT n, (SELECT sum(n) FROM monthly) FROM by_tier WHERE tier = 'gold'").json();
    assert_eq!((&both["rows"], both["cuts"].as_array().unwrap().len()), (&json!([[223, 255]]), 1));
    assert_eq!(meter.csv("FROM typical"), ["12.0,128"]);
    let (shown, sums) = (meter.rows("SHOW VIEWS")[2].take(), r#"["tokens","calls"]"#);
    let expected = ["hourly", "usage", "hour", r#"["subject","model"]"#, sums, sums, "ready"];
    assert_eq!(shown.as_array().unwrap()[..7], expected);
}

fn a_query_reads_only_the_hours_and_keys_that_it_names(cluster: Cluster) {
    let meter = filled(cluster);
    // Its id counts an hour earlier, in another batch.
    meter.post(&[prompt(3, "11-30T21:30", "acme", 1_000), prompt(8, "11-30T21:45", "cedar", 128)]);
    let query = "SELECT sum(tokens) FROM usage WHERE time >= '2024-11-30 21:00' AND time < '2024-11-30 22:30'";
    assert_eq!(
        meter.sql(query).run().exits(0, &["complete: 4 rows"]).stdout.lines().last(),
        Some("168")
    );
    assert_eq!(meter.csv("SELECT count(*) FROM usage WHERE time < '2024-10-01'"), ["0"]);
    assert_eq!(
        meter.csv("SELECT sum(tokens) FROM hourly WHERE subject IN ('cedar', 'ash', 'birch')"),
        ["160"]
    );
    meter.events(&["stop", "--wait"]);
    assert_eq!(meter.csv(query), ["168"]);
}

fn views_and_streams_mix_with_tables_and_files(cluster: Cluster) {
    const RATES: &str = "subject,cents\nacme,2\nbirch,10\n";
    let meter = filled(cluster);
    meter.write("rates.csv", RATES);
    meter.csv("CREATE TABLE rates AS FROM 'rates.csv'");
    let bill = |from, rates| {
        format!("SELECT sum(tokens * cents) AS cents FROM {from} JOIN {rates} USING (subject)")
    };
    assert_eq!(meter.send("PUT", "datasets/may/rates.csv", RATES).status, 204);
    for from in ["hourly", "usage"] {
        assert_eq!(meter.csv(&bill(from, "rates")), ["510"]);
        assert_eq!(meter.csv(&bill(from, "'rates.csv'")), ["510"]);
        assert_eq!(meter.rows(&bill(from, "'may/rates.csv'")), json!([[510]]));
        let kept = format!(
            "CREATE TABLE t AS FROM {from}; SELECT count(*), sum(tokens) FROM t; DROP TABLE t"
        );
        assert_eq!(meter.csv(&kept), ["7,127"]);
    }
    assert_eq!(
        meter.csv("SELECT (SELECT sum(tokens) FROM hourly), sum(tokens) FROM usage"),
        ["127,127"]
    );
    assert_eq!(meter.csv("SELECT count(*) FROM hourly h, rates WHERE h.subject = 'nobody'"), ["0"]);

    let read = |file: &str| std::fs::read_to_string(meter.cluster.path(file)).unwrap();
    let folder = path_text(&meter.cluster.path(""));
    meter.csv(&format!("COPY (SELECT max(tokens) AS most FROM hourly) TO '{folder}/most.csv'"));
    assert_eq!(read("most.csv"), "most\n64\n");
    let script =
        meter.write("bill.sql", &format!("COPY ({}) TO 'bill.csv'", bill("hourly", "'rates.csv'")));
    meter
        .cluster
        .cortado(&["run", &script, "--data", &folder, "--out", &format!("{folder}/out")])
        .run()
        .ok();
    assert_eq!(read("out/bill.csv"), "cents\n510\n");
    let stages = meter.rows("EXPLAIN ANALYZE FROM hourly");
    assert_eq!(stages.as_array().unwrap().last().unwrap()[1], 7, "{stages}");
}

fn bad_values_are_reported_and_count_once_their_column_is_corrected(cluster: Cluster) {
    let meter = filled(cluster);
    meter.csv("CREATE MATERIALIZED VIEW shares AS SELECT count(*) AS n, max(64.0 / tokens) AS most FROM usage");
    let mut precise = prompt(9, "11-30T23:10", "cedar", 10);
    precise["data"]["price"] = json!("0.00000001");
    meter.post(&[prompt(8, "11-30T23:10", "cedar", 0), precise]);
    meter
        .sql("SELECT n FROM shares")
        .run()
        .exits(2, &["the view 'shares' would lack events", "zero"]);
    let calls = "SELECT calls FROM hourly WHERE subject = 'cedar'";
    let unaffected = meter.ask(calls).json();
    assert_eq!([&unaffected["rows"], &unaffected["warnings"]], [&json!([[1]]), &json!([])]);

    let letter = tests::cluster::wait_for("the dead letter", 20, || {
        meter.events(&["dead", "--json"]).json_lines().pop()
    });
    assert_eq!(letter["path"], "/data/price");
    meter.csv("ALTER STREAM usage ALTER COLUMN price TYPE decimal(20, 8)");
    meter.write("any.json", "{}");
    meter.events(&["reload", "--schemas", &path_text(&meter.cluster.path(""))]);
    for _ in 0..2 {
        meter.events(&["dead", "replay"]);
        assert_eq!(meter.csv(calls), ["2"]);
    }
    assert_eq!(meter.csv("SELECT sum(tokens * price) FROM usage"), ["0.12700010"]);
}

fn clients_have_their_own_names_and_readers_query_only_views(cluster: Cluster) {
    let mut meter = filled(cluster);
    let (admin, total) = (meter.token.clone(), "SELECT sum(tokens) FROM hourly");
    let of_alice = "SELECT sum(tokens) FROM \"Alice:hourly\"";
    assert_eq!(meter.rows(total), json!([[127]]));

    meter.token = meter.cluster.token("Alice", "client");
    assert!(meter.ask(total).json_error().contains("there is no table 'hourly'"));
    assert_eq!(meter.ask("DROP STREAM usage CASCADE").status, 400);
    meter.rows(&format!("{}; {HOURLY}", usage("retention = '90d'")));
    meter.post(&[prompt(1, "11-05T10:00", "acme", 5)]);
    for query in [total, of_alice, "SELECT sum(tokens) FROM usage"] {
        assert_eq!(meter.rows(query), json!([[5]]));
    }
    meter.token = meter.cluster.token("bob", "client");
    assert_eq!((meter.ask(of_alice).status, meter.rows("SHOW VIEWS")), (400, json!([])));

    meter.token = String::new();
    assert_eq!(meter.ask(total).status, 401);
    meter.token = meter.cluster.token("page", "reader");
    assert_eq!([meter.rows(total), meter.rows(of_alice)], [json!([[127]]), json!([[5]])]);
    assert_eq!(meter.rows("SHOW VIEWS")[0][0], "Alice:hourly");
    for statement in
        ["FROM usage", "DROP MATERIALIZED VIEW hourly", "ALTER STREAM usage DROP COLUMN price"]
    {
        assert_eq!(meter.ask(statement).status, 403, "{statement}");
    }
    meter.token = admin;
    meter.rows("DROP STREAM \"Alice:usage\" CASCADE");
    assert_eq!((meter.ask(of_alice).status, meter.rows(total)), (400, json!([[127]])));

    meter.cluster.cortado(&["events", "start"]).run().ok();
    assert_eq!(meter.sql("FROM events").run().ok().stdout, "id,time,event\n");
    assert_eq!((meter.csv("SHOW STREAMS").len(), meter.csv("SHOW VIEWS").is_empty()), (2, false));
}
