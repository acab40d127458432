//! The number of copies, and an operator's decisions about them.

use std::fmt;

use serde::{Deserialize, Serialize};

/// How many copies a cluster keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Copies {
    /// Copies aimed at (R).
    pub replicas: u8,
    /// Copies needed before an acknowledgement (W).
    pub min_copies: u8,
}

impl Default for Copies {
    fn default() -> Self {
        Self { replicas: 3, min_copies: 2 }
    }
}

impl Copies {
    /// As many of these as so many members can hold.
    #[must_use]
    pub fn among(self, members: usize) -> Self {
        let replicas = self.replicas.clamp(1, u8::try_from(members).unwrap_or(u8::MAX).max(1));
        Self { replicas, min_copies: self.min_copies.clamp(1, replicas) }
    }

    /// These copies, with no fewer of either kind than the `other` ones.
    #[must_use]
    pub fn at_least(self, other: Self) -> Self {
        Self {
            replicas: self.replicas.max(other.replicas),
            min_copies: self.min_copies.max(other.min_copies),
        }
    }
}

impl fmt::Display for Copies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.min_copies, self.replicas)
    }
}

/// An operator's decision about copies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CopiesRequest {
    /// Raises R and W to these. It is accepted once all stored data has that many copies.
    Raise(Copies),
    /// Lets the streams answer again, without the events that lost disks may have taken along.
    AcceptLoss,
}
