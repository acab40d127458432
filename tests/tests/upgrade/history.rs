//! Changed tables, a corrected stream and replaced views keep their rows, in the data folders and in a backup.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::rc::Rc;
use std::time::Duration;

use cortado_client::sql::backup_session;
use cortado_sdk::ambient::{self, Ambient};
use cortado_session::Script;
use serde_json::{Value, json};
use tests::cluster::{Cortado, Postgres, Released, path_text, wait_for};

use super::access::{assert_listed_tokens, token};
use super::answers::{self, also_after_a_restart, assert_keeps, await_keeps};
use super::sql::{assert_answers, csv, post};
use super::streams::{ask, old_rows, rows};

/// Starts the nodes that ran last.
fn start_without_the_fourth(cluster: &Released) {
    ["node-1", "node-2", "node-3"].into_iter().for_each(|node| cluster.start(node));
}

/// Waits until all four nodes count, under today's protocol. Unpacked folders are copies, so they are refilled first.
fn await_upgrade(cluster: &Released) {
    wait_for("all nodes to count", 90, || {
        let nodes = cluster.json(&["nodes"]);
        let are_refilled = nodes["members"].as_array()?.iter().all(|node| node["reason"].is_null());
        let are_in = nodes["tolerance"]["out"] == json!([]) && nodes["tolerance"]["losses"] == 1;
        (are_in && are_refilled).then_some(())
    });
}

fn assert_stored(cluster: &Released) {
    assert_answers(cluster, "stored");
    let query = |text| cluster.cortado(&["sql", text]).run();
    query("FROM monthly").exits(0, &["has null for", "most"]);
    query("FROM spent").exits(0, &["has null for", "cost"]);
    query("FROM total").exits(0, &["too late"]);
    query("FROM orphan").exits(2, &["passing"]);
    let alice = Cortado::at(&cluster.path("profiles/alice"), &["sql", "FROM offers"]);
    assert_eq!(alice.run().ok().stdout, answers::text(cluster, "sql/stored/offers.csv"));
    repeat_on_the_same_day(cluster);
    assert_eq!(csv(cluster, "SELECT count(*) AS n FROM sales WHERE id = 1000"), "n\n1\n");
}

struct StoppedClock(Duration);

impl Ambient for StoppedClock {
    fn now(&self) -> Duration {
        self.0
    }

    fn random(&self) -> u64 {
        RandomState::new().hash_one(())
    }
}

/// Repeats the release's statement with its idempotency key, which holds for a day by the session's clock.
fn repeat_on_the_same_day(cluster: &Released) {
    let backup = answers::json(cluster, "backup.json");
    let made_ms = cortado_stream::parse_time(backup["created"].as_str().unwrap()).unwrap();
    let later = Duration::from_millis(made_ms.unsigned_abs()) + Duration::from_hours(23);
    let _clock = ambient::install(Rc::new(StoppedClock(later)));
    let text = std::fs::read_to_string(cluster.path("inputs/once.sql")).unwrap();
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let client = cortado::Cluster::from_folder(&cluster.dir()).unwrap();
        // Only a session in this process has that clock.
        let mut session = backup_session(client.into()).idempotent(Some("once".into()));
        let script = Script::parse(&text).unwrap();
        for at in 0..script.statements().len() {
            session.execute(&script, at, &()).await.unwrap();
        }
    });
}

fn assert_logins(cluster: &Released, node: usize) {
    let address = cluster.nodes()[node].pg_addr().unwrap();
    let log_in = |user, owner| Postgres::log_in(address, user, &token(cluster, owner));
    let mut billing = log_in("billing", "billing").unwrap();
    for name in answers::names(&cluster.path("answers/postgres")) {
        let (old, now) = (
            answers::text(cluster, &format!("postgres/{name}")),
            billing.query(&format!("SELECT * FROM {name}")),
        );
        assert_eq!(now.rows, Vec::from_iter(old.lines()), "{name}: {:?}", now.error);
    }
    let refused = log_in("rita", "rita").unwrap().query("DELETE FROM accounts").error;
    assert_eq!(refused.unwrap().0, "42501");
    for (user, owner) in [("mallory", "mallory"), ("billing", "rita")] {
        assert_eq!(log_in(user, owner).err().unwrap(), "28P01", "{user}");
    }
}

