//! Brings the catalog and the jobs of loads together when no client does. Each load is left to its coordinator. The
//! router calls it.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_catalog::{Change, Phase, State};
use cortado_protocol::JobId;
use cortado_protocol::catalog::Lease;
use cortado_protocol::job::Manifest;

use crate::facts::Facts;

const LOOK_EVERY: Duration = Duration::from_millis(250);
const RENEW_EVERY: Duration = Duration::from_secs(2);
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
    renew_at: Duration,
    /// The jobs that read parts at the last renewal, each with the version of its newest part.
    reading: BTreeMap<JobId, u64>,
}

impl Upkeep {
    pub(crate) fn duties(&mut self, facts: &Facts) -> Vec<(JobId, Duty)> {
        let is_due = facts.now >= self.look_at && facts.catalog.leader(facts.now).is_some();
        let Some(state) = facts.catalog.state().filter(|_| is_due) else { return Vec::new() };
        self.look_at = facts.now + LOOK_EVERY;
        let own = || {
            state
                .loads()
                .filter(|(load, phase)| *phase != Phase::Committed && facts.is_coordinator(*load))
        };
        let pending = Vec::from_iter(
            own().filter(|(_, phase)| *phase == Phase::Pending).map(|(load, _)| load),
        );
        let expired =
            own().filter(|(load, phase)| is_expired(facts, state, *load, *phase)).take(AT_ONCE);
        let expired = expired.map(|(load, _)| (load, Duty::Change(Change::Expire(load))));
        let leases = self.leases(facts);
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
            .chain(expired)
            .chain(leases)
            .collect()
    }

    /// Keeps the parts of the queries that take long. A detached one has no session for that.
    fn leases(&mut self, facts: &Facts) -> Vec<(JobId, Duty)> {
        if facts.now < self.renew_at {
            return Vec::new();
        }
        self.renew_at = facts.now + RENEW_EVERY;
        let reading = facts.jobs.iter().filter_map(|(job, log)| {
            let tables = log.plan.as_ref().filter(|_| log.ended().is_none())?.plan.stored();
            let newest = tables
                .iter()
                .flat_map(|table| &table.loads)
                .map(|part| part.job.version())
                .max()?;
            facts.is_coordinator(job).then_some((job, newest))
        });
        let before = std::mem::replace(&mut self.reading, reading.collect());
        let lasting = before.into_iter().filter(|(job, _)| self.reading.contains_key(job));
        lasting
            .map(|(job, version)| (job, Duty::Change(Change::Hold(Lease { version, session: 0 }))))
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

/// Whether a load is retired, and nobody needs its batches or its job.
fn is_expired(facts: &Facts, state: &State, load: JobId, phase: Phase) -> bool {
    let Phase::Retired { since, keeps_job } = phase else { return false };
    let is_young = || facts.jobs.get(load).is_some_and(|log| facts.unseen(log) < facts.ttl(load));
    !(state.leases().are_read(load.version()..since) || keeps_job && is_young())
}
