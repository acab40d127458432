//! The published rows of a view.

use std::collections::BTreeMap;

use serde_json::Value;
use tests::cluster::{Cluster, Webhook, wait_for};

use super::meter::{HOURLY, Meter, TOTALS, prompt, usage};

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        readers_and_a_webhook_follow_a_running_hour,
        silence_closes_past_windows_but_no_running_one,
        a_view_or_a_stream_that_is_made_again_has_higher_revisions_and_other_ids,
        a_new_follower_gets_the_rows_whose_publications_are_retired,
        every_way_out_keeps_all_digits
    ]
);

fn readers_and_a_webhook_follow_a_running_hour(cluster: Cluster) {
    let webhook = Webhook::start();
    let options = format!(
        "refresh = '100ms', webhook = '{}', secret = 'whsec_{}', headers.authorization = 'Bearer 7', attempts = 3",
        webhook.url(),
        "A".repeat(32)
    );
    let meter = Meter::on(
        cluster,
        &[&usage("idle = '1h'"), &HOURLY.replace("retention = '400d'", &options)],
    );
    let delivered = |tokens: u32, state: &str| -> Value {
        wait_for(&format!("the {state} row with {tokens} tokens"), 20, || {
            let mut rows = webhook.taken().into_iter().map(|(_, row)| row);
            rows.find(|row| row["tokens"] == tokens && row["state"] == state)
        })
    };
    meter.post(&[prompt(1, "11-30T21:05", "acme", 10)]);
    let first = delivered(10, "open");
    meter.post(&[prompt(2, "11-30T21:06", "acme", 5)]);
    let second = delivered(15, "open");
    assert!(
        first["key"] == second["key"] && first["revision"].as_u64() < second["revision"].as_u64()
    );
    let headers = &webhook.requests()[0].headers;
    assert!(
        headers["authorization"] == "Bearer 7" && headers["webhook-signature"].starts_with("v1,")
    );

    let rows = meter.events(&["tail", "hourly", "--no-follow", "--json"]).json_lines();
    assert!(rows.len() >= 2 && rows.iter().all(|row| row["state"] == "open"), "{rows:?}");
    meter.post(&[prompt(3, "11-30T23:30", "birch", 1)]);
    delivered(15, "closed");
    meter.events(&["stop", "--wait"]);
    delivered(15, "final");
}

fn silence_closes_past_windows_but_no_running_one(cluster: Cluster) {
    let century = "CREATE MATERIALIZED VIEW century AS
                   SELECT date_bin(INTERVAL '36500 days', time) AS start, sum(tokens) AS tokens FROM usage GROUP BY ALL";
    let meter = Meter::on(cluster, &[&usage("idle = '100ms'"), HOURLY, century]);
    let last = |view| meter.events(&["tail", view, "--no-follow", "--json"]).json_lines().pop();
    meter.post(&[prompt(1, "11-30T21:05", "acme", 10)]);
    wait_for("the closed hour", 20, || last("hourly").filter(|row| row["state"] == "closed"));

    meter.post(&[prompt(2, "11-30T21:06", "acme", 5)]);
    let row = wait_for("the new total", 20, || last("century").filter(|row| row["tokens"] == 15));
    assert_eq!(row["state"], "open");
}

fn a_view_or_a_stream_that_is_made_again_has_higher_revisions_and_other_ids(cluster: Cluster) {
    let (webhook, stream) = (Webhook::start(), usage("retention = '90d'"));
    let meter = Meter::on(cluster, &[&stream]);
    let file = meter.write("one.ndjson", &prompt(1, "11-05T10:00", "acme", 10).to_string());
    let priced = |price: u32| {
        meter.csv(&format!(
            "CREATE MATERIALIZED VIEW cost WITH (webhook = '{}') AS SELECT sum(tokens * {price}) AS cost FROM usage",
            webhook.url()
        ));
        let (id, row) = wait_for("the row", 30, || {
            webhook.taken().into_iter().find(|(_, row)| row["cost"] == 10 * price)
        });
        (id, row["revision"].as_u64().unwrap())
    };
    meter.events(&["publish", "--from", &file]);
    let first = priced(2);
    meter.csv("DROP MATERIALIZED VIEW cost");
    let second = priced(3);
    meter.csv(&format!("DROP STREAM usage CASCADE; {stream}"));
    meter.events(&["publish", "--from", &file]);
    let third = priced(4);
    assert!(first.1 < second.1 && second.1 < third.1 && third.1 < 1 << 53);
    assert!(first.0 != second.0 && second.0 != third.0 && first.0 != third.0);
    assert!(
        webhook.taken().iter().all(|(_, row)| row["state"] == "open"),
        "a drop makes no row final"
    );
}

