//! The parts of a checked plan.

use std::collections::BTreeMap;

use super::field::Field;

/// The outputs that every stream has.
pub(crate) const DEAD_VALIDATION: &str = "deadletter.validation";
/// Of events that are valid, but can't be counted.
pub const DEAD_PROCESSING: &str = "deadletter.processing";

/// A roll-up: a sum of the windows of the plan's first kind.
#[derive(Debug)]
pub struct Rollup {
    /// The name of its output.
    pub output: String,
    /// The length of its spans, in milliseconds.
    pub every_ms: i64,
    /// The fields whose texts identify a row.
    pub per: Vec<Field>,
    pub(crate) by: Field,
    /// What is counted of events, by the text of `by`.
    pub(crate) metrics: BTreeMap<String, Vec<Metric>>,
}

/// A metric of a part of a roll-up.
#[derive(Debug)]
pub(crate) struct Metric {
    pub(crate) name: String,
    pub(crate) field: Field,
    /// The share of events in which the field is true, instead of how often each text.
    pub(crate) is_rate: bool,
}

/// How the file with the schema of a part of an event is chosen.
#[derive(Debug)]
pub(crate) struct Payload {
    pub(crate) field: Field,
    /// The file's name: texts and, between them, fields of the event.
    pub(crate) file: Vec<Piece>,
}

/// A piece of a file's name.
#[derive(Debug)]
pub(crate) enum Piece {
    Text(String),
    Field(Field),
}

/// A window of the plan.
#[derive(Debug)]
pub struct Window {
    /// The name of its output.
    pub output: String,
    /// Its length, in milliseconds.
    pub every_ms: i64,
    /// The fields by whose texts it counts.
    pub group_by: Vec<Field>,
    /// The field of its rows with the counts.
    pub stats: String,
    /// Whether its rows list the ids of their events.
    pub ids: bool,
}

/// The condition for an alert on a count of a window.
#[derive(Debug)]
pub struct AlertRule {
    /// The name of its output.
    pub output: String,
    /// The number of the window.
    pub kind: u16,
    /// The number of earlier windows with which a count is compared.
    pub history: u32,
    /// How many of these there must be.
    pub least: u32,
    /// A count that is at most this likely raises an alert.
    pub probability: f64,
}

/// The start of the window that contains a time.
pub fn start_of(at_ms: i64, every_ms: i64) -> i64 {
    at_ms.saturating_sub(at_ms.rem_euclid(every_ms))
}
