//! What is wrong with an event: a code with arguments.
//!
//! A code says only which check the event has failed. The sentence for people, which quotes the JSON parser
//! or the schema validator, is made from the stored line when somebody reads the dead letter. So a new release
//! of these libraries may change its words, and the batch still maps to the same bytes.

use serde::{Deserialize, Serialize};

/// What is wrong with an event. Summaries store it, so variants are only appended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Defect {
    /// The line is longer than an event may be.
    TooLarge {
        /// Most bytes of an event.
        limit: usize,
    },
    /// The line is no JSON.
    NotJson,
    /// The line is JSON, but no object.
    NotObject,
    /// The field with the payload is missing.
    NoPayload {
        /// Its name.
        field: String,
    },
    /// A field that chooses the payload's schema is missing or no text.
    NoText {
        /// Its name.
        field: String,
    },
    /// The event names a schema that its set does not have.
    NoSchema {
        /// The beginning of the schema's name.
        file: String,
        /// The field that the schema is for; `None` for the whole event.
        field: Option<String>,
    },
    /// The event does not fit a schema.
    Schema {
        /// The schema's name.
        file: String,
        /// The field that the schema is for; `None` for the whole event.
        field: Option<String>,
    },
    /// The id is missing, empty, too long or no text.
    Id {
        /// The field of the id.
        field: String,
        /// Most bytes of an id.
        limit: usize,
    },
    /// The time can't be read.
    Time {
        /// The field of the time.
        field: String,
    },
    /// The time is later than the plan allows.
    Future {
        /// The field of the time.
        field: String,
        /// When the batch was sent, in milliseconds since the Unix epoch.
        sent_at_ms: i64,
    },
    /// A field by which the plan counts has no usable value.
    Field {
        /// The field's path.
        path: Vec<String>,
        /// Most bytes of its text.
        limit: usize,
    },
    /// A field of the id is missing, empty, too long, or neither a text nor an integer.
    IdField {
        /// The field's path.
        path: Vec<String>,
        /// Most bytes of its text.
        limit: usize,
    },
    /// The event has no time.
    NoTime {
        /// The path of the time's field.
        path: Vec<String>,
    },
    /// The time does not have the plan's format.
    TimeFormat {
        /// The path of the time's field.
        path: Vec<String>,
        /// The format, if the plan names one.
        format: Option<String>,
    },
    /// A required column has no value.
    NoValue {
        /// The column's name.
        column: String,
        /// Its path.
        path: Vec<String>,
    },
    /// A value does not fit its column.
    Value {
        /// The column's name.
        column: String,
        /// Its path.
        path: Vec<String>,
        /// Its type.
        ty: String,
    },
    /// The event violates a `CHECK` constraint.
    Check {
        /// The beginning of the constraint's name.
        constraint: String,
        /// The path of its column, if it reads only one.
        path: Vec<String>,
    },
}
