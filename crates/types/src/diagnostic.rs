//! A message for people, beside the SQLSTATE for programs.
//!
//! Some released fields have only a text for both: a node's refusal, and the stored reason of a failed job.
//! There the code is a suffix. This module alone writes and reads that suffix.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::SqlState;

/// What stands before the code in a released text.
const SUFFIX: &str = " (SQLSTATE ";
/// How a released text ends that says that a job was cancelled.
const CANCELLED: &str = "was cancelled";

/// What has gone wrong. It is displayed and serialized as a released text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", from = "Released")]
pub struct Diagnostic {
    /// What happened and what to do, as a sentence.
    pub message: String,
    /// The code, if it says more than the kind of the error.
    pub code: Option<SqlState>,
    /// Whether the released text has no suffix.
    is_plain: bool,
}

#[derive(Deserialize)]
struct Released(String);

impl Diagnostic {
    /// Says that a job was cancelled. Its released text has no suffix.
    #[must_use]
    pub fn cancelled(message: impl Into<String>) -> Self {
        Self { message: message.into(), code: Some(SqlState::CANCELLED), is_plain: true }
    }

    /// Reads a released text.
    #[must_use]
    pub fn decode(text: &str) -> Self {
        let parts = text.strip_suffix(')').and_then(|text| text.rsplit_once(SUFFIX));
        let coded = parts.and_then(|(message, code)| Some(SqlState::parse(code)?.with(message)));
        coded.unwrap_or_else(|| text.into())
    }

    /// Reads a released text that says why a job has ended.
    #[must_use]
    pub fn decode_end(text: &str) -> Self {
        if text.ends_with(CANCELLED) { Self::cancelled(text) } else { Self::decode(text) }
    }

    /// The same code with other words.
    #[must_use]
    pub fn reworded(self, words: impl FnOnce(&str) -> String) -> Self {
        Self { message: words(&self.message), ..self }
    }
}

impl SqlState {
    /// A message with this code.
    pub fn with(self, message: impl Into<String>) -> Diagnostic {
        Diagnostic { message: message.into(), code: Some(self), is_plain: false }
    }

    /// A released text that ends with this code.
    pub fn tag(self, message: impl fmt::Display) -> String {
        self.with(message.to_string()).into()
    }

    /// The code at the end of a released text, such as the message of a failed job.
    pub fn of_message(message: &str) -> Option<Self> {
        Diagnostic::decode(message).code
    }
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.code.filter(|_| !self.is_plain) {
            Some(code) => write!(f, "{}{SUFFIX}{code})", self.message),
            None => f.write_str(&self.message),
        }
    }
}

impl From<String> for Diagnostic {
    fn from(message: String) -> Self {
        Self { message, code: None, is_plain: false }
    }
}

impl From<&str> for Diagnostic {
    fn from(message: &str) -> Self {
        message.to_owned().into()
    }
}

impl From<Released> for Diagnostic {
    fn from(Released(text): Released) -> Self {
        Self::decode(&text)
    }
}

impl From<Diagnostic> for String {
    fn from(diagnostic: Diagnostic) -> Self {
        diagnostic.to_string()
    }
}

#[cfg(test)]
mod tests {
    use cortado_protocol::frame::{from_postcard, to_postcard};

    use super::*;

    #[test]
    fn a_diagnostic_is_sent_as_the_text_of_the_releases() {
        let (stale, text) = (SqlState::SERIALIZATION.with("again"), "again (SQLSTATE 40001)");
        assert_eq!(to_postcard(&stale), to_postcard(&text));
        assert_eq!(from_postcard::<Diagnostic>(&to_postcard(&text)).unwrap(), stale);
        for text in ["", "no code", "(SQLSTATE 40001)", "short (SQLSTATE 4000)"] {
            assert_eq!(Diagnostic::decode(text), text.into());
        }
        let cancelled = Diagnostic::decode_end("the job was cancelled");
        assert_eq!(cancelled.code, Some(SqlState::CANCELLED));
        assert_eq!(cancelled.to_string(), "the job was cancelled");
    }
}
