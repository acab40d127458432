//! Alerts and dashboard name metrics that nodes have, every alert has a case, and promtool accepts
//! the files. Nodes report when certificates expire, and stop as the files for Kubernetes expect.
//!
//! Where promtool is not installed (Debian package `prometheus`), its test prints that it was not
//! checked.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use rustix::process::Signal;
use serde_json::Value;
use tests::cluster::{Cluster, wait_for};

const ALERTS: &str = include_str!("../../deploy/prometheus/alerts.yml");
const CASES: &str = include_str!("../../deploy/prometheus/alerts_test.yml");
const DASHBOARD: &str = include_str!("../../deploy/grafana/dashboard.json");
const FIGURES: &str = concat!(
    include_str!("../../crates/http/src/metrics.rs"),
    include_str!("../../node/src/telemetry/monitor/streams.rs"),
    include_str!("../../node/src/telemetry/monitor.rs"),
);
const LAG_FILE: &str = include_str!("../../client/src/cli/lag_file.rs");
const METERS: &str = concat!(
    include_str!("../../node/src/telemetry/meters.rs"),
    include_str!("../../crates/http/src/metrics/meters.rs")
);

/// Calls that give a metric, and the suffixes that its name gets.
const CALLS: [(&str, &str, &[&str]); 6] = [
    (FIGURES, "sheet.one(", &[""]),
    (FIGURES, "sheet.set(", &[""]),
    (FIGURES, "sheet.count(", &["_total"]),
    (FIGURES, "sheet.histogram(", &HISTOGRAM),
    (METERS, "registry.register(", &["_total"]),
    (METERS, "registry.register_with_unit(", &[]),
];
const HISTOGRAM: [&str; 3] = ["_bucket", "_sum", "_count"];

/// The names in the quotes that follow a call, and what stands behind them.
fn calls<'s>(source: &'s str, call: &'s str) -> impl Iterator<Item = (&'s str, &'s str)> {
    source.split(call).skip(1).map(|rest| {
        let name = rest.trim_start().strip_prefix('"').unwrap();
        name.split_once('"').unwrap()
    })
}

/// The names of all metrics of a node, as Prometheus sees them, and of those in files that clients write.
fn metrics() -> BTreeSet<String> {
    let written = LAG_FILE.split("# TYPE ").skip(1).filter_map(|rest| rest.split(' ').next());
    let mut names: BTreeSet<_> = written.map(str::to_owned).collect();
    for (source, call, suffixes) in CALLS {
        for (name, rest) in calls(source, call) {
            // What the system says of the process stands in one function, the last one.
            let is_of_process =
                FIGURES.split_once("fn process(").unwrap().1.contains(&format!("\"{name}\""));
            let prefix = if source == FIGURES && is_of_process { "process" } else { "cortado" };
            let arguments = rest.split_once(");").unwrap().0;
            let with_unit: &[&str] = match arguments {
                _ if !suffixes.is_empty() => suffixes,
                _ if arguments.contains("Unit::Bytes") => &["_bytes_total"],
                _ => {
                    assert!(
                        arguments.contains("Unit::Seconds"),
                        "{name}: a unit without a suffix here"
                    );
                    &["_seconds_bucket", "_seconds_sum", "_seconds_count"]
                }
            };
            names.extend(with_unit.iter().map(|suffix| format!("{prefix}_{name}{suffix}")));
        }
    }
    names
}

/// The words of an expression that look like metrics of a node.
fn words(text: &str) -> BTreeSet<&str> {
    let words = text
        .split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_' && letter != ':');
    words.filter(|word| word.starts_with("cortado_") || word.starts_with("process_")).collect()
}

/// The expressions of the alerts, with the rest of their rules; comments and annotations are prose.
fn expressions_of_alerts() -> impl Iterator<Item = &'static str> {
    ALERTS.split("expr:").skip(1).map(|rule| rule.split_once("annotations:").unwrap().0)
}

/// All texts under a key, at any depth.
fn texts<'v>(value: &'v Value, key: &str, found: &mut Vec<&'v str>) {
    match value {
        Value::Object(fields) => {
            found.extend(fields.get(key).and_then(Value::as_str));
            fields.values().for_each(|field| texts(field, key, found));
        }
        Value::Array(all) => all.iter().for_each(|one| texts(one, key, found)),
        _ => {}
    }
}

fn alerts() -> Vec<&'static str> {
    ALERTS.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")).collect()
}

#[test]
fn alerts_name_only_metrics_that_nodes_have() {
    let known = metrics();
    // One of each kind.
    for name in [
        "cortado_members",
        "cortado_refused_total",
        "cortado_log_sync_seconds_bucket",
        "cortado_batches_total",
        "cortado_batch_durable_bytes_total",
        "cortado_batch_acknowledge_seconds_sum",
        "cortado_stream_watermark_lag_seconds",
        "cortado_audit_lag_events",
        "cortado_stream_window_close_seconds_count",
        "cortado_task_seconds_bucket",
        "process_cpu_seconds_total",
        "process_open_fds",
    ] {
        assert!(known.contains(name), "{name} is not in {known:?}");
    }
    assert!(expressions_of_alerts().count() >= alerts().len());
    for expression in expressions_of_alerts() {
        for name in words(expression) {
            assert!(known.contains(name), "alerts.yml: no node has the metric {name}");
        }
    }
}

