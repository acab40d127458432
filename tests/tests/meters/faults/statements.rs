//! Statements on a stream beside a partition, a quota, a cancellation and events from the future.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use tests::cluster::{Cluster, Cortado, wait_for};

use crate::meters::meter::Meter;

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        an_inserted_event_from_the_future_retires_only_what_the_present_does,
        a_full_stream_refuses_an_insert_with_the_reason_and_takes_a_delete
    ]
);

const TOTAL: &str = "CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM usage";

fn usage(options: &str) -> String {
    format!(
        "CREATE STREAM usage (id text PRIMARY KEY, time timestamp, n bigint) WITH (time = 'time', {options})"
    )
}

fn an_inserted_event_from_the_future_retires_only_what_the_present_does(cluster: Cluster) {
    let meter = Meter::on(cluster, &[&usage("retention = '90d', future = '366d'"), TOTAL]);
    meter.csv(
        "INSERT INTO usage VALUES ('old', now() - INTERVAL '200 days', 1000), ('a', now(), 1),
                                  ('b', now() + INTERVAL '300 days', 10)",
    );
    meter.await_retirement(2);
    meter.csv("INSERT INTO usage VALUES ('c', now(), 100)");
    assert_eq!(meter.rows("SELECT * FROM total"), json!([[1111]]));
}

fn a_full_stream_refuses_an_insert_with_the_reason_and_takes_a_delete(cluster: Cluster) {
    let meter = Meter::on(cluster, &[&usage("quota_bytes = 1000"), TOTAL]);
    meter
        .csv("INSERT INTO usage SELECT i::text, '2025-01-10', i FROM generate_series(1, 100) AS i");
    let repeat: Value = json!({ "id": "1", "time": "2025-01-10T00:00:00Z", "n": 1 });
    wait_for("posts to be refused", 30, || {
        (meter.try_post(std::slice::from_ref(&repeat)).status == 503).then_some(())
    });
    let insert = "INSERT INTO usage VALUES ('x', '2025-01-10', 7)";
    meter.sql(insert).run().exits(2, &["quota_bytes", "nothing was stored"]);
    meter.sql("DELETE FROM usage WHERE n > 2").run().exits(0, &["deleted 98 rows"]);
    assert_eq!(meter.rows("SELECT * FROM total"), json!([[3]]));
}

#[test]
fn an_update_that_runs_out_of_time_frees_its_lock() {
    let meter = Meter::on(Cluster::up(1), &[&usage("horizon = '1d'"), TOTAL]);
    meter.csv("INSERT INTO usage VALUES ('a', now(), 1)");
    let slow = "SET statement_timeout = '1s'; UPDATE usage SET n =
        (SELECT count(*) FROM generate_series(1, 100000000000) AS s (i) WHERE i % 7 = 3)";
    assert!(meter.ask(slow).json_error().contains("has changed nothing"));
    meter.csv("UPDATE usage SET n = n + 1");
    assert_eq!(meter.rows("SELECT * FROM total"), json!([[2]]));
}

/// These need programs of others.
mod outside {
    use super::*;

    #[test]
    fn inserts_on_both_sides_of_a_cut_count_exactly_if_they_are_acknowledged() {
        if Command::new("psql").arg("--version").output().is_err() {
            return eprintln!("skipped: psql is not installed");
        }
        let ids = "CREATE MATERIALIZED VIEW ids AS SELECT id, count(*) AS n FROM usage GROUP BY id";
        let mut meter = Meter::on(Cluster::up_for_trouble(3), &[&usage("horizon = '1d'"), ids]);
        let cut = meter.cluster.coordinator(&meter.job());
        let members = meter.cluster.json(&["nodes"])["members"].take();
        let member =
            members.as_array().unwrap().iter().find(|member| member["id"] == *cut).unwrap();
        let (token, address) =
            (&meter.token["Bearer ".len()..], member["pg_addr"].as_str().unwrap());
        let url = format!("postgresql://billing:{token}@{address}/cortado");
        // These commit before their node has noticed the cut. The other side comes to use the same lanes.
        let sessions = Vec::from_iter((0..8).map(|number| {
            let psql = Cortado::of(Path::new("psql"), &["-X", "-v", "VERBOSITY=verbose", &url]);
            let (running, mut input) = psql.within(170).piped();
            writeln!(input, "BEGIN; INSERT INTO usage VALUES ('minority-{number}', now(), 1);")
                .unwrap();
            wait_for("the INSERT", 60, || running.stdout().contains("INSERT 0 1").then_some(()));
            (format!("minority-{number}"), running, input)
        }));
        meter.cluster.chaos(&["partition", &cut, "--for", "10m"]);
        let sessions = Vec::from_iter(sessions.into_iter().map(|(id, running, mut input)| {
            writeln!(input, "COMMIT;").unwrap();
            (id, running)
        }));
        meter.node = meter.cluster.others(&cut).remove(0);
        wait_for("the majority to answer", 60, || {
            (meter.ask("SELECT * FROM ids").status == 200).then_some(())
        });
        let mut expected = BTreeSet::from_iter((0..40).map(|number| format!("majority-{number}")));
        for id in &expected {
            assert_eq!(
                meter.ask(&format!("INSERT INTO usage VALUES ('{id}', now(), 1)")).status,
                200
            );
        }
        meter.cluster.chaos(&["heal"]);
        for (id, running) in sessions {
            let ended = running.wait();
            assert!(!ended.stderr.contains("08007"), "no lane was open: {}", ended.stderr);
            expected.extend(ended.stdout.contains("COMMIT").then_some(id));
        }
        meter.cluster.await_members();

        // With one node away, the others read their own copies.
        for away in meter.cluster.others(&cut) {
            meter.cluster.kill(&away);
            for source in ["usage", "ids"] {
                let found = meter.csv(&format!("SELECT id FROM {source}"));
                assert_eq!(BTreeSet::from_iter(found), expected, "{source} without {away}");
            }
            meter.cluster.start(&away);
            meter.cluster.await_members();
        }
        meter.events(&["check"]);
    }
}
