//! Why a data folder can't be opened. Each message says what became of the folder, and what to do.

use std::io;

use cortado_log::{AppendError, OpenError, StateError, SyncError};

/// Why a data folder can't be opened.
#[derive(Debug, thiserror::Error)]
pub enum UpgradeError {
    /// A later release has written to it.
    #[error(
        "it has {what} {found}, and this program knows up to {known}; nothing was changed: start the \
         newer program that wrote it"
    )]
    Newer {
        /// The kind of version.
        what: &'static str,
        /// The folder's version.
        found: u32,
        /// The newest version that this program knows.
        known: u32,
    },
    /// A program between two releases has written its log.
    #[error(
        "it has log format {found}, which no release wrote, and this program writes {known}; nothing was \
         changed: fetch the results with the program that wrote it, then start with an empty folder"
    )]
    Unreleased {
        /// The log's version.
        found: u32,
        /// The version that this program writes.
        known: u32,
    },
    /// Its log has segments of two programs.
    #[error(
        "its log has segments of format 1 beside newer ones, so an old program ran on it after the \
         migration; nothing was changed: move the folder away, and the other nodes refill an empty one"
    )]
    Mixed,
    /// The file with its versions is damaged. Without that file, the next start finds out what to migrate.
    #[error(
        "its file state-formats is damaged; nothing was changed: unless a newer release has run on the folder, \
         delete that file and start again"
    )]
    Unknown,
    /// There is no room for the new files.
    #[error("the disk is full; no data is lost: free some space and start the node again")]
    Full,
    /// The disk failed, or a file is damaged.
    #[error("{0}; no data was removed: start the node again once the disk works")]
    Disk(String),
}

impl From<io::Error> for UpgradeError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Self::Full,
            _ => Self::Disk(error.to_string()),
        }
    }
}

impl From<StateError> for UpgradeError {
    fn from(error: StateError) -> Self {
        match error {
            StateError::Io(error) => error.into(),
            other => Self::Disk(other.to_string()),
        }
    }
}

impl From<OpenError> for UpgradeError {
    fn from(error: OpenError) -> Self {
        match error {
            OpenError::Io { source, .. } => source.into(),
            other => Self::Disk(other.to_string()),
        }
    }
}

impl From<AppendError> for UpgradeError {
    fn from(error: AppendError) -> Self {
        match error {
            AppendError::Full => Self::Full,
            other => Self::Disk(other.to_string()),
        }
    }
}

impl From<SyncError> for UpgradeError {
    fn from(error: SyncError) -> Self {
        Self::Disk(error.to_string())
    }
}
