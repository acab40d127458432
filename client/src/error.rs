//! The errors that users see, and their exit codes. All commands end with one of them.

use std::io;
use std::path::{Path, PathBuf};

use cortado_engine::CompileError;
use cortado_engine::sql::Diagnostic;
use cortado_protocol::JobId;
use cortado_protocol::client::ClientError;

/// Why a command failed. Each variant stands for one exit code.
// Programs match all variants, so a new one would break them.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The job failed or was cancelled.
    #[error("{0}")]
    Ended(String),
    /// Usage or input that the user can fix.
    #[error("{0}")]
    BadInput(String),
    /// A file can't be read or written.
    #[error("can't {action} {}: {source}", path.display())]
    Io {
        /// The action, for example `read`.
        action: &'static str,
        /// The path.
        path: PathBuf,
        /// The error of the system.
        source: io::Error,
    },
    /// There is no such job, node or table.
    #[error("{0}")]
    NotFound(String),
    /// The result is incomplete, or a check found a mismatch.
    #[error("{0}")]
    Incomplete(String),
    /// The cluster can't be reached or makes no progress; trying again is safe.
    #[error("{0}")]
    Unreachable(String),
    /// The user interrupted the command; the job continues in the cluster.
    #[error("interrupted; job {0} stays in the cluster")]
    Detached(JobId),
    /// The user interrupted the command, which has said what became of its work.
    #[error("interrupted")]
    Interrupted,
    /// Standard output was closed by its reader.
    #[error("standard output is closed")]
    BrokenPipe,
}

impl Error {
    /// An I/O error at a path; `action` completes the sentence "can't …".
    #[must_use]
    pub fn io(action: &'static str, path: &Path, source: io::Error) -> Self {
        Self::Io { action, path: path.to_owned(), source }
    }

    /// An argument that is not `what` it must be. The command line's parser adds its name and value.
    pub(crate) fn expected(what: impl std::fmt::Display) -> Self {
        Self::BadInput(format!("expected {what}"))
    }

    /// The process exit code.
    #[must_use]
    pub const fn exit_code(&self) -> u8 {
        match self {
            Self::Ended(_) => 1,
            Self::BadInput(_) | Self::Io { .. } => 2,
            Self::NotFound(_) => 3,
            Self::Incomplete(_) => 4,
            Self::Unreachable(_) => 5,
            Self::Detached(_) | Self::Interrupted => 130,
            // The reader has all it wanted (`cortado jobs | head -1`).
            Self::BrokenPipe => 0,
        }
    }

    /// The same error, for a reader that tells the uploader of it.
    pub(crate) fn into_sdk(self) -> cortado_sdk::Error {
        use cortado_sdk::Error as Sdk;
        match self {
            Self::BadInput(why) => Sdk::BadInput(Diagnostic::decode(&why)),
            Self::NotFound(why) => Sdk::NotFound(Diagnostic::decode(&why)),
            Self::Ended(why) => Sdk::Ended(Diagnostic::decode_end(&why)),
            Self::Unreachable(why) => Sdk::Unreachable(Diagnostic::decode(&why)),
            Self::Io { action, path, source } => Sdk::Io { action, path, source },
            other => Sdk::incomplete(other.to_string()),
        }
    }
}

impl From<cortado_dataset::Error> for Error {
    fn from(error: cortado_dataset::Error) -> Self {
        cortado_sdk::Error::from(error).into()
    }
}

impl From<CompileError> for Error {
    fn from(error: CompileError) -> Self {
        Self::BadInput(error.message)
    }
}

impl From<ClientError> for Error {
    fn from(error: ClientError) -> Self {
        cortado_sdk::Error::from(error).into()
    }
}

impl From<cortado_sdk::Error> for Error {
    fn from(error: cortado_sdk::Error) -> Self {
        use cortado_sdk::Error as Sdk;
        match error {
            Sdk::Mistake { shown, .. } => Self::BadInput(shown),
            Sdk::BadInput(why) | Sdk::Forbidden(why) | Sdk::Conflict(why) => {
                Self::BadInput(why.into())
            }
            Sdk::NotFound(why) => Self::NotFound(why.into()),
            Sdk::Ended(why) => Self::Ended(why.into()),
            Sdk::Incomplete(why) => Self::Incomplete(why.into()),
            Sdk::Unreachable(why) => Self::Unreachable(why.into()),
            Sdk::Io { action, path, source } => Self::Io { action, path, source },
        }
    }
}
