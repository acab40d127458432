//! The arguments of `cortado events`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use cortado_engine::MaxRejects;
use cortado_protocol::stream::{Cursor, Place};

use crate::Error;

/// `cortado events …`
#[derive(Debug, Args)]
pub(crate) struct EventsArguments {
    /// Name of the stream; by default the only one, or else `events`
    #[arg(long, global = true, value_name = "NAME", value_parser = name)]
    pub(crate) stream: Option<String>,
    #[command(subcommand)]
    pub(crate) command: EventsCommand,
}

/// What to do with a stream.
#[derive(Debug, Subcommand)]
pub(crate) enum EventsCommand {
    /// Publish the events of a file or a pipe, or synthetic ones
    ///
    /// Returns when every event is on enough disks. A publisher that was killed continues under its
    /// name, with the same options, and sends only what is missing.
    #[command(after_help = "\
Examples:
  cortado events publish events.ndjson
  cortado events publish old.csv --stream usage --publisher import --backfill
  tail -f app.log | cortado events publish - --publisher app
  cortado events publish --rate 1000 --for 60s --duplicates 0.01")]
    Publish(PublishArguments),
    /// Show what was received, counted and refused, the views, and what the stream waits for
    Status {
        /// Count for this time how many events come in a second. By default 2s, and with --json 0s, which
        /// leaves the rates out
        #[arg(long, value_name = "TIME", value_parser = seconds)]
        over: Option<f64>,
    },
    /// List the events that are not counted, show one as it was sent, or send them again
    #[command(args_conflicts_with_subcommands = true)]
    Dead {
        #[command(subcommand)]
        command: Option<DeadCommand>,
        #[command(flatten)]
        list: DeadArguments,
    },
    /// Print the rows of an output as they are published, one JSON object a line
    ///
    /// Each line carries a cursor. With --after CURSOR the output continues behind that line, on
    /// any node. On a terminal long lists are shortened, except with --json.
    #[command(after_help = "\
Examples:
  cortado events tail analytics.window
  cortado events tail deadletter.validation --no-follow")]
    Tail {
        /// Name of the output, or of a view
        output: String,
        /// Go on behind the line with this cursor
        #[arg(long, value_name = "CURSOR", value_parser = cursor)]
        after: Option<Cursor>,
        /// End when all rows that there are now were printed
        #[arg(long)]
        no_follow: bool,
    },
    /// Check that every event received is counted, a copy, a dead letter or in an open window, and that
    /// windows, metrics and views are what a second count of all events gives (exit code 4 if not)
    Check {
        /// Only add up the counts, without reading all events
        #[arg(long)]
        counts: bool,
    },
    /// Make a stream of a TOML plan, by default under the name `events`; harmless if it runs already
    #[command(after_help = "\
Examples:
  cortado events start
  cortado events start plans/clicks.toml --stream clicks --schemas schemas")]
    Start {
        /// `events`, or the path of a plan file
        #[arg(default_value = "events")]
        plan: String,
        /// Folder of JSON Schemas (files that end in .json), instead of those that are built in
        #[arg(long, value_name = "DIR")]
        schemas: Option<PathBuf>,
        /// Length of the windows, such as 10s, in place of that in the plan `events`
        #[arg(long, value_name = "TIME")]
        window: Option<String>,
        /// Regions that events may name, beside those in the schemas; also for a stream that runs already
        #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = region)]
        regions: Vec<String>,
    },
    /// End the stream: it takes no new publisher, and its last windows close when all publishers have
    /// ended
    ///
    /// Returns when the last rows are published. If publishers still send, it names them and returns.
    Stop {
        /// Wait for publishers that still send, too, and for webhooks that fail
        #[arg(long)]
        wait: bool,
    },
    /// Let the webhooks of a restored stream go on, or a stream that is suspended or disputed
    Resume,
    /// Print the secret that signs the requests of a webhook which names none
    #[command(after_help = "\
Example:
  cortado events secret over_budget --stream usage")]
    Secret {
        /// Name of the output, or of a view
        output: String,
    },
    /// Put a new schema set in force: later batches are validated with it, earlier ones keep theirs
    Reload {
        /// Folder of JSON Schemas (files that end in .json), instead of those that are built in
        #[arg(long, value_name = "DIR")]
        schemas: Option<PathBuf>,
    },
    /// Give a running stream the newest rules that all nodes have; what it has counted stays as it is
    Upgrade,
    /// Show the current daily metrics
    Metrics {
        /// Only rows in which this field has this text, such as region=norte; may be repeated
        #[arg(long = "where", value_name = "FIELD=TEXT", value_parser = pair)]
        wanted: Vec<(String, String)>,
        /// Only this region
        #[arg(long, value_name = "REGION")]
        region: Option<String>,
        /// Only this date
        #[arg(long, value_name = "YYYY-MM-DD")]
        date: Option<String>,
        /// Only this source
        #[arg(long, value_name = "SOURCE")]
        source: Option<String>,
        /// Name of the output, for streams with another plan
        #[arg(long, value_name = "OUTPUT", default_value = "metrics.daily")]
        output: String,
    },
    /// Print the ids of the events that a metric or a row of a view counts, one a line
    #[command(after_help = "\
Examples:
  cortado events trace metrics.daily/2026-11-30/norte
  cortado events trace totals/acme --stream usage")]
    Trace {
        /// The `metric_id` of a row, or the `key` of a view's row
        metric: String,
    },
    /// Write events, metrics and which event counts in which metric to a SQLite file, and query it
    ///
    /// A file that is there already is continued: each event is in it once.
    #[command(after_help = "\
Tables: events_in, metrics_out, trace (event_id, metric_id, contribution_type)
contribution_type: counted, duplicate, conflict or too_late. Only counted events are in the results.
Examples:
  cortado events audit --out audit.db
  cortado events audit --out audit.db --follow --prune
  cortado events audit --sql \"SELECT region, count(*) FROM events_in WHERE contribution_type = 'counted' GROUP BY region\"")]
    Audit(AuditArguments),
    /// Count windows a second time, from the events as they are kept, and print what differs from what was
    /// published (exit code 4 if anything does)
    #[command(after_help = "\
