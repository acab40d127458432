//! Validation of documents.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use jsonschema::{Draft, Retrieve, Uri, ValidationOptions, Validator};
use serde_json::Value;

use crate::cost::Cost;
use crate::document::{Documents, Node};
use crate::error::SchemaError;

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

type Options<'i> = ValidationOptions<'i, Arc<dyn Retrieve>, Documents>;

/// The address of a schema without an `$id`. The other files are in its folder.
const BASE: &str = "json-schema:///schemas/this";

/// The files that schemas may refer to.
#[derive(Clone, Debug)]
pub struct SchemaFiles {
    files: Arc<BTreeMap<String, Value>>,
    /// What has been compiled of them, if that has a limit.
    cost: Option<Arc<Mutex<Cost>>>,
}

impl SchemaFiles {
    /// The files with these names and texts.
    pub fn new<'f>(files: impl Iterator<Item = (&'f str, &'f str)>) -> Self {
        let parsed = files.filter_map(|(name, text)| Some((name.to_owned(), parse(text).ok()?)));
        Self { files: Arc::new(parsed.collect()), cost: None }
    }

    /// The same files, with a limit for all that is compiled of them.
    #[must_use]
    pub fn limited(self) -> Self {
        Self { cost: Some(Arc::default()), ..self }
    }

    /// Counts the text of a file that is about to be compiled.
    ///
    /// # Errors
    /// If the files are [limited](Self::limited), and the text is no JSON or goes beyond the limit.
    pub fn admit(&self, text: &str) -> Result<(), SchemaError> {
        if self.cost.is_some() { self.count(&parse(text)?) } else { Ok(()) }
    }

    fn count(&self, file: &Value) -> Result<(), SchemaError> {
        let Some(cost) = &self.cost else { return Ok(()) };
        let files =
            |name: &str| self.files.get(name.trim_start_matches("./")).or_else(|| self.find(name));
        cost.lock().unwrap_or_else(PoisonError::into_inner).add(file, &files)
    }

    /// The file with this `$id`, or with this name in the folder of any file of the set.
    fn find(&self, address: &str) -> Option<&Value> {
        fn id_of(schema: &Value) -> Option<&str> {
            let id = schema.get("$id").or_else(|| schema.get("id"))?.as_str()?;
            Some(id.trim_end_matches('#'))
        }
        let by_name = || {
            let (folder, name) = address.rsplit_once('/')?;
            let mut ids = self.files.values().filter_map(id_of).chain([BASE]);
            let is_ours =
                ids.any(|id| id.rsplit_once('/').is_some_and(|(parent, _)| parent == folder));
            self.files.get(name).filter(|_| is_ours)
        };
        self.files.values().find(|schema| id_of(schema) == Some(address)).or_else(by_name)
    }
}

impl Retrieve for SchemaFiles {
    fn retrieve(
        &self,
        uri: &Uri<String>,
    ) -> Result<Value, Box<dyn std::error::Error + Send + Sync>> {
        let found =
            self.find(uri.as_str()).ok_or("it is no file of this set, and nothing is fetched")?;
        self.count(found)?;
        Ok(found.clone())
    }
}

fn parse(text: &str) -> Result<Value, SchemaError> {
    serde_json::from_str(text).map_err(|problem| SchemaError::NotJson(problem.to_string()))
}

impl Schema {
    /// Compiles a schema by itself, as draft 2020-12 whatever it names. Formats are asserted; nothing is fetched
    /// from anywhere.
    ///
    /// # Errors
    /// If the text is no JSON or no such schema: what is wrong with it.
    pub fn compile(text: &str) -> Result<Self, SchemaError> {
        Self::build(jsonschema::options_for().with_draft(Draft::Draft202012), &parse(text)?)
    }

    /// Compiles one of several files, in the draft that its `$schema` names, and as 2020-12 without one. It may
    /// refer to the other files by their names or their `$id`.
    ///
    /// # Errors
    /// Like [`Schema::compile`].
    pub fn compile_among(text: &str, files: &SchemaFiles) -> Result<Self, SchemaError> {
        let schema = parse(text)?;
        let draft = match Draft::Draft202012.detect(&schema) {
            Draft::Unknown => Draft::Draft202012,
            draft => draft,
        };
        let options = jsonschema::options_for().with_retriever(files.clone());
        let built = Self::build(options.with_draft(draft).with_base_uri(BASE), &schema);
        // The validator does not pass on why a file was refused.
        files
            .cost
            .iter()
            .try_for_each(|cost| cost.lock().unwrap_or_else(PoisonError::into_inner).check())?;
        built
    }

    fn build(options: Options<'_>, schema: &Value) -> Result<Self, SchemaError> {
        let built = options.should_validate_formats(true).build(schema);
        built.map(Self).map_err(|problem| SchemaError::NotSchema(problem.to_string()))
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
