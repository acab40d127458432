//! A meter's work spreads over all nodes, also over those that are added later.

use serde_json::{Value, json};
use tests::cluster::wait_for;

use super::meter::{HOURLY, Meter, prompt, usage};

const REFUNDS: &str =
    "CREATE MATERIALIZED VIEW refunds AS SELECT count(*) AS n FROM usage WHERE type = 'refund'";
const LARGE: &str = "CREATE MATERIALIZED VIEW large AS
    SELECT subject, ('x' || count(*))::bigint AS failing FROM usage GROUP BY ALL HAVING sum(tokens) >= 29900";
const SUMS: &str = "SELECT count(*), sum(tokens), max(n) FROM hourly, refunds";

/// A name that does not compress, so that the views are worth a scan at their hosts.
fn customer(number: u32) -> String {
    format!("{:x}", cortado_protocol::content_hash(&number.to_le_bytes()))
}

/// Waits until so many nodes share the slots and the shards evenly.
fn await_shares(meter: &Meter, nodes: u64) {
    wait_for("even shares", 60, || {
        let ring = meter.cluster.json(&["ring"]);
        let all = ring["streams"][0]["nodes"].as_array()?;
        let total = |field| all.iter().filter_map(|node| node[field].as_u64()).sum::<u64>();
        let is_even = |node: &Value| {
            node["hosts"] == node["folds"] && node["hosts"].as_u64() <= Some(64_u64.div_ceil(nodes))
        };
        (all.len() as u64 == nodes && all.iter().all(is_even))
            .then(|| assert_eq!(["stores", "folds", "hosts"].map(total), [192, 64, 64]))
    });
}

#[test]
fn added_nodes_take_their_shares_and_scan_their_shards() {
    let mut meter = Meter::up(3, &[&usage("retention = '90d'"), HOURLY, REFUNDS, LARGE]);
    meter.post(&Vec::from_iter(
        (0..20_000).map(|id| prompt(id, "11-01T10:00", &customer(id % 10_000), id)),
    ));
    assert_eq!(meter.rows(SUMS), json!([[10_000, 199_990_000, 0]]));
    await_shares(&meter, 3);
    meter.cluster.local("add").args(&["--count", "3"]).run().ok();
    await_shares(&meter, 6);
    let shown = meter.cluster.cortado(&["ring"]).run().ok().stdout;
    assert!(shown.contains("HOSTS: shards") && shown.contains("6 of 6 members alive"), "{shown}");
    assert_eq!(meter.send("GET", "ring", "").json()["streams"][0]["stream"], "usage");

    // Only stages on the nodes have times.
    assert!(meter.sql(&format!("EXPLAIN ANALYZE {SUMS}")).run().ok().stdout.contains(" ms"));
    meter.csv(&format!("CREATE TABLE plans AS SELECT '{}' AS subject", customer(7)));
    meter.token = meter.cluster.token("dashboard", "reader");
    assert_eq!(meter.rows(SUMS), json!([[10_000, 199_990_000, 0]]));
    assert_eq!(
        meter.rows("SELECT sum(tokens) FROM hourly JOIN plans USING (subject)"),
        json!([[10_014]])
    );
    assert_eq!(meter.rows("SELECT count(subject) FROM large"), json!([[50]]));
    let look_up = meter.ask(&format!("SELECT * FROM large WHERE subject = '{}'", customer(9_999)));
    assert!(meter.ask("SELECT * FROM large").json_error().ends_with(&look_up.json_error()));

    meter.cluster.await_refills();
    let coordinator = meter.cluster.coordinator(&meter.job());
    meter.cluster.kill(&meter.cluster.others(&coordinator)[0]);
    meter.node = coordinator;
    let answer = meter.ask(SUMS).json();
    assert_eq!(answer["rows"], json!([[10_000, 199_990_000, 0]]));
    assert_eq!(answer["cuts"].as_array().unwrap().len(), 1);
}