Examples:
  cortado events replay --from 2026-11-30T12:00:00Z --to 2026-11-30T13:00:00Z
  cortado events replay --publisher north --from-batch 100 --out windows.ndjson")]
    Replay(ReplayArguments),
}

/// Arguments of `events audit`.
#[derive(Debug, Args)]
pub(crate) struct AuditArguments {
    /// The file
    #[arg(long, value_name = "FILE", required_unless_present_any = ["sql", "jsonl"])]
    pub(crate) out: Option<PathBuf>,
    /// Query the file after it was written; without --out, a temporary one
    #[arg(long, value_name = "SELECT", conflicts_with = "follow")]
    pub(crate) sql: Option<String>,
    /// Go on while the stream lives
    #[arg(long)]
    pub(crate) follow: bool,
    /// Drop from the file what the stream has retired, so that the plan's retention limits it, too
    #[arg(long, requires = "out")]
    pub(crate) prune: bool,
    /// Keep how many events the file is behind in this one, for Prometheus (textfile collector)
    #[arg(long, value_name = "FILE.prom", requires = "follow")]
    pub(crate) lag_file: Option<PathBuf>,
    /// Write the valid events to this file instead, one JSON object a line, each with its
    /// `contribution_type`
    #[arg(long, value_name = "FILE", conflicts_with_all = ["out", "sql", "follow", "prune"])]
    pub(crate) jsonl: Option<PathBuf>,
}

