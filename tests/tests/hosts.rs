//! Clusters of several hosts, as `cortado init` makes them.

mod systemd;
mod tls;

use std::net::UdpSocket;
use std::path::Path;
use std::process::{Child, Command};

use tests::cluster::{Cluster, Coffee, Cortado, Shape, job_id, path_text, program, wait_for};
use tests::containers::repository;
use tests::kernel::{add_address, in_own_network};

/// A node's process. Dropping it ends the process.
struct Node(Child);

impl Node {
    fn start(folder: &Path, host: &str) -> Self {
        // All hosts are one here, so each node listens on its own address only.
        let file = folder.join("node.toml");
        let text = std::fs::read_to_string(&file).expect("a node has a configuration");
        if !text.contains("http_bind") {
            std::fs::write(&file, format!("http_bind = \"{host}\"\n{text}"))
                .expect("it can be written");
        }
        let mut daemon = Command::new(program().with_file_name("cortado-node"));
        daemon.arg("--config").arg(file).args(["--bind", host]);
        Self(daemon.spawn().expect("the node starts"))
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

#[test]
fn hosts_with_ipv6_addresses_are_a_cluster_from_init_on() {
    in_own_network("hosts::hosts_with_ipv6_addresses_are_a_cluster_from_init_on", || {
        let hosts = ["fd00::1", "fd00::2", "fd00::3"];
        hosts.iter().for_each(|host| add_address(host));
        let root = tempfile::tempdir().unwrap();
        let cluster = root.path().join("c");
        Cortado::new(&["init", "--dir", &path_text(&cluster), "--hosts", &hosts.join(",")])
            .run()
            .ok();
        let started = hosts.iter().zip(1..).map(|(host, number)| {
            let folder = cluster.join(format!("node-{number}"));
            Node::start(&folder, host)
        });
        let mut nodes: Vec<_> = started.collect();
        let data = Coffee::new(Shape::TINY);
        let run_at = |connect: &[&str], nodes: usize| {
            wait_for("all nodes to be there", 30, || {
                let listed = Cortado::at(&cluster, &["nodes", "--json"]).args(connect).run();
                let view: serde_json::Value = serde_json::from_str(&listed.stdout).ok()?;
                let alive =
                    view["members"].as_array()?.iter().filter(|node| node["state"] == "alive");
                (alive.count() == nodes).then_some(())
            });
            let out = root.path().join(format!("out-{nodes}"));
            let (from, to) = (path_text(data.dir()), path_text(&out));
            let run = ["run", "coffee", "--data", &from, "--out", &to];
            Cortado::at(&cluster, &run).args(connect).run().ok();
            data.check_reports(&out);
        };
        run_at(&[], 3);

        let (host, folder) = ("fd00::4", root.path().join("east"));
        add_address(host);
        let add = ["init", "node", "east", "--host", host, "--out", &path_text(&folder), "--json"];
        assert_eq!(Cortado::at(&cluster, &add).run().ok().json()["join"][0], "[fd00::1]:7400");
        nodes.push(Node::start(&folder, host));
        run_at(&["--connect", "[fd00::4]:7402"], 4);
    });
}

#[test]
fn a_local_cluster_says_how_it_grows() {
    let cluster = Cluster::up(1);
    let add =
        ["init", "node", "east", "--host", "east", "--out", &path_text(&cluster.path("east"))];
    let _ = cluster.cortado(&add).run().exits(2, &["cortado local add"]);
}

#[test]
fn a_client_uses_the_own_addresses_of_nodes_whose_published_ones_are_silent() {
    let cluster = Cluster::up(3);
    let sockets = [(); 3].map(|()| UdpSocket::bind("127.0.0.1:0").unwrap());
    let file = cluster.dir().join("profile.toml");
    let mut profile = std::fs::read_to_string(&file).unwrap() + "[published]\n";
    for (socket, number) in sockets.iter().zip(1..) {
        profile += &format!("node-{number} = '{}'\n", socket.local_addr().unwrap());
    }
    std::fs::write(&file, profile).unwrap();
    let data = Coffee::new(Shape::TINY);
    cluster.run_coffee(data.dir(), &job_id(1), "out").run().ok();
    data.check(&cluster, &job_id(1), "out");
}

#[test]
fn hosts_with_quotas_and_small_packets_give_exact_reports() {
    let mut script = Command::new(repository().join("scripts/hosts.sh"));
    script
        .arg("3")
        .env("BIN", program().parent().unwrap())
        .envs([("CPU_PERCENT", "50"), ("MBIT", "100")]);
    let done = script.output().unwrap();
    let said = String::from_utf8_lossy(&[done.stdout, done.stderr].concat()).into_owned();
    if done.status.code() == Some(77) {
        return println!("skipped: {said}");
    }
    assert!(done.status.success() && said.contains("same bytes"), "{said}");
}
