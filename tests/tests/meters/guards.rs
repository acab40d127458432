//! Costly statements leave a meter working.

mod functions;
mod tokens;
mod turns;

use serde_json::json;
use tests::cluster::{Cluster, Postgres, wait_for};

use super::meter::{HOURLY, Meter, prompt, usage};

const CANCELLED: &str = "57014";

/// A meter on one node with two workers, which several names share.
struct Team {
    meter: Meter,
}

impl Team {
    fn up() -> Self {
        let cluster = Cluster::up_with(1, "workers = 2\nmemory_mib = 512");
        Self { meter: Meter::on(cluster, &[&usage("retention = '4000d'"), HOURLY]) }
    }

    fn connect(&self, name: &str, role: &str) -> Postgres {
        self.log_in(name, &self.meter.cluster.token(name, role))
    }

    fn log_in(&self, name: &str, token: &str) -> Postgres {
        let address = self.meter.cluster.nodes()[0].pg_addr().unwrap();
        Postgres::log_in(address, name, token.trim_start_matches("Bearer ")).unwrap()
    }

    /// The names of the node's threads that compute.
    fn busy_threads(&self) -> Vec<String> {
        let pid = self.meter.cluster.process("node-1").unwrap().pid;
        let threads = std::fs::read_dir(format!("/proc/{pid}/task")).unwrap().flatten();
        let states =
            threads.filter_map(|thread| std::fs::read_to_string(thread.path().join("stat")).ok());
        states
            .filter_map(|state| Some(state.split_once('(')?.1.split_once(") R")?.0.to_owned()))
            .collect()
    }

    /// Waits until the workers of jobs and a guest compute.
    fn await_busy(&self) {
        wait_for("busy workers", 60, || {
            let busy = self.busy_threads();
            ["worker-0", "worker-1", "guest"]
                .iter()
                .all(|name| busy.iter().any(|other| other == name))
                .then_some(())
        });
    }

    fn await_idle(&self) {
        wait_for("the work to end", 30, || self.busy_threads().is_empty().then_some(()));
    }

    fn assert_peak_below(&self, mib: u64) {
        let peak = self.meter.cluster.memory("node-1").peak;
        assert!(peak < mib << 20, "{} MiB", peak >> 20);
    }
}

#[test]
fn json_counts_with_the_bytes_that_it_prints() {
    let team = Team::up();
    let mut rita = team.connect("rita", "reader");
    let json =
        |numbers| format!("(SELECT ('[' || repeat('1e399,', {numbers}) || '1]')::jsonb AS j) s");
    for query in [
        format!("SELECT {} FROM {}, generate_series(1, 8)", ["j"; 100].join(", "), json(15_000)),
        format!("SELECT j FROM {}", json(300_000)),
        format!("SELECT j::text FROM {}", json(300_000)),
        format!("SELECT jsonb_pretty(j) FROM {}", json(300_000)),
    ] {
        assert!(rita.query(&query).error.unwrap().1.contains("too long"), "{query}");
    }
    assert_eq!(
        rita.query(&format!("SELECT j FROM {}", json(15_000))).rows[0].len(),
        402 * 15_000 + 3
    );
    team.assert_peak_below(384);
}

#[test]
fn a_zero_byte_is_shown_with_a_warning_where_a_client_would_cut_its_text() {
    let team = Team::up();
    team.meter.post(&[prompt(1, "11-30T21:05", "a\0b", 5)]);
    let mut port = team.connect("root", "admin");
    let answer = port.query("SELECT subject, ARRAY[subject] FROM usage");
    assert_eq!((&*answer.rows[0], answer.notices.len()), ("a\u{2400}b|{a\u{2400}b}", 1));
    assert_eq!(port.query("COPY (SELECT subject FROM usage) TO STDOUT").rows, ["a\0b"]);
    port.is_binary = true;
    assert_eq!(port.execute("SELECT subject FROM usage", &[]).rows, ["610062"]);
}

