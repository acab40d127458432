//! Why a text can't be compiled.

use cortado_types::time_format::FormatError;
use cortado_types::{SqlState, Type};

use crate::fuel::Stopped;

/// Why an expression or a plan can't be compiled.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct CompileError {
    /// What is wrong, and what to do.
    pub message: String,
    /// The kind of mistake. Without one, the construct that has failed tells it: a cast, a call, a definition.
    pub code: Option<SqlState>,
}

impl CompileError {
    pub fn coded(code: SqlState, message: impl Into<String>) -> Self {
        Self { message: message.into(), code: Some(code) }
    }

    pub fn unsupported(message: impl Into<String>) -> Self {
        Self::coded(SqlState::UNSUPPORTED, message)
    }
}

/// The error for an argument that has a wrong type.
pub(crate) fn inapplicable<T>(name: &str, found: Type, expected: &str) -> Result<T, CompileError> {
    Err(format!("'{name}' can't be applied to {found:#}; expected {expected}").into())
}

impl From<String> for CompileError {
    fn from(message: String) -> Self {
        Self { message, code: None }
    }
}

impl From<&str> for CompileError {
    fn from(message: &str) -> Self {
        message.to_owned().into()
    }
}

/// For the functions whose errors are texts.
impl From<CompileError> for String {
    fn from(error: CompileError) -> Self {
        error.message
    }
}

impl From<FormatError> for CompileError {
    fn from(error: FormatError) -> Self {
        error.to_string().into()
    }
}

impl From<Stopped> for CompileError {
    fn from(stopped: Stopped) -> Self {
        stopped.to_string().into()
    }
}
