//! Says which versions of the catalog somebody may still read, or commit against.
//!
//! Time passes in periods, which nodes end after some seconds. A version is in use during its own period and the next
//! one, and later only under a lease. Periods that are too short make transactions begin again, and lose nothing.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};

/// The periods for which a lease or a reservation lasts.
pub(crate) const PERIODS: u8 = 4;
/// Most leases. Further transactions go without one.
const LEASES: usize = 4_096;

/// The versions that are in use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leases {
    /// The first version of the period before this one.
    floor: u64,
    period: u64,
    held: BTreeMap<u64, Held>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Held {
    periods_left: u8,
    /// Whether it was taken in time. Otherwise the parts of its writers may be deleted.
    is_open: bool,
}

impl Leases {
    /// The first version of the present period.
    #[must_use]
    pub const fn period(&self) -> u64 {
        self.period
    }

    /// Whether a part that is made for this version can still be committed. Once this is false, it stays false.
    #[must_use]
    pub fn is_open(&self, version: u64) -> bool {
        version >= self.floor || self.held.get(&version).is_some_and(|lease| lease.is_open)
    }

    /// Whether somebody may read one of these versions.
    #[must_use]
    pub fn are_read(&self, versions: Range<u64>) -> bool {
        versions.end > self.floor || self.are_held(versions)
    }

    /// Whether one of these versions has a lease.
    #[must_use]
    pub fn are_held(&self, versions: Range<u64>) -> bool {
        !versions.is_empty() && self.held.range(versions).next().is_some()
    }

    pub(crate) fn hold(&mut self, version: u64) {
        if self.held.len() < LEASES || self.held.contains_key(&version) {
            self.held
                .insert(version, Held { periods_left: PERIODS, is_open: self.is_open(version) });
        }
    }

    pub(crate) fn begin_period(&mut self, version: u64) {
        self.floor = std::mem::replace(&mut self.period, version);
        self.held.retain(|_, lease| {
            lease.periods_left -= 1;
            lease.periods_left > 0
        });
    }

    /// No earlier version is in use.
    pub(crate) const fn starting_at(version: u64) -> Self {
        Self { floor: version, period: version, held: BTreeMap::new() }
    }
}
