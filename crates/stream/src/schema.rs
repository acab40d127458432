//! Schema sets: the JSON Schemas that a stream's events are validated with.

use std::collections::BTreeMap;

use cortado_engine::Budget;
use cortado_json::{Document, Invalid, Node, REASON_CHARS, Schema, SchemaFiles};
use cortado_protocol::Rules;
use cortado_protocol::stream::SchemaFile;

use crate::defect::Defect;
use crate::plan::{Columns, Field, Payload, Piece, StreamPlan};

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

/// A compiled schema set, and the rules of the batches that name it.
#[derive(Debug)]
pub struct SchemaSet {
    schemas: BTreeMap<String, Schema>,
    /// The columns that replace those of the plan.
    columns: Option<Columns>,
    rules: Rules,
}

impl Default for SchemaSet {
    /// A set without schemas, with the newest rules.
    fn default() -> Self {
        Self { schemas: BTreeMap::new(), columns: None, rules: Rules::NEWEST }
    }
}

impl StreamPlan {
    /// The columns that are in force with the files of a schema set.
    ///
    /// # Errors
    /// If the set has a [`SchemaSet::COLUMNS_FILE`] that can't be read.
    pub fn columns_in(&self, files: &[SchemaFile]) -> Result<Columns, String> {
        let file = files.iter().find(|file| file.name == SchemaSet::COLUMNS_FILE);
        file.map_or_else(|| Ok(self.columns().clone()), |file| Columns::parse(&file.text))
    }
}

impl SchemaSet {
    /// The name of the file that is no schema, but replaces the plan's columns. `ALTER STREAM` writes it.
    pub const COLUMNS_FILE: &str = "columns.toml";

    /// Compiles a schema set with these rules for a plan.
    ///
    /// # Errors
    /// Like [`SchemaSet::of`], or if the plan names a file that is missing.
    pub fn compile(
        plan: &StreamPlan,
        files: &[SchemaFile],
        rules: Rules,
    ) -> Result<Self, SchemaError> {
        Self::compile_within(plan, files, rules, Budget::ACCEPTED)
    }

    /// Like [`SchemaSet::compile`]. Unless the set was accepted before, its cost has a limit.
    ///
    /// # Errors
    /// Like [`SchemaSet::compile`], or if the set is beyond the limit.
    pub fn compile_within(
        plan: &StreamPlan,
        files: &[SchemaFile],
        rules: Rules,
        budget: Budget,
    ) -> Result<Self, SchemaError> {
        let set = Self::within(files, rules, budget)?;
        if let Some(columns) = &set.columns {
            columns.check_rules(rules).map_err(|why| error(Self::COLUMNS_FILE, why))?;
            if !plan.has_columns() || columns.time() != plan.columns().time() {
                return Err(error(Self::COLUMNS_FILE, "these are the columns of another stream"));
            }
        }
        match plan.envelope().filter(|name| !set.schemas.contains_key(*name)) {
            Some(name) => Err(error(name, "the plan names it as the envelope: it is missing")),
            None => Ok(set),
        }
    }

    /// Compiles the files of a set with these rules. Formats are asserted; nothing is fetched from anywhere.
    ///
    /// # Errors
    /// If a file is not a JSON Schema.
    pub fn of(files: &[SchemaFile], rules: Rules) -> Result<Self, SchemaError> {
        Self::within(files, rules, Budget::ACCEPTED)
    }

    fn within(files: &[SchemaFile], rules: Rules, budget: Budget) -> Result<Self, SchemaError> {
        if files.iter().map(|file| file.text.len()).sum::<usize>() > SET_BYTES {
            let message = format!("all schemas together have at most {SET_BYTES} bytes");
            return Err(error("schemas", message));
        }
        let all = SchemaFiles::new(files.iter().map(|file| (&*file.name, &*file.text)));
        let all = if budget == Budget::ACCEPTED { all } else { all.limited() };
        let mut set = Self { schemas: BTreeMap::new(), columns: None, rules };
        for SchemaFile { name, text } in files {
            if name == Self::COLUMNS_FILE && rules > Rules::V1 && set.columns.is_none() {
                set.columns = Some(Columns::parse(text).map_err(|message| error(name, message))?);
                continue;
            }
            all.admit(text).map_err(|message| error(name, message))?;
            let schema = match rules {
                Rules::V1 => Schema::compile(text),
                _ => Schema::compile_among(text, &all),
            };
            let schema = schema.map_err(|message| error(name, message))?;
            if set.schemas.insert(name.clone(), schema).is_some() {
                return Err(error(name, "there are two files of this name"));
            }
        }
        Ok(set)
    }

    /// Whether it has any JSON Schema.
    #[must_use]
    pub fn has_schemas(&self) -> bool {
        !self.schemas.is_empty()
    }

    /// The rules of the batches that name the set.
    #[must_use]
    pub fn rules(&self) -> Rules {
        self.rules
    }

    /// The columns of the batches that name the set.
    #[must_use]
    pub fn columns<'c>(&'c self, plan: &'c StreamPlan) -> &'c Columns {
        self.columns.as_ref().unwrap_or(plan.columns())
    }

    /// Checks an event against the schemas.
    pub(crate) fn check(&self, plan: &StreamPlan, event: Node<'_>) -> Result<(), Defect> {
        if let Some(name) = plan.envelope() {
            self.validate(name, None, event)?;
        }
        if let Some(payload) = plan.payload() {
            let (file, field) = (file_of(payload, event, self.rules)?, payload.field.name());
            let part = payload.field.find(event, self.rules);
            let part = part.ok_or_else(|| Defect::NoPayload { field: field.to_owned() })?;
            self.validate(&file, Some(field), part)?;
        }
        Ok(())
    }

    fn validate(&self, file: &str, field: Option<&str>, part: Node<'_>) -> Result<(), Defect> {
        let field = || field.map(str::to_owned);
        match self.schemas.get(file) {
            Some(schema) if schema.is_valid(part) => Ok(()),
            Some(_) => Err(Defect::Schema { file: file.to_owned(), field: field() }),
            None => {
                // The name is made of parts of the event, which may be long.
                let file = file.chars().take(REASON_CHARS).collect();
                Err(Defect::NoSchema { file, field: field() })
            }
        }
    }

    /// The first reason why a line, or one field of it, does not fit a schema of the set.
    pub(crate) fn first_error(
        &self,
        file: &str,
        field: Option<&str>,
        line: &[u8],
    ) -> Option<Invalid> {
        let mut document = Document::default();
        let event = document.read(line).ok()?;
        let part = match field {
            Some(name) => {
                event.get(name).or_else(|| Field::parse(name).ok()?.find(event, self.rules))?
            }
            None => event,
        };
        self.schemas.get(file)?.validate(part).err()
    }
}

fn error(file: &str, message: impl ToString) -> SchemaError {
    SchemaError { file: file.to_owned(), message: message.to_string() }
}

/// The name of the schema file of an event's payload.
fn file_of(payload: &Payload, event: Node<'_>, rules: Rules) -> Result<String, Defect> {
    let mut name = String::with_capacity(64);
    for piece in &payload.file {
        match piece {
            Piece::Text(text) => name.push_str(text),
            Piece::Field(field) => match field.find(event, rules).and_then(Node::text) {
                Some(text) => name.push_str(text),
                None => return Err(Defect::NoText { field: field.name().to_owned() }),
            },
        }
    }
    Ok(name)
}

#[cfg(test)]
mod tests;
