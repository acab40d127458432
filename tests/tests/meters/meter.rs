//! A cluster with a stream of usage, and its events.

use cortado_protocol::Rules;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::job::JobSpec;
use cortado_protocol::stream::{StreamRequest, StreamResponse};
use serde_json::{Value, json};
use tests::cluster::{Answer, Cluster, Cortado, Finished, job_id, path_text};

pub(super) const HOURLY: &str = "CREATE MATERIALIZED VIEW hourly WITH (retention = '400d') AS
    SELECT date_trunc('hour', time) AS hour, subject, model, sum(tokens) AS tokens, count(*) AS calls
    FROM usage WHERE type = 'prompt' GROUP BY ALL";

pub(super) const TOTALS: &str = "CREATE MATERIALIZED VIEW totals AS
    SELECT subject, sum(tokens) AS tokens FROM usage GROUP BY ALL";

/// Creates the stream `usage` with these options.
pub(super) fn usage(options: &str) -> String {
    format!(
        "CREATE STREAM usage (
           source text, id text, time timestamp, type text, subject text,
           model text AS (data.model), tokens bigint AS (data.tokens), price decimal(18, 6) AS (data.price) NULL,
           PRIMARY KEY (source, id)
         ) WITH (time = 'time', {options})"
    )
}

/// An event at a minute of 2024 in UTC, such as `11-30T21:05`.
pub(super) fn prompt(id: u32, minute: &str, subject: &str, tokens: impl Into<Value>) -> Value {
    json!({
        "source": "api", "id": id.to_string(), "time": format!("2024-{minute}:00Z"), "type": "prompt",
        "subject": subject, "data": { "model": "small", "tokens": tokens.into(), "price": "0.001" },
    })
}

pub(super) struct Meter {
    pub(super) cluster: Cluster,
    /// The token of the requests over HTTP.
    pub(super) token: String,
    /// The node that gets them.
    pub(super) node: String,
}

impl Meter {
    /// Starts a cluster, and runs statements.
    pub(super) fn up(nodes: usize, statements: &[&str]) -> Self {
        Self::on(Cluster::up(nodes), statements)
    }

    pub(super) fn on(cluster: Cluster, statements: &[&str]) -> Self {
        let meter =
            Self { token: cluster.token("billing", "admin"), node: "node-1".into(), cluster };
        meter.csv(&statements.join(";"));
        meter
    }

    /// Starts a cluster with the stream `usage` as a client of release 0.1.2 creates it: with rules 2.
    pub(super) fn with_rules_2(nodes: usize, create_stream: &str) -> Self {
        let meter = Self::up(nodes, &[create_stream]);
        let (model, job) = (meter.job().parse().unwrap(), job_id(1).parse().unwrap());
        let (
            ClientResponse::Spec(spec, _),
            ClientResponse::Stream(StreamResponse::Schemas { files, .. }),
        ) = (
            meter.cluster.request(&ClientRequest::Spec(model)),
            meter.cluster.request(&ClientRequest::Stream(model, StreamRequest::Schemas)),
        )
        else {
            panic!("the stream does not describe itself")
        };
        meter.csv("DROP STREAM usage");
        meter.cluster.request(&ClientRequest::Submit(Rules::V2, JobSpec { job, ..spec }));
        let schemas = StreamRequest::PutSchemas(Rules::V2, 0, files);
        meter.cluster.request(&ClientRequest::Stream(job, schemas));
        meter
    }

    /// `cortado sql`, with the files of [`Meter::write`].
    pub(super) fn sql(&self, statements: &str) -> Cortado {
        self.cluster.cortado(&["sql", statements, "--data", &path_text(&self.cluster.path(""))])
    }

    pub(super) fn write(&self, file: &str, text: &str) -> String {
        std::fs::write(self.cluster.path(file), text).unwrap();
        path_text(&self.cluster.path(file))
    }

    /// Publishes a file with these events.
    pub(super) fn publish(&self, events: &[Value], options: &[&str]) -> Finished {
        let lines: String = events.iter().map(|event| format!("{event}\n")).collect();
        self.events(
            &[&["publish", "--from", &self.write("events.ndjson", &lines)], options].concat(),
        )
    }

    /// The rows that `cortado sql` prints, without the header.
    pub(super) fn csv(&self, statements: &str) -> Vec<String> {
        self.sql(statements).run().ok().stdout.lines().skip(1).map(str::to_owned).collect()
    }

    /// `cortado events` for the stream, which has to succeed.
    pub(super) fn events(&self, arguments: &[&str]) -> Finished {
        self.cluster.cortado(&["events"]).args(arguments).args(&["--stream", "usage"]).run().ok()
    }

    pub(super) fn send(&self, method: &str, path: &str, body: &str) -> Answer {
        self.send_with(method, path, ("Content-Type", "application/json"), body)
    }

    pub(super) fn send_with(
        &self,
        method: &str,
        path: &str,
        header: (&str, &str),
        body: &str,
    ) -> Answer {
        let headers = [("Authorization", &*self.token), header];
        let headers = &headers[usize::from(self.token.is_empty())..];
        self.cluster.http(&self.node).send(
            method,
            &format!("/api/v1/{path}"),
            headers,
            body.as_bytes(),
        )
    }

    pub(super) fn ask(&self, sql: &str) -> Answer {
        self.send("POST", "sql", sql)
    }

    pub(super) fn rows(&self, sql: &str) -> Value {
        self.ask(sql).json()["rows"].take()
    }

    /// The id of the stream's job.
    pub(super) fn job(&self) -> String {
        self.events(&["status", "--json"]).json()["job"].as_str().unwrap().to_owned()
    }

    /// Waits until a query over the stream finds only so many events.
    pub(super) fn await_retirement(&self, kept: u32) {
        tests::cluster::wait_for("events to be retired", 60, || {
            let answer = self.ask("SELECT count(*) FROM usage");
            (answer.status == 200 && answer.json()["rows"] == json!([[kept]])).then_some(())
        });
    }

    pub(super) fn try_post(&self, events: &[Value]) -> Answer {
        self.send("POST", "streams/usage/events", &json!(events).to_string())
    }

    /// Posts events, and returns the receipt.
    pub(super) fn post(&self, events: &[Value]) -> Value {
        self.try_post(events).receipt()
    }
}
