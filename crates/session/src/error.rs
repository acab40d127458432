//! The error that the library's rows and reports return, as released. Everything else returns [`cortado_sdk::Error`],
//! which has the same variants, and keeps a SQLSTATE apart from its message.

use std::io;
use std::path::{Path, PathBuf};

use cortado_engine::sql::{Diagnostic, SqlError, SqlState};
use cortado_protocol::client::ClientError;
use cortado_protocol::job::JobStatus;
use cortado_sdk::Error as Sdk;

/// Why rows can't be read or written. [`cortado_sdk::Error`] describes the variants and the methods.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum Error {
    #[error("{shown}")]
    Mistake { error: SqlError, shown: String },
    #[error("{0}")]
    BadInput(String),
    #[error("{0}")]
    Forbidden(String),
    #[error("{0}")]
    Conflict(String),
    #[error("{0}")]
    NotFound(String),
    #[error("{0}")]
    Ended(String),
    #[error("{0}")]
    Incomplete(String),
    #[error("{0}")]
    Unreachable(String),
    #[error("can't {action} {}: {source}", path.display())]
    Io { action: &'static str, path: PathBuf, source: io::Error },
}

#[allow(missing_docs)]
impl Error {
    #[must_use]
    pub fn code(&self) -> SqlState {
        self.typed().code()
    }

    #[must_use]
    pub fn is_stale(&self) -> bool {
        self.typed().is_stale()
    }

    #[must_use]
    pub fn stale() -> Self {
        Sdk::stale().into()
    }

    #[must_use]
    pub fn io(action: &'static str, path: &Path, source: io::Error) -> Self {
        Sdk::io(action, path, source).into()
    }

    #[must_use]
    pub fn ended(status: &JobStatus) -> Option<Self> {
        Sdk::of_job(status).map(Self::from)
    }

    #[must_use]
    pub fn unexpected() -> Self {
        Sdk::unexpected().into()
    }

    fn typed(&self) -> Sdk {
        match self {
            Self::Mistake { error, shown } => {
                Sdk::Mistake { error: error.clone(), shown: shown.clone() }
            }
            Self::BadInput(text) => Sdk::BadInput(Diagnostic::decode(text)),
            Self::Forbidden(text) => Sdk::Forbidden(Diagnostic::decode(text)),
            Self::Conflict(text) => Sdk::Conflict(Diagnostic::decode(text)),
            Self::NotFound(text) => Sdk::NotFound(Diagnostic::decode(text)),
            Self::Ended(text) => Sdk::Ended(Diagnostic::decode_end(text)),
            Self::Incomplete(text) => Sdk::Incomplete(Diagnostic::decode(text)),
            Self::Unreachable(text) => Sdk::Unreachable(Diagnostic::decode(text)),
            Self::Io { action, path, source } => Sdk::io(action, path, source.kind().into()),
        }
    }
}

impl From<Error> for Sdk {
    fn from(error: Error) -> Self {
        match error {
            Error::Io { action, path, source } => Self::Io { action, path, source },
            other => other.typed(),
        }
    }
}

impl From<Sdk> for Error {
    fn from(error: Sdk) -> Self {
        match error {
            Sdk::Mistake { error, shown } => Self::Mistake { error, shown },
            Sdk::BadInput(why) => Self::BadInput(why.into()),
            Sdk::Forbidden(why) => Self::Forbidden(why.into()),
            Sdk::Conflict(why) => Self::Conflict(why.into()),
            Sdk::NotFound(why) => Self::NotFound(why.into()),
            Sdk::Ended(why) => Self::Ended(why.into()),
            Sdk::Incomplete(why) => Self::Incomplete(why.into()),
            Sdk::Unreachable(why) => Self::Unreachable(why.into()),
            Sdk::Io { action, path, source } => Self::Io { action, path, source },
        }
    }
}

impl From<cortado_dataset::Error> for Error {
    fn from(error: cortado_dataset::Error) -> Self {
        Sdk::from(error).into()
    }
}

impl From<ClientError> for Error {
    fn from(error: ClientError) -> Self {
        Sdk::from(error).into()
    }
}
