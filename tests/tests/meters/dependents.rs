//! A plain view reads the streams and the materialized views that it was made for, whatever becomes of their names.

use cortado_protocol::catalog::{CatalogRequest, Commit, Edit, Heading, Object, Objects};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use serde_json::{Value, json};
use tests::cluster::{Cluster, path_text, wait_for};

use super::meter::{Meter, prompt, usage};

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        a_plain_view_follows_its_objects_and_keeps_them_from_being_dropped,
        no_change_of_columns_breaks_a_plain_view_or_changes_its_meaning,
        a_plain_view_fails_if_a_client_who_does_not_see_it_drops_its_object,
        the_plain_views_of_release_0_2_are_pinned_and_stay_with_a_stream_that_ends,
        a_restored_plain_view_reads_the_restored_stream
    ]
);

const TOKENS: &str = "CREATE MATERIALIZED VIEW tokens AS SELECT sum(tokens) AS n FROM usage";
const CALLS: &str = "CREATE MATERIALIZED VIEW calls AS SELECT count(*) AS n FROM usage";
const INVOICE: &str = "CREATE VIEW invoice AS SELECT n FROM tokens";
const RAW: &str = "CREATE VIEW raw AS SELECT sum(tokens) AS n FROM usage";
const SWAP: &str = "ALTER MATERIALIZED VIEW tokens RENAME TO former; ALTER MATERIALIZED VIEW calls RENAME TO tokens";

/// 1,000 tokens in 2 calls.
fn billed(cluster: Cluster) -> Meter {
    let meter = Meter::on(cluster, &[&usage("horizon = '1h'"), TOKENS, CALLS, INVOICE, RAW]);
    meter.post(&[prompt(1, "11-01T10:00", "acme", 400), prompt(2, "11-01T10:00", "acme", 600)]);
    meter
}

/// Checks the answer of a new session, and that of a node which has its caches.
#[track_caller]
fn check(meter: &Meter, from: &str, n: u32) {
    assert_eq!(meter.csv(&format!("FROM {from}")), [n.to_string()], "{from}");
    assert_eq!(meter.rows(&format!("FROM {from}")), json!([[n]]), "{from}");
}

fn a_plain_view_follows_its_objects_and_keeps_them_from_being_dropped(cluster: Cluster) {
    let meter = billed(cluster);
    meter.csv("CREATE VIEW doubled AS SELECT 2 * n AS n FROM invoice");
    check(&meter, "invoice", 1_000);
    meter.csv(&format!("REFRESH MATERIALIZED VIEW tokens; {SWAP}; CREATE SNAPSHOT swapped"));
    check(&meter, "invoice", 1_000);
    check(&meter, "doubled", 2_000);
    check(&meter, "(SELECT invoice.n + tokens.n FROM invoice, tokens)", 1_002);
    check(&meter, "invoice AT (SNAPSHOT => 'swapped')", 1_000);
    meter.sql("SHOW CREATE VIEW invoice").run().exits(0, &["says tokens; write \"former\" there"]);
    meter.csv("CREATE OR REPLACE MATERIALIZED VIEW former AS SELECT max(tokens) AS most, sum(3 * tokens) AS n FROM usage");
    check(&meter, "invoice", 3_000);

    meter.csv(&format!("ALTER STREAM usage RENAME TO earlier; {}", usage("horizon = '1h'")));
    meter.csv("INSERT INTO usage (source, id, time, tokens) VALUES ('api', '1', '2024-11-01', 7)");
    check(&meter, "raw", 1_000);

    meter.sql("DROP MATERIALIZED VIEW former").run().exits(2, &["reads 'former'", "CASCADE"]);
    meter.csv("DROP MATERIALIZED VIEW tokens; DROP STREAM usage");
    meter.sql("DROP MATERIALIZED VIEW former CASCADE").run().exits(0, &["'invoice'", "'doubled'"]);
    meter.sql("DROP STREAM earlier").run().exits(2, &["the view 'raw' reads 'earlier'"]);
    meter.sql("DROP STREAM earlier CASCADE").run().exits(0, &["the view 'raw' is dropped, too"]);
    assert_eq!(meter.csv("SHOW VIEWS"), [""; 0]);
}

fn no_change_of_columns_breaks_a_plain_view_or_changes_its_meaning(cluster: Cluster) {
    let meter = billed(cluster);
    meter.csv(
        "CREATE TABLE plans AS SELECT 'acme' AS customer, 500 AS cap;
         CREATE VIEW above AS SELECT (SELECT count(*) FROM usage WHERE tokens > cap) AS n FROM plans;
         CREATE VIEW over_cap AS SELECT (SELECT count(*) FROM tokens WHERE n > cap) AS n FROM plans;
         CREATE VIEW kinds AS SELECT count(DISTINCT model) * 1 AS n FROM usage GROUP BY ALL;
         CREATE VIEW rows_of_calls AS SELECT count(*) AS n FROM calls",
    );
    for (statement, why) in [
        ("ALTER STREAM usage DROP COLUMN model", "the view 'kinds' could not be read any more"),
        ("ALTER STREAM usage ADD cap bigint", "the view 'above' would mean something else"),
        (
            "CREATE OR REPLACE MATERIALIZED VIEW tokens AS SELECT sum(tokens) AS total FROM usage",
            "the view 'invoice' could not be read any more",
        ),
        (
            "CREATE OR REPLACE MATERIALIZED VIEW tokens AS SELECT sum(tokens) AS n, sum(2 * tokens) AS cap FROM usage",
            "the view 'over_cap' would mean something else",
        ),
    ] {
        meter.sql(statement).run().exits(2, &[why]);
    }
    meter.csv(
        "ALTER STREAM usage ADD n bigint; ALTER STREAM usage DROP COLUMN type;
         CREATE OR REPLACE MATERIALIZED VIEW calls AS SELECT count(*) AS calls FROM usage",
    );
    for (view, n) in [("invoice", 1_000), ("above", 1), ("kinds", 1), ("rows_of_calls", 1)] {
        check(&meter, view, n);
    }
}

