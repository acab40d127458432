//! Typed keys in a stream that began with rules 2. `crates/views/tests/slots/keys.rs` has keys of each type.

use std::ops::Range;

use serde_json::{Value, json};
use tests::cluster::path_text;

use super::meter::Meter;

const STREAM: &str =
    "CREATE STREAM usage (id uuid, time timestamp, PRIMARY KEY (id, time)) WITH (time = 'time')";

fn events(ids: Range<u32>, zone: &str) -> Vec<Value> {
    ids.map(
        |id| json!({ "id": format!("{id:032X}"), "time": format!("2024-05-05T08:00:00{zone}") }),
    )
    .collect()
}

/// Of four nodes, none owns all slots.
#[test]
fn an_upgraded_stream_compares_keys_by_value_and_a_retry_counts_once() {
    let meter = Meter::with_rules_2(4, STREAM);
    meter.csv("CREATE MATERIALIZED VIEW calls AS SELECT count(*) AS n FROM usage");
    let file = path_text(&meter.cluster.path("audit.db"));
    let check = |counted: u32, duplicates: u32| {
        let both = meter.csv("SELECT n FROM calls UNION ALL SELECT count(*) FROM usage");
        assert_eq!(both, [counted.to_string(), counted.to_string()]);
        let checked = meter.events(&["check", "--json"]).json();
        assert_eq!([&checked["recounted"], &checked["duplicates"]], [counted, duplicates]);
        let audited = meter.events(&["audit", "--out", &file, "--json"]).json();
        assert_eq!(
            [&audited["counted"], &audited["duplicates"]],
            [counted, duplicates],
            "{audited}"
        );
    };
    meter.publish(&[events(0..20, ".000Z"), events(0..5, "Z")].concat(), &[]);
    check(25, 0);

    assert_eq!(meter.events(&["upgrade", "--json"]).json()["new_schema_set"], 1);
    meter.publish(&[events(0..30, ".000Z"), events(0..30, "+00:00")].concat(), &[]);
    check(35, 50);
    meter.events(&["stop", "--wait"]);
    check(35, 50);
    let key = meter.events(&["tail", "calls", "--json"]).json_lines()[0]["key"].take();
    assert_eq!(meter.events(&["trace", key.as_str().unwrap()]).stdout.lines().count(), 35);
}
