//! A node crashes while the catalog adopts the tables of release 0.1.2.
//!
//! Each member stores its voter id, and then a promise. Then one of them stores the adopted tables, and sends them to
//! the others.

use tests::cluster::{CatalogCrash, Released};

use super::answers::assert_no_errors;
use super::sql::{assert_answers, csv};

/// The owner of most tables, whom only a catalog with the adopted tables names.
const OWNER: &str = "local";
/// Every write has this text.
const ANY: &str = "";

/// The number of nodes that have stored the adopted tables.
fn holders(cluster: &Released) -> usize {
    let files = cluster.nodes().into_iter().map(|node| node.path().join("data/state-catalog"));
    let contents = files.filter_map(|file| std::fs::read(file).ok());
    contents.filter(|bytes| String::from_utf8_lossy(bytes).contains(OWNER)).count()
}

/// Kills a node at a step of [`CatalogCrash`], starts it again, and checks all tables. Returns the number of
/// [`holders`] after the crash.
fn crash_and_recover(text: &str, step: u64) -> usize {
    let cluster = Released::unpack("302e073/data-killed");
    assert_eq!(holders(&cluster), 0);
    let crashed = cluster.start_until(&CatalogCrash::compile(&cluster.path(""), text, step));
    let holders = holders(&cluster);

    // The release has dropped the first table, and keeps the second.
    let [free, taken] = ["dropped", "sales"].map(|table| {
        cluster.cortado(&["sql", &format!("CREATE TABLE {table} AS SELECT 2 AS n")]).spawn()
    });
    cluster.start(&crashed);
    free.wait().ok();
    taken.wait().exits(2, &["exists"]);
    assert_answers(&cluster, "stored");
    assert_eq!(csv(&cluster, "FROM dropped"), "n\n2\n");
    let listed = |node: &str| {
        cluster.cortado(&["sql", "SHOW TABLES", "--connect", &cluster.address(node)]).run().ok()
    };
    assert_eq!(listed(&crashed).stdout, listed(&cluster.others(&crashed)[0]).stdout);
    assert_no_errors(&cluster);
    holders
}

#[test]
fn the_adoption_begins_again_after_a_crash_at_a_promise() {
    // Three voter ids and three promises are stored, and the last promise is not sent.
    assert_eq!(crash_and_recover(ANY, 12), 0);
}

#[test]
fn the_adoption_begins_again_after_a_crash_that_loses_the_adopted_tables() {
    assert_eq!(crash_and_recover(OWNER, 1), 0);
}

#[test]
fn adopted_tables_that_only_a_crashed_node_has_stored_reach_the_others() {
    assert_eq!(crash_and_recover(OWNER, 2), 1);
}

#[test]
fn a_node_that_crashes_as_the_adopted_tables_arrive_gets_them_later() {
    assert!(crash_and_recover(OWNER, 3) >= 1);
}
