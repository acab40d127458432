//! Dead letters: the events of a batch that are not counted, as summaries store them and as people read them.

use bytes::Bytes;
use cortado_json::{Document, Invalid};
use serde::{Deserialize, Serialize};

use crate::defect::Defect;
use crate::plan::{DEAD_PROCESSING, DEAD_VALIDATION};
use crate::schema::SchemaSet;
use crate::tag::split;
use crate::time::time_text;

/// The start of the reason for a line that is no JSON object.
pub(crate) const NOT_JSON: &str = "not a JSON object";
/// The start of the reason for an unusable id.
pub(crate) const ID: &str = "the id is no text of";
/// The start of the reason for an unreadable time.
pub(crate) const TIME: &str = "the time is not RFC 3339";
/// The start of the reason for a time that is later than the plan allows.
pub(crate) const FUTURE: &str = "the time is too far in the future";
/// The start of the reason for an event without a time.
const NO_TIME: &str = "the time is missing";
/// The start of the reason for a time in another format than the plan's.
const TIME_FORMAT: &str = "the time does not have the plan's format";
/// The reason for an event whose window is retired.
pub const TOO_LATE: &str = "retired: the event came after the time of retention of its window";

/// Why the event of a published dead letter is not counted, as far as its readers act on that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LetterCause {
    /// Its time is missing, unreadable or too far in the future.
    BadTime,
    /// Its window was retired before it came.
    TooLate,
    /// Anything else.
    Other,
}

impl LetterCause {
    /// Decodes the field `reason`, which is all that a published row keeps of the cause.
    #[must_use]
    pub fn of_reason(reason: &str) -> Self {
        if [TIME, FUTURE, NO_TIME, TIME_FORMAT].iter().any(|start| reason.starts_with(start)) {
            Self::BadTime
        } else if reason.split(':').next() == TOO_LATE.split(':').next() {
            Self::TooLate
        } else {
            Self::Other
        }
    }
}

/// The output for a dead letter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// The event is not valid.
    Validation,
    /// The event is valid, but a value that the plan needs can't be computed from it.
    Processing,
}

impl Kind {
    /// The name of its output.
    #[must_use]
    pub const fn output(self) -> &'static str {
        match self {
            Self::Validation => DEAD_VALIDATION,
            Self::Processing => DEAD_PROCESSING,
        }
    }
}

/// An event that is not counted, with the reason as a sentence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeadLetter {
    /// Its line in the batch, from 0.
    pub position: u32,
    /// Its kind.
    pub kind: Kind,
    /// The reason why it is not counted.
    pub reason: String,
    /// Where in the event the reason is: a JSON Pointer (RFC 6901), or nothing.
    pub path: String,
    /// The line as it was sent.
    pub raw: Bytes,
    /// The [tag](crate::tag()) of the line, which its retries share. Only a [`CodedLetter`] stores it.
    #[serde(skip)]
    pub tag: Option<String>,
}

/// An event that is not counted, with the reason as a code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CodedLetter {
    /// Its line in the batch, from 0.
    pub position: u32,
    /// What is wrong with it.
    pub defect: Defect,
    /// The line as it was sent; from rules 3 on with its tag, if a replay can make it count.
    pub raw: Bytes,
}

/// It stands on both sides of the reason and the path with which a door has refused an event. No JSON has this byte.
const REFUSAL_MARK: u8 = 0x1f;

/// The line that makes a dead letter of what a door has refused for a reason of its own.
#[must_use]
pub fn refused_line(reason: &str, path: &str, sent: &[u8]) -> Vec<u8> {
    let refusal = serde_json::json!([reason, path]).to_string();
    let mut line =
        [&[REFUSAL_MARK], refusal.as_bytes(), &[REFUSAL_MARK], sent.trim_ascii()].concat();
    line.iter_mut().filter(|byte| matches!(byte, b'\n' | b'\r')).for_each(|byte| *byte = b' ');
    line
}

/// The refusal of such a line, and what was sent.
fn split_refusal(line: &[u8]) -> Option<(Invalid, &[u8])> {
    let line = line.strip_prefix(&[REFUSAL_MARK])?;
    let end = memchr::memchr(REFUSAL_MARK, line)?;
    let (reason, path) = serde_json::from_slice(&line[..end]).ok()?;
    Some((Invalid { reason, path }, &line[end + 1..]))
}

/// Whether a letter keeps its tag. Its event is JSON then, so no part of it looks like one.
pub(crate) fn keeps_tag(defect: &Defect) -> bool {
    !matches!(defect, Defect::TooLarge { .. } | Defect::NotJson)
}

impl CodedLetter {
    /// The letter with a sentence for its code. `schemas` is the set that its batch names.
    #[must_use]
    pub fn explain(self, schemas: &SchemaSet) -> DeadLetter {
        let Self { position, defect, raw } = self;
        if let Some((Invalid { reason, path }, sent)) =
            split_refusal(&raw).filter(|_| schemas.rules().stores_codes())
        {
            let (kind, raw) = (Kind::Validation, raw.slice_ref(sent));
            return DeadLetter { position, kind, reason, path, raw, tag: None };
        }
        let (tag, event) = if keeps_tag(&defect) { split(&raw) } else { (None, &*raw) };
        let (tag, raw) = (tag.map(str::to_owned), raw.slice_ref(event));
        let is_valid = matches!(defect, Defect::Field { .. });
        let kind = if is_valid { Kind::Processing } else { Kind::Validation };
        let Invalid { reason, path } = explain(&defect, &raw, schemas);
        DeadLetter { position, kind, reason, path, raw, tag }
    }
}