/// Arguments of `events replay`.
#[derive(Debug, Args)]
pub(crate) struct ReplayArguments {
    /// Windows that start at this time or later (RFC 3339)
    #[arg(long, value_name = "TIME", value_parser = time, required_unless_present = "publisher")]
    pub(crate) from: Option<i64>,
    /// Windows that start before this time
    #[arg(long, value_name = "TIME", value_parser = time)]
    pub(crate) to: Option<i64>,
    /// Windows that events of this publisher lie in
    #[arg(long, value_name = "NAME", value_parser = name, conflicts_with_all = ["from", "to"])]
    pub(crate) publisher: Option<String>,
    /// The first batch of the publisher's newest generation to look at
    #[arg(long, value_name = "N", default_value_t = 0, requires = "publisher")]
    pub(crate) from_batch: u64,
    /// Write the windows of the second count to this file, one JSON object a line
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
}

/// `cortado events dead …`
#[derive(Debug, Subcommand)]
pub(crate) enum DeadCommand {
    /// Print an event as it was sent, byte for byte
    Show {
        /// The `dead_id` of a dead letter
        #[arg(value_parser = place)]
        id: Place,
    },
    /// Send dead letters through the stream again, after the schemas were fixed
    ///
    /// A letter counts once, however often it is replayed. It is left out if another event has its id.
    Replay(DeadArguments),
    /// Delete dead letters from all disks, by their ids or by a text that they contain
    Delete {
        /// The `dead_id` of a dead letter
        #[arg(value_parser = place, required_unless_present = "containing")]
        ids: Vec<Place>,
        /// All dead letters that contain this text
        #[arg(long, value_name = "TEXT", value_parser = clap::builder::NonEmptyStringValueParser::new())]
        containing: Option<String>,
    },
}

/// Which dead letters.
#[derive(Debug, Args)]
pub(crate) struct DeadArguments {
    /// Only those whose reason has this text in it
    #[arg(long, value_name = "TEXT")]
    pub(crate) reason: Option<String>,
}

/// Arguments of `events publish`.
#[derive(Debug, Args)]
pub(crate) struct PublishArguments {
    /// File of events, or - for standard input: NDJSON, JSON objects or arrays of them, CSV,
    /// Parquet or a workbook. Text may be compressed with gzip, zstd, bzip2 or xz
    #[arg(value_name = "FILE", group = "input")]
    pub(crate) file: Option<PathBuf>,
    /// The same as FILE
    #[arg(long, value_name = "FILE", group = "input")]
    pub(crate) from: Option<PathBuf>,
    /// How the file is read if its name and its first bytes do not tell: format=csv, encoding=latin1,
    /// delimiter=;
    #[arg(long, value_name = "KEY=VALUE", requires = "input")]
    pub(crate) read: Vec<String>,
    /// For CSV and workbooks: types of the file's columns, instead of guessed ones: day=date(%d/%m/%Y)
    #[arg(long, value_name = "COLUMN=TYPE,…", requires = "input")]
    pub(in crate::cli) types: Vec<super::Types>,
    /// Fail (exit code 1) if more events become dead letters, or rows are rejected: a number, or a share such as 0.5%
    #[arg(long, value_name = "N|N%", default_value = "0")]
    pub(in crate::cli) max_rejects: MaxRejects,
    /// Name of the publisher, under which it can continue; by default a new one
    #[arg(long, value_name = "NAME", value_parser = name)]
    pub(crate) publisher: Option<String>,
    /// Import old events in any order: windows do not wait for them, and none is retired meanwhile
    #[arg(long)]
    pub(crate) backfill: bool,
    /// Seconds by which an event may be older than the one before
    #[arg(long, value_name = "SECONDS", default_value_t = 0.0, value_parser = number)]
    pub(crate) out_of_order: f64,
    #[command(flatten)]
    pub(crate) generator: GeneratorArguments,
}

