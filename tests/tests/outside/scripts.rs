//! Scripts that start a cluster and check it with programs of others. As tests, they share the machine with other clusters.

use std::process::{Command, Stdio};

use tests::cluster::{Cluster, program};
use tests::containers::repository;

/// Runs a script with the built programs, whose folder it reads from `bin_variable`.
fn passes(script: &str, bin_variable: &str, settings: &[(&str, &str)]) {
    let room = Cluster::empty();
    let status = Command::new(repository().join("scripts").join(script))
        .env(bin_variable, program().parent().unwrap())
        .env("DEMO_DIR", room.path("demo"))
        .envs(settings.iter().copied())
        .stdin(Stdio::null())
        .status()
        .unwrap();
    assert!(status.success(), "{script}: {status}");
}

#[test]
fn the_clients_of_postgresql_and_of_other_meters_work() {
    passes("clients.sh", "CLIENTS_BIN", &[]);
}

#[test]
fn http_answers_as_openapi_describes_it() {
    passes("openapi.sh", "OPENAPI_BIN", &[]);
}

#[test]
fn tpch_gives_the_answers_of_duckdb() {
    passes("tpch.sh", "TPCH_BIN", &[]);
}

#[test]
fn a_meter_gives_the_sums_of_python() {
    if Command::new("python3").arg("--version").output().is_err() {
        return eprintln!("skipped: python3 is not installed");
    }
    passes("events/run_meter.sh", "EVENTS_BIN", &[("RATE", "500"), ("SECONDS_OF_EVENTS", "10")]);
}
