//! A message for people, beside the SQLSTATE for programs.
//!
//! A node's refusal and the stored reason of a failed job are one text: the message, perhaps some values of a row,
//! and the code as a suffix. This module alone takes such a text apart.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::SqlState;

/// What stands before the code.
const SUFFIX: &str = " (SQLSTATE ";
/// What stands before the values of a row.
const ROW: &str = " for a row with ";

/// What has gone wrong. It is displayed and serialized as one text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", from = "Encoded")]
pub struct Diagnostic {
    /// What happened and what to do, as a sentence.
    pub message: String,
    /// The code, if it says more than the kind of the error.
    pub code: Option<SqlState>,
}

#[derive(Deserialize)]
struct Encoded(String);

impl Diagnostic {
    /// Reads what it displays.
    #[must_use]
    pub fn decode(text: &str) -> Self {
        let parts = text.strip_suffix(')').and_then(|text| text.rsplit_once(SUFFIX));
        let coded = parts.and_then(|(message, code)| Some(SqlState::parse(code)?.with(message)));
        coded.unwrap_or_else(|| text.into())
    }

    /// The end of a message that quotes a row: ` for a row with a = 1, b = 'x'`, or nothing without values.
    #[must_use]
    pub fn quoting(values: &[String]) -> String {
        if values.is_empty() { String::new() } else { format!("{ROW}{}", values.join(", ")) }
    }

    /// The message without that end, if it has one.
    #[must_use]
    pub fn without_row(&self) -> Option<&str> {
        Some(self.message.split_once(ROW)?.0)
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
        Diagnostic { message: message.into(), code: Some(self) }
    }

    /// A text that ends with this code.
    pub fn tag(self, message: impl fmt::Display) -> String {
        self.with(message.to_string()).into()
    }

    /// The code at the end of a text, such as the message of a failed job.
    pub fn of_message(message: &str) -> Option<Self> {
        Diagnostic::decode(message).code
    }
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.code {
            Some(code) => write!(f, "{}{SUFFIX}{code})", self.message),
            None => f.write_str(&self.message),
        }
    }
}

impl From<String> for Diagnostic {
    fn from(message: String) -> Self {
        Self { message, code: None }
    }
}

impl From<&str> for Diagnostic {
    fn from(message: &str) -> Self {
        message.to_owned().into()
    }
}

impl From<Encoded> for Diagnostic {
    fn from(Encoded(text): Encoded) -> Self {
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
    }

    #[test]
    fn a_quoted_row_can_be_left_out() {
        let row = Diagnostic::quoting(&["a = 1".to_owned(), format!("b = '{ROW}'")]);
        assert_eq!(Diagnostic::from(format!("too long{row}")).without_row(), Some("too long"));
        assert_eq!(
            Diagnostic::from(format!("too long{}", Diagnostic::quoting(&[]))).without_row(),
            None
        );
    }
}
