//! Meters of release 0.3.0 keep their rows and go on, in the data folders and in a backup.

use serde_json::json;
use tests::cluster::{Released, path_text, wait_for};

use super::access::assert_listed_tokens;
use super::answers::{self, also_after_a_restart, assert_keeps};
use super::sql::{assert_answers, csv, post};
use super::streams::{ask, old_rows, rows};
use super::views::await_costs;

/// Checks the rows, the outputs, the letter of the displaced event, and the tokens.
pub(super) fn assert_stored(cluster: &Released) {
    assert_answers(cluster, "stored");
    for output in ["spent", "deadletter.validation"] {
        let (old, now) = (old_rows(cluster, "usage", output), rows(cluster, "usage", output, None));
        assert_keeps(output, &old.clone().into(), &now[..old.len()].into(), &[]);
    }
    let old = answers::json(cluster, "streams/usage/check.json");
    assert_keeps("the check", &old, &ask(cluster, "usage", &["check"]), &["views"]);
    assert_listed_tokens(cluster);
}

pub(super) fn all_is_as_it_was(cluster: &Released) {
    cluster.start_all();
    also_after_a_restart(cluster, || assert_stored(cluster));
}

fn change(cluster: &Released) {
    cluster.cortado(&["sql", "-f", &path_text(&cluster.path("inputs/more.sql"))]).run().ok();
}

fn assert_changed(cluster: &Released) {
    assert_answers(cluster, "changed");
    assert_eq!(ask(cluster, "usage", &["check"])["ok"], true);
}

pub(super) fn the_webhook_gets_its_waiting_rows_and_writes_go_on(cluster: &Released) {
    cluster.start_all();
    await_costs(cluster, "stored");
    let more = std::fs::read(cluster.path("inputs/more-usage.ndjson")).unwrap();
    assert_eq!(post(cluster, "usage", &more)["dead_count"], 0);
    assert_answers(cluster, "continued");
    change(cluster);
    await_costs(cluster, "changed");
    also_after_a_restart(cluster, || assert_changed(cluster));
}

/// The release would have dropped these windows with the events, after three days.
pub(super) fn a_view_that_names_no_retention_keeps_its_windows(cluster: &Released) {
    cluster.start_all();
    let later =
        br#"{"source": "api", "id": "later", "time": "2025-12-01T00:00:00Z", "subject": "acme"}"#;
    assert_eq!(post(cluster, "usage", later)["dead_count"], 0);
    wait_for("November's first days to retire", 60, || {
        (ask(cluster, "usage", &["status"])["retired_before"].as_str()? > "2025-11-20")
            .then_some(())
    });
    let [query, old] =
        ["sql", "csv"].map(|kind| answers::text(cluster, &format!("sql/stored/days.{kind}")));
    let query = format!("SET dialect = 'cortado'; {query}");
    also_after_a_restart(cluster, || assert_eq!(csv(cluster, &query), old));
}

/// Restores the backup into the emptied cluster.
pub(super) fn restore(cluster: &Released) {
    for node in cluster.nodes() {
        std::fs::remove_dir_all(node.path().join("data")).unwrap();
    }
    cluster.start_all();
    let (backup, old) = (path_text(&cluster.path("backup")), answers::json(cluster, "backup.json"));
    assert_eq!(cluster.json(&["backup", "verify", &backup])["whole"], json!([old["id"]]));
    let restored = cluster.json(&["backup", "restore", &backup]);
    assert_keeps("the backup", &old, &restored, &["written_bytes"]);
    assert_answers(cluster, "stored");
}

/// Sends the events and the statements with which the release went on. A backup has no tokens, so nothing is posted.
pub(super) fn go_on_after_a_restore(cluster: &Released) {
    let more = path_text(&cluster.path("inputs/more-usage.ndjson"));
    ask(cluster, "usage", &["publish", "--from", &more]);
    change(cluster);
    assert_changed(cluster);
}

pub(super) fn the_backup_is_whole_and_goes_on(cluster: &Released) {
    restore(cluster);
    go_on_after_a_restore(cluster);
}