fn a_plain_view_fails_if_a_client_who_does_not_see_it_drops_its_object(cluster: Cluster) {
    let meter = Meter::on(cluster, &["SHOW TABLES"]);
    let profile = meter.cluster.profile("alice", "client");
    let alice = |sql: &str| tests::cluster::Cortado::at(&profile, &["sql", sql]).run().ok();
    alice(&format!("{}; {TOKENS}", usage("horizon = '1h'")));
    meter.csv("CREATE VIEW invoice AS SELECT n FROM \"alice:tokens\"");
    alice(&format!("DROP MATERIALIZED VIEW tokens; {}", CALLS.replace("calls", "tokens")));
    meter.sql("FROM invoice").run().exits(2, &["'alice:tokens' that was dropped"]);
    assert!(meter.csv("SHOW VIEWS").concat().contains("that was dropped"));
}

fn ask(meter: &Meter, request: CatalogRequest) -> ClientResponse {
    meter.cluster.request(&ClientRequest::Catalog(request))
}

fn list(meter: &Meter) -> Objects {
    match ask(meter, CatalogRequest::LIST) {
        ClientResponse::Listing(listing) => listing.objects,
        other => panic!("{other:?}"),
    }
}

fn definition_of(object: &Object) -> Value {
    object.content.as_ref().unwrap().definition.parse().unwrap()
}

/// Stores all plain views as release 0.2.0 does.
fn unpin(meter: &Meter) {
    let Objects { version, objects, .. } = list(meter);
    let edit = |object: Object| {
        let mut definition = definition_of(&object);
        definition.as_object_mut().unwrap().remove("pins").unwrap();
        let (Object { id, name, owner, kind, .. }, definition) = (object, definition.to_string());
        Edit {
            object: id,
            heading: Some(Heading { name, owner, kind, definition }),
            ..Edit::default()
        }
    };
    let edits = objects.into_iter().map(edit).collect();
    let commit =
        Commit { id: version, snapshot: version, sent_after: version, edits, ..Commit::default() };
    let verdict = ask(meter, CatalogRequest::Transact(Box::new(commit.into()), [].into()));
    assert!(format!("{verdict:?}").contains("Committed"), "{verdict:?}");
}

fn the_plain_views_of_release_0_2_are_pinned_and_stay_with_a_stream_that_ends(cluster: Cluster) {
    let meter = billed(cluster);
    unpin(&meter);
    wait_for("the pins", 30, || {
        list(&meter)
            .objects
            .iter()
            .all(|view| definition_of(view)["pins"].is_object())
            .then_some(())
    });
    unpin(&meter);
    meter.csv(SWAP);
    check(&meter, "invoice", 1_000);

    let job = meter.job();
    meter.events(&["stop", "--wait"]);
    meter.events(&["start"]);
    meter.sql("FROM raw").run().exits(0, &["no events of the one that has the name 'usage' now"]);
    check(&meter, "raw", 1_000);
    meter.sql(&format!("DROP STREAM \"{job}\"")).run().exits(2, &["has views: former, tokens"]);
    check(&meter, "invoice", 1_000);
    let dropped = meter.sql(&format!("DROP STREAM \"{job}\" CASCADE")).run();
    dropped.exits(0, &["the view 'invoice' is dropped, too", "the view 'raw' is dropped, too"]);
}

fn a_restored_plain_view_reads_the_restored_stream(cluster: Cluster) {
    let meter = billed(cluster);
    let vault = path_text(&meter.cluster.path("vault"));
    let backup = |arguments: &[&str]| meter.cluster.cortado(&["backup"]).args(arguments).run().ok();
    meter.csv(SWAP);
    backup(&["create", &vault]);
    meter.csv("DROP STREAM usage CASCADE");
    backup(&["restore", &vault, "--only", "usage"]);
    backup(&["restore", &vault, "--skip-existing"]);
    meter.csv("INSERT INTO usage (source, id, time, tokens) VALUES ('api', '3', '2024-11-01', 7)");
    check(&meter, "invoice", 1_007);

    // The present stream stays beside a second copy.
    meter.csv(
        "CREATE VIEW present AS SELECT n FROM former; DROP VIEW invoice; DROP VIEW raw;
         DROP MATERIALIZED VIEW tokens; ALTER MATERIALIZED VIEW former RENAME TO newer;
         ALTER STREAM usage RENAME TO beside",
    );
    backup(&["restore", &vault]);
    check(&meter, "present", 1_007);
    check(&meter, "invoice", 1_000);
}
