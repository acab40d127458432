//! Deliveries of rows to webhooks.

use cortado_protocol::stream::{Place, Row};
use cortado_protocol::wide_hash;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde_json::{Map, Value};

use crate::letter_rows::shortened;
use crate::outputs::OutputRow;
use crate::plan::{DEAD_PROCESSING, DEAD_VALIDATION, Webhook, without_path};

/// The idempotency key of a row: equal rows have equal keys, whichever coordinator published them.
/// `None` if the row is not sent, because it reports a failed delivery.
#[must_use]
pub fn key_of(output: &str, row: &str) -> Option<String> {
    let row: Map<String, Value> = serde_json::from_str(row).ok()?;
    let field = |name: &str| row.get(name)?.as_str();
    if [DEAD_VALIDATION, DEAD_PROCESSING].contains(&output) {
        // A dead letter is the same one in every cut.
        return field("dead_id").filter(|_| !row.contains_key("webhook")).map(str::to_owned);
    }
    // The plan names further fields of rows. None of them can be `metric_id`, and none of an alert `alert_id`.
    let cut = field("cut")?;
    Some(plain(&match (field("metric_id"), field("alert_id")) {
        // Several rounds may add windows to a sum as of one cut.
        (Some(metric), _) => format!("{metric}/{cut}/{}", row.get("revision")?),
        (None, Some(alert)) => format!("{alert}/{cut}"),
        (None, None) => format!("{output}/{}/{cut}", field("window_start")?),
    }))
}

/// Like [`key_of`], for a row of a view.
#[must_use]
pub fn key_of_view(row: &str) -> Option<String> {
    #[derive(serde::Deserialize)]
    struct Identity {
        key: String,
        cut: String,
        revision: u64,
    }
    let Identity { key, cut, revision } = serde_json::from_str(row).ok()?;
    Some(plain(&format!("{key}/{cut}/{revision}")))
}

/// Longest key. A longer one is replaced by its hash.
const KEY_BYTES: usize = 512;

/// A key as the value of a header: visible ASCII characters, and others percent-encoded (RFC 3986
/// §2.1).
fn plain(key: &str) -> String {
    const ESCAPED: &AsciiSet = &CONTROLS.add(b' ').add(b'%');
    let plain = utf8_percent_encode(key, ESCAPED).to_string();
    if plain.len() > KEY_BYTES { format!("{:032x}", wide_hash(key.as_bytes())) } else { plain }
}

/// A stored row as readers get it. Dead letters of release 10ae1ea have the whole URL of their webhook.
#[must_use]
pub fn for_readers(OutputRow { output, json }: OutputRow) -> String {
    let letter = (output == DEAD_PROCESSING).then(|| serde_json::from_str::<Map<_, _>>(&json).ok());
    let Some(mut letter) = letter.flatten() else { return json };
    let Some(Value::String(url)) = letter.get_mut("webhook") else { return json };
    *url = without_path(url);
    Value::Object(letter).to_string()
}

/// The dead letter of a row that could not be delivered.
#[must_use]
pub fn failed_row(webhook: &Webhook, row: &Row, attempts: u32, error: &str) -> OutputRow {
    let place = Place { edge: row.edge, batch: row.batch, position: row.row };
    let mut json = Map::new();
    json.insert("dead_id".into(), place.to_text().into());
    json.insert("reason".into(), format!("not delivered: {error}").into());
    json.insert("attempts".into(), attempts.into());
    json.insert("webhook".into(), webhook.shown().into());
    json.insert("output".into(), webhook.output.as_str().into());
    json.insert("raw".into(), shortened(row.json.as_bytes()).into());
    json.insert("raw_bytes".into(), row.json.len().into());
    OutputRow { output: DEAD_PROCESSING.to_owned(), json: Value::Object(json).to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_rows_have_equal_keys_and_headers_can_have_them() {
        let key = |row: &str| key_of("w", row);
        let window = r#"{"window_start":"2026-01-01T00:00:00Z","cut":"ab","total":3}"#;
        assert_eq!(key(window).unwrap(), "w/2026-01-01T00:00:00Z/ab");
        assert_eq!(
            key(r#"{"metric_id":"d/1/ñ b%\n","cut":"c","revision":4}"#).unwrap(),
            "d/1/%C3%B1%20b%25%0A/c/4"
        );
        assert_eq!(key(r#"{"alert_id":"a","window_start":"x","cut":"c"}"#).unwrap(), "a/c");
        assert_eq!(key_of(DEAD_PROCESSING, r#"{"dead_id":"1-2-3","cut":"c"}"#).unwrap(), "1-2-3");
        // A plan may name its fields like those of dead letters.
        let named = r#"{"metric_id":"m","webhook":"x","dead_id":"y","cut":"c","revision":1}"#;
        assert_eq!(key(named).unwrap(), "m/c/1");
        let long = format!(r#"{{"metric_id":"{}","cut":"c","revision":4}}"#, "x".repeat(600));
        assert_eq!(key(&long).unwrap().len(), 32);
        // The dead letter of a failed delivery is not delivered itself.
        assert_eq!(key_of(DEAD_PROCESSING, r#"{"dead_id":"1-2-3","webhook":"http://h"}"#), None);
        assert_eq!(key("{"), None);
    }

    #[test]
    fn a_stored_dead_letter_is_read_without_the_path_of_its_webhook() {
        let json = r#"{"dead_id":"1-2-3","webhook":"https://h:8/secret"}"#.to_owned();
        let read = for_readers(OutputRow { output: DEAD_PROCESSING.to_owned(), json });
        assert_eq!(read, r#"{"dead_id":"1-2-3","webhook":"https://h:8/..."}"#);
    }
}
