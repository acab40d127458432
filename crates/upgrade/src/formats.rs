//! The state file `formats`: the versions of what a data folder holds.

use std::sync::Arc;

use cortado_log::{StateError, StateFiles, Storage};
use cortado_protocol::{PROTOCOL_VERSION, frame};
use serde::{Deserialize, Serialize};

use crate::error::UpgradeError;

const FILE: &str = "formats";

/// The versions of a data folder. A later release may append fields. A folder without the file has log
/// format 1 or 9, which implies the other versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Formats {
    /// The newest version of the payloads that the log may hold.
    pub payloads: u32,
    /// The version of the state files, and of the datasets beside them.
    pub state: u32,
    /// The protocol of the release that has opened it last.
    pub protocol: u32,
}

impl Formats {
    /// The newest versions that this program knows.
    pub const NEWEST: Self = Self { payloads: 6, state: 6, protocol: PROTOCOL_VERSION };

    /// Reads the file, if the folder has it.
    ///
    /// # Errors
    /// If the disk fails, or the file is damaged.
    pub fn read(storage: &Arc<dyn Storage>) -> Result<Option<Self>, UpgradeError> {
        let read = match StateFiles::new(Arc::clone(storage)).read(FILE) {
            Err(StateError::Damaged(_)) => return Err(UpgradeError::Unknown),
            read => read?,
        };
        let Some(bytes) = read else { return Ok(None) };
        let unreadable = |error| UpgradeError::Disk(format!("state file '{FILE}': {error}"));
        frame::first_of_postcard(&bytes).map(Some).map_err(unreadable)
    }

    /// Writes the file durably.
    ///
    /// # Errors
    /// If the disk fails or is full.
    pub fn write(self, storage: &Arc<dyn Storage>) -> Result<(), UpgradeError> {
        Ok(StateFiles::new(Arc::clone(storage)).write(FILE, &frame::to_postcard(&self))?)
    }

    /// Checks that this program can use a folder with these versions.
    pub(crate) fn check(self) -> Result<(), UpgradeError> {
        let newest = Self::NEWEST;
        let versions = [
            ("payloads of version", self.payloads, newest.payloads),
            ("state files of version", self.state, newest.state),
            ("protocol", self.protocol, newest.protocol),
        ];
        if let Some((what, found, known)) =
            versions.into_iter().find(|(_, found, known)| found > known)
        {
            return Err(UpgradeError::Newer { what, found, known });
        }
        Ok(())
    }
}
