//! The node's log, on standard error. It never stops or ends a node: not when its reader has gone
//! or does not read, nor when the disk is full. A separate thread writes the lines; lines beyond
//! its queue are dropped and counted.

mod json;
mod text;

use std::io::{IsTerminal, Write};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, mpsc};
use std::time::Duration;

use cortado_local::explained;
use cortado_report::escaped;
use tracing_appender::non_blocking::{ErrorCounter, NonBlockingBuilder, WorkerGuard};
use tracing_subscriber::filter::Directive;
use tracing_subscriber::fmt::format::JsonFields;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Layer, Registry, fmt, reload};

use crate::config::LogFormat;
use json::JsonLines;
use text::EscapedFields;

/// Lines that may wait to be written.
const LINES: usize = 8_192;
/// Environment variable that overrides the filter of the configuration.
const VARIABLE: &str = "CORTADO_LOG";

/// Time limit for [`last_words`].
const LAST_WORDS: Duration = Duration::from_secs(1);

/// How lines are written, once that is decided: `Some` if as JSON.
static JSON: OnceLock<Option<JsonLines>> = OnceLock::new();

/// Decides how lines are written. Only the first call has an effect.
pub(crate) fn decide(format: LogFormat, node: &str) {
    let is_json = match format {
        LogFormat::Auto => !std::io::stderr().is_terminal(),
        LogFormat::Text => false,
        LogFormat::Json => true,
    };
    JSON.get_or_init(|| is_json.then(|| JsonLines::of(node)));
}

/// Writes a text to standard error before the process ends. It does not wait for queued lines, nor
/// for a reader that does not read.
pub(crate) fn last_words(text: String) {
    decide(LogFormat::Auto, "");
    let line = match JSON.get() {
        Some(Some(json)) => json.last_words(&text),
        _ => format!("{}\n", escaped(&text)),
    };
    let line: Arc<str> = line.into();
    let (said, saying) = mpsc::channel();
    let words = Arc::clone(&line);
    let speak = move || {
        let _ = std::io::stderr().write_all(words.as_bytes());
        let _ = said.send(());
    };
    if std::thread::Builder::new().spawn(speak).is_ok() {
        let _ = saying.recv_timeout(LAST_WORDS);
    } else {
        // The system allows no more threads, which may be the reason for this text.
        let _ = std::io::stderr().write_all(line.as_bytes());
    }
}

/// The crates that released filters know as modules: the crate around the module, its path, and the crate itself.
const MODULES_AS_CRATES: [(&str, &str, &str); 2] = [
    ("cortado_node", "::http", "cortado_http"),
    ("cortado_core", "::streams::coordinator", "cortado_coordinator"),
];

/// Parses a filter. What it says about one of these modules, or about the crate around it, holds for its crate too.
fn parse_filter(text: &str) -> Option<EnvFilter> {
    let for_crates = text.split(',').flat_map(|directive| {
        MODULES_AS_CRATES.iter().filter_map(move |(outer, module, name)| {
            let rest = directive.strip_prefix(outer)?;
            let rest = rest.strip_prefix(module).or((!rest.starts_with(':')).then_some(rest))?;
            // A directive with a comma in its brackets is not whole here.
            format!("{name}{rest}").parse::<Directive>().ok()
        })
    });
    // Of two directives with one target the later one holds.
    let added: String = for_crates.map(|directive| format!("{directive},")).collect();
    format!("{added}{text}").parse().ok()
}

/// The log of this process. Dropping it writes the queued lines, if that is possible.
pub(crate) struct Log {
    filter: reload::Handle<EnvFilter, Registry>,
    dropped: ErrorCounter,
    told: AtomicUsize,
    _writer: WorkerGuard,
}

impl Log {
    /// Starts the log of a node in this format, with the filter of the environment or this one.
    ///
    /// # Panics
    /// If the process has a log already.
    pub(crate) fn start(format: LogFormat, node: &str, wanted: &str) -> Self {
        decide(format, node);
        // A panic ends the process, so the hook waits for no reader.
        std::panic::set_hook(Box::new(|panic| last_words(explained(panic.to_string()))));
        let filter = std::env::var(VARIABLE).ok().and_then(|text| parse_filter(&text));
        let filter = filter.or_else(|| parse_filter(wanted)).unwrap_or_else(|| "info".into());
        let (filter, handle) = reload::Layer::new(filter);
        let (writer, guard) = NonBlockingBuilder::default()
            .buffered_lines_limit(LINES)
            .lossy(true)
            .thread_name("log")
            .finish(std::io::stderr());
        let dropped = writer.error_counter();
        let lines = fmt::layer()
            .with_ansi(std::io::stderr().is_terminal())
            .log_internal_errors(false)
            .with_writer(writer);
        let lines = match JSON.get() {
            Some(Some(_)) => {
                let json = lines.fmt_fields(JsonFields::new());
                json.event_format(JsonLines::of(node)).boxed()
            }
            _ => lines.fmt_fields(EscapedFields).boxed(),
        };
        tracing_subscriber::registry().with(filter).with(lines).init();
        Self { filter: handle, dropped, told: AtomicUsize::new(0), _writer: guard }
    }

    /// Applies the filter of the configuration, unless the environment sets one.
    pub(crate) fn follow(&self, wanted: &str) {
        if std::env::var_os(VARIABLE).is_some() {
            return;
        }
        // The form of the filter was checked when the configuration was read.
        if let Some(filter) = parse_filter(wanted)
            && let Err(error) = self.filter.reload(filter)
        {
            tracing::error!(%error, "can't change what is logged");
        }
    }

    /// Logs the number of dropped lines if it has grown.
    pub(crate) fn tell_dropped(&self) {
        let dropped = self.dropped.dropped_lines();
        if self.told.swap(dropped, Ordering::Relaxed) != dropped {
            tracing::warn!(
                dropped,
                "lines of the log were dropped since the start: nobody reads it, or the disk is full"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_that_names_http_in_the_daemon_holds_for_its_crate() {
        for (text, expected) in [
            ("info,cortado_node::http=debug", Some("cortado_http=debug")),
            ("cortado_node::http::serve=trace", Some("cortado_http::serve=trace")),
            ("warn,cortado_node=info", Some("cortado_http=info")),
            ("cortado_http=warn,cortado_node=debug", Some("cortado_http=warn")),
            ("cortado_node::network=debug", None),
        ] {
            let filter = parse_filter(text).unwrap().to_string();
            assert_eq!(filter.split(',').find(|it| it.starts_with("cortado_http")), expected);
        }
    }

    #[test]
    fn a_filter_for_the_core_holds_for_the_coordinator() {
        let filter = parse_filter("info,cortado_core=debug").unwrap().to_string();
        assert!(filter.split(',').any(|directive| directive == "cortado_coordinator=debug"));
    }
}
