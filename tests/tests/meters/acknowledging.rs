//! Whoever has dealt with a warning can end it, and what happens afterwards warns again.

use serde_json::{Value, json};
use tests::cluster::wait_for;

use super::meter::{Meter, prompt, usage};

const TOTAL: &str = "CREATE MATERIALIZED VIEW total AS SELECT sum(tokens) AS tokens FROM usage";

/// Checks a part of each warning of a query.
#[track_caller]
fn check(meter: &Meter, from: &str, expected: &[&str]) {
    let answer = meter.ask(&format!("SELECT * FROM {from}")).json();
    let warnings = answer["warnings"].as_array().unwrap();
    let has = |(warning, part): (&Value, &&str)| warning.as_str().unwrap().contains(part);
    assert!(warnings.len() == expected.len() && warnings.iter().zip(expected).all(has), "{answer}");
}

/// Posts events of retired windows, and waits until the stream has so many dead letters.
fn post_late(meter: &Meter, events: &[Value], letters: usize) {
    meter.post(events);
    wait_for("the dead letters", 30, || {
        (meter.events(&["dead", "--json"]).json_lines().len() == letters).then_some(())
    });
}

#[test]
fn the_warning_of_a_late_event_ends_with_its_dead_letter_or_with_a_statement() {
    let monthly = "CREATE MATERIALIZED VIEW monthly WITH (retention = '400d') AS
                   SELECT date_trunc('month', time) AS month, sum(tokens) AS tokens FROM usage GROUP BY ALL";
    let meter = Meter::up(1, &[&usage("retention = '2d', horizon = '1h'"), TOTAL, monthly]);
    let (may, june) = (prompt(1, "05-10T10:00", "acme", 1), prompt(2, "06-10T10:00", "birch", 10));
    meter.post(&[may.clone(), june.clone()]);
    meter.post(&[prompt(3, "11-01T10:00", "cedar", 100)]);
    meter.await_retirement(1);
    post_late(&meter, &[may.clone(), june], 2);
    check(&meter, "total", &["leaves out 2 events that came too late"]);

    meter.events(&["dead", "delete", "--containing", "acme"]);
    check(&meter, "total", &["leaves out 1 event that came too late"]);
    check(&meter, "monthly WHERE month = '2024-05-01'", &[]);
    check(&meter, "monthly WHERE month = '2024-06-01'", &["leaves out 1 event"]);
    let for_view = "ALTER MATERIALIZED VIEW total ACKNOWLEDGE WARNINGS";
    meter.sql(for_view).run().exits(0, &["ALTER STREAM usage ACKNOWLEDGE WARNINGS ends"]);
    let for_stream = "ALTER STREAM usage ACKNOWLEDGE WARNINGS";
    let reader = meter.cluster.profile("page", "reader");
    tests::cluster::Cortado::at(&reader, &["sql", for_stream]).run().exits(2, &["role"]);
    meter.sql(for_stream).run().exits(0, &["acknowledged: the stream 'usage' leaves out 1 event"]);
    meter.csv(for_stream);
    check(&meter, "total", &[]);

    // The letter of June is acknowledged already, so its deletion ends no other warning.
    post_late(&meter, &[may], 2);
    meter.events(&["dead", "delete", "--containing", "birch"]);
    check(&meter, "total", &["leaves out 1 event that came too late"]);
    meter.events(&["dead", "delete", "--containing", "acme"]);
    meter.cluster.kill("node-1");
    meter.cluster.start("node-1");
    meter.events(&["stop", "--wait"]);
    check(&meter, "total", &[]);
    assert_eq!(meter.rows("FROM total"), json!([[111]]));
}

#[test]
fn a_letter_says_that_a_retired_window_may_include_its_repair() {
    let meter = Meter::up(1, &[&usage("retention = '2d', horizon = '1h'"), TOTAL]);
    let events = [prompt(1, "11-01T10:00", "acme", "many"), prompt(2, "11-03T10:00", "acme", 1)];
    assert_eq!(meter.try_post(&events).status, 422);
    meter.post(&[prompt(1, "11-01T10:00", "acme", 5)]);
    let letters = "SELECT reason LIKE '%may include a repair%' FROM dead_letters('usage')";
    assert!(meter.csv(letters).is_empty());
    meter.post(&[prompt(3, "11-04T10:00", "acme", 1)]);
    meter.await_retirement(2);
    assert_eq!(meter.csv(letters), ["true"]);
    assert_eq!(meter.csv("FROM total"), ["7"]);
}

#[test]
fn what_a_view_lacks_for_good_can_be_acknowledged() {
    let shares = |more: &str| {
        format!(
            "CREATE OR REPLACE MATERIALIZED VIEW shares AS SELECT sum(100.0 / tokens) AS share{more} FROM usage"
        )
    };
    let meter = Meter::up(1, &[&usage("retention = '2d', horizon = '1h'"), &shares("")]);
    meter.post(&[prompt(1, "05-10T10:00", "acme", 0), prompt(2, "05-10T10:00", "acme", 10)]);
    meter.post(&[prompt(3, "11-01T10:00", "acme", 0), prompt(4, "11-01T10:00", "acme", 50)]);
    meter.await_retirement(2);
    meter.csv(&format!("{TOTAL}; {}", shares(", max(tokens) AS most")));
    check(&meter, "total", &["lacks the events before"]);
    let fails =
        |advice: &str| meter.sql("FROM shares").run().exits(2, &["would lack events", advice]);
    fails("ACKNOWLEDGE WARNINGS");

    meter.csv("ALTER MATERIALIZED VIEW total ACKNOWLEDGE WARNINGS");
    check(&meter, "total", &[]);
    fails("ACKNOWLEDGE WARNINGS");
    let acknowledged = meter.sql("ALTER MATERIALIZED VIEW shares ACKNOWLEDGE WARNINGS").run();
    acknowledged.exits(0, &["acknowledged: the view 'shares' has null", "leaves out 2 events"]);
    assert_eq!(meter.csv("SELECT share FROM shares"), ["12.0"]);
    meter.csv("REFRESH MATERIALIZED VIEW shares; CREATE SNAPSHOT billed");
    check(&meter, "shares", &[]);
    check(&meter, "shares AT (SNAPSHOT => 'billed')", &[]);
    assert_eq!(meter.rows("SHOW VIEWS")[0][7], 2, "the column 'failed' keeps the whole number");

    meter.post(&[prompt(5, "11-01T10:00", "acme", 0)]);
    meter.csv(&shares(", max(tokens) AS most, min(tokens) AS least"));
    fails("UPDATE or DELETE");
    meter.csv("DELETE FROM usage WHERE id = '5'");
    check(&meter, "shares", &["has null for least"]);

    // The acknowledged event may retire. One that was not acknowledged fails its rows after its retirement, too.
    meter.post(&[prompt(6, "11-10T10:00", "acme", 1)]);
    wait_for("the retirement", 30, || {
        meter.csv("SELECT count(*) FROM usage").eq(&["1"]).then_some(())
    });
    check(&meter, "shares", &["has null for least"]);
    meter.post(&[prompt(7, "11-10T10:00", "acme", 0), prompt(8, "11-20T10:00", "acme", 1)]);
    wait_for("the retirement", 30, || {
        meter.csv("SELECT count(*) FROM usage").eq(&["1"]).then_some(())
    });
    fails("They are retired");
}
