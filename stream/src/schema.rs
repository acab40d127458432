//! Schema sets: the JSON Schemas that a stream's events are validated with.

use std::collections::BTreeMap;

use cortado_json::{Invalid, Node, REASON_CHARS, Schema};
use cortado_protocol::stream::SchemaFile;

use crate::plan::{Payload, Piece, StreamPlan};

/// Most bytes of all files of a set.
const SET_BYTES: usize = 1 << 20;

/// Why a schema set can't be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{file}: {message}")]
pub struct SchemaError {
    /// The file that is wrong.
    pub file: String,
    /// What is wrong, and what was expected.
    pub message: String,
}

/// A compiled schema set.
#[derive(Debug)]
pub struct SchemaSet {
    schemas: BTreeMap<String, Schema>,
}

impl SchemaSet {
    /// Compiles a schema set. Formats are asserted; nothing is fetched from anywhere.
    ///
    /// # Errors
    /// If a file is not a JSON Schema of draft 2020-12, or the plan names one that is missing.
    pub fn compile(plan: &StreamPlan, files: &[SchemaFile]) -> Result<Self, SchemaError> {
        let error = |file: &str, message: String| SchemaError { file: file.to_owned(), message };
        if files.iter().map(|file| file.text.len()).sum::<usize>() > SET_BYTES {
            let message = format!("all schemas together have at most {SET_BYTES} bytes");
            return Err(error("schemas", message));
        }
        let mut schemas = BTreeMap::new();
        for SchemaFile { name, text } in files {
            let schema = Schema::compile(text).map_err(|message| error(name, message))?;
            if schemas.insert(name.clone(), schema).is_some() {
                return Err(error(name, "there are two files of this name".to_owned()));
            }
        }
        if let Some(envelope) = plan.envelope().filter(|name| !schemas.contains_key(*name)) {
            return Err(error(envelope, "the plan names it as the envelope: it is missing".into()));
        }
        Ok(Self { schemas })
    }

    /// Checks an event.
    pub(crate) fn check(&self, plan: &StreamPlan, event: Node<'_>) -> Result<(), Invalid> {
        if let Some(name) = plan.envelope() {
            self.validate(name, event)?;
        }
        if let Some(payload) = plan.payload() {
            let file = file_of(payload, event)?;
            let field = &payload.field;
            let part = event.get(field).ok_or_else(|| Invalid {
                reason: format!("the field '{field}' is missing"),
                path: String::new(),
            })?;
            self.validate(&file, part).map_err(|Invalid { reason, path }| Invalid {
                reason,
                path: format!("/{field}{path}"),
            })?;
        }
        Ok(())
    }

    fn validate(&self, file: &str, part: Node<'_>) -> Result<(), Invalid> {
        let Some(schema) = self.schemas.get(file) else {
            // A part of an event may be long.
            let file: String = file.chars().take(REASON_CHARS).collect();
            return Err(Invalid {
                reason: format!("there is no schema {file}"),
                path: String::new(),
            });
        };
        schema.validate(part)
    }
}

/// The name of the schema file of an event's payload.
fn file_of(payload: &Payload, event: Node<'_>) -> Result<String, Invalid> {
    let mut name = String::with_capacity(64);
    for piece in &payload.file {
        match piece {
            Piece::Text(text) => name.push_str(text),
            Piece::Field(field) => match event.get(field).and_then(Node::text) {
                Some(text) => name.push_str(text),
                None => {
                    let reason = format!("the field '{field}' is missing or no text");
                    return Err(Invalid { reason, path: format!("/{field}") });
                }
            },
        }
    }
    Ok(name)
}

#[cfg(test)]
mod tests;
