//! Checks of the parts of a plan.

use std::collections::{BTreeMap, BTreeSet};

use cortado_engine::CompileError;
use cortado_protocol::Rules;

use super::document::{AlertTable, RollupTable, WindowTable};
use super::field::{Field, Reading};
use super::parts::{AlertRule, DEAD_PROCESSING, DEAD_VALIDATION, Metric, Piece, Rollup, Window};
use super::span::span_ms;
use super::webhook::{Webhook, WebhookTable};

/// Most windows of a plan.
pub(super) const WINDOWS: usize = 16;
/// Most fields by which a window groups.
const GROUP_BY: usize = 8;

/// Fields that the rows of windows and roll-ups have, whatever the plan says.
const ROW_FIELDS: [&str; 14] = [
    "window_start",
    "window_end",
    "revision",
    "cut",
    "total",
    "duplicates",
    "conflicts",
    "event_ids",
    "metric_id",
    "date",
    "start",
    "metrics",
    "input_event_ids",
    "input_event_count",
];

/// Fields that the rows of alerts have beside those of windows.
const ALERT_FIELDS: [&str; 6] =
    ["alert_id", "state", "count", "history", "probability", "threshold"];
/// Most windows that an alert compares with.
const HISTORY: u32 = 1_000;

/// The names of the outputs, each of which is given once.
pub(super) struct Outputs(BTreeSet<String>);

impl Outputs {
    /// The names that every stream has.
    pub(super) fn new() -> Self {
        Self([DEAD_VALIDATION, DEAD_PROCESSING].map(str::to_owned).into())
    }

    /// Gives a name to an output.
    pub(super) fn claim(&mut self, output: &str) -> Result<(), CompileError> {
        if output.is_empty() || !self.0.insert(output.to_owned()) {
            return Err(format!("the output '{output}' is empty or taken").into());
        }
        Ok(())
    }
}

/// The shortest time for which windows must be kept: as long as late events may change them, and as long as
/// alerts compare others with them.
pub(super) fn least_retention(
    lateness_ms: i64,
    (windows, alerts): (&[Window], &[AlertRule]),
) -> i64 {
    let compared = |number: u16| {
        let alerts = alerts.iter().filter(move |rule| rule.kind == number);
        i64::from(alerts.map(|rule| rule.history).max().unwrap_or(0))
    };
    let windows = (0..).zip(windows);
    let needed =
        windows.map(|(number, window)| window.every_ms.saturating_mul(2 + compared(number)));
    needed.max().unwrap_or(0).saturating_add(lateness_ms)
}

pub(super) fn check_retention(retention_ms: i64, least: i64) -> Result<(), CompileError> {
    if retention_ms < least {
        return Err(format!(
            "'retention' is shorter than the windows, their lateness and what alerts compare with: it is \
             at least {} s",
            (least + 999) / 1_000
        ).into());
    }
    Ok(())
}

/// The horizon of a plan that names none, in milliseconds.
const HORIZON_MS: i64 = 600_000;

/// In a window, an event with an id contradicts all others with it, so the same must hold around the
/// window. Contradicted events are kept: `kept_ms` is how long late events may change windows.
pub(super) fn check_horizon(
    asked_ms: Option<i64>,
    kept_ms: Option<i64>,
    windows: &[Window],
) -> Result<i64, CompileError> {
    let longest = windows.iter().map(|window| window.every_ms).max().unwrap_or(0);
    let kept_ms = kept_ms.unwrap_or(i64::MAX);
    let Some(horizon_ms) = asked_ms else {
        return Ok(HORIZON_MS.min(kept_ms).max(longest));
    };
    if horizon_ms < longest {
        let seconds = (longest + 999) / 1_000;
        return Err(
            format!("'horizon' is shorter than a window: it is at least {seconds} s").into()
        );
    }
    if horizon_ms > kept_ms {
        let seconds = kept_ms / 1_000;
        return Err(format!(
            "'horizon' is longer than 'retention' without 'lateness': it is at most {seconds} s"
        )
        .into());
    }
    Ok(horizon_ms)
}

pub(super) fn check_window(table: WindowTable, rules: Rules) -> Result<Window, CompileError> {
    let WindowTable { output, every, group_by, stats, ids } = table;
    if group_by.is_empty() || group_by.len() > GROUP_BY {
        return Err(format!("'group_by' names 1 to {GROUP_BY} fields").into());
    }
    let every_ms = span_ms(&every, 1)?;
    let stats = stats.unwrap_or_else(|| "stats".to_owned());
    if ROW_FIELDS.contains(&stats.as_str()) {
        return Err(format!("'stats' is '{stats}', which rows have already").into());
    }
    let group_by = counted_fields(&group_by, rules)?;
    Ok(Window { output, every_ms, group_by, stats, ids })
}

pub(super) fn check_webhook(
    table: WebhookTable,
    (outputs, others): (&Outputs, &[Webhook]),
    rules: Rules,
) -> Result<Webhook, CompileError> {
    let output = &table.output;
    if !outputs.0.contains(output) {
        return Err(
            format!("'output' is '{output}': expected the name of one of the outputs").into()
        );
    }
    if others.iter().any(|other| other.output == *output) {
        return Err(format!("the output '{output}' has a webhook already").into());
    }
    Webhook::new(table, rules)
}

