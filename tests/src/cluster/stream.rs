//! Streams with short windows.

use cortado_client::generate::events::{Bursts, EventOptions};
use serde_json::Value;

use super::{Cluster, path_text};

/// The plan of the built-in stream, with windows of half a second.
#[must_use]
pub fn short_windows() -> String {
    cortado_stream::EVENTS
        .replace("every = \"5s\"", "every = \"500ms\"")
        .replace("lateness = \"2s\"", "lateness = \"0s\"")
        .replace("idle = \"10s\"", "idle = \"3s\"")
}

/// Events at 100 a second, without copies and all of them valid, from a second of event time on.
#[must_use]
pub fn plain_events(name: &str, from_s: i64) -> EventOptions {
    EventOptions {
        seed: 3,
        publisher: name.into(),
        start_ms: 1_790_000_000_000 + from_s * 1_000,
        rate: 100.0,
        duplicates: 0.0,
        invalid: 0.0,
        disorder_ms: 0,
        bursts: Bursts::default(),
        regions: Vec::new(),
    }
}

/// A migration case with this number, so many milliseconds after the first event time, as a line.
#[must_use]
pub fn case_line(n: i64, at_ms: i64, region: &str) -> String {
    let at = cortado_stream::time_text(1_790_000_000_000 + at_ms);
    format!(
        "{{\"event_id\":\"00000000-0000-4000-8000-{n:012x}\",\"timestamp\":\"{at}\",\
         \"region\":\"{region}\",\"source\":\"migration.case\",\"schema_version\":\"1.0\",\
         \"payload\":{{\"case_id\":\"c{n}\",\"case_type\":\"work\",\"status\":\"pending\",\
         \"origin_country\":\"Freedonia\",\"application_date\":\"2026-01-20\"}}}}"
    )
}

impl Cluster {
    /// Makes the stream `events` with a plan, and the schemas that are built in; returns its job.
    ///
    /// # Panics
    /// If that fails.
    pub fn start_stream(&self, plan: &str) -> String {
        let path = self.path("plan.toml");
        std::fs::write(&path, plan).expect("a file can be written");
        let schemas = self.path("schemas");
        std::fs::create_dir_all(&schemas).expect("a folder can be made");
        for (name, text) in cortado_stream::EVENTS_SCHEMAS {
            std::fs::write(schemas.join(name), text).expect("a file can be written");
        }
        let (path, schemas) = (path_text(&path), path_text(&schemas));
        let started = self.json(&["events", "start", &path, "--schemas", &schemas]);
        started["job"].as_str().expect("a job").to_owned()
    }

    /// Publishes [`plain_events`] of so many seconds.
    ///
    /// # Panics
    /// If that fails.
    pub fn publish_plain(&self, name: &str, from_s: i64, seconds: u64) {
        let options = plain_events(name, from_s);
        let lines: Vec<_> = (0..100 * seconds).map(|n| options.event(n).line).collect();
        self.publish_lines(name, &lines);
    }

    /// Publishes lines; returns what the publisher says of them.
    ///
    /// # Panics
    /// If that fails.
    pub fn publish_lines(&self, name: &str, lines: &[String]) -> Value {
        let path = self.path(&format!("{name}.ndjson"));
        std::fs::write(&path, lines.join("\n")).expect("a file can be written");
        let from = path_text(&path);
        let publish = ["events", "publish", "--publisher", name, "--from", &from, "--json"];
        let sent = self.cortado(&publish).run();
        let said = sent.json();
        sent.exits(i32::from(said["dead_count"] != 0), &[]);
        said
    }

    /// Makes the profile of another client.
    ///
    /// # Panics
    /// If that fails.
    #[must_use]
    pub fn profile(&self, name: &str, role: &str) -> std::path::PathBuf {
        let out = self.path(name);
        let init = ["init", "client", name, "--role", role, "--out", &path_text(&out)];
        self.cortado(&init).run().ok();
        out
    }

    /// All rows of an output that there are now.
    ///
    /// # Panics
    /// If they can't be read.
    #[must_use]
    pub fn rows(&self, output: &str) -> Vec<Value> {
        self.cortado(&["events", "tail", output, "--no-follow"]).run().ok().json_lines()
    }
}
