//! The one error type of the library, of sessions and of the command line.

use std::io;
use std::path::{Path, PathBuf};

use cortado_engine::CompileError;
use cortado_engine::sql::{Diagnostic, SqlError, SqlState};
use cortado_protocol::JobId;
use cortado_protocol::catalog::Object;
use cortado_protocol::client::{ClientError, ErrorKind};
use cortado_protocol::job::{JobState, JobStatus};

/// Why a call has failed. The variant says what the caller can do.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A text of SQL has a mistake.
    #[error("{shown}")]
    Mistake {
        /// The mistake, with its place in the script.
        error: SqlError,
        /// The same with the quoted line, for a terminal.
        shown: String,
    },
    /// Files, options or names that the user can fix.
    #[error("{0}")]
    BadInput(Diagnostic),
    /// The caller lacks a right.
    #[error("{0}")]
    Forbidden(Diagnostic),
    /// A name is taken, or a file is incomplete.
    #[error("{0}")]
    Conflict(Diagnostic),
    /// There is no such job, node, table or dataset.
    #[error("{0}")]
    NotFound(Diagnostic),
    /// The job failed or was cancelled.
    #[error("{0}")]
    Ended(Diagnostic),
    /// A result is incomplete, or a check has found a mismatch.
    #[error("{0}")]
    Incomplete(Diagnostic),
    /// The cluster can't be reached, or makes no progress. A job that was submitted may go on.
    #[error("{0}")]
    Unreachable(Diagnostic),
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
    /// The user has interrupted a command; its job continues in the cluster.
    #[error("interrupted; job {0} stays in the cluster")]
    Detached(JobId),
    /// The user has interrupted a command, which has said what became of its work.
    #[error("interrupted")]
    Interrupted,
    /// The reader of a command's standard output has closed it.
    #[error("standard output is closed")]
    BrokenPipe,
}

/// Constructors of the variants that have only a message.
macro_rules! constructors {
    ($($name:ident: $variant:ident),*) => {$(
        #[doc = concat!("[`Error::", stringify!($variant), "`] with this message.")]
        pub fn $name(why: impl Into<Diagnostic>) -> Self {
            Self::$variant(why.into())
        }
    )*};
}

impl Error {
    constructors!(
        bad_input: BadInput, forbidden: Forbidden, conflict: Conflict, not_found: NotFound, ended: Ended,
        incomplete: Incomplete, unreachable: Unreachable
    );

    /// The exit code of a command that ends with it.
    #[must_use]
    pub const fn exit_code(&self) -> u8 {
        match self {
            // The reader has all it wanted (`cortado jobs | head -1`).
            Self::BrokenPipe => 0,
            Self::Ended(_) => 1,
            Self::Mistake { .. }
            | Self::BadInput(_)
            | Self::Forbidden(_)
            | Self::Conflict(_)
            | Self::Io { .. } => 2,
            Self::NotFound(_) => 3,
            Self::Incomplete(_) => 4,
            Self::Unreachable(_) => 5,
            Self::Detached(_) | Self::Interrupted => 130,
        }
    }

    /// Its SQLSTATE, which says what has happened.
    #[must_use]
    pub fn code(&self) -> SqlState {
        let (message, otherwise) = match self {
            Self::Mistake { error, .. } => return error.code,
            Self::Io { source, .. } if source.kind() == io::ErrorKind::StorageFull => {
                return SqlState::DISK_FULL;
            }
            Self::Io { .. } | Self::BrokenPipe => return SqlState::IO,
            Self::Detached(_) | Self::Interrupted => return SqlState::CANCELLED,
            Self::BadInput(message) => (message, SqlState::INVALID_ARGUMENT),
            Self::Forbidden(message) => (message, SqlState::FORBIDDEN),
            Self::Conflict(message) => (message, SqlState::WRONG_STATE),
            Self::NotFound(message) => (message, SqlState::UNDEFINED_OBJECT),
            Self::Ended(message) => (message, SqlState::JOB_FAILED),
            Self::Incomplete(message) => (message, SqlState::DAMAGED),
            Self::Unreachable(message) => (message, SqlState::UNREACHABLE),
        };
        message.code.unwrap_or(otherwise)
    }

