//! A commit over tables and streams, which names the keys that it has read and written.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::commit::Commit;
use super::note::Note;
use super::object::Stripes;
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

    /// Whether a row may be among both.
    #[must_use]
    pub fn overlaps(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Some(own), Self::Some(others)) => !own.is_disjoint(others),
            _ => *self != Self::NONE && *other != Self::NONE,
        }
    }

    /// The stripes that have these keys.
    #[must_use]
    pub fn stripes(&self) -> Stripes {
        let Self::Some(hashes) = self else { return Stripes::ALL };
        Stripes(hashes.iter().fold(0, |all, hash| all | Stripes::of(*hash).0))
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

impl Access {
    /// What keeps all other transactions from some keys.
    #[must_use]
    pub fn exclusive(keys: Keys) -> Self {
        Self { read: keys.clone(), written: keys }
    }

    /// Adds another access.
    pub fn add(&mut self, more: &Self) {
        self.read.add(&more.read);
        self.written.add(&more.written);
    }
}

/// What a transaction has done with each table and stream.
pub type Footprint = BTreeMap<JobId, Access>;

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

/// The only block of a small part. It is part of its commit, and so takes no sync of its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InlineBlock {
    /// The slots of its part.
    pub slots: u8,
    /// The block.
    pub bytes: Bytes,
}

/// Such blocks, by their parts.
pub type InlineBlocks = BTreeMap<JobId, InlineBlock>;

/// Changes of tables and streams that take effect together or not at all. Sending it again is harmless.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transaction {
    /// Its name, and what it does with tables. It may reserve streams, too.
    pub commit: Commit,
    /// The streams that it has read or written, and the tables for which these keys refine the commit's stripes.
    pub keys: Footprint,
    /// What it does with streams.
    pub streams: BTreeMap<JobId, StreamEdit>,
    /// Whether its version has had a lease since before any of its parts was merged. A snapshot may then list those parts.
    pub is_leased: bool,
    /// Whether it changes nothing, and adds its keys to those that its session has reserved. Without keys it frees all of
    /// them, as a change does. The answer waits for its turn, or is `Busy` after a while; the session then keeps its place.
    /// `Stale` says that it has the keys, and that they have changed since its snapshot.
    pub only_reserves: bool,
    /// What it records of its changes.
    pub notes: Vec<Note>,
    /// It has put the notes up to this version into their table. Only an admin's transaction can.
    pub moves_notes: Option<u64>,
    /// The name against whose share it counts, if a session of a node sends it for that name.
    pub sharer: Option<String>,
}

impl Transaction {
    /// Whether it changes an object, or adds events.
    #[must_use]
    pub fn is_change(&self) -> bool {
        !self.commit.edits.is_empty()
            || !self.commit.drops.is_empty()
            || self.appended().next().is_some()
    }

    /// The streams that get events.
    pub fn appended(&self) -> impl Iterator<Item = JobId> {
        let appends = self.streams.iter().filter(|(_, edit)| matches!(edit, StreamEdit::Append(_)));
        appends.map(|(stream, _)| *stream)
    }

    /// The keys that it reads and writes. A new definition, a drop, and a write that names no keys, write all of them.
    #[must_use]
    pub fn footprint(&self) -> Footprint {
        let mut footprint = self.keys.clone();
        for edit in self.commit.edits.iter().filter(|edit| !edit.creates) {
            if edit.heading.is_some() {
                footprint.insert(edit.object, Access::exclusive(Keys::All));
            } else if edit.written != Stripes::NONE {
                footprint
                    .entry(edit.object)
                    .or_insert(Access { read: Keys::NONE, written: Keys::All });
            }
        }
        for id in &self.commit.drops {
            footprint.entry(*id).or_default().written = Keys::All;
        }
        footprint.retain(|_, access| *access != Access::default());
        footprint
    }
}

impl From<Commit> for Transaction {
    fn from(commit: Commit) -> Self {
        Self { commit, ..Self::default() }
    }
}
