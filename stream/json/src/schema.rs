//! Validation of documents.

use jsonschema::{Draft, Validator};
use serde_json::Value;

use crate::document::{Documents, Node};

/// Most characters of a reason.
pub const REASON_CHARS: usize = 300;

/// A compiled JSON Schema.
#[derive(Debug)]
pub struct Schema(Validator<Documents>);

/// Why a document is not valid.
#[derive(Debug, PartialEq, Eq)]
pub struct Invalid {
    /// What is wrong, in a sentence.
    pub reason: String,
    /// Where in the document: a JSON Pointer (RFC 6901).
    pub path: String,
}

impl Schema {
    /// Compiles a schema of draft 2020-12. Formats are asserted; nothing is fetched from anywhere.
    ///
    /// # Errors
    /// If the text is no JSON or no such schema: what is wrong with it.
    pub fn compile(text: &str) -> Result<Self, String> {
        let schema: Value =
            serde_json::from_str(text).map_err(|problem| format!("not JSON: {problem}"))?;
        jsonschema::options_for::<Documents>()
            .with_draft(Draft::Draft202012)
            .should_validate_formats(true)
            .build(&schema)
            .map(Self)
            .map_err(|problem| format!("not a JSON Schema: {problem}"))
    }

    /// Whether a value of a document is valid. This is faster than [`Schema::validate`], because it keeps no
    /// paths.
    #[must_use]
    pub fn is_valid(&self, value: Node<'_>) -> bool {
        self.0.is_valid(value)
    }

    /// Checks a value of a document.
    ///
    /// # Errors
    /// If it is not valid: the first reason.
    pub fn validate(&self, value: Node<'_>) -> Result<(), Invalid> {
        self.0.validate(value).map_err(|error| Invalid {
            // The message repeats the value, which may be long.
            reason: error.to_string().chars().take(REASON_CHARS).collect(),
            path: error.instance_path().to_string(),
        })
    }
}
