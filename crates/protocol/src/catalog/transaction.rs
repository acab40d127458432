//! A commit over tables and streams, which names the keys that it has read and written.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::commit::Commit;
use crate::outbox::{Fence, StoredEvents};
use crate::{Edge, JobId};

/// Some rows of a table, or some events of a stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Keys {
    /// Those whose keys have these hashes.
    Some(BTreeSet<u64>),
    /// Any.
    All,
}

impl Default for Keys {
    fn default() -> Self {
        Self::NONE
    }
}

impl Keys {
    /// No row.
    pub const NONE: Self = Self::Some(BTreeSet::new());

    /// More hashes stand for all keys.
    pub const MOST: usize = 256;

    /// Adds other keys.
    pub fn add(&mut self, more: &Self) {
        match more {
            Self::Some(hashes) => self.extend(hashes.iter().copied()),
            Self::All => *self = Self::All,
        }
    }
}

impl Extend<u64> for Keys {
    fn extend<T: IntoIterator<Item = u64>>(&mut self, more: T) {
        let Self::Some(hashes) = self else { return };
        if more.into_iter().any(|hash| hashes.insert(hash) && hashes.len() > Self::MOST) {
            *self = Self::All;
        }
    }
}

impl FromIterator<u64> for Keys {
    fn from_iter<T: IntoIterator<Item = u64>>(hashes: T) -> Self {
        let mut keys = Self::NONE;
        keys.extend(hashes);
        keys
    }
}

/// What a transaction has done with a table or a stream.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Access {
    /// What must be unchanged.
    pub read: Keys,
    /// What it changes.
    pub written: Keys,
}

/// What a transaction does with the [outbox](crate::outbox) of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StreamEdit {
    /// It adds events.
    Append(StoredEvents),
    /// It rules later events out.
    Fence(Fence),
    /// It lets commits go on a new edge, unless the outbox is open.
    Open {
        /// That edge. The stream's log has its publisher on W disks.
        edge: Edge,
        /// A version at which no catalog had used the edge.
        unused_at: u64,
        /// What a read barrier has shown after that publisher was opened.
        fence: Fence,
    },
}

/// Changes of tables and streams that take effect together or not at all. Sending it again is harmless.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transaction {
    /// Its name, and what it does with tables. It may reserve streams, too.
    pub commit: Commit,
    /// The streams that it has read or written, and the tables for which these keys refine the commit's stripes.
    pub keys: BTreeMap<JobId, Access>,
    /// What it does with streams.
    pub streams: BTreeMap<JobId, StreamEdit>,
    /// Whether its version has had a lease since before any of its parts was merged. A snapshot may then list those parts.
    pub is_leased: bool,
}

impl From<Commit> for Transaction {
    fn from(commit: Commit) -> Self {
        Self { commit, ..Self::default() }
    }
}
