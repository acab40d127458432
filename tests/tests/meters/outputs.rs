//! The published rows of a view.

use serde_json::Value;
use tests::cluster::{Webhook, wait_for};

use super::meter::{HOURLY, Meter, prompt, usage};

#[test]
fn readers_and_a_webhook_follow_a_running_hour() {
    let webhook = Webhook::start();
    let options = format!(
        "refresh = '100ms', webhook = '{}', secret = 'whsec_{}', headers.authorization = 'Bearer 7', attempts = 3",
        webhook.url(),
        "A".repeat(32)
    );
    let meter =
        Meter::up(1, &[&usage("idle = '1h'"), &HOURLY.replace("retention = '400d'", &options)]);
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

#[test]
fn silence_closes_past_windows_but_no_running_one() {
    let century = "CREATE MATERIALIZED VIEW century AS
                   SELECT date_bin(INTERVAL '36500 days', time) AS start, sum(tokens) AS tokens FROM usage GROUP BY ALL";
    let meter = Meter::up(1, &[&usage("idle = '100ms'"), HOURLY, century]);
    let last = |view| meter.events(&["tail", view, "--no-follow", "--json"]).json_lines().pop();
    meter.post(&[prompt(1, "11-30T21:05", "acme", 10)]);
    wait_for("the closed hour", 20, || last("hourly").filter(|row| row["state"] == "closed"));

    meter.post(&[prompt(2, "11-30T21:06", "acme", 5)]);
    let row = wait_for("the new total", 20, || last("century").filter(|row| row["tokens"] == 15));
    assert_eq!(row["state"], "open");
}
