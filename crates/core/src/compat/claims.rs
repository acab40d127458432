//! Claims on the head of a stored table.
//!
//! All clients that create a table of one name submit the same id, and two nodes may both act as its coordinator. If
//! each wrote a specification, the replicas would differ for good. So a coordinator first writes a *claim* with the
//! specification's hash, which conflicts with nothing. Once W nodes have the claim, the coordinator reads the claims
//! of all but fewer than W members. It writes the specification only if it finds no other claim. Of two coordinators,
//! the one whose claim was durable later finds the other claim (as in Dekker's algorithm).
//!
//! If both give way, or the client leaves, the head has nothing but claims. It then expires after [`CLAIMED_FOR`], and
//! the clients take the next generation.

use std::time::Duration;

/// The time to live of a head that has nothing but claims.
pub(crate) const CLAIMED_FOR: Duration = Duration::from_secs(5);

/// The claims in a job's log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Claims {
    #[default]
    None,
    One(u64),
    Several,
}

impl Claims {
    pub(crate) fn add(&mut self, hash: u64) {
        *self = if self.allow(hash) { Self::One(hash) } else { Self::Several };
    }

    /// Whether there is no other claim than this one.
    pub(crate) fn allow(self, hash: u64) -> bool {
        self == Self::None || self == Self::One(hash)
    }
}
