//! The plans of simulated streams.

use cortado_engine::sql::{Statement, parse};
use cortado_protocol::stream::SchemaFile;
use cortado_stream::{StreamPlan, alter};

use super::schemas::ENVELOPE;
use crate::scenario::Retention;

const STREAM: &str = r#"
name = "sim"
[stream]
id = "id"
time = "at"
lateness = "300ms"
idle = "4s"
skew = "30d"
future = "1m"
seal = "6s"
"#;

const HORIZON: &str = "horizon = \"2100ms\"\n";

const WINDOWS: &str = r#"[[windows]]
output = "rows"
every = "1s"
group_by = ["key"]
ids = true
[[rollups]]
output = "sums"
every = "5s"
per = ["key"]
by = "n"
[[webhooks]]
output = "rows"
webhook = "http://webhook"
retry = "linear"
first = "200ms"
attempts = 3
"#;

/// What a stream keeps that forgets: what is young, or as little as it may.
const RETENTION: &str = "retention = \"2500ms\"\n";
const LITTLE: &str = "retention = \"90s\"\nretention_bytes = 2_000\n";

const ALERTS: &str = r#"
[[alerts]]
output = "alerts"
window = "rows"
history = 4
least = 1
probability = 0.1
"#;

/// The panes of a stream with columns.
pub(super) const PANE_MS: i64 = 1_000;

const COLUMNS: &str = r#"
[[columns]]
name = "id"
type = "text"
[[columns]]
name = "ts"
type = "timestamp"
path = "at"
[[columns]]
name = "who"
type = "text"
path = "key"
[[columns]]
name = "n"
type = "int"
"#;

fn head(retention: Retention, has_schemas: bool) -> String {
    let kept = match retention {
        Retention::None => "",
        Retention::Time => RETENTION,
        Retention::Bytes => LITTLE,
    };
    let schemas = has_schemas.then(|| format!("[schemas]\nenvelope = \"{ENVELOPE}\"\n"));
    format!("{STREAM}{HORIZON}{kept}{}", schemas.unwrap_or_default())
}

/// The plan of a stream that counts in windows.
pub(super) fn with_windows(retention: Retention, has_schemas: bool) -> String {
    head(retention, has_schemas) + WINDOWS + if retention == Retention::None { ALERTS } else { "" }
}

/// The plan of a stream for views.
pub(super) fn with_columns(retention: Retention, has_schemas: bool) -> String {
    head(retention, has_schemas)
        .replace("time = \"at\"", &format!("time = \"ts\"\npane = \"{PANE_MS}ms\""))
        + COLUMNS
}

/// The same plan for a stream in which an id is taken while its event is kept.
pub(super) fn without_horizon(plan: &str) -> String {
    plan.replace(HORIZON, "")
}

/// The files of a schema set, with what `ALTER STREAM` has changed up to that set. Under lasting load, windows have to
/// be retired all the time.
pub(super) fn altered(
    retention: Retention,
    set: u32,
    files: Vec<SchemaFile>,
    must_retire: bool,
) -> Vec<SchemaFile> {
    let options = match retention {
        Retention::Time if must_retire => ["retention = '4s'", "retention = '2500ms'"],
        Retention::Time => ["retention = 'forever'", "retention = '3s'"],
        Retention::None | Retention::Bytes => ["lateness = '100ms'", "idle = '3s'"],
    };
    let plan = StreamPlan::parse(&with_columns(retention, true)).expect("the plan is valid");
    let script = String::from_iter((0..set as usize).map(|at| {
        format!(
            "ALTER STREAM sim SET ({}); ALTER STREAM sim ADD COLUMN added_{at} text AS (key);",
            options[at % 2]
        )
    }));
    parse(&script).expect("the script is valid").iter().fold(files, |files, statement| {
        match statement {
            Statement::AlterStream { change, .. } => {
                alter(&plan, &files, change, &[], 0).expect("the change is valid")
            }
            other => panic!("{other:?} alters no stream"),
        }
    })
}
