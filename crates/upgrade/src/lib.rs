//! Opens the data folders of all releases: checks their versions, and migrates old formats.
//!
//! A data folder has three versions, which change independently. Each segment of the log names its *framing*.
//! The state file `formats` names the version of the *payloads* in the log and that of the *state files*, and
//! the protocol of the release that has opened it last. docs/reference/compatibility.md has the table.
//!
//! Invariants:
//! - [`check`] writes nothing. A folder that it refuses is as it was.
//! - [`upgrade`] may be stopped at any write, by a crash or a full disk. Then either all old files are
//!   still there, or all new ones are durable and the next call puts them in place.
//! - Each migrated format has a module, which shares no type that today's code may change.
//!   docs/internals/changing-a-format.md lists the old formats that are read in place.

mod error;
mod format_1;
mod formats;
mod staging;

use std::collections::BTreeSet;
use std::sync::Arc;

use cortado_core::{Core, StateFile};
use cortado_log::{FORMAT_VERSION, READ_VERSIONS, StateFiles, Storage, survey};
use cortado_protocol::{NodeId, PROTOCOL_VERSION};

pub use error::UpgradeError;
pub use formats::Formats;

/// Checks that this program can open a folder.
///
/// # Errors
/// If the folder has a newer or an unreleased format, or the disk fails.
pub fn check(storage: &Arc<dyn Storage>) -> Result<(), UpgradeError> {
    if let Some(formats) = Formats::read(storage)? {
        formats.check()?;
    }
    for found in survey(&**storage)?.iter().filter_map(|segment| segment.version) {
        if found > FORMAT_VERSION {
            return Err(UpgradeError::Newer { what: "log format", found, known: FORMAT_VERSION });
        }
        if found != format_1::VERSION && !READ_VERSIONS.contains(&found) {
            return Err(UpgradeError::Unreleased { found, known: FORMAT_VERSION });
        }
    }
    Ok(())
}

/// The members that count, by the roster of an earlier release; `None` unless the folder is of such a release. The
/// `blank` core only reads the files, and nothing is written.
///
/// # Errors
/// If the disk fails.
pub fn earlier_members(
    storage: &Arc<dyn Storage>,
    mut blank: Core,
) -> Result<Option<BTreeSet<NodeId>>, UpgradeError> {
    let is_earlier = match Formats::read(storage)? {
        Some(formats) => formats.protocol < PROTOCOL_VERSION,
        None => !survey(&**storage)?.is_empty(),
    };
    if !is_earlier {
        return Ok(None);
    }
    let state = StateFiles::new(Arc::clone(storage));
    for file in [StateFile::Members, StateFile::Map] {
        // The node says what to do about a damaged file when it restores its state.
        if let Ok(Some(bytes)) = state.read(&file.name()) {
            let _ = blank.restore_state(file, &bytes);
        }
    }
    let members = BTreeSet::from_iter(blank.counted_members());
    Ok(Some(if members.is_empty() { format_1::peers(&state) } else { members }))
}

/// Brings the folder of a node to today's formats. From then on, earlier releases refuse it. Call it before the log is
/// opened, and before any peer is greeted.
///
/// # Errors
/// Like [`check`], or if the disk is full. Calling it again continues.
pub fn upgrade(storage: &Arc<dyn Storage>, node: NodeId) -> Result<(), UpgradeError> {
    check(storage)?;
    format_1::migrate(storage, node)?;
    let (found, wanted) = (Formats::read(storage)?, Formats::NEWEST);
    if let Some(found) = found {
        // A migration that an earlier process had committed may have brought them.
        found.check()?;
    }
    if found != Some(wanted) {
        tracing::info!(?found, now = ?wanted, "noting the versions of the data folder");
        wanted.write(storage)?;
    }
    Ok(())
}
