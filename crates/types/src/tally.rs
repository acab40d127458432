//! Tallies: the sections of deltas that were made for a pipeline, and those that were folded. A
//! batch's summary has the tally of what was made for all partitions; each scan counts what it reads.
//! Before a result is published, both tallies must be equal: a delta that is missing, folded twice
//! or changed makes a difference.

use serde::{Deserialize, Serialize};

use cortado_protocol::content_hash;

/// Counts sections of deltas of one pipeline, in any order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tally {
    /// Their number.
    pub sections: u64,
    /// Rows or groups in them.
    pub entries: u64,
    /// Wrapping sum of the hashes of their contents.
    pub hash: u64,
}

impl Tally {
    /// Counts a section.
    pub fn add(&mut self, entries: u64, content: &[u8]) {
        self.merge(Self { sections: 1, entries, hash: content_hash(content) });
    }

    /// Adds the counts of another tally.
    pub fn merge(&mut self, other: Self) {
        self.sections = self.sections.wrapping_add(other.sections);
        self.entries = self.entries.wrapping_add(other.entries);
        self.hash = self.hash.wrapping_add(other.hash);
    }
}
