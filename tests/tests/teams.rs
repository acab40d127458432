//! A team and its customers share a cluster: schemas, grants, roles and derived tokens.

mod customers;
mod doors;
mod lasting;
mod owners;

use std::path::PathBuf;

use serde_json::json;
use tests::cluster::{Answer, Cluster, Cortado, Postgres};

/// What `gateway` makes. Only `acme` has used 7 tokens, and only `zeta` 4242.
const METER: [&str; 7] = [
    "CREATE SCHEMA billing",
    "CREATE STREAM billing.usage (id text, time timestamp, subject text, tokens bigint, PRIMARY KEY (id)) WITH (time = 'time', retention = '4000d')",
    "CREATE MATERIALIZED VIEW billing.totals AS SELECT subject, sum(tokens) AS tokens FROM billing.usage GROUP BY subject",
    "CREATE TABLE billing.prices (subject text PRIMARY KEY, cents bigint)",
    "INSERT INTO billing.prices VALUES ('acme', 2), ('zeta', 3)",
    "INSERT INTO billing.usage VALUES ('a', '2025-10-07 09:15', 'acme', 7), ('z', '2025-10-07 09:16', 'zeta', 4242)",
    "CREATE VIEW billing.bills AS SELECT subject, tokens * cents AS cents FROM billing.totals JOIN billing.prices USING (subject)",
];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Door {
    Command,
    Http,
    Port,
}

const DOORS: [Door; 3] = [Door::Command, Door::Http, Door::Port];

/// A name with its token and its certificate, at one node.
#[derive(Clone)]
struct Who<'c> {
    cluster: &'c Cluster,
    node: &'static str,
    name: &'static str,
    token: String,
    profile: PathBuf,
}

impl<'c> Who<'c> {
    fn new(cluster: &'c Cluster, name: &'static str, role: &str) -> Self {
        Self {
            cluster,
            node: "node-1",
            name,
            token: cluster.token(name, role),
            profile: cluster.profile(name, role),
        }
    }

    /// The owner of [`METER`].
    fn gateway(cluster: &'c Cluster) -> Self {
        let gateway = Self::new(cluster, "gateway", "client");
        for (statement, door) in METER.iter().zip(DOORS.iter().cycle()) {
            gateway.ask(*door, statement).unwrap();
        }
        gateway
    }

    fn at(&self, node: &'static str) -> Self {
        Self { node, ..self.clone() }
    }

    fn send(&self, method: &str, path: &str, body: &str) -> Answer {
        let headers = [("Authorization", &*self.token), ("Content-Type", "application/json")];
        self.cluster.http(self.node).send(method, path, &headers, body.as_bytes())
    }

    fn connect(&self) -> Result<Postgres, String> {
        let address = self.cluster.node(self.node).pg_addr().unwrap();
        Postgres::log_in(address, self.name, self.token.trim_start_matches("Bearer "))
    }

    fn command(&self, arguments: &[&str]) -> Cortado {
        Cortado::at(&self.profile, arguments).args(&["--connect", &self.cluster.address(self.node)])
    }

    /// The rows, with spaces between them and commas between their values; or the error.
    fn ask(&self, door: Door, sql: &str) -> Result<String, String> {
        let rows = |csv: &str| Vec::from_iter(csv.lines().skip(1)).join(" ");
        match door {
            Door::Command => {
                let said = self.command(&["sql", "--format", "csv", sql]).run();
                if said.code == Some(0) { Ok(rows(&said.stdout)) } else { Err(said.stderr) }
            }
            Door::Http => {
                let headers = [("Authorization", &*self.token), ("Accept", "text/csv")];
                let answer = self.cluster.http(self.node).send(
                    "POST",
                    "/api/v1/sql",
                    &headers,
                    sql.as_bytes(),
                );
                if answer.status == 200 { Ok(rows(&answer.body)) } else { Err(answer.body) }
            }
            Door::Port => {
                let answer = self.connect()?.query(sql);
                answer.error.map_or(Ok(answer.rows.join(" ").replace('|', ",")), |(code, why)| {
                    Err(format!("{code} {why}"))
                })
            }
        }
    }

    #[track_caller]
    fn sql(&self, sql: &str) -> String {
        self.ask(Door::Port, sql).unwrap_or_else(|why| panic!("{}: {sql}: {why}", self.name))
    }

    #[track_caller]
    fn refused(&self, door: Door, sql: &str, told: &str) {
        let outcome = self.ask(door, sql);
        assert!(
            outcome.as_ref().is_err_and(|why| why.contains(told)),
            "{} by {door:?}: {sql}: {outcome:?}",
            self.name
        );
    }

    /// The holder of a token that is derived from this one's.
    fn derive(&self, subject: &str, seconds: u64) -> Self {
        let body = json!({ "subject": subject, "expires_in": seconds }).to_string();
        let made = self.send("POST", "/api/v1/tokens", &body).json();
        Self { token: format!("Bearer {}", made["token"].as_str().unwrap()), ..self.clone() }
    }
}
