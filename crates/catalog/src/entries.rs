//! The objects of a state, with what spares a commit a walk over all of them. Only the objects are stored and compared.
//!
//! Invariants: `bytes` is the sum over the objects, and `reserved` names those that have a reservation.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::ops::Deref;

use cortado_protocol::JobId;
use cortado_protocol::catalog::ObjectKind;
use serde::{Deserialize, Serialize, Serializer};

use crate::checked::Checked;
use crate::entry::{Entry, Reservation};

/// Most changes that are remembered.
const RECENT: usize = 4_096;

#[derive(Clone, Default, Eq, Deserialize)]
#[serde(from = "BTreeMap<JobId, Entry>")]
pub(crate) struct Entries {
    all: BTreeMap<JobId, Entry>,
    /// Those of all contents, and of the snapshots among them.
    bytes: [usize; 2],
    /// No other object is reserved.
    reserved: BTreeSet<JobId>,
    /// The objects that versions have changed, the oldest first. None is missing behind the first version here.
    recent: VecDeque<(u64, JobId)>,
}

impl Entries {
    pub(crate) const fn bytes(&self) -> [usize; 2] {
        self.bytes
    }

    pub(crate) fn check_invariants(&self) -> Checked {
        let sum = |at: usize| self.all.values().map(|entry| bytes_of(entry)[at]).sum::<usize>();
        ([sum(0), sum(1)] == self.bytes).ok_or("the bytes of the objects are miscounted")?;
        let reserved = self.all.iter().filter_map(|(id, entry)| entry.reserved.map(|_| id));
        reserved.eq(&self.reserved).ok_or("a reservation is not in the index")
    }

    /// Adds an object, unless it is there. An [update](Self::update) has to follow.
    pub(crate) fn add(&mut self, id: JobId, entry: Entry) {
        if !self.all.contains_key(&id) {
            self.weigh([0; 2], bytes_of(&entry));
            self.reserved.extend(entry.reserved.map(|_| id));
            self.all.insert(id, entry);
        }
    }

    /// Changes an object, if it is there.
    pub(crate) fn update(&mut self, id: JobId, version: u64, change: impl FnOnce(&mut Entry)) {
        let Some(entry) = self.all.get_mut(&id) else { return };
        let before = bytes_of(entry);
        change(entry);
        let after = bytes_of(entry);
        self.weigh(before, after);
        self.recent.push_back((version, id));
        self.recent.retain_back(RECENT);
    }

    pub(crate) fn remove(&mut self, id: JobId) {
        if let Some(entry) = self.all.remove(&id) {
            self.weigh(bytes_of(&entry), [0; 2]);
            self.reserved.remove(&id);
        }
    }

    /// The objects that were updated after a version, if that is known.
    pub(crate) fn updated_after(&self, version: u64) -> Option<BTreeSet<JobId>> {
        let later = self.recent.iter().rev().take_while(|(at, _)| *at > version);
        (self.recent.front()?.0 <= version).then(|| later.map(|(_, id)| *id).collect())
    }

    /// Remembers only the updates after a version.
    pub(crate) fn begin_at(&mut self, version: u64) {
        self.recent = [(version, JobId::default())].into();
    }

    pub(crate) fn has_reserved(&self) -> bool {
        !self.reserved.is_empty()
    }

    pub(crate) fn reserve(&mut self, id: JobId, reservation: Reservation) {
        if let Some(entry) = self.all.get_mut(&id) {
            entry.reserved = Some(reservation);
            self.reserved.insert(id);
        }
    }

    /// Visits the reservations, and ends some of them.
    pub(crate) fn end_reservations(&mut self, ends: impl Fn(&mut Reservation) -> bool) {
        self.reserved.retain(|id| {
            self.all.get_mut(id).is_some_and(|entry| entry.reserved.take_if(&ends).is_none())
        });
    }

    fn weigh(&mut self, before: [usize; 2], after: [usize; 2]) {
        self.bytes = [0, 1].map(|at| self.bytes[at] + after[at] - before[at]);
    }
}

fn bytes_of(entry: &Entry) -> [usize; 2] {
    let bytes = entry.content.bytes();
    [bytes, if entry.kind == ObjectKind::Snapshot { bytes } else { 0 }]
}

impl Deref for Entries {
    type Target = BTreeMap<JobId, Entry>;

    fn deref(&self) -> &Self::Target {
        &self.all
    }
}

impl PartialEq for Entries {
    fn eq(&self, other: &Self) -> bool {
        self.all == other.all
    }
}

impl From<BTreeMap<JobId, Entry>> for Entries {
    fn from(all: BTreeMap<JobId, Entry>) -> Self {
        let mut entries = Self::default();
        all.into_iter().for_each(|(id, entry)| entries.add(id, entry));
        entries
    }
}

impl Serialize for Entries {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.all.serialize(serializer)
    }
}

impl fmt::Debug for Entries {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.all.fmt(f)
    }
}
