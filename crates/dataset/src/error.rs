//! Why a dataset can't be read.

use std::io;
use std::path::{Path, PathBuf};

use cortado_engine::sql::Doubted;

/// Why a dataset can't be read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The files, or what the plan says about them, are wrong. The message says what to do.
    #[error("{0}")]
    BadInput(String),
    /// A file can't be read.
    #[error("can't {action} {}: {source}", path.display())]
    Io {
        /// The action, for example `read`.
        action: &'static str,
        /// The path.
        path: PathBuf,
        /// The error of the system.
        source: io::Error,
    },
}

impl Error {
    /// An I/O error at a path; `action` completes the sentence "can't …".
    #[must_use]
    pub fn io(action: &'static str, path: &Path, source: io::Error) -> Self {
        Self::Io { action, path: path.to_owned(), source }
    }

    /// What is wrong with the content of a file.
    pub(crate) fn in_file(path: &Path, problem: impl std::fmt::Display) -> Self {
        Self::BadInput(format!("{}: {problem}", path.display()))
    }

    /// An error of reading: of the system, or about the content.
    pub(crate) fn reading(path: &Path, source: io::Error) -> Self {
        match source.get_ref() {
            Some(problem) if source.kind() == io::ErrorKind::InvalidData => {
                Self::in_file(path, problem)
            }
            _ => Self::io("read", path, source),
        }
    }

    /// The same error for a user who has no plan, and gives the options of files with the command.
    pub(crate) fn without_plan(self) -> Self {
        match self {
            Self::BadInput(message) => Self::BadInput(without_plan(&message)),
            other => other,
        }
    }
}

/// What is wrong with the content of a file. [`Error::in_file`] adds its path.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Unreadable(pub(crate) String);

/// Why the values of a column get no other type than text.
#[derive(Clone, Debug)]
pub(crate) struct Untyped {
    /// A value that shows it, or a part of one.
    pub(crate) example: Vec<u8>,
    /// A clause whose subject is the column.
    pub(crate) why: String,
    /// What depends on it, given the name of the column.
    pub(crate) about: fn(String) -> Doubted,
}

impl Untyped {
    pub(crate) fn new(example: &[u8], why: impl Into<String>) -> Self {
        Self { example: example.to_vec(), why: why.into(), about: Doubted::Column }
    }
}

/// An error of a reader about the content of its file.
pub(crate) fn invalid(problem: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, problem.into())
}

/// Advice about the keys of a plan, as advice about the options of a command.
pub(crate) fn without_plan(advice: &str) -> String {
    match advice.rsplit_once(" in the plan: ") {
        // The key is one of TOML, where an apostrophe has an escape.
        Some((before, key)) => format!("{before} with --read '{}'", key.replace('\'', r"\u0027")),
        None => advice
            .replace(" in the plan", " with --read")
            .replace("with files = ", "with the pattern "),
    }
}