#[test]
fn a_snapshot_and_a_kept_result_show_no_more_than_their_sources() {
    let mut team = Team::up();
    team.meter.post(&[prompt(1, "11-30T21:05", "acme", 5)]);
    team.meter.csv("CREATE TABLE prices AS SELECT 7 AS cents; CREATE SNAPSHOT november");
    let mut rita = team.connect("rita", "reader");
    let at = |name| format!("SELECT count(*) FROM {name} AT (SNAPSHOT => 'local:november')");
    assert_eq!(rita.query(&at("usage")).error.unwrap().0, "42501");
    assert_eq!([at("hourly"), at("prices")].map(|query| rita.query(&query).rows), [["1"], ["1"]]);

    let job = team.meter.ask("SELECT cents FROM prices").json()["job"].as_str().unwrap().to_owned();
    let [rows, receipt] =
        ["result.csv", "receipt.json"].map(|file| format!("jobs/{job}/results/{file}"));
    assert_eq!(team.meter.send("GET", &rows, "").body, "cents\n7\n");
    team.meter.token.clear();
    team.meter.cluster.set("http_readers = 'local'");
    assert_eq!([rows, receipt].map(|path| team.meter.send("GET", &path, "").status), [401, 200]);
}

#[test]
fn a_reader_without_a_token_is_refused_within_little_memory() {
    let cluster = Cluster::up_with(1, "http_readers = 'local'");
    let mut meter = Meter::on(cluster, &[&usage("retention = '4000d'"), HOURLY]);
    meter.post(&[prompt(1, "11-30T21:05", "acme", 5)]);
    let token = std::mem::take(&mut meter.token);
    let (long, copies) = ("repeat(repeat('x', 1000), 30000 + calls)", ["a"; 100].join(", "));
    let aggregates = |call: &str| {
        let calls =
            Vec::from_iter((0..100).map(|at| format!("{call} FILTER (WHERE calls > -{at})")));
        format!("SELECT {} FROM (SELECT calls, {long} AS a FROM hourly) s", calls.join(", "))
    };
    for (sql, told) in [
        (aggregates("max(a)"), "too long"),
        (aggregates("count(DISTINCT a)"), "too long"),
        (format!("SELECT {copies} FROM (SELECT {long} AS a FROM hourly) s"), "32.0 MiB"),
        (format!("SELECT {} FROM hourly", [long; 100].join(", ")), "32.0 MiB"),
        (
            format!(
                "SELECT {}'a'{}{}",
                "position(".repeat(40),
                " ".repeat(50_000),
                ", 'b')".repeat(40)
            ),
            "steps",
        ),
    ] {
        let answer = meter.ask(&sql);
        assert!(
            (400..500).contains(&answer.status) && answer.json_error().contains(told),
            "{answer:?}"
        );
    }
    assert!(meter.cluster.memory("node-1").peak < 512 << 20);
    meter.token = token;
    meter.post(&[prompt(2, "11-30T21:06", "acme", 7)]);
    assert_eq!(meter.rows("SELECT calls FROM hourly"), json!([[2]]));
}

#[test]
fn long_rows_of_a_view_are_published_in_steps() {
    let wide = "CREATE MATERIALIZED VIEW wide AS
        SELECT subject, repeat(repeat('x', 1000), 1000 + count(*)) AS long FROM usage GROUP BY ALL";
    let meter = Meter::up(1, &[&usage("retention = '4000d'"), wide]);
    meter.post(&Vec::from_iter((0..800).map(|id| prompt(id, "11-30T21:05", &id.to_string(), 1))));
    let published = || meter.events(&["status", "--json"]).json()["published"].as_u64();
    assert_eq!(wait_for("the rows", 120, || published().filter(|rows| *rows >= 800)), 800);
    let peak = meter.cluster.memory("node-1").peak;
    assert!(peak < 600 << 20, "{peak} bytes for 800 MB of rows");
}
