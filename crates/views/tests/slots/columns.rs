//! Definitions of columns, and the values that events get.

use cortado_engine::{CompileError, MemoryScratch};
use cortado_protocol::Rules;
use cortado_stream::{StreamPlan, Webhook, parse_span};

use crate::stream::Stream;

fn with(columns: &str, options: &str) -> Result<Stream, CompileError> {
    Stream::create(&format!("(t timestamp, {columns}) WITH (time = 't' {options})"))
}

/// The different values of a column, as text.
fn values(stream: &Stream, column: &str) -> Vec<String> {
    let view = stream
        .view(&format!("SELECT CAST({column} AS text) AS x, count(*) AS n FROM s GROUP BY 1"));
    let value = |row: String| {
        let row: serde_json::Value = serde_json::from_str(&format!("{{{row}}}")).unwrap();
        row["x"].as_str().unwrap_or("NULL").to_owned()
    };
    stream
        .scan(&view, i64::MIN, usize::MAX, &MemoryScratch::new(0))
        .into_iter()
        .map(value)
        .collect()
}

fn event(value: &str) -> String {
    format!(r#"{{"n":[1,"\"2"],"t":"2026-01-01T00:00:00Z","data":{{"v":{value}}}}}"#)
}

#[test]
fn a_value_is_read_exactly_or_is_a_dead_letter_with_its_path() {
    for (ty, value, expected) in [
        ("bigint", "12", Some("12")),
        ("bigint", r#""12""#, Some("12")),
        ("bigint", "1.2e1", Some("12")),
        ("bigint", "null", Some("NULL")),
        ("bigint NOT NULL", "null", None),
        ("bigint", "12.5", None),
        ("bigint", "9223372036854775808", None),
        ("bigint", r#""""#, None),
        ("bigint", "[12]", None),
        ("bigint", "true", None),
        (
            "decimal(38, 18)",
            "12345678901234567890.123456789012345678",
            Some("12345678901234567890.123456789012345678"),
        ),
        ("decimal(18, 6)", "1e-06", Some("0.000001")),
        ("decimal(18, 6)", "0.10000000000000000001", None),
        ("decimal(4, 2)", "100", None),
        ("boolean", "false", Some("false")),
        ("text", "1.10", Some("1.10")),
        ("text", r#""caf\u00e9""#, Some("café")),
        ("text", r#"{"b": 1.0, "a": null}"#, Some(r#"{"a":null,"b":1.0}"#)),
    ] {
        let mut stream = with(&format!("v {ty} AS (data.v) NULL"), "").unwrap();
        let paths: Vec<_> =
            stream.send("p", &event(value)).1.into_iter().map(|letter| letter.path).collect();
        assert_eq!(values(&stream, "v"), expected.as_slice(), "{ty}: {value}");
        assert_eq!(paths, expected.is_none().then_some("/data/v").as_slice(), "{ty}: {value}");
    }
}

#[test]
fn the_time_column_has_the_time_of_the_event() {
    for (options, time, expected) in [
        ("", r#""2026-01-01T02:00:00.123456+02:00""#, "2026-01-01 00:00:00.123456"),
        ("", r#""2026-01-01T10:00:60Z""#, "2026-01-01 10:00:59"),
        (", zone = 'Europe/Madrid'", r#""2026-07-01 12:00:00""#, "2026-07-01 10:00:00"),
        (", format = 'unix_ms'", "86400000", "1970-01-02 00:00:00"),
        (", arrival = true", r#""soon""#, "2027-01-15 08:00:00"),
    ] {
        let mut stream = with("v text", options).unwrap();
        assert_eq!(stream.send("p", &format!(r#"{{"t":{time}}}"#)).1, []);
        assert_eq!(values(&stream, "t"), [expected]);
    }
}

#[test]
fn stored_events_are_read_with_the_newest_columns() {
    let mut stream = with("v bigint AS (data.v)", "").unwrap();
    assert_eq!(stream.send("p", &[event("1"), event("1.5")].join("\n")).1.len(), 1);
    stream.alter("ALTER COLUMN v TYPE decimal(20, 1)", &[]).unwrap();
    assert_eq!(stream.send("p", &event("1.5")).1, []);
    assert_eq!(values(&stream, "v"), ["1.0", "1.5"]);
    stream.alter("ADD COLUMN w bigint AS (data.v)", &[]).unwrap();
    assert_eq!(values(&stream, "w"), ["1", "NULL"]);
}

#[test]
fn a_change_that_would_lose_values_or_break_a_view_is_refused() {
    let mut stream = with("i text, v bigint, p decimal(9, 2), PRIMARY KEY (i)", "").unwrap();
    let view = stream.view("SELECT sum(p) AS p FROM s");
    for (change, part) in [
        ("ALTER COLUMN v TYPE decimal(18, 6)", "at least 19 digits"),
        ("ALTER COLUMN p TYPE decimal(8, 2)", "at least 7 digits"),
        ("ALTER COLUMN p TYPE decimal(18, 6)", "the view 'v' reads"),
        ("ALTER COLUMN t TYPE text", "make it a timestamp"),
        ("DROP COLUMN p", "the view 'v' reads"),
        ("DROP COLUMN t", "must stay"),
        ("DROP COLUMN i", "primary key"),
        ("DROP COLUMN x", "it has t, i, v, p"),
        ("ADD COLUMN v text", "there already"),
        ("SET (pane = '9d')", "can't change"),
        ("SET (retention = '3h')", "longer than 'retention'"),
        ("SET (quota_bytes = 0)", "number of bytes"),
    ] {
        let error = stream.alter(change, &[&view]).unwrap_err();
        assert!(error.message.contains(part), "{change}: {error}");
    }
    assert_eq!(stream.alter("ALTER COLUMN p TYPE decimal(18, 2)", &[&view]), Ok(()));
}

#[test]
fn panes_and_the_horizon_follow_the_retention() {
    for (options, expected) in [
        (", retention = '90d'", ["1h", "1d", "11d", "1d"]),
        (", retention = '400d', horizon = '400d'", ["1h", "1d", "50d", "400d"]),
        (", retention = '1h'", ["5m", "5m", "5m", "1h"]),
        (", retention = '10m', pane = '2s'", ["2s", "1m", "1m", "10m"]),
        (", retention = '2500ms'", ["100ms", "100ms", "300ms", "2500ms"]),
    ] {
        let plan = with("v text", options).unwrap().plan;
        let step_ms = plan.retention_step_ms().unwrap();
        let found = [plan.pane_ms(), plan.coarse_pane_ms(), step_ms, plan.horizon_ms()];
        assert_eq!(found, expected.map(|span| parse_span(span).unwrap()), "{options}");
        assert!(
            plan.outputs()
                .all(|output| output.starts_with("deadletter.") || output == "audit.statements")
        );
    }
}

#[test]
fn a_mistake_in_a_definition_is_explained() {
    for (created, part) in [
        (Stream::create("(t timestamp)"), "WITH (time = "),
        (Stream::create("(t text) WITH (time = 't')"), "make it a timestamp"),
        (with("v double, PRIMARY KEY (v)", ""), "texts or integers"),
        (with("v text", ", colour = 'red'"), "no option 'colour'"),
        (with("v text", ", retention = 90"), "single quotes"),
        (with("v text", ", quota_bytes = 'much'"), "number of bytes"),
        (with("v text", ", pane = '7m'"), "divide an hour"),
        (with("v text", ", retention = '1d', horizon = '2d'"), "longer than 'retention'"),
    ] {
        let error = created.err().unwrap();
        assert!(error.message.contains(part), "{error}");
    }
    let text = "name = 's'\n[stream]\nid = 'i'\ntime = 't'\n[[columns]]\nname = 't'\ntype = 'when'";
    assert_eq!(StreamPlan::parse(text).unwrap_err().line, 5);
    assert!(StreamPlan::parse_under(text, Rules::V1).unwrap_err().message.contains("rules 2"));
    assert_eq!(Webhook::of_view("v", "webhook = 'http://h'").unwrap().output, "v");
    assert!(Webhook::of_view("v", "attempts = 3").unwrap_err().contains("webhook"));
}
