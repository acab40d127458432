//! Which events a view leaves out in a pane, and which rows lack them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use cortado_protocol::view::FailedEvents;
use serde::{Deserialize, Serialize};

/// By the start of a pane. A pane with failed events and no entry may lack any key.
pub type Lacking = BTreeMap<i64, Lack>;

/// The events for which a joined table has no partner, and their number, by the start of a pane.
pub type Unmatched = BTreeMap<i64, (u64, Lack)>;

/// What is known of some failed events, beside their number.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lack {
    /// The hashes of the first keys of their rows. `None` stands for any key.
    pub(crate) keys: BTreeSet<Option<u32>>,
    /// The wrapping sum of the hashes of their contents. An acknowledgement holds only for the events that it has named.
    pub(crate) digest: u64,
}

impl Lack {
    /// Of events that an earlier release has left out.
    pub(crate) fn unknown() -> Self {
        Self { keys: [None].into(), digest: 0 }
    }

    /// Adds an event.
    pub(crate) fn add(&mut self, key: Option<u32>, content: u64) {
        self.keys.insert(key);
        self.digest = self.digest.wrapping_add(content);
    }

    /// What queries are told of so many such events.
    pub(crate) fn described(&self, times: Range<i64>, events: u64) -> FailedEvents {
        let keys = self.keys.iter().copied().collect();
        FailedEvents { times, events, keys, digest: self.digest, is_acknowledged: false }
    }

    /// Adds other events. Beyond `most_keys`, any row may lack one.
    pub(crate) fn join(&mut self, other: Self, most_keys: usize) {
        self.keys.extend(other.keys);
        self.digest = self.digest.wrapping_add(other.digest);
        if self.keys.len() > most_keys || self.keys.contains(&None) {
            self.keys = [None].into();
        }
    }
}
