//! The record of the upload that a file belongs to. An upload's URL has its id, so a client that resumes a
//! replaced upload does not find the newer file.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::Path;

use serde::{Deserialize, Serialize};

/// An upload that was created by tus.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Upload {
    pub(super) id: String,
    /// The header `Upload-Metadata` of the request that created it.
    pub(super) metadata: String,
    /// Whether it has replaced an unfinished upload without an id. That one's client may come back to the
    /// file's plain URL, which therefore must not lead here.
    pub(super) hides_plain_url: bool,
}

impl Upload {
    /// Reads a record; `None` if there is none, or a crash has left a part of it.
    pub(super) fn read(path: &Path) -> io::Result<Option<Self>> {
        match fs::read(path) {
            Ok(bytes) => Ok(serde_json::from_slice(&bytes).ok()),
            Err(error) if is_missing(&error) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Writes the record durably.
    pub(super) fn write(&self, path: &Path) -> io::Result<()> {
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        let mut file = File::create(path)?;
        file.write_all(&serde_json::to_vec(self)?)?;
        file.sync_all()?;
        sync_folder_of(path)
    }

    /// Removes a record durably, if there is one.
    pub(super) fn remove(path: &Path) -> io::Result<()> {
        match fs::remove_file(path) {
            Ok(()) => sync_folder_of(path),
            Err(error) if is_missing(&error) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

/// Whether an error says that a file does not exist.
pub(super) fn is_missing(error: &io::Error) -> bool {
    [ErrorKind::NotFound, ErrorKind::NotADirectory].contains(&error.kind())
}

fn sync_folder_of(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), |folder| File::open(folder)?.sync_all())
}