fn a_new_follower_gets_the_rows_whose_publications_are_retired(cluster: Cluster) {
    let meter = Meter::on(cluster, &[&usage("retention = '2d', horizon = '1h'"), HOURLY, TOTALS]);
    let tail = |view, after: &str| {
        meter.events(&["tail", view, "--no-follow", "--after", after]).json_lines()
    };
    let total = |rows: Vec<Value>| {
        let last = rows.iter().map(|row| (row["key"].to_string(), row["tokens"].as_u64().unwrap()));
        last.collect::<BTreeMap<_, _>>().values().sum::<u64>()
    };
    meter.post(&[prompt(0, "01-02T08:00", "quiet", 500)]);
    for month in 2..=6 {
        meter.post(&[prompt(month, &format!("0{month}-20T08:00"), "busy", 1)]);
        meter.await_retirement(1);
        for view in ["totals", "hourly"] {
            wait_for("all rows", 30, || {
                (total(tail(view, "0")) == u64::from(499 + month)).then_some(())
            });
        }
    }
    meter.events(&["check"]);
    meter.events(&["stop", "--wait"]);
    let rows = tail("hourly", "0");
    let quiet = rows.iter().find(|row| row["subject"] == "quiet").unwrap();
    assert!(
        quiet["cursor"].as_str().unwrap().starts_with("4000000000000000."),
        "it is of the baseline"
    );
    assert_eq!(quiet["state"], "final");
    assert_eq!(tail("hourly", rows[0]["cursor"].as_str().unwrap())[0], rows[1]);
    let sent = meter.cluster.http("node-1").events("/api/v1/streams/usage/hourly", None);
    assert_eq!(sent.filter(|(_, row)| row.contains("quiet")).count(), 1);
    assert_eq!(total(rows), 505);
}

fn every_way_out_keeps_all_digits(cluster: Cluster) {
    let (webhook, amount) = (Webhook::start(), "987654321098.765432");
    let view = format!(
        "CREATE MATERIALIZED VIEW cost WITH (webhook = '{}') AS SELECT price, sum(price) AS cost FROM usage GROUP BY ALL",
        webhook.url()
    );
    let meter = Meter::on(cluster, &[&usage("retention = '90d'"), &view]);
    let events = [prompt(1, "11-05T10:00", "acme", 1), prompt(2, "11-05T10:00", "acme", "dead")];
    let body = Value::from(events).to_string().replace("\"0.001\"", amount);
    assert_eq!(meter.send("POST", "streams/usage/events", &body).receipt()["dead_count"], 1);
    meter.events(&["stop", "--wait"]);
    let written = |command: &str, option: &str| {
        let file = meter.write("out.ndjson", "");
        meter.events(&[command, option, &file]);
        std::fs::read_to_string(file).unwrap()
    };
    let letter = meter.events(&["dead", "--json"]).json();
    let dead_id = letter["dead_id"].as_str().unwrap();
    for text in [
        written("audit", "--jsonl"),
        meter.events(&["audit", "--sql", "SELECT payload_json FROM events_in"]).stdout,
        meter.events(&["tail", "cost"]).json_lines()[0]["cost"].to_string(),
        meter.events(&["dead", "show", dead_id]).stdout,
        letter.to_string(),
        meter.send("GET", &format!("streams/usage/dead/{dead_id}"), "").json().to_string(),
        meter.rows("SELECT price FROM usage").to_string(),
        webhook.taken()[0].1["cost"].to_string(),
    ] {
        assert!(text.contains(amount), "{text}");
    }
    assert_eq!(meter.events(&["trace", &format!("cost/{amount}")]).stdout, "api/1\n");
}
