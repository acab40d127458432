//! The rows of dead letters, which windows and views publish alike.

use cortado_protocol::stream::Place;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::cut::Cut;
use crate::outputs::OutputRow;
use crate::plan::DEAD_VALIDATION;

/// Most characters of a dead letter's text in its row.
const RAW_CHARS: usize = 512;

/// An event with the id of another one, and other content.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Conflict {
    /// Where it was sent.
    pub origin: Place,
    /// Its id.
    pub id: String,
    /// The event that counts.
    pub counts: Place,
    /// Whether the last revision of the window did not include it.
    pub is_news: bool,
}

/// The text of a dead letter in its row.
pub fn shortened(raw: &[u8]) -> String {
    String::from_utf8_lossy(raw).chars().take(RAW_CHARS).collect()
}

/// The fields that the rows of all dead letters have.
pub fn dead_row(cut: &Cut, origin: Place, reason: &str) -> Map<String, Value> {
    let mut row = Map::new();
    row.insert("dead_id".into(), origin.to_text().into());
    row.insert("reason".into(), reason.into());
    row.insert("batch".into(), origin.batch.into());
    row.insert("position".into(), origin.position.into());
    row.insert("cut".into(), cut.hash_text().into());
    row
}

/// The row of a conflict.
pub fn conflict_row(cut: &Cut, conflict: &Conflict) -> OutputRow {
    let reason = "conflict: an event with this id and other content counts";
    let mut row = dead_row(cut, conflict.origin, reason);
    row.insert("event_id".into(), conflict.id.as_str().into());
    row.insert("counts".into(), conflict.counts.to_text().into());
    OutputRow::new(DEAD_VALIDATION, row)
}