    /// What it says, with the code that it was given.
    #[must_use]
    pub fn diagnostic(&self) -> Diagnostic {
        match self {
            Self::BadInput(why)
            | Self::Forbidden(why)
            | Self::Conflict(why)
            | Self::NotFound(why)
            | Self::Ended(why)
            | Self::Incomplete(why)
            | Self::Unreachable(why) => why.clone(),
            _ => self.to_string().into(),
        }
    }

    /// What the user can fix, with its code.
    pub fn coded(code: SqlState, message: impl std::fmt::Display) -> Self {
        Self::BadInput(code.with(message.to_string()))
    }

    /// The error after which a transaction begins again.
    #[must_use]
    pub fn stale() -> Self {
        Self::Conflict(SqlState::SERIALIZATION.with("another transaction has changed what this one has read; nothing was stored, so run it again"))
    }

    /// The error for a name that an unfinished load has.
    #[must_use]
    pub fn being_created(Object { id, name, .. }: &Object) -> Self {
        Self::Conflict(SqlState::DUPLICATE_TABLE.with(format!("the job {id} has begun to create the table '{name}', from another statement, other files or \
             another release; `cortado resume {id} --data DIR` continues it, and `DROP TABLE {name}` gives it up")))
    }

    /// Whether the work can begin again, because something has changed under it.
    #[must_use]
    pub fn is_stale(&self) -> bool {
        self.code() == SqlState::SERIALIZATION
    }

    /// An I/O error at a path; `action` completes the sentence "can't …".
    #[must_use]
    pub fn io(action: &'static str, path: &Path, source: io::Error) -> Self {
        Self::Io { action, path: path.to_owned(), source }
    }

    /// The error for a job that failed or was cancelled; `None` while it runs or if it is done.
    #[must_use]
    pub fn of_job(status: &JobStatus) -> Option<Self> {
        let job = status.job;
        match &status.state {
            JobState::Failed { message } => {
                let why = Diagnostic::decode(message);
                Some(Self::Ended(why.reworded(|why| format!("job {job} failed: {why}"))))
            }
            JobState::Cancelled => {
                Some(Self::Ended(SqlState::CANCELLED.with(format!("job {job} was cancelled"))))
            }
            _ => None,
        }
    }

    /// The error for an answer of the wrong kind.
    #[must_use]
    pub fn unexpected() -> Self {
        Self::unreachable("a node answered something else; is it another version?")
    }
}

impl From<cortado_dataset::Error> for Error {
    fn from(error: cortado_dataset::Error) -> Self {
        match error {
            cortado_dataset::Error::BadInput(message) => Self::bad_input(message),
            cortado_dataset::Error::Io { action, path, source } => Self::io(action, &path, source),
        }
    }
}

/// The statements that define streams and views have one code for all mistakes in a definition.
impl From<CompileError> for Error {
    fn from(error: CompileError) -> Self {
        Self::bad_input(error.message)
    }
}

impl From<ClientError> for Error {
    fn from(ClientError { kind, message }: ClientError) -> Self {
        let variant = match kind {
            ErrorKind::BadInput => Self::BadInput,
            ErrorKind::Forbidden => Self::Forbidden,
            ErrorKind::Conflict => Self::Conflict,
            ErrorKind::NotFound => Self::NotFound,
            ErrorKind::Unavailable => Self::Unreachable,
            ErrorKind::Ended => Self::Ended,
        };
        variant(Diagnostic::decode(&message))
    }
}

/// The form in which a publisher passes an error on. An error of a node becomes the same error again.
impl From<Error> for ClientError {
    fn from(error: Error) -> Self {
        let kind = match error {
            Error::Forbidden(_) => ErrorKind::Forbidden,
            Error::Conflict(_) => ErrorKind::Conflict,
            Error::NotFound(_) => ErrorKind::NotFound,
            Error::Ended(_) => ErrorKind::Ended,
            Error::Unreachable(_) => ErrorKind::Unavailable,
            _ => ErrorKind::BadInput,
        };
        Self::new(kind, error.to_string())
    }
}
