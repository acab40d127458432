//! Rows and their fields.

use std::collections::BTreeMap;

use cortado_protocol::stream::Row;
use serde_json::value::RawValue;
use serde_json::{Map, Value};

/// What a row says; `None` if it is no JSON object.
#[must_use]
pub fn object_of(row: &Row) -> Option<Map<String, Value>> {
    let mut object: Map<String, Value> = serde_json::from_str(&row.json).ok()?;
    if object.values().any(Value::is_f64) {
        // The parser may miss the last digit of a long float, such as an alert's probability.
        let texts: BTreeMap<String, &RawValue> = serde_json::from_str(&row.json).ok()?;
        for (name, value) in object.iter_mut().filter(|(_, value)| value.is_f64()) {
            *value = texts.get(name)?.get().parse::<f64>().ok()?.into();
        }
    }
    Some(object)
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

#[cfg(test)]
mod tests {
    use cortado_protocol::Edge;

    use super::*;

    #[test]
    fn a_float_is_read_as_it_was_published() {
        for divisor in 1..200 {
            let json = serde_json::json!({ "probability": 1e-9 / f64::from(divisor) }).to_string();
            let row = Row { edge: Edge::JOB, batch: 0, row: 0, json };
            assert_eq!(Value::from(object_of(&row).unwrap()).to_string(), row.json);
        }
    }
}
