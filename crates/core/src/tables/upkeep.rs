//! Brings the catalog and the jobs of loads and streams together when no client does, and makes room for new jobs.
//! Each job is left to its coordinator. The router calls it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cortado_catalog::{Change, Phase, State};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Fate, Lease, NameId, NameState};
use cortado_protocol::job::JobEntry;
use cortado_protocol::view::ViewId;

use super::names;
use crate::facts::Facts;
use crate::jobs::room;
use crate::maps::map_of;
use crate::streams::view_log::ViewLog;

const LOOK_EVERY: Duration = Duration::from_millis(250);
const RENEW_EVERY: Duration = Duration::from_secs(2);
const MAKE_ROOM_EVERY: Duration = Duration::from_secs(2);
/// By then the coordinator of a load has its specification, if any member has.
const ABANDONED_AFTER: Duration = Duration::from_secs(24 * 3_600);
/// Most loads that one node deletes at a time.
const AT_ONCE: usize = 64;

/// What a job needs.
pub(crate) enum Duty {
    Change(Change),
    /// This entry has to be on W disks.
    Record(Box<JobEntry>),
    /// Its job has to be deleted.
    Delete,
}

#[derive(Default)]
pub(crate) struct Upkeep {
    look_at: Duration,
    /// The pending loads and statements without a specification here, and since when. Their clients may have died while they submitted.
    unknown: BTreeMap<JobId, Duration>,
    renew_at: Duration,
    /// The jobs that read parts at the last renewal, each with the version of its newest part.
    reading: BTreeMap<JobId, u64>,
    make_room_at: Duration,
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
        let pending = own().filter(|(_, phase)| *phase == Phase::Pending).map(|(load, _)| load);
        let writers = state.writers().filter(|job| facts.is_coordinator(*job));
        let pending = Vec::from_iter(pending.chain(writers));
        let expired =
            own().filter(|(load, phase)| is_expired(facts, state, *load, *phase)).take(AT_ONCE);
        let expired = expired.map(|(load, _)| (load, Duty::Change(Change::Expire(load))));
        let (leases, evictions) = (self.leases(facts), self.evictions(facts, state));
        let is_whole = facts.away() == 0 && facts.vouches(facts.config.node);
        let unknown = pending.iter().filter(|load| is_whole && !facts.knows(**load));
        self.unknown =
            map_of(unknown.map(|load| (*load, *self.unknown.get(load).unwrap_or(&facts.now))));
        let garbage =
            state.garbage().into_iter().filter(|load| facts.is_coordinator(*load)).take(AT_ONCE);
        let of_garbage = garbage.filter_map(|load| Some((load, of_garbage(facts, load)?)));
        pending
            .iter()
            .filter_map(|load| Some((*load, self.of_pending(facts, *load)?)))
            .chain(of_garbage)
            .chain(expired)
            .chain(leases)
            .chain(evictions)
            .chain(of_streams(facts, state))
            .collect()
    }

    /// Ends the jobs that give way to newer ones. The catalog decides about a load, since its rows may count.
    fn evictions(&mut self, facts: &Facts, state: &State) -> Vec<(JobId, Duty)> {
        if facts.now < self.make_room_at || facts.lacks_members().is_some() {
            return Vec::new();
        }
        self.make_room_at = facts.now + MAKE_ROOM_EVERY;
        let duty = |job: JobId| match state.phase(job) {
            Some(Phase::Pending) => Some(Duty::Change(Change::Abort(job))),
            Some(Phase::Retired { since, .. }) => {
                let is_read = state.leases().are_read(job.version()..since);
                (!is_read).then_some(Duty::Change(Change::Expire(job)))
            }
            Some(Phase::Committed) => None,
            None if state.fate(job) == Fate::Open => Some(Duty::Change(Change::Abort(job))),
            None => (!job.is_load()).then_some(Duty::Delete),
        };
        let own = room::surplus(facts).into_iter().filter(|job| facts.is_coordinator(*job));
        own.filter_map(|job| Some((job, duty(job)?))).take(AT_ONCE).collect()
    }

    /// Keeps the parts of the queries that take long. A detached one has no session for that.
    fn leases(&mut self, facts: &Facts) -> Vec<(JobId, Duty)> {
        if !facts.take_turn(&mut self.renew_at, RENEW_EVERY) {
            return Vec::new();
        }
        let reading = facts.jobs.iter().filter_map(|(job, log)| {
            let tables = log.plan.as_ref().filter(|_| log.ended().is_none())?.plan.stored();
            let newest = tables
                .iter()
                .flat_map(|table| &table.loads)
                .map(|part| part.job.version())
                .max()?;
            facts.is_coordinator(job).then_some((job, newest))
        });
        let before = std::mem::replace(&mut self.reading, map_of(reading));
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
    Some(match log.is_manifest_confirmed {
        true => Duty::Change(Change::Commit(load)),
        false => Duty::Record(JobEntry::Manifest(log.manifest()?.clone()).into()),
    })
}

fn of_streams(facts: &Facts, state: &State) -> impl Iterator<Item = (JobId, Duty)> {
    let logged = facts.jobs.iter().filter(|(_, log)| log.is_stream());
    let streams = BTreeSet::from_iter(
        logged.map(|(job, _)| job).chain(state.names().map(|name| name.id.stream)),
    );
    let own = streams.into_iter().filter(|job| facts.is_coordinator(*job));
    own.filter_map(|job| Some((job, of_stream(facts, job)?))).take(AT_ONCE)
}

/// Reports a stream, or ends what the catalog has given up of it.
fn of_stream(facts: &Facts, job: JobId) -> Option<Duty> {
    if let Some(report) = names::report(facts, job, false) {
        return Some(Duty::Change(report));
    }
    let log = facts.jobs.get(job).filter(|_| facts.replicas_suffice().is_ok())?;
    let entry = match (names::listed(facts, NameId::of(job))?.state, log.is_running_stream()) {
        (NameState::Dropped, false) => {
            return facts.lacks_members().is_none().then_some(Duty::Delete);
        }
        (_, false) => return None,
        (NameState::Cancelled | NameState::Dropped, true) => JobEntry::Cancel,
        (_, true) => end_of_view(facts, job, &log.stream().views)?,
    };
    Some(Duty::Record(entry.into()))
}

/// The entry for a view that the catalog has given up. Another coordinator may have replaced that view, and then the catalog lists a
/// successor of which the log knows less. Dropping the view would drop its successor, too.
fn end_of_view(facts: &Facts, job: JobId, views: &ViewLog) -> Option<JobEntry> {
    let is_dropped =
        |view: &ViewId| names::is_dropped(facts, NameId { stream: job, view: Some(*view) });
    let dropped = views.all().map(|view| view.id).find(is_dropped)?;
    let listed = facts.catalog.state()?.names_of(job).filter(|name| name.state.has_data());
    let mut listed = listed.filter_map(|name| name.id.view).filter(|id| !views.is_gone(*id));
    match listed.find(|id| views.get(*id).is_none_or(|view| views.awaited(view).is_some())) {
        Some(new) => Some(JobEntry::Succeeded(new, views.awaited(views.get(new)?)?)),
        None => Some(JobEntry::DropView(dropped)),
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
    let is_young =
        || facts.jobs.get(load).is_some_and(|log| facts.unseen(log) < facts.config.job_ttl);
    !(state.leases().are_read(load.version()..since) || keeps_job && is_young())
}
