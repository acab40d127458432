//! What members say to find two contents under one number, and the verdict that ends such a dispute.

use std::ops::AddAssign;

use serde::{Deserialize, Serialize};

use crate::entry::Source;
use crate::{Coverage, Edge, content_hash};

/// A digest of one entry, or the sum of those of several. It is the same for all slots of an entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Content {
    /// A hash of the number and of the batch as it was sent.
    pub source: u64,
    /// If nothing was sent, as for the end of a publisher or an entry of the job log: a hash of the meta slot's delta.
    /// Otherwise 0, and also for a copy without that slot.
    pub meta: u64,
}

impl Content {
    /// The content of a copy. `check` is a hash of its deltas, if it has the meta slot.
    #[must_use]
    pub fn of(number: u64, source: Source, check: Option<u64>) -> Self {
        let hash =
            |a: u64, b: u64| content_hash([number, a, b].map(u64::to_le_bytes).as_flattened());
        let meta = check.filter(|_| source.bytes == 0).map_or(0, |check| hash(check, 0) | 1);
        Self { source: hash(source.content, source.bytes.into()), meta }
    }

    /// Whether a copy has this content, as far as its slots tell.
    #[must_use]
    pub fn admits(self, copy: Self) -> bool {
        self.source == copy.source && (copy.meta == 0 || self.meta == copy.meta)
    }

    /// Whether it is that of a batch with lines. Only a copy with the meta slot tells.
    #[must_use]
    pub const fn has_lines(self) -> bool {
        self.meta == 0
    }
}

impl AddAssign for Content {
    fn add_assign(&mut self, more: Self) {
        self.source = self.source.wrapping_add(more.source);
        self.meta = self.meta.wrapping_add(more.meta);
    }
}

/// Entries of one edge that a member has on its disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holding {
    /// Their edge.
    pub edge: Edge,
    /// Their numbers.
    pub numbers: Coverage,
    /// Whether these copies have the meta slot.
    pub has_meta: bool,
    /// The sum of their contents.
    pub content: Content,
}

/// The content that counts under a number. Members drop and refuse all others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    /// The entry's edge.
    pub edge: Edge,
    /// Its number.
    pub number: u64,
    /// Its content.
    pub content: Content,
}
