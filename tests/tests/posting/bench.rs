//! A cluster on which a test starts small streams one after the other, and reads what they have counted.

use serde_json::{Map, Value, json};
use tests::cluster::{Answer, Cluster, Cortado, Http, path_text, wait_for};

/// The time of most events, which starts a window.
pub(super) const AT: &str = "2026-01-01T10:00:00Z";
/// The usual keys of `[stream]`.
pub(super) const PLAIN: &str = "id = 'id'\ntime = 'time'";

/// An event at [`AT`].
pub(super) fn event(id: &str, subject: &str) -> String {
    json!({ "id": id, "time": AT, "subject": subject }).to_string()
}

/// So many events of a subject, whose ids begin with it.
pub(super) fn events(count: usize, subject: &str) -> Vec<String> {
    (0..count).map(|n| event(&format!("{subject}{n}"), subject)).collect()
}

/// A cluster, and an admin who posts to its first node.
pub(super) struct Bench {
    pub(super) cluster: Cluster,
    pub(super) http: Http,
    /// An admin's token, as a header.
    pub(super) token: String,
}

impl Bench {
    pub(super) fn new(cluster: Cluster) -> Self {
        let (http, token) = (cluster.http("node-1"), super::token(&cluster, "root", "admin"));
        let bench = Self { cluster, http, token };
        bench.await_token(&bench.token);
        bench
    }

    /// Waits until the node knows a token.
    pub(super) fn await_token(&self, token: &str) {
        wait_for("the token", 30, || {
            self.http
                .try_get("/version", &[("Authorization", token)])
                .filter(|answer| answer.status != 401)
        });
    }

    /// Writes a file; returns its path.
    pub(super) fn file(&self, name: &str, bytes: impl AsRef<[u8]>) -> String {
        std::fs::write(self.cluster.path(name), bytes).unwrap();
        path_text(&self.cluster.path(name))
    }

    /// Writes a plan with these keys of `[stream]`, and windows `w` of a minute. `group_by` may go on with more
    /// tables.
    pub(super) fn plan(&self, keys: &str, group_by: &str) -> String {
        let windows = format!("[[windows]]\noutput = 'w'\nevery = '1m'\ngroup_by = {group_by}");
        self.file("case.toml", format!("name = 'case'\n[stream]\nidle = '1s'\n{keys}\n{windows}"))
    }

    pub(super) fn named<'b>(&'b self, name: &'b str) -> Stream<'b> {
        Stream { bench: self, name }
    }

    /// Starts a stream that counts by `subject`.
    pub(super) fn start<'b>(&'b self, name: &'b str, keys: &str) -> Stream<'b> {
        self.start_by(name, keys, "['subject']")
    }

    pub(super) fn start_by<'b>(&'b self, name: &'b str, keys: &str, group_by: &str) -> Stream<'b> {
        let stream = self.named(name);
        stream.cortado(&["start", &self.plan(keys, group_by)]).run().ok();
        stream
    }
}

/// A stream of the cluster.
pub(super) struct Stream<'b> {
    bench: &'b Bench,
    name: &'b str,
}

impl Stream<'_> {
    /// `cortado events …` for this stream.
    pub(super) fn cortado(&self, arguments: &[&str]) -> Cortado {
        self.bench.cluster.cortado(&["events"]).args(arguments).args(&["--stream", self.name])
    }

    pub(super) fn path(&self) -> String {
        format!("/api/v1/streams/{}/events", self.name)
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}{}", self.bench.http.addr(), self.path())
    }

    /// Posts a body, once.
    pub(super) fn post(&self, headers: &[(&str, &str)], body: impl AsRef<[u8]>) -> Answer {
        let headers = [&[("Authorization", &*self.bench.token)], headers].concat();
        self.bench.http.send("POST", &self.path(), &headers, body.as_ref())
    }

    /// Posts a body, all of whose events must be accepted; returns their number.
    pub(super) fn accepts(&self, headers: &[(&str, &str)], body: impl AsRef<[u8]>) -> u64 {
        let receipt = self.post(headers, body).json();
        assert_eq!(receipt["accepted"], receipt["received"], "{receipt}");
        receipt["accepted"].as_u64().unwrap()
    }

    /// `events publish` of a file with these bytes.
    pub(super) fn publish(&self, bytes: impl AsRef<[u8]>) -> Cortado {
        self.cortado(&["publish", "--json", "--from", &self.bench.file("events.in", bytes)])
    }

    pub(super) fn status(&self) -> Value {
        self.cortado(&["status", "--json"]).run().ok().json()
    }

    /// Ends and checks the stream; returns how many events are counted, duplicates and dead letters.
    pub(super) fn end(&self) -> [u64; 3] {
        self.cortado(&["stop"]).run().ok();
        let status = wait_for("the stream to end", 60, || {
            Some(self.status()).filter(|status| status["ended"] == true)
        });
        self.cortado(&["check"]).run().ok();
        ["counted", "duplicates", "dead"].map(|count| status["events"][count].as_u64().unwrap())
    }

    pub(super) fn rows(&self, output: &str) -> Vec<Value> {
        self.cortado(&["tail", output, "--no-follow"]).run().ok().json_lines()
    }

    /// The last counts of each window of an output, by the window's start in whole seconds.
    pub(super) fn windows(&self, output: &str) -> Value {
        let start = |row: &Value| format!("{}Z", &row["window_start"].as_str().unwrap()[..19]);
        let rows = self.rows(output).into_iter();
        rows.map(|row| (start(&row), row["stats"].clone())).collect::<Map<_, _>>().into()
    }

    /// Ends the stream, which must have these counts in the window at [`AT`], and no dead letter.
    pub(super) fn ends_with(&self, counts: &Value) {
        assert_eq!(self.end()[2], 0, "dead letters of {}", self.name);
        assert_eq!(self.windows("w"), json!({ AT: counts }), "{}", self.name);
    }
}
