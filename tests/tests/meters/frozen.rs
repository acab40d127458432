//! A view with frozen copies of tables loses no event whose partner comes later, and keeps no old copies.

use serde_json::{Value, json};
use tests::cluster::path_text;

use super::meter::{Meter, prompt, usage};

const SPENT: &str = "CREATE MATERIALIZED VIEW spent WITH (tables = 'frozen') AS
    SELECT subject, sum(tokens * cents) AS cents FROM usage JOIN prices USING (subject) GROUP BY ALL";
const ALL: &str = "FROM spent ORDER BY subject";

fn status(meter: &Meter) -> Value {
    meter.events(&["status", "--json"]).json()
}

/// Its table `prices` is loaded from a file, and has only acme.
fn with_prices(view: &str) -> Meter {
    let meter = Meter::up(3, &[&usage("retention = '30d'")]);
    let file = meter.write("prices.csv", "subject,cents\nacme,2\n");
    meter.csv(&format!("CREATE TABLE prices AS FROM '{file}'; {view}"));
    meter
}

#[test]
fn the_events_of_a_new_customer_fail_their_rows_and_stay_until_a_refresh() {
    let mut meter = with_prices(SPENT);
    meter.post(&[prompt(1, "01-10T10:00", "acme", 100), prompt(2, "01-10T10:00", "zeta", 100)]);
    assert_eq!(meter.csv(ALL), ["acme,200"]);
    assert_eq!(status(&meter)["retirement_hold"], Value::Null);

    meter.csv("INSERT INTO prices VALUES ('zeta', 5)");
    let victim = meter.cluster.coordinator(&meter.job());
    meter.node = meter.cluster.others(&victim).remove(0);
    meter.post(&[prompt(3, "03-20T10:00", "zeta", 1)]);
    for failing in [ALL, "SELECT * FROM spent WHERE subject = 'zeta'", "CREATE SNAPSHOT bill"] {
        meter
            .sql(failing)
            .run()
            .exits(2, &["no partner", "'prices'", "REFRESH MATERIALIZED VIEW spent"]);
    }
    assert_eq!(meter.csv("SELECT cents FROM spent WHERE subject = 'acme'"), ["200"]);

    // A vacuum takes a checkpoint, which would retire January.
    meter.csv("VACUUM usage");
    meter.cluster.kill(&victim);
    meter.sql(ALL).run().exits(2, &["no partner"]);
    assert_eq!(status(&meter)["retirement_hold"]["views"], json!(["spent"]));
    assert_eq!(meter.csv("SELECT count(*) FROM usage"), ["3"]);

    meter.csv("REFRESH MATERIALIZED VIEW spent");
    meter.await_retirement(1);
    assert_eq!(meter.csv(ALL), ["acme,200", "zeta,505"]);
}

#[test]
fn an_acknowledgement_accepts_only_the_events_that_have_come_and_lets_them_retire() {
    let meter = with_prices(&SPENT.replace("JOIN", "LEFT JOIN"));
    meter.csv("INSERT INTO prices VALUES ('zeta', 5)");
    meter.post(&[prompt(1, "01-10T10:00", "zeta", 100), prompt(2, "01-10T10:00", "birch", 1)]);
    meter.csv("DELETE FROM usage WHERE subject = 'zeta'");
    assert_eq!(meter.csv("SELECT * FROM spent WHERE subject = 'zeta'"), [""; 0]);
    meter.sql(ALL).run().exits(2, &["no partner"]);
    meter.csv("ALTER MATERIALIZED VIEW spent ACKNOWLEDGE WARNINGS");
    assert_eq!(meter.csv(ALL), ["birch,"]);

    meter.post(&[prompt(3, "03-20T10:00", "zeta", 1)]);
    meter.await_retirement(1);
    meter.sql(ALL).run().exits(2, &["no partner", "2024-03-20"]);

    meter.events(&["stop", "--wait"]);
    meter.sql(ALL).run().exits(2, &["no partner", "2024-03-20"]);
    meter.csv("ALTER MATERIALIZED VIEW spent ACKNOWLEDGE WARNINGS");
    assert_eq!(meter.csv(ALL), ["birch,", "zeta,"]);
}

#[test]
fn refreshes_leave_no_copies_behind() {
    let budgets = "CREATE TABLE prices AS SELECT md5(n::text) AS subject, 1 AS cents FROM generate_series(1, 5000) AS n";
    let meter = Meter::up(3, &[&usage("retention = '30d'"), budgets, SPENT]);
    meter.post(&[prompt(1, "01-10T10:00", "new 8", 100)]);
    let backup = |name: &str| {
        let folder = path_text(&meter.cluster.path(name));
        meter.cluster.json(&["backup", "create", &folder])["bytes"].as_u64().unwrap()
    };
    let first = backup("first");
    for n in 1..=8 {
        // A node that was away has a copy that the others have dropped.
        if n == 3 {
            meter.cluster.kill("node-3");
        }
        meter.csv(&format!(
            "INSERT INTO prices VALUES ('new {n}', 3); REFRESH MATERIALIZED VIEW spent"
        ));
    }
    meter.cluster.start("node-3");
    meter.cluster.await_members();
    meter.cluster.await_moves();
    let nodes = ["node-1", "node-2", "node-3"];
    meter.cluster.kill_together(&nodes);
    nodes.into_iter().for_each(|node| meter.cluster.start(node));
    meter.cluster.await_members();
    let last = backup("last");
    assert!(last < 2 * first, "{first} bytes have become {last}");
    assert_eq!(meter.csv(ALL), ["new 8,300"]);

    let restored = Meter::up(1, &["SHOW TABLES"]);
    restored
        .cluster
        .cortado(&["backup", "restore", &path_text(&meter.cluster.path("last"))])
        .run()
        .ok();
    assert_eq!(restored.csv(ALL), ["new 8,300"]);
}
