//! Brings the catalog and the jobs of loads together when no client does. Each load is left to its coordinator. The
//! router calls it.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_catalog::Change;
use cortado_protocol::JobId;
use cortado_protocol::job::Manifest;

use crate::facts::Facts;

const LOOK_EVERY: Duration = Duration::from_millis(250);
/// By then the coordinator of a load has its specification, if any member has.
const ABANDONED_AFTER: Duration = Duration::from_secs(24 * 3_600);
/// Most loads that one node deletes at a time.
const AT_ONCE: usize = 64;

/// What a load needs.
pub(crate) enum Duty {
    Change(Change),
    /// Its manifest has to be on W disks before the commit.
    Confirm(Manifest),
    /// Its job has to be deleted.
    Delete,
}

#[derive(Default)]
pub(crate) struct Upkeep {
    look_at: Duration,
    /// The pending loads without a specification here, and since when. Their clients may have died while they submitted.
    unknown: BTreeMap<JobId, Duration>,
}

impl Upkeep {
    pub(crate) fn duties(&mut self, facts: &Facts) -> Vec<(JobId, Duty)> {
        let is_due = facts.now >= self.look_at && facts.catalog.leader(facts.now).is_some();
        let Some(state) = facts.catalog.state().filter(|_| is_due) else { return Vec::new() };
        self.look_at = facts.now + LOOK_EVERY;
        let pending = Vec::from_iter(state.pending().filter(|load| facts.is_coordinator(*load)));
        let is_whole = facts.away() == 0 && facts.vouches(facts.config.node);
        let unknown = pending.iter().filter(|load| is_whole && !facts.knows(**load));
        self.unknown =
            unknown.map(|load| (*load, *self.unknown.get(load).unwrap_or(&facts.now))).collect();
        let garbage =
            state.garbage().iter().filter(|load| facts.is_coordinator(**load)).take(AT_ONCE);
        let of_garbage = garbage.filter_map(|load| Some((*load, of_garbage(facts, *load)?)));
        pending
            .iter()
            .filter_map(|load| Some((*load, self.of_pending(facts, *load)?)))
            .chain(of_garbage)
            .collect()
    }

    fn of_pending(&self, facts: &Facts, load: JobId) -> Option<Duty> {
        let is_abandoned =
            self.unknown.get(&load).is_some_and(|since| facts.now >= *since + ABANDONED_AFTER);
        if is_abandoned || facts.ledger.is_forgotten(load) {
            return Some(Duty::Change(Change::Abort(load)));
        }
        of_done(facts, load)
    }
}

/// What a load needs if it is done, and not committed.
pub(crate) fn of_done(facts: &Facts, load: JobId) -> Option<Duty> {
    let log = facts.jobs.get(load).filter(|_| facts.is_uncommitted(load))?;
    match log.is_manifest_confirmed {
        true => Some(Duty::Change(Change::Commit(load))),
        false => log.manifest().cloned().map(Duty::Confirm),
    }
}

fn of_garbage(facts: &Facts, load: JobId) -> Option<Duty> {
    match facts.ledger.is_forgotten(load) {
        true => Some(Duty::Change(Change::Collected(load))),
        false => facts.lacks_members().is_none().then_some(Duty::Delete),
    }
}
