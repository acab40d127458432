//! Exact reads and writes while machines and zones are lost for good.

use rustix::process::Signal;
use serde_json::{Value, json};
use tests::cluster::{Cluster, wait_for};

use super::meter::{Meter, TOTALS, prompt, usage};

/// A meter and a table, which get the same numbers.
struct Books {
    meter: Meter,
    rounds: u32,
}

impl Books {
    fn on(cluster: Cluster) -> Self {
        let meter = Meter::on(
            cluster,
            &[&usage("retention = '90d'"), TOTALS, "CREATE TABLE paid (n bigint)"],
        );
        let mut books = Self { meter, rounds: 0 };
        books.keep();
        books
    }

    /// Sends 100 new events and ten old ones, adds a row, and checks the sums.
    fn keep(&mut self) {
        self.rounds += 1;
        let (meter, ids) = (&self.meter, 0..100 * self.rounds);
        meter.publish(
            &Vec::from_iter(
                ids.clone()
                    .skip(ids.len().saturating_sub(110))
                    .map(|id| prompt(id, "11-01T00:00", "acme", id)),
            ),
            &[],
        );
        meter.csv(&format!(
            "INSERT INTO paid VALUES ({})",
            ids.clone().rev().take(100).sum::<u32>()
        ));
        for query in [
            "SELECT tokens FROM totals",
            "SELECT sum(tokens) FROM usage",
            "SELECT sum(n) FROM paid",
        ] {
            assert_eq!(meter.csv(query), [ids.clone().sum::<u32>().to_string()], "{query}");
        }
    }

    /// Waits until the first node says this of the cluster, and returns its report.
    fn await_tolerance(&self, summary: &str) -> Value {
        wait_for(summary, 90, || {
            let nodes = self.meter.send("GET", "nodes", "").json();
            (nodes["tolerance"]["summary"] == summary).then_some(nodes)
        })
    }
}

#[test]
fn seven_nodes_die_down_to_two_and_come_back() {
    let mut books = Books::on(Cluster::up_with(7, "rereplicate_after_seconds = 1"));
    let names = Vec::from_iter((3..=7).map(|number| format!("node-{number}")));
    books.await_tolerance("can lose 1 more node");
    for (at, node) in names[..4].iter().enumerate() {
        books.meter.cluster.kill(node);
        books.keep();
        books.await_tolerance(&format!("can lose 1 more node; out: {}", names[..=at].join(", ")));
    }
    books.meter.cluster.kill("node-7");
    books.keep();
    books.await_tolerance(&format!("cannot lose another node; out: {}", names[..4].join(", ")));
    books.meter.sql("VACUUM usage").run().exits(0, &["node-3", "node-7"]);

    books.meter.cluster.local("up").run().ok();
    books.await_tolerance("can lose 1 more node");
    books.meter.cluster.kill("node-2");
    books.keep();
    books.meter.events(&["check"]);
}

#[test]
fn six_nodes_lose_a_zone_at_once() {
    let mut books = Books::on(Cluster::empty().with(6, &["--zones", "3", "--reviver", "none"]));
    let nodes = books.await_tolerance("can lose 1 more node, or a whole zone");
    assert_eq!(
        Value::from_iter((0..6).map(|at| nodes["members"][at]["zone"].clone())),
        json!(["a", "b", "c", "a", "b", "c"])
    );
    books.meter.cluster.kill_together(&["node-2", "node-5"]);
    books.keep();
    let shown = books.meter.cluster.cortado(&["nodes"]).run().ok().stdout;
    assert!(shown.contains("zone b: node-2, node-5\n"), "{shown}");
    books.await_tolerance("cannot lose another node");
}

#[test]
fn a_running_cluster_is_given_zones() {
    let mut books = Books::on(Cluster::up(7));
    for (number, zone) in (1..).zip("abcabcb".chars()) {
        let (cluster, node) = (&books.meter.cluster, format!("node-{number}"));
        if number == 7 {
            books
                .await_tolerance("can lose 1 more node, but no whole zone; without a zone: node-7");
        }
        cluster.configure(&node, &format!("zone = \"{zone}\""));
        cluster.kill(&node);
        cluster.start(&node);
    }
    books.await_tolerance("can lose 1 more node, or a whole zone");
    // Without zones, these three had all copies of some slots.
    books.meter.cluster.kill_together(&["node-2", "node-5", "node-7"]);
    books.keep();
}

#[test]
fn a_node_that_is_stopped_without_a_drain_stays_in_sight() {
    let books = Books::on(Cluster::up(3));
    let cluster = &books.meter.cluster;
    assert!(cluster.process("node-3").unwrap().signal(Signal::INT));
    books.await_tolerance("cannot lose another node; stopped: node-3");
    assert!(
        cluster
            .http("node-1")
            .get("/metrics")
            .body
            .contains(r#"cortado_member_down{member="node-3"} 1"#)
    );
}