/// The sentence for a defect of a line, and its place. Summaries of rules 1 store both, so for them the words
/// must stay as they are.
pub(crate) fn explain(defect: &Defect, line: &[u8], schemas: &SchemaSet) -> Invalid {
    let at = |field: &str, reason: String| {
        let path = if field.is_empty() { String::new() } else { format!("/{field}") };
        Invalid { reason, path }
    };
    let below = |field: &Option<String>, Invalid { reason, path }| match field {
        Some(field) => Invalid { reason, path: format!("/{field}{path}") },
        None => Invalid { reason, path },
    };
    match defect {
        Defect::TooLarge { limit } => {
            at("", format!("{} bytes: an event has at most {limit}", line.len()))
        }
        Defect::NotJson => match Document::default().read(line) {
            Err(error) => at("", format!("{NOT_JSON}: {error}")),
            Ok(_) => at("", NOT_JSON.to_owned()),
        },
        Defect::NotObject => at("", NOT_JSON.to_owned()),
        Defect::NoPayload { field } => at("", format!("the field '{field}' is missing")),
        Defect::NoText { field } => Invalid {
            reason: format!("the field '{field}' is missing or no text"),
            path: format!("/{field}"),
        },
        Defect::NoSchema { file, field } => {
            below(field, at("", format!("there is no schema {file}")))
        }
        Defect::Schema { file, field } => {
            let found = schemas.first_error(file, field.as_deref(), line);
            let unfit = || at("", format!("it does not fit the schema {file}"));
            below(field, found.unwrap_or_else(unfit))
        }
        Defect::Id { field, limit } => at(field, format!("{ID} 1 to {limit} bytes")),
        Defect::Time { field } => at(field, format!("{TIME}, such as 2024-01-31T10:06:50Z")),
        Defect::Future { field, sent_at_ms } => {
            at(field, format!("{FUTURE}: its batch was sent at {}", time_text(*sent_at_ms)))
        }
        Defect::Field { path, limit } => Invalid {
            reason: format!(
                "the plan counts by {}, which is no text of up to {limit} bytes, number or boolean",
                path.join(".")
            ),
            path: format!("/{}", path.join("/")),
        },
        Defect::IdField { path, limit } => {
            at(&pointer(path), format!("{ID} 1 to {limit} bytes, and no integer of 64 bits"))
        }
        Defect::NoValue { column, path } => at(
            &pointer(path),
            format!("the value is missing or null, and the column '{column}' requires one"),
        ),
        Defect::Value { column, path, ty } => {
            at(&pointer(path), format!("the value does not fit the column '{column}' of type {ty}"))
        }
        Defect::Check { constraint, path } => {
            at(&pointer(path), format!("the event violates the CHECK constraint '{constraint}'"))
        }
        Defect::NoTime { path } => at(
            &pointer(path),
            format!("{NO_TIME}: send it, or say time = {{ arrival = true }} in the plan"),
        ),
        Defect::TimeFormat { path, format } => at(
            &pointer(path),
            match format {
                Some(format) => format!("{TIME_FORMAT} '{format}'"),
                None => format!(
                    "{TIME}, such as 2024-01-31T10:06:50Z; for other times the plan names a format"
                ),
            },
        ),
    }
}

/// A path as a JSON Pointer (RFC 6901), without its first slash.
pub(crate) fn pointer(path: &[String]) -> String {
    let keys = path.iter().map(|key| key.replace('~', "~0").replace('/', "~1"));
    keys.collect::<Vec<_>>().join("/")
}

/// The dead letters of a batch, in order, in the form that its rules store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeadLetters {
    /// With sentences.
    Explained(Vec<DeadLetter>),
    /// With codes.
    Coded(Vec<CodedLetter>),
}

impl DeadLetters {
    /// The letters of a batch that names these schemas, in the form of the schemas' rules.
    pub(crate) fn new(letters: Vec<CodedLetter>, schemas: &SchemaSet) -> Self {
        let stores_codes = schemas.rules().stores_codes() && !letters.is_empty();
        let coded = Self::Coded(letters);
        if stores_codes { coded } else { Self::Explained(coded.explain(schemas)) }
    }

    /// Their number.
    #[must_use]
    pub fn count(&self) -> usize {
        match self {
            Self::Explained(letters) => letters.len(),
            Self::Coded(letters) => letters.len(),
        }
    }

    /// Only the letter of this line, if there is one.
    #[must_use]
    pub fn at(mut self, position: u32) -> Self {
        match &mut self {
            Self::Explained(letters) => letters.retain(|letter| letter.position == position),
            Self::Coded(letters) => letters.retain(|letter| letter.position == position),
        }
        self
    }

    /// The letters with sentences. `schemas` is the set that their batch names.
    #[must_use]
    pub fn explain(self, schemas: &SchemaSet) -> Vec<DeadLetter> {
        match self {
            Self::Explained(letters) => letters,
            Self::Coded(letters) => {
                letters.into_iter().map(|letter| letter.explain(schemas)).collect()
            }
        }
    }
}
