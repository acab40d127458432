//! Writes the lines of the log as JSON objects, for programs that collect them. A line contains the time,
//! the level, the node, the place in the program and the message. `job`, `stream` and `request` are
//! fields of the object itself, whether they belong to the line or to its span. All other fields are
//! below `fields`.

use std::fmt;

use cortado_report::escaped;
use serde::Serialize;
use serde_json::{Map, Value};
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::format::{JsonFields, Writer};
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormattedFields};
use tracing_subscriber::registry::LookupSpan;

/// Writes each event of the log as one line of JSON.
pub(super) struct JsonLines {
    node: String,
}

#[derive(Serialize)]
struct Line<'l> {
    timestamp: String,
    level: &'l str,
    node: &'l str,
    target: &'l str,
    message: Value,
    #[serde(skip_serializing_if = "Option::is_none")]
    job: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    stream: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    request: Option<Value>,
    #[serde(skip_serializing_if = "Map::is_empty")]
    fields: Map<String, Value>,
}

impl JsonLines {
    /// The format for the node of this name.
    pub(super) fn of(node: &str) -> Self {
        Self { node: node.to_owned() }
    }

    /// A line with these fields, with its line break.
    fn line(&self, level: &str, target: &str, mut fields: Map<String, Value>) -> String {
        let mut timestamp = String::new();
        // Writing to memory does not fail.
        let _ = SystemTime.format_time(&mut Writer::new(&mut timestamp));
        let message = fields.remove("message").unwrap_or_default();
        let [job, stream, request] = ["job", "stream", "request"].map(|name| fields.remove(name));
        let node = &*self.node;
        let line = Line { timestamp, level, node, target, message, job, stream, request, fields };
        format!("{}\n", escaped(&serde_json::to_string(&line).unwrap_or_default()))
    }

    /// A line that is written without the log.
    pub(super) fn last_words(&self, text: &str) -> String {
        let fields = Map::from_iter([("message".to_owned(), text.into())]);
        self.line("ERROR", env!("CARGO_CRATE_NAME"), fields)
    }
}

impl<S> FormatEvent<S, JsonFields> for JsonLines
where
    S: Subscriber + for<'l> LookupSpan<'l>,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, JsonFields>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut found = Found::default();
        event.record(&mut found);
        // From the innermost span outwards: an inner value takes precedence.
        for span in context.event_scope().into_iter().flatten() {
            let extensions = span.extensions();
            let Some(of_span) = extensions.get::<FormattedFields<JsonFields>>() else { continue };
            let of_span: Map<String, Value> = serde_json::from_str(of_span).unwrap_or_default();
            for (name, value) in of_span {
                found.0.entry(name).or_insert(value);
            }
        }
        let at = event.metadata();
        writer.write_str(&self.line(at.level().as_str(), at.target(), found.0))
    }
}

/// The fields of an event.
#[derive(Default)]
struct Found(Map<String, Value>);

impl Found {
    fn put(&mut self, field: &Field, value: impl Into<Value>) {
        self.0.insert(field.name().to_owned(), value.into());
    }
}

impl Visit for Found {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.put(field, format!("{value:?}"));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.put(field, value);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.put(field, value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.put(field, value);
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.put(field, value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.put(field, value);
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::sync::{Arc, Mutex};

    use serde_json::json;
    use tracing_subscriber::fmt;
    use tracing_subscriber::layer::SubscriberExt;

    use super::*;

    #[derive(Clone, Default)]
    struct Written(Arc<Mutex<Vec<u8>>>);

    impl Write for Written {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            self.0.lock().unwrap().write(bytes)
        }

        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    /// The lines that are logged meanwhile, without their times.
    fn logged(log: impl FnOnce()) -> Vec<Value> {
        let written = Written::default();
        let writer = written.clone();
        let lines = fmt::layer()
            .fmt_fields(JsonFields::new())
            .event_format(JsonLines::of("node-1"))
            .with_writer(move || writer.clone());
        tracing::subscriber::with_default(tracing_subscriber::registry().with(lines), log);
        let bytes = written.0.lock().unwrap().clone();
        let text = String::from_utf8(bytes).unwrap();
        let parse = |line: &str| {
            let mut line: Value = serde_json::from_str(line).unwrap();
            let timestamp = line.as_object_mut().unwrap().remove("timestamp").unwrap();
            assert!(cortado_stream::parse_time(timestamp.as_str().unwrap()).is_some());
            line
        };
        text.lines().map(parse).collect()
    }

    #[test]
    fn a_line_has_the_ids_of_its_spans_and_all_else_below_fields() {
        let lines = logged(|| {
            let outer = tracing::error_span!("http", request = "r-1", job = "outer");
            let _outer = outer.enter();
            tracing::info!(node = %"node-2", count = 3, late = true, "a \"quoted\"\nmessage");
            let inner = tracing::error_span!("stream", job = "inner", stream = "events");
            inner.in_scope(|| tracing::warn!(why = ?"x", "in a stream"));
            tracing::error!(job = "own", "names its job");
        });
        let target = module_path!();
        assert_eq!(
            lines,
            [
                json!({
                    "level": "INFO", "node": "node-1", "target": target,
                    "message": "a \"quoted\"\nmessage", "job": "outer", "request": "r-1",
                    "fields": {"node": "node-2", "count": 3, "late": true},
                }),
                json!({
                    "level": "WARN", "node": "node-1", "target": target, "message": "in a stream",
                    "job": "inner", "stream": "events", "request": "r-1",
                    "fields": {"why": "\"x\""},
                }),
                json!({
                    "level": "ERROR", "node": "node-1", "target": target,
                    "message": "names its job", "job": "own", "request": "r-1",
                }),
            ]
        );
    }

    #[test]
    fn the_fatal_error_is_a_line_like_others() {
        let line: Value = serde_json::from_str(&JsonLines::of("n").last_words("a\nb")).unwrap();
        let said = [&line["level"], &line["node"], &line["message"]];
        assert_eq!(said.map(|value| value.as_str().unwrap()), ["ERROR", "n", "a\nb"]);
    }
}