pub(super) fn all_is_as_it_was_before_and_after_the_absent_member_returns(cluster: &Released) {
    start_without_the_fourth(cluster);
    let old = answers::json(cluster, "nodes.json");
    let placement = json!({ "tolerance": old["tolerance"] });
    assert_eq!(old["tolerance"]["out"], json!(["node-4"]));
    await_keeps("the nodes", &placement, &["summary"], || cluster.json(&["nodes"]));
    let check = |node| {
        assert_stored(cluster);
        assert_logins(cluster, node);
        assert_listed_tokens(cluster);
        let old = answers::json(cluster, "streams/usage/check.json");
        assert_keeps("the check", &old, &ask(cluster, "usage", &["check"]), &["views"]);
        for output in ["audit.statements", "deadletter.validation", "deadletter.processing"] {
            let (old, now) =
                (old_rows(cluster, "usage", output), rows(cluster, "usage", output, None));
            assert_keeps(output, &old.into(), &now.into(), &[]);
        }
    };
    check(0);

    cluster.restart();
    await_upgrade(cluster);
    let members = cluster.json(&["nodes"])["members"].take();
    let zones = Vec::from_iter(members.as_array().unwrap().iter().map(|member| &member["zone"]));
    assert_eq!(zones, ["a", "b", "c", "a"]);
    check(3);
}

/// The rows that a follower has who keeps the highest revision of each key.
fn followed(mut rows: Vec<Value>) -> Vec<Value> {
    rows.sort_by_key(|row| row["revision"].as_u64().unwrap());
    let newest = BTreeMap::from_iter(rows.into_iter().map(|row| (row["key"].to_string(), row)));
    newest.into_values().filter(|row| row["deleted"] != true).collect()
}

/// Waits until a follower with the release's cursor has the rows that a query gives.
fn await_followed(cluster: &Released, view: &str) {
    let query = ["sql", &format!("FROM {view}"), "--format", "ndjson"];
    let tokens = |rows: Vec<Value>| {
        let mut pairs =
            Vec::from_iter(rows.iter().map(|row| format!("{} {}", row["subject"], row["tokens"])));
        pairs.sort();
        pairs
    };
    let expected = tokens(cluster.cortado(&query).run().ok().json_lines());
    let old = old_rows(cluster, "usage", view);
    wait_for(&format!("a follower of {view} to have {expected:?}"), 30, || {
        let all = [old.clone(), rows(cluster, "usage", view, old.last())].concat();
        (tokens(followed(all)) == expected).then_some(())
    });
}

/// Sends the events and the statements with which the release went on.
fn go_on(cluster: &Released, send: impl Fn(&[u8])) {
    send(&std::fs::read(cluster.path("inputs/more-usage.ndjson")).unwrap());
    // The first statement repeats a key, so it gets the changelog's upgrade step.
    let statements = std::fs::read_to_string(cluster.path("inputs/more.sql")).unwrap();
    csv(cluster, &statements.replacen(';', " ON CONFLICT DO NOTHING;", 1));
    assert_answers(cluster, "continued");
}

pub(super) fn writes_go_on_and_a_refresh_keeps_the_retired_rows(cluster: &Released) {
    cluster.start_all();
    await_upgrade(cluster);
    go_on(cluster, |events| assert_eq!(post(cluster, "usage", events)["dead_count"], 0));
    ["monthly", "total", "heavy"].into_iter().for_each(|view| await_followed(cluster, view));
    for view in ["daily", "monthly", "spent", "tiers", "total", "berlin"] {
        csv(cluster, &format!("REFRESH MATERIALIZED VIEW {view}"));
    }
    csv(cluster, "VACUUM usage; DROP VIEW orphan");
    also_after_a_restart(cluster, || {
        assert_answers(cluster, "continued");
        assert_eq!(ask(cluster, "usage", &["check"])["ok"], true);
    });
}

pub(super) fn the_backup_is_whole_and_goes_on_in_an_empty_cluster(cluster: &Released) {
    for node in cluster.nodes() {
        std::fs::remove_dir_all(node.path().join("data")).unwrap();
    }
    cluster.start_all();
    let (backup, old) = (path_text(&cluster.path("backup")), answers::json(cluster, "backup.json"));
    assert_eq!(cluster.json(&["backup", "verify", &backup])["whole"], json!([old["id"]]));
    let restored = cluster.json(&["backup", "restore", &backup]);
    assert_keeps("the backup", &old, &restored, &["written_bytes"]);
    assert_stored(cluster);
    go_on(cluster, |events| {
        let file = cluster.path("more.ndjson");
        std::fs::write(&file, events).unwrap();
        ask(cluster, "usage", &["publish", "--from", &path_text(&file)]);
    });
    assert_eq!(ask(cluster, "usage", &["check"])["ok"], true);
}
