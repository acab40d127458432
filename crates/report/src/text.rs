//! Rows and their fields.

use std::collections::BTreeMap;

use cortado_protocol::stream::Row;
use serde_json::{Map, Value};

/// What a row says; `None` if it is no JSON object.
#[must_use]
pub fn object_of(row: &Row) -> Option<Map<String, Value>> {
    match serde_json::from_str(&row.json) {
        Ok(Value::Object(object)) => Some(object),
        _ => None,
    }
}

/// The text in a field of a row.
#[must_use]
pub fn text_of<'r>(row: &'r Map<String, Value>, field: &str) -> &'r str {
    row.get(field).and_then(Value::as_str).unwrap_or_default()
}

/// By this the newer of two rows of one window, metric or alert is found. Two coordinators at the same time may
/// publish rows with one revision. Then the cut decides, as it does for the coordinators that follow.
#[must_use]
pub fn rank_of(row: &Map<String, Value>) -> (u64, &str) {
    let revision = row.get("revision").and_then(Value::as_u64);
    (revision.unwrap_or_default(), text_of(row, "cut"))
}

/// The fields of a metric's row that may differ between its revisions.
const NO_KEYS: [&str; 7] =
    ["metric_id", "revision", "cut", "metrics", "input_event_ids", "input_event_count", "cursor"];

/// A text that only the revisions of one metric share: its span and its keys. `metric_id` is no such text,
/// because stored rows may have joined keys that contain `/`.
pub(crate) fn metric_key(row: &Map<String, Value>) -> String {
    let keys = row.iter().filter(|(field, _)| !NO_KEYS.contains(&field.as_str()));
    serde_json::to_string(&keys.collect::<BTreeMap<_, _>>()).expect("rows serialize to memory")
}

/// Lists of events in a row, which may be long.
const LISTS: [&str; 2] = ["event_ids", "input_event_ids"];

/// Whether a row has a list of events.
#[must_use]
pub fn has_lists(row: &Map<String, Value>) -> bool {
    LISTS.iter().any(|list| row.contains_key(*list))
}

/// Takes the lists of events out of a row.
pub fn strip_lists(row: &mut Map<String, Value>) {
    row.retain(|field, _| !LISTS.contains(&field.as_str()));
}
