//! Finds the parts on this disk that nobody needs, from this node's copy of the catalog alone. The router calls it.
//!
//! A part is garbage once it is unlisted and its version is closed, for then no later state lists it. It is deleted once
//! nobody reads an earlier state that may have.
//!
//! So parts need no tombstones. An unlisted part from before a recovery of the catalog stays, because its commit may be
//! lost.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cortado_catalog::{Change, State};
use cortado_protocol::JobId;

use crate::config::PlantedBug;
use crate::facts::Facts;
use crate::maps::map_of;

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The least length of a period of the catalog.
const PERIOD: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(crate) struct Collector {
    look_at: Duration,
    /// The present period, and since when this node knows it.
    period: Option<(u64, Duration)>,
    /// Each part that is garbage, with a version that says so.
    garbage: BTreeMap<JobId, u64>,
    /// The parts that were listed after the last recovery, although they are older.
    recovered: BTreeSet<JobId>,
    /// The version of that recovery.
    recovery: u64,
}

/// What a look has found.
pub(crate) struct Collection {
    pub(crate) parts: BTreeSet<JobId>,
    /// Ends the period, if something waits for that.
    pub(crate) change: Option<Change>,
}

impl Collector {
    pub(crate) fn look(&mut self, facts: &Facts) -> Option<Collection> {
        let state =
            facts.catalog.state().filter(|_| facts.take_turn(&mut self.look_at, LOOK_EVERY))?;
        let (unlisted, leases) = (self.unlisted(facts, state), state.leases());
        let closed = unlisted.iter().filter(|part| !leases.is_open(part.version()));
        let since = |part: &JobId| (*part, *self.garbage.get(part).unwrap_or(&state.version()));
        self.garbage = map_of(closed.map(since));
        let unread =
            self.garbage.extract_if(.., |part, since| !leases.are_read(part.version()..*since));
        let parts = BTreeSet::from_iter(unread.map(|(part, _)| part));
        self.period.take_if(|(period, _)| *period != leases.period());
        let (period, since) = *self.period.get_or_insert((leases.period(), facts.now));
        let is_due = facts.now >= since + PERIOD
            && facts.catalog.leader(facts.now).is_some()
            && (unlisted.len() > parts.len() || state.awaits_period());
        Some(Collection { parts, change: is_due.then_some(Change::EndPeriod(period)) })
    }

    /// The parts here that no table has or awaits, except those that a recovery may have lost.
    fn unlisted(&mut self, facts: &Facts, state: &State) -> Vec<JobId> {
        let listed = BTreeSet::from_iter(
            state.parts().filter(|_| facts.config.planted != Some(PlantedBug::CollectListed)),
        );
        if std::mem::replace(&mut self.recovery, state.recovery()) != self.recovery {
            self.recovered.clear();
        }
        self.recovered.extend(listed.iter().filter(|part| part.version() < self.recovery));
        let is_known =
            |part: &JobId| part.version() >= self.recovery || self.recovered.contains(part);
        let is_wanted = |part: JobId| listed.contains(&part) || state.awaits(part);
        facts.ledger.written().filter(|part| !is_wanted(*part)).filter(is_known).collect()
    }
}

/// Whether a start may leave out a part that this state does not list.
pub(crate) fn is_needless(state: &State, part: JobId) -> bool {
    let (leases, version) = (state.leases(), part.version());
    version >= state.recovery() && !state.is_open(part) && !leases.are_held(version..u64::MAX)
}

#[cfg(test)]
mod tests;
