//! Describes JSON values as lines.

use serde_json::Value;

use super::record::Lines;

/// Fields that are null or empty at some moments and not at others. Only their presence is recorded;
/// the OpenAPI description has their types.
const TRANSIENT: [&str; 10] = [
    "waits_for",
    "lag_ms",
    "slowed",
    "moves",
    "stages",
    "missing",
    "unanswered",
    "overdue",
    "protocol",
    "retired_before",
];

/// Adds the paths of all fields of a value, and the types of those that are not null.
pub(super) fn fields(lines: &mut Lines, path: &str, value: &Value) {
    let kind = match value {
        Value::Null => return,
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "number",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(items) => {
            items.iter().for_each(|item| fields(lines, &format!("{path}[]"), item));
            "array"
        }
        Value::Object(members) => {
            for (key, member) in members {
                let path = format!("{path}.{key}");
                if !TRANSIENT.contains(&key.as_str()) {
                    fields(lines, &path, member);
                }
                lines.insert(path);
            }
            "object"
        }
    };
    lines.insert(format!("{path}: {kind}"));
}

/// Adds all values inside a value, and the lengths of its arrays.
pub(super) fn contents(lines: &mut Lines, path: &str, value: &Value) {
    match value {
        Value::Array(items) => {
            lines.insert(format!("{path} has {} items", items.len()));
            for (at, item) in items.iter().enumerate() {
                contents(lines, &format!("{path}[{at}]"), item);
            }
        }
        Value::Object(members) => {
            for (key, member) in members {
                contents(lines, &format!("{path}.{key}"), member);
            }
        }
        _ => lines.extend([format!("{path} = {value}")]),
    }
}
