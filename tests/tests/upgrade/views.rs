//! Views go on from their stored states, and their readers and webhooks miss no row.

use std::collections::BTreeMap;

use serde_json::Value;
use tests::cluster::{Released, wait_for};

use super::answers::{self, also_after_a_restart};
use super::sql::{assert_answers, csv, post};
use super::streams::{ask, old_rows, rows};

/// The cost of each customer in the view `spent`.
type Costs = BTreeMap<String, f64>;

/// What a reader knows who keeps the first row with the highest revision of each key.
fn newest(rows: impl IntoIterator<Item = Value>) -> Costs {
    let mut rows: Vec<_> = rows.into_iter().collect();
    rows.reverse();
    rows.sort_by_key(|row| row["revision"].as_u64().unwrap());
    let cost =
        |row: &Value| (row["subject"].as_str().unwrap().to_owned(), row["cost"].as_f64().unwrap());
    rows.iter().map(cost).collect()
}

/// Waits until the webhook, a reader with an old cursor and a new reader have the costs that the old program gave.
pub(super) fn await_costs(cluster: &Released, folder: &str) {
    let answer = answers::text(cluster, &format!("sql/{folder}/spent.csv"));
    let fields = answer.lines().skip(1).map(|line| line.split(',').collect::<Vec<_>>());
    let costs: Costs = fields.map(|row| (row[0].to_owned(), row[1].parse().unwrap())).collect();
    assert_eq!(costs.len(), 2);
    wait_for(&format!("the webhook to get {costs:?}"), 30, || {
        (newest(cluster.webhook().taken().into_iter().map(|(_, row)| row)) == costs).then_some(())
    });
    let old = old_rows(cluster, "usage", "spent");
    let rest = rows(cluster, "usage", "spent", old.last());
    assert_eq!(newest([old, rest].concat()), costs);
    assert_eq!(newest(rows(cluster, "usage", "spent", None)), costs);
}

pub(super) fn views_go_on_with_their_states_revisions_and_webhook(cluster: &Released) {
    cluster.start_all();
    await_costs(cluster, "stored");
    let more = std::fs::read(cluster.path("inputs/more-usage.ndjson")).unwrap();
    assert_eq!(post(cluster, "usage", &more)["dead_count"], 0);
    let kept =
        "SELECT region, sum(weight) AS weight FROM usage WHERE time >= '2025-11-06' GROUP BY ALL";
    csv(cluster, &format!("CREATE MATERIALIZED VIEW added AS {kept}"));
    also_after_a_restart(cluster, || {
        assert_answers(cluster, "continued");
        await_costs(cluster, "continued");
        assert_eq!(csv(cluster, "SELECT * FROM added"), csv(cluster, kept));
        assert_eq!(ask(cluster, "usage", &["check"])["ok"], true);
    });
}