#[test]
fn the_dashboard_shows_all_metrics_that_nodes_have_and_no_other() {
    let known = metrics();
    let dashboard: Value = serde_json::from_str(DASHBOARD).unwrap();
    let mut expressions = Vec::new();
    for key in ["expr", "query", "definition"] {
        texts(&dashboard, key, &mut expressions);
    }
    let shown: BTreeSet<_> = expressions.iter().copied().flat_map(words).collect();
    for name in &shown {
        assert!(known.contains(*name), "dashboard.json: no node has the metric {name}");
    }
    let missed: Vec<_> = known.iter().filter(|name| !shown.contains(name.as_str())).collect();
    assert!(missed.is_empty(), "no panel shows {missed:?}");
}

#[test]
fn every_alert_has_a_case_that_fires_and_one_that_does_not() {
    assert!(!alerts().is_empty());
    for alert in alerts() {
        let label = format!("alertname=\"{alert}\"");
        let outcomes: Vec<_> = CASES
            .lines()
            .collect::<Vec<_>>()
            .windows(3)
            .filter(|lines| lines[0].contains(&label))
            .map(|lines| lines[2].trim().strip_prefix("exp_samples: ").unwrap() != "[]")
            .collect();
        assert!(outcomes.contains(&true), "alerts_test.yml: {alert} never fires");
        assert!(outcomes.contains(&false), "alerts_test.yml: {alert} always fires");
    }
}

/// A certificate that ends before any new one, and its end according to `openssl x509 -enddate`.
const EARLY: &str = "
-----BEGIN CERTIFICATE-----
MIIBNDCB56ADAgECAhQ6ceCIyXtYqN9JEVmaA4UoLCdKMjAFBgMrZXAwEDEOMAwG
A1UEAwwFZWFybHkwHhcNMjYxMjMxMDkzMDI1WhcNMjcwMTAxMDkzMDI1WjAQMQ4w
DAYDVQQDDAVlYXJseTAqMAUGAytlcAMhADmwXwhRfEad62HFrw5V9gGw/PzyX4UY
OBEsGomRwBM7o1MwUTAdBgNVHQ4EFgQUc0PqpTVmETPXphH5QdZEDf7Q2Q8wHwYD
VR0jBBgwFoAUc0PqpTVmETPXphH5QdZEDf7Q2Q8wDwYDVR0TAQH/BAUwAwEB/zAF
BgMrZXADQQBDMoFw1r1+w4F3i7dV6dEycoecA3BYPPuhfmwvnVgyFjou3HpPsX2x
asB5dBOha/Wt4vn3RAiAYunsZYRYwiEE
-----END CERTIFICATE-----
";
const EARLY_END: u64 = 1_798_795_825;

#[test]
fn with_no_drain_sigterm_stops_a_node_without_a_handoff() {
    let cluster = Cluster::up(3);
    cluster.kill("node-1");
    let _ = cluster.local("start").args(&["node-1"]).env("CORTADO_NO_DRAIN", "true").run().ok();
    cluster.await_members();
    assert!(cluster.process("node-1").unwrap().signal(Signal::TERM));
    cluster.await_end("node-1");
    let log = cluster.log("node-1");
    assert!(log.contains("stopped") && !log.contains("handed over"), "{log}");
}

/// These need programs of others.
mod outside {
    use super::*;

    #[test]
    fn promtool_accepts_the_files_and_the_cases_hold() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/prometheus");
        if Command::new("promtool").arg("--version").output().is_err() {
            println!(
                "skipped: promtool is not installed: the files for Prometheus are not checked"
            );
            return;
        }
        for arguments in [
            ["check", "rules", "alerts.yml"],
            ["test", "rules", "alerts_test.yml"],
            ["check", "config", "prometheus.yml"],
        ] {
            let output =
                Command::new("promtool").args(arguments).current_dir(folder).output().unwrap();
            let said = [output.stdout, output.stderr].concat();
            let said = String::from_utf8_lossy(&said);
            assert!(output.status.success(), "promtool {}: {said}", arguments.join(" "));
        }
    }

    #[test]
    fn the_expiry_of_each_file_is_that_of_its_earliest_certificate_and_follows_sighup() {
        let cluster = Cluster::up(1);
        let folder = cluster.dir().join("node-1");
        fs::copy(folder.join("node.pem"), folder.join("http.pem")).unwrap();
        cluster.configure("node-1", "http_cert = \"http.pem\"\nhttp_key = \"node.key\"");
        cluster.kill("node-1");
        cluster.start("node-1");
        let url = format!("https://{}/metrics", cluster.http("node-1").addr());
        let expiry = |label: &str| {
            let options = ["--silent", "--insecure", "--noproxy", "*", "--max-time", "10"];
            let text = Command::new("curl").args(options).arg(&url).output().unwrap().stdout;
            let text = String::from_utf8(text).unwrap();
            let name =
                format!("cortado_certificate_expiry_timestamp_seconds{{certificate=\"{label}\"}} ");
            let value = text.lines().find_map(|line| line.strip_prefix(name.as_str()))?;
            Some(value.parse::<f64>().unwrap() as u64)
        };
        for label in ["client_ca", "peer_ca", "http", "node"] {
            assert!(wait_for(label, 30, || expiry(label)) > EARLY_END, "{label}");
            let file = folder.join(format!("{}.pem", label.replace('_', "-")));
            fs::write(&file, fs::read_to_string(&file).unwrap() + EARLY).unwrap();
            assert!(cluster.process("node-1").unwrap().signal(Signal::HUP));
            wait_for(label, 30, || (expiry(label) == Some(EARLY_END)).then_some(()));
        }
    }
}
