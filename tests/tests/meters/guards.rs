//! Costly statements leave a meter working.

use serde_json::json;
use tests::cluster::wait_for;

use super::meter::{HOURLY, Meter, prompt, usage};

#[test]
fn a_reader_without_a_token_is_refused_within_little_memory() {
    let mut meter = Meter::up(1, &[&usage("retention = '4000d'"), HOURLY]);
    meter.post(&[prompt(1, "11-30T21:05", "acme", 5)]);
    let token = std::mem::take(&mut meter.token);
    let (long, copies) = ("repeat(repeat('x', 1000), 30000 + calls)", ["a"; 100].join(", "));
    let aggregates = |call: &str| {
        let calls =
            Vec::from_iter((0..100).map(|at| format!("{call} FILTER (WHERE calls > -{at})")));
        format!("SELECT {} FROM (SELECT calls, {long} AS a FROM hourly) s", calls.join(", "))
    };
    for (sql, told) in [
        (aggregates("max(a)"), "too long"),
        (aggregates("count(DISTINCT a)"), "too long"),
        (format!("SELECT {copies} FROM (SELECT {long} AS a FROM hourly) s"), "32.0 MiB"),
        (format!("SELECT {} FROM hourly", [long; 100].join(", ")), "32.0 MiB"),
        (format!("SELECT {}'a'{}", "position(".repeat(40), ", 'b')".repeat(40)), "steps"),
    ] {
        let answer = meter.ask(&sql);
        assert!(
            (400..500).contains(&answer.status) && answer.json_error().contains(told),
            "{answer:?}"
        );
    }
    assert!(meter.cluster.memory("node-1").peak < 512 << 20);
    meter.token = token;
    meter.post(&[prompt(2, "11-30T21:06", "acme", 7)]);
    assert_eq!(meter.rows("SELECT calls FROM hourly"), json!([[2]]));
}

#[test]
fn long_rows_of_a_view_are_published_in_steps() {
    let wide = "CREATE MATERIALIZED VIEW wide AS
        SELECT subject, repeat(repeat('x', 1000), 1000 + count(*)) AS long FROM usage GROUP BY ALL";
    let meter = Meter::up(1, &[&usage("retention = '4000d'"), wide]);
    meter.post(&Vec::from_iter((0..800).map(|id| prompt(id, "11-30T21:05", &id.to_string(), 1))));
    let published = || meter.events(&["status", "--json"]).json()["published"].as_u64();
    assert_eq!(wait_for("the rows", 120, || published().filter(|rows| *rows >= 800)), 800);
    let peak = meter.cluster.memory("node-1").peak;
    assert!(peak < 600 << 20, "{peak} bytes for 800 MB of rows");
}
