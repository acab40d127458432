//! The content of a replica's file: a checkpoint with the whole state, and a record for each later write.
//!
//! A new checkpoint replaces all that once the records take half as much room as the last one. So a commit costs a
//! multiple of its own size on average, and the size of the file does not depend on its age.

use bytes::Bytes;
use cortado_protocol::frame::{self, FrameError};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::log::{Log, StoredLog};
use crate::message::{Entry, Epoch};
use crate::storage::{File, Identity, Version};
use crate::voter_id::VoterId;

/// The least and the most room for records. The disk sets it aside with the checkpoint.
const LEAST_ROOM: usize = 16 << 10;
const MOST_ROOM: usize = 4 << 20;
/// What a record may take on disk beside its bytes.
const PADDING: usize = 512;

/// What has changed since the write before.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) term: u64,
    pub(crate) vote: Option<VoterId>,
    pub(crate) applied: u64,
    pub(crate) entries: Vec<Entry>,
}

/// What one file has of a replica. The default knows of nothing, so its next write is a checkpoint.
#[derive(Default)]
pub struct Journal {
    version: Version,
    len: usize,
    room: usize,
}

impl Journal {
    /// The file has just a checkpoint of this length.
    pub(crate) fn at_checkpoint(version: Version, len: usize) -> Self {
        Self { version, len, room: (len / 2).clamp(LEAST_ROOM, MOST_ROOM) }
    }

    /// The offset and the record that bring the file to this version; `None` if that takes a checkpoint.
    pub(crate) fn append(&mut self, version: Version, log: &Log) -> Option<(usize, Bytes)> {
        let Version { identity, epoch, last, .. } = self.version;
        // A log that has the file's last entry has all earlier ones, too.
        if (identity, epoch) != (version.identity, version.epoch) || !log.contains(last) {
            return None;
        }
        let record = frame::to_postcard(&Record {
            term: version.term,
            vote: version.vote,
            applied: log.applied().position.index,
            entries: log.after(last),
        });
        let (offset, room) = (self.len, self.room.checked_sub(record.len() + PADDING)?);
        *self = Self { version, len: offset + record.len(), room };
        Some((offset, record))
    }
}

/// What the replica had when it wrote the last record.
pub(crate) fn replay(
    mut bytes: &[u8],
) -> Result<(Identity, Option<(Epoch, StoredLog)>), FrameError> {
    let File { identity, log } = take(&mut bytes)?;
    let mut stored = log.into_log();
    while !bytes.is_empty() {
        let Record { term, vote, applied, entries } = take(&mut bytes)?;
        let (_, log) = stored.as_mut().ok_or(FrameError::Malformed("a record without a log"))?;
        (log.term, log.vote) = (term, vote);
        log.entries.extend(entries);
        log.apply(applied);
    }
    Ok((identity, stored))
}

fn take<T: DeserializeOwned>(bytes: &mut &[u8]) -> Result<T, FrameError> {
    let (value, rest) = postcard::take_from_bytes(bytes)
        .map_err(|_| FrameError::Malformed("not a file of the catalog"))?;
    *bytes = rest;
    Ok(value)
}