/// Columns that the table of events in an audit file always has.
const AUDIT_COLUMNS: [&str; 11] = [
    "event_id",
    "timestamp",
    "payload_json",
    "publisher",
    "generation",
    "batch",
    "position",
    "contribution_type",
    "window_ms",
    "at_ms",
    "content",
];
/// Most columns of a plan.
const COLUMNS: usize = 32;

pub(super) fn check_columns(columns: &[String]) -> Result<(), CompileError> {
    if columns.len() > COLUMNS {
        return Err(format!("'columns' names up to {COLUMNS} fields").into());
    }
    for (at, column) in columns.iter().enumerate() {
        let plain = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'_';
        let fine = column.len() <= 64
            && column.starts_with(|c: char| c.is_ascii_lowercase())
            && column.bytes().all(plain);
        if !fine {
            return Err(
                format!("'{column}' is no column: expected small letters, digits and _").into()
            );
        }
        if AUDIT_COLUMNS.contains(&column.as_str()) || columns[..at].contains(column) {
            return Err(format!("the column '{column}' is there already").into());
        }
    }
    Ok(())
}

pub(super) fn check_alert(
    table: AlertTable,
    windows: &[Window],
    rules: Rules,
) -> Result<AlertRule, CompileError> {
    let AlertTable { output, window, history, least, probability } = table;
    let kind = windows.iter().position(|kind| kind.output == window).ok_or_else(|| {
        format!("'window' is '{window}': expected the output of one of the [[windows]]")
    })?;
    let (history, least) = (history.unwrap_or(60), least.unwrap_or(12));
    if !(1..=HISTORY).contains(&history) || !(1..=history).contains(&least) {
        return Err(
            format!("'history' is 1 to {HISTORY} windows, and 'least' 1 to 'history'").into()
        );
    }
    let probability = probability.unwrap_or(0.0001);
    if !(probability > 0.0 && probability <= 0.1) {
        return Err("'probability' is above 0, and at most 0.1".into());
    }
    if let Some(field) = clashing(&windows[kind].group_by, &ALERT_FIELDS, rules) {
        return Err(
            format!("the windows group by '{}', which rows have already", field.last()).into()
        );
    }
    Ok(AlertRule { output, kind: kind as u16, history, least, probability })
}

pub(super) fn check_rollup(
    table: RollupTable,
    window_ms: i64,
    rules: Rules,
) -> Result<Rollup, CompileError> {
    let RollupTable { output, every, per, by, metrics } = table;
    let every_ms = span_ms(&every, 1)?;
    if every_ms % window_ms != 0 {
        return Err(
            format!("'every' is '{every}': expected a multiple of the windows' length").into()
        );
    }
    if per.is_empty() || per.len() > GROUP_BY {
        return Err(format!("'per' names 1 to {GROUP_BY} fields").into());
    }
    let per = counted_fields(&per, rules)?;
    if let Some(field) = clashing(&per, &[], rules) {
        return Err(format!("'per' has '{}', which rows have already", field.name()).into());
    }
    if let Some(part) = metrics.iter().find(|(_, metrics)| metrics.contains_key("count")) {
        return Err(format!("the metrics of '{}' have a count already", part.0).into());
    }
    let metric = |(name, text): (String, String)| {
        let rate = text.strip_prefix("rate(").and_then(|rest| rest.strip_suffix(')'));
        let field = Field::under(rate.unwrap_or(&text), rules, Reading::Path)?;
        Ok(Metric { name, field, is_rate: rate.is_some() })
    };
    let of_part = |(part, metrics): (String, BTreeMap<_, _>)| {
        Ok((part, metrics.into_iter().map(metric).collect::<Result<_, CompileError>>()?))
    };
    let metrics = metrics.into_iter().map(of_part).collect::<Result<_, CompileError>>()?;
    Ok(Rollup { output, every_ms, per, by: Field::under(&by, rules, Reading::Path)?, metrics })
}

/// The fields by which a plan counts.
fn counted_fields(names: &[String], rules: Rules) -> Result<Vec<Field>, CompileError> {
    names.iter().map(|name| Field::under(name, rules, Reading::Path)).collect()
}

/// The first field whose name a row has already. `more` are the names that only this kind of rows has.
fn clashing<'f>(fields: &'f [Field], more: &[&str], rules: Rules) -> Option<&'f Field> {
    let clashes = |(at, field): &(usize, &Field)| {
        let name = field.last();
        // Readers add the cursor to each row.
        ROW_FIELDS.contains(&name)
            || more.contains(&name)
            || name == "cursor" && rules > Rules::V1
            || fields[..*at].iter().any(|other| other.last() == name)
    };
    fields.iter().enumerate().find(clashes).map(|(_, field)| field)
}

/// Reads a file's name with fields in braces.
pub(super) fn pieces(text: &str, rules: Rules) -> Result<Vec<Piece>, CompileError> {
    let mut pieces = Vec::new();
    let mut rest = text;
    while let Some(open) = rest.find('{') {
        let close = rest[open..].find('}').map(|close| open + close);
        let close = close.ok_or_else(|| format!("'{text}' has a brace that is not closed"))?;
        pieces.push(Piece::Text(rest[..open].to_owned()));
        pieces.push(Piece::Field(Field::under(&rest[open + 1..close], rules, Reading::Key)?));
        rest = &rest[close + 1..];
    }
    pieces.push(Piece::Text(rest.to_owned()));
    Ok(pieces)
}
