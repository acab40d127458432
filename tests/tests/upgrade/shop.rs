//! Constraints, sequences, grants, idempotency keys and commits of release 0.3.0 still hold.

use tests::cluster::{Answer, Postgres, Released, path_text};

use super::access::{bearer, token};
use super::answers::{self, also_after_a_restart, assert_keeps};
use super::meters;
use super::sql::{assert_answers, csv};
use super::streams::{ask, assert_as_it_was};

/// Sends SQL over HTTP with one of the release's tokens.
fn send(cluster: &Released, name: &str, statement: &str) -> Answer {
    let headers = [("Authorization", &*bearer(cluster, name)), ("Accept", "text/csv")];
    cluster.http("node-2").send("POST", "/api/v1/sql", &headers, statement.as_bytes())
}

fn assert_grants(cluster: &Released) {
    let rows = |name, statement| {
        let answer = send(cluster, name, statement);
        assert_eq!(answer.status, 200, "{name}: {}", answer.body);
        answer.body
    };
    let invoices = answers::text(cluster, "sql/stored/shop.invoices.csv");
    assert_eq!(rows("finance", "FROM shop.invoices"), invoices);
    assert_eq!(rows("expiring", "FROM shop.invoices"), invoices);
    // The token that was derived for acme gets the header and the first row.
    let all = answers::text(cluster, "sql/stored/by_subject.csv");
    let own = rows("acme", "FROM shop.my_tokens");
    assert_eq!(Vec::from_iter(own.lines()), Vec::from_iter(all.lines().take(2)));
    for (name, statement) in [
        ("finance", "DELETE FROM shop.invoices"),
        ("finance", "FROM shop.my_tokens"),
        ("acme", "FROM shop.invoices"),
    ] {
        assert_eq!(send(cluster, name, statement).status, 403, "{name}: {statement}");
    }
}

fn assert_constraints(cluster: &Released, token: &str) {
    let address = cluster.nodes()[0].pg_addr().unwrap();
    let mut admin = Postgres::log_in(address, "billing", token).unwrap();
    for (statement, code) in [
        ("INSERT INTO shop.customers (id, name) VALUES (1, 'other')", "23505"),
        ("INSERT INTO shop.customers (id, name) VALUES (9, 'acme')", "23505"),
        ("UPDATE shop.customers SET seats = 0", "23514"),
        ("UPDATE shop.invoices SET number = 1", "23505"),
        ("UPDATE shop.invoices SET customer = 3", "23503"),
        // 3 / 2 is 1 only in the dialect of this check.
        ("UPDATE in_postgres SET n = 3", "23514"),
        ("INSERT INTO spendings (id, amount) VALUES ('refund', -1)", "23514"),
    ] {
        let error = admin.query(statement).error;
        assert_eq!(error.as_ref().map(|error| &*error.0), Some(code), "{statement}: {error:?}");
    }
}

/// The release has added five seats under this key.
fn assert_key_is_known(cluster: &Released) {
    let script = path_text(&cluster.path("inputs/once.sql"));
    cluster.cortado(&["sql", "-f", &script, "--idempotency-key", "once"]).run().ok();
    assert_eq!(csv(cluster, "SELECT seats FROM shop.customers WHERE name = 'acme'"), "seats\n6\n");
}

pub(super) fn all_is_as_it_was_and_the_waiting_commit_is_relayed(cluster: &Released) {
    cluster.start_all();
    // Its client got no answer, so a query need not wait for that commit. A later one comes behind it.
    csv(cluster, "INSERT INTO spendings (id, amount) VALUES ('passing', 1)");
    csv(cluster, "DELETE FROM spendings WHERE id = 'passing'");
    also_after_a_restart(cluster, || {
        assert_answers(cluster, "relayed");
        assert_grants(cluster);
        assert_constraints(cluster, &token(cluster, "billing"));
        assert_key_is_known(cluster);
        meters::assert_stored(cluster);
        assert_as_it_was(cluster, "brief");
    });
}

pub(super) fn the_backup_has_constraints_keys_and_windows_and_goes_on(cluster: &Released) {
    meters::restore(cluster);
    let admin = cluster.token("billing", "admin");
    assert_constraints(cluster, admin.trim_start_matches("Bearer "));
    assert_key_is_known(cluster);
    let old = answers::json(cluster, "streams/brief/check.json");
    assert_keeps("the windows", &old, &ask(cluster, "brief", &["check"]), &["job"]);
    meters::go_on_after_a_restore(cluster);
}