/// What `events publish` makes without a file.
#[derive(Debug, Args)]
#[command(next_help_heading = "Synthetic events, without a file")]
pub(crate) struct GeneratorArguments {
    /// Events in a second
    #[arg(long, value_name = "N", default_value_t = 100.0, value_parser = rate)]
    pub(crate) rate: f64,
    /// Publish for this time, such as 60s or 5m; without it and --count until Ctrl-C
    #[arg(long = "for", value_name = "TIME", value_parser = seconds, conflicts_with_all = ["count", "input"])]
    pub(crate) lasts: Option<f64>,
    /// Publish this number of events
    #[arg(long, value_name = "N", conflicts_with = "input")]
    pub(crate) count: Option<u64>,
    /// Seed of the random numbers: the same seed, the same events
    #[arg(long, value_name = "NUMBER", default_value_t = 1)]
    pub(crate) seed: u64,
    /// Chance that an event is sent a second time, such as 0.01
    #[arg(long, value_name = "P", default_value_t = 0.0, value_parser = chance)]
    pub(crate) duplicates: f64,
    /// Chance that an event is not valid
    #[arg(long, value_name = "P", default_value_t = 0.0, value_parser = chance)]
    pub(crate) invalid: f64,
    /// Chance that the next events are a burst: all at once, in one region and of one source
    #[arg(long, value_name = "P", default_value_t = 0.0, value_parser = chance)]
    pub(crate) burst_probability: f64,
    /// Events of a burst
    #[arg(long, value_name = "N", default_value_t = 100,
          value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    pub(crate) burst_size: u64,
    /// Regions of the events, the most frequent ones first, in place of the five usual ones
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = region)]
    pub(crate) regions: Vec<String>,
    /// Also count the synthetic events of --invalid as rejected
    #[arg(long)]
    pub(crate) strict: bool,
    /// Print the synthetic events, and send nothing
    #[arg(long, conflicts_with = "input")]
    pub(crate) dry_run: bool,
}

fn region(text: &str) -> Result<String, Error> {
    if text.contains(['"', '\\']) {
        return Err(expected("a name without quotes and backslashes"));
    }
    name(text)
}

fn place(text: &str) -> Result<Place, Error> {
    Place::from_text(text).ok_or_else(|| expected("the dead_id of a dead letter"))
}

fn time(text: &str) -> Result<i64, Error> {
    cortado_stream::parse_time(text).ok_or_else(|| expected("a time such as 2026-11-30T12:00:00Z"))
}

fn pair(text: &str) -> Result<(String, String), Error> {
    let pair = text.split_once('=').map(|(field, text)| (field.to_owned(), text.to_owned()));
    pair.ok_or_else(|| expected("FIELD=TEXT"))
}

fn cursor(text: &str) -> Result<Cursor, Error> {
    Cursor::from_text(text).ok_or_else(|| expected("the cursor of a line that was printed"))
}

fn name(text: &str) -> Result<String, Error> {
    let most = cortado_protocol::limits::NAME_BYTES;
    let fine = !text.is_empty() && text.len() <= most && !text.chars().any(char::is_control);
    if fine { Ok(text.to_owned()) } else { Err(expected(format!("1 to {most} bytes"))) }
}

fn number(text: &str) -> Result<f64, Error> {
    let number = text.parse::<f64>().ok().filter(|number| (0.0..=1e9).contains(number));
    number.ok_or_else(|| expected("a number that is not negative"))
}

fn rate(text: &str) -> Result<f64, Error> {
    let rate = number(text)?;
    if (0.001..=1e7).contains(&rate) {
        return Ok(rate);
    }
    Err(expected("0.001 to 10000000 events in a second"))
}

fn chance(text: &str) -> Result<f64, Error> {
    number(text).ok().filter(|chance| *chance <= 1.0).ok_or_else(|| expected("0 to 1"))
}

fn seconds(text: &str) -> Result<f64, Error> {
    let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let unit = match &text[digits.len()..] {
        "" | "s" => 1.0,
        "m" => 60.0,
        "h" => 3_600.0,
        _ => return Err(expected("a time such as 60s, 5m or 1h")),
    };
    Ok(number(digits)? * unit)
}

/// An argument that is not `what` it must be. The parser adds its name and value.
fn expected(what: impl std::fmt::Display) -> Error {
    Error::bad_input(format!("expected {what}"))
}
