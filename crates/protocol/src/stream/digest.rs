//! One hash for consecutive batches of a publisher.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::content_hash;

/// It outlasts the batches in a compaction, so a publisher that resumes can prove that it has the same input.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Digest {
    /// The numbers of the batches.
    pub batches: Range<u64>,
    hash: u64,
    /// The hash of the last batch alone.
    last: u64,
}

impl Digest {
    /// Adds the batch with this number and this hash of its content. After a gap it begins again.
    pub fn push(&mut self, number: u64, content: u64) {
        if number != self.batches.end {
            *self = Self { batches: number..number, ..Self::default() };
        }
        self.batches.end += 1;
        self.last = content;
        self.hash = content_hash([self.hash, content].map(u64::to_le_bytes).as_flattened());
    }

    /// Whether a digest that ends with the same batch shows other content.
    #[must_use]
    pub fn contradicts(&self, other: &Self) -> bool {
        self.last != other.last || self.batches == other.batches && self.hash != other.hash
    }
}
