//! The JSON fields and the exit codes of the commands, seen in a tour through all of them.

use std::path::Path;

use rustix::process::Signal;
use serde_json::Value;
use tests::cluster::{Cortado, Webhook, job_id, path_text, wait_for};

use super::build::{Build, Probed, values};
use super::record::{Lines, releases_folder};
use super::{sample, shape};

/// The events of `cortado log` that the tour is sure to cause.
const EVENTS: [&str; 6] =
    ["started", "member_alive", "elected", "disturbed", "healed", "member_down"];

pub(super) fn probe(build: &Build) -> Lines {
    let mut tour = Tour { probed: build.up(2), lines: Lines::new() };
    tour.files();
    tour.cluster();
    tour.finished_job();
    tour.job_with_a_random_id();
    tour.cancelled_job();
    tour.stream();
    tour.sql();
    tour.meter();
    tour.changes();
    tour.backup();
    tour.access();
    tour.faults();
    tour.nodes();
    tour.lines
}

struct Tour<'a> {
    probed: Probed<'a>,
    lines: Lines,
}

impl Tour<'_> {
    /// Runs a command, records its fields, and returns the last value that it prints. The words
    /// before the first flag name the command in the record.
    fn see(&mut self, words: &str, arguments: &[&str]) -> Value {
        let printed = self.probed.json(words, arguments);
        assert!(!printed.is_empty(), "`{words}` prints nothing");
        let command = words.split(" --").next().unwrap();
        printed.iter().for_each(|value| self.note(command, value));
        printed.into_iter().next_back().unwrap()
    }

    fn note(&mut self, command: &str, value: &Value) {
        shape::fields(&mut self.lines, &format!("{command} "), value);
        if let Some(state) = value["state"].as_str() {
            self.lines.insert(format!("{command} .state can be {state}"));
        }
    }

    /// Records the exit code of a command in a situation.
    fn exit(&mut self, situation: &str, call: Cortado) {
        let code = call.run().code.unwrap();
        self.lines.insert(format!("exit code {code}: {situation}"));
    }

    /// Commands that need no cluster.
    fn files(&mut self) {
        let (data, hosts) = (self.probed.path("generated"), self.probed.path("hosts"));
        self.see("gen coffee --transactions-per-month 10 --users 10 --out", &[&data]);
        self.see("init --hosts 127.0.0.1,127.0.0.2 --dir", &[&hosts]);
        self.exit("an unknown flag", self.probed.cortado("jobs --no-such-flag", &[]));
        self.exit("a missing dataset", self.probed.cortado("run coffee --data", &[&hosts]));
        let node = |arguments: &[&str]| self.probed.build.call("cortado-node", arguments);
        let (unconfigured, health) = (node(&[]), node(&["health", "--data", &data]));
        self.exit("a node without a configuration", unconfigured);
        self.exit("the health of a node that does not run", health);
    }

    fn cluster(&mut self) {
        let nodes = wait_for("a supervisor", 30, || {
            self.probed.json("nodes", &[]).pop().filter(|view| view["supervisor"].is_object())
        });
        self.note("nodes", &nodes);
        self.see("ring", &[]);
        let config = path_text(&self.probed.cluster.dir().join("node-1/node.toml"));
        let health = self.probed.build.call("cortado-node", &["health", "--config", &config]);
        self.exit("the health of a node that runs", health);
    }

    fn finished_job(&mut self) {
        let (job, (plan, data), out) = (job_id(1), sample::rides(), self.probed.path("out"));
        self.exit("an unknown job", self.probed.cortado("status", &[&job]));
        self.see("run", &[&plan, "--job", &job, "--data", &data, "--out", &out]);
        self.see("resume", &[&job, "--data", &data, "--out", &out]);
        self.see("result", &[&job, "--out", &out]);
        self.see("verify", &[&job, "--recompute", &data]);
        for command in ["status", "explain", "rejects"] {
            self.see(command, &[&job]);
        }
        self.see("jobs", &[]);
        self.see("delete", &[&job]);
    }

    /// A job whose id is a UUID of version 4, as `uuidgen` prints one.
    fn job_with_a_random_id(&mut self) {
        let (job, (plan, data)) = ("919108f7-52d1-4320-9bac-f847db4148a8", sample::rides());
        if self.probed.cortado("run --job", &[job, &plan, "--data", &data]).run().code == Some(0) {
            self.lines.insert("run --job accepts a random UUID".to_owned());
        }
    }

    fn cancelled_job(&mut self) {
        let (job, (plan, data), out) = (job_id(2), sample::rides(), self.probed.path("out"));
        let run = self.probed.cortado("run --job", &[&job, &plan, "--data", &data]);
        let mut run = run.gate(&Path::new(&data).join("rides"), 0).spawn();
        // The other tables pass the gate. Only a declared table shows the type of that field.
        wait_for("a table to be declared", 30, || {
            let status = self.probed.cortado("status", &[&job]).run();
            let status = (status.code == Some(0)).then(|| values(&status.stdout).remove(0))?;
            status["tables"].as_array()?.iter().find_map(|table| table["declared"].as_u64())
        });
        run.signal(Signal::INT);
        self.lines
            .insert(format!("exit code {}: an interrupted run", run.wait_at_gate().code.unwrap()));
        let result = |tour: &Self| tour.probed.cortado("result", &[&job, "--out", &out]);
        self.exit("the result of a job that is not done", result(self));
        self.see("cancel", &[&job]);
        self.exit("the result of a cancelled job", result(self));
    }

    fn stream(&mut self) {
        let webhook = Webhook::start();
        let [started, published] = sample::stream(&self.probed, &webhook);
        self.note("events start", &started);
        self.note("events publish", &published);
        for output in
            ["analytics.window", "metrics.daily", "alerts.anomaly", "deadletter.validation"]
        {
            self.see(&format!("events tail {output} --no-follow"), &[]);
        }
        self.note("webhook", &webhook.taken()[0].1);
        self.see("events status", &[]);
        let metrics = self.see("events metrics", &[]);
        self.see("events trace", &[metrics[0]["metric_id"].as_str().unwrap()]);
        self.see("events check", &[]);
        self.see("events replay --from 2020-01-01T00:00:00Z", &[]);
        self.see("events audit --out", &[&self.probed.path("audit.db")]);
        self.see("events audit --jsonl", &[&self.probed.path("audit.jsonl")]);
        let letter = self.see("events dead", &[]);
        self.see("events dead show", &[letter["dead_id"].as_str().unwrap()]);
        self.see("events reload", &[]);
        self.see("events dead replay", &[]);
        self.see("events stop", &[]);
    }

    fn sql(&mut self) {
        for statement in [
            "CREATE TABLE t (n bigint)",
            "INSERT INTO t VALUES (1)",
            "SELECT n, 0.5 AS d, 'a' AS t, true AS b, DATE '2024-01-31' AS day FROM t",
            "EXPLAIN SELECT n FROM t",
            "DESCRIBE t",
            "SHOW TABLES",
            "DROP TABLE t",
        ] {
            for value in self.probed.json("sql", &[statement]) {
                self.note(&format!("sql `{statement}`"), &value);
            }
        }
    }

    /// A stream with columns and a view.
    fn meter(&mut self) {
        let meter = "CREATE STREAM usage (id text, time timestamp, subject text NOT NULL, PRIMARY KEY (id))
                     WITH (time = 'time');
                     CREATE MATERIALIZED VIEW calls AS SELECT subject, count(*) AS n FROM usage GROUP BY ALL";
        self.probed.json("sql", &[meter]);
        let events = path_text(&releases_folder().join("inputs/sql/usage.ndjson"));
        self.probed.json("events publish --stream usage --max-rejects 2 --from", &[&events]);
        self.see("events upgrade --stream usage", &[]);
        self.see("init token --role publisher --stream usage", &["gateway"]);
        let stopped = self.see("events stop --wait --stream usage", &[]);
        self.see("rules", &[stopped["job"].as_str().unwrap()]);
        self.see("events tail calls --stream usage", &[]);
        self.see("events trace calls/acme --stream usage", &[]);
        self.see("events check --stream usage", &[]);
        self.see("events dead --stream usage", &[]);
    }

    /// Statements that change rows, and their errors.
    fn changes(&mut self) {
        self.probed.json(
            "sql",
            &["CREATE TABLE kept (n bigint PRIMARY KEY); INSERT INTO kept VALUES (1), (2)"],
        );
        for statement in [
            "UPDATE kept SET n = 3 WHERE n = 1",
            "DELETE FROM kept WHERE n = 2",
            "SHOW CREATE TABLE kept",
            "CREATE SNAPSHOT billed",
            "SHOW SNAPSHOTS",
            "INSERT INTO kept VALUES (3)",
        ] {
            let ran = self.probed.cortado("sql", &[statement]).run();
            self.lines.insert(format!("exit code {}: `{statement}`", ran.code.unwrap()));
            for value in values(&ran.stdout) {
                self.note(&format!("sql `{statement}`"), &value);
            }
        }
    }

    fn backup(&mut self) {
        let target = self.probed.path("backups");
        for command in ["backup create", "backup list", "backup verify"] {
            self.see(command, &[&target]);
        }
        self.exit("a restore of taken names", self.probed.cortado("backup restore", &[&target]));
        self.probed.json("sql", &["DROP TABLE kept"]);
        self.see("backup restore --only kept", &[&target]);
        self.see("backup prune --keep 1", &[&target]);
        self.exit(
            "an unknown backup",
            self.probed.cortado("backup restore --backup 9", &[&target]),
        );
    }

    fn access(&mut self) {
        let token = self.see("init token --role reader", &["ci"]);
        let client =
            self.see("init client --role client --out", &[&self.probed.path("ada"), "ada"]);
        self.see("tokens", &[]);
        self.see("revoke", &[token["id"].as_str().unwrap()]);
        self.see("revoke", &[client["certificate"].as_str().unwrap()]);
    }

    fn faults(&mut self) {
        self.see("chaos delay --ms 1 --for 30s", &["node-1"]);
        self.see("chaos heal", &[]);
    }

    /// Commands that start and stop nodes. They come last, since they end the cluster.
    fn nodes(&mut self) {
        for command in ["local up", "local add"] {
            let mut report = self.probed.json(command, &[]).remove(0);
            // An election may be under way, and a new member may still wait for its roles.
            let cluster = &mut report["cluster"];
            cluster.get_mut("supervisor").map(Value::take);
            for member in cluster["members"].as_array_mut().unwrap() {
                member.get_mut("reason").map(Value::take);
            }
            self.note(command, &report);
        }
        self.probed.claim_ports();
        for verb in ["pause", "resume", "stop", "wipe-disk", "start", "kill"] {
            self.see(&format!("local {verb}"), &["node-3"]);
        }
        self.log();
        let forgotten = wait_for("node-3 to be forgotten", 30, || {
            let answer = self.probed.cortado("forget node-3", &[]).run();
            (answer.code == Some(0)).then(|| values(&answer.stdout).remove(0))
        });
        self.note("forget", &forgotten);
        self.see("drain", &["node-2"]);
        self.see("local down", &[]);
        self.exit("a cluster that is down", self.probed.cortado("jobs --timeout 1", &[]));
    }

    fn log(&mut self) {
        let log = wait_for("each kind of event", 30, || {
            let log = self.probed.json("log", &[]);
            EVENTS.iter().all(|kind| log.iter().any(|it| it["event"] == *kind)).then_some(log)
        });
        for kind in EVENTS {
            let event = log.iter().find(|event| event["event"] == kind).unwrap();
            self.note(&format!("log {kind}"), event);
        }
    }
}
