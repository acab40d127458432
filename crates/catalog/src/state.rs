//! The state machine: objects, their parts and their loads, and the names of streams.
//!
//! Every change may be applied twice, and at any later time. So a node repeats a change until it hears the outcome,
//! and reads the outcome from the state.
//!
//! Invariants:
//! - `named`, `purged`, `forgotten` and `recovered` are versions that have been, and `decided` ascends by versions.
//! - Each load has its table, and is no garbage.
//! - No table lists a pending load among what queries read.

mod encoding;
mod inline;
mod invariants;
mod loads;
mod names;
mod room;
mod streams;
#[cfg(test)]
mod tests;
mod transactions;
mod writers;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use cortado_protocol::JobId;
use cortado_protocol::catalog::{
    Fate, InlineBlocks, Lease, NameId, NameState, NotePage, Object, ObjectKind, RIGHTS, Verdict,
};
use cortado_protocol::part::PartId;
use cortado_protocol::topology::MemberMap;
use serde::{Deserialize, Serialize};

use crate::change::{Change, Conflict};
use crate::entries::Entries;
use crate::entry::{NameEntry, Reservation};
use crate::leases::{Leases, PERIODS};
use crate::notes::Notes;
use crate::outbox::StreamOutbox;
use crate::reservations::Reservations;
use crate::writes::Writes;

/// The versions that a recovery leaves out.
const SKIPPED: u64 = 1 << 32;
/// A list has about so many bytes of contents that nobody has asked for.
const LIST_BYTES: usize = 128 << 10;

/// What exists.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct State {
    /// `encoding` writes this field and the next six.
    #[serde(skip)]
    version: u64,
    #[serde(skip)]
    outboxes: BTreeMap<JobId, StreamOutbox>,
    #[serde(skip)]
    writes: Writes,
    #[serde(skip)]
    purged: u64,
    #[serde(skip)]
    reservations: Reservations,
    #[serde(skip)]
    notes: Notes,
    #[serde(skip)]
    inline: InlineBlocks,
    objects: Entries,
    names: BTreeMap<NameId, NameEntry>,
    /// The last version that has created, renamed, redefined or dropped an object.
    named: u64,
    loads: BTreeMap<JobId, Load>,
    /// Removed loads whose records may still be on disks.
    garbage: BTreeSet<JobId>,
    /// The resumable statements that can still commit, with their owners.
    writers: BTreeMap<JobId, String>,
    /// Removed loads and closed statements, which never begin again.
    removed: BTreeMap<PartId, Fate>,
    /// Neither does a load whose client has read an earlier version than this.
    floor: u64,
    /// The last commits, the oldest first.
    decided: VecDeque<Decided>,
    /// The version of the last commit that is not among them any more.
    forgotten: u64,
    leases: Leases,
    /// See [`State::recovery`].
    recovered: u64,
    map: MemberMap,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Load {
    table: JobId,
    phase: Phase,
    /// The hash of its specification, unless it was adopted.
    spec: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Decided {
    commit: u64,
    version: u64,
    verdict: Verdict,
}

/// How far a load has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// No query reads it.
    Pending,
    /// Its rows are in its table.
    Committed,
    /// It was merged into another part, or its table was emptied.
    Retired {
        /// The version that has done so.
        since: u64,
        /// Whether its job stays for its time to live.
        keeps_job: bool,
    },
}

impl State {
    /// The number of changes that have had an effect.
    #[must_use]
    pub const fn version(&self) -> u64 {
        self.version
    }

    /// Which members count, and their zones.
    #[must_use]
    pub const fn map(&self) -> &MemberMap {
        &self.map
    }

    /// The versions that are in use.
    #[must_use]
    pub const fn leases(&self) -> &Leases {
        &self.leases
    }

    /// Whether something in it ends with a later period.
    #[must_use]
    pub fn awaits_period(&self) -> bool {
        let is_read =
            |phase| matches!(phase, Phase::Retired { since, .. } if self.leases.are_read(0..since));
        self.leases.are_held(0..u64::MAX)
            || self.objects.has_reserved()
            || !self.reservations.is_empty()
            || self.outboxes.values().any(|outbox| outbox.reserved.is_some())
            || self.loads.values().any(|load| is_read(load.phase))
            || self.names.values().any(|entry| entry.periods_left > 0)
    }

    /// The parts of all tables, snapshots and outboxes.
    pub fn parts(&self) -> impl Iterator<Item = JobId> {
        let of_objects =
            self.objects.values().flat_map(|entry| &entry.content.parts).map(|part| part.id);
        of_objects.chain(self.pending_parts())
    }

    /// Parts of versions before this one may be unlisted only because a recovery has lost their commits.
    #[must_use]
    pub const fn recovery(&self) -> u64 {
        self.recovered
    }

    /// The notes that no table has yet, without so many of the first.
    #[must_use]
    pub fn notes(&self, from: usize) -> NotePage {
        self.notes.page(from)
    }

    /// The name of an object.
    #[must_use]
    pub fn name_of(&self, object: JobId) -> Option<&str> {
        Some(&self.objects.get(&object)?.named.name)
    }

    /// The owner and the fingerprint of each table with a name.
    #[must_use]
    pub fn fingerprints_of(&self, name: &str) -> Vec<(&str, i64)> {
        let named = self.objects.values().filter(|entry| entry.named.name == name);
        let tables =
            named.filter(|entry| entry.kind == ObjectKind::Table && entry.defined.is_some());
        tables.map(|entry| (&*entry.named.owner, entry.content.listed_fingerprint())).collect()
    }

    /// The definition of the object with the schemas, the roles and the grants.
    #[must_use]
    pub fn rights(&self) -> Option<&str> {
        let found = self.objects.values().find(|entry| entry.named.owner == RIGHTS.0)?;
        Some(&found.content.definition)
    }

    /// The objects of some owners, ordered by name. The `wanted` ones have their contents, and so have some that
    /// follow the last of them.
    pub fn list(&self, sees: impl Fn(&str) -> bool, wanted: &[JobId]) -> Vec<Object> {
        let seen = self.objects.iter().filter(|(_, entry)| sees(&entry.named.owner));
        self.with_contents(seen.map(|(id, entry)| entry.brief(*id)).collect(), wanted)
    }

    /// The part of a [list](Self::list) that may differ from that of an earlier version. `None` if that is too long ago, or
    /// if a name has changed since.
    pub fn list_since(
        &self,
        version: u64,
        sees: impl Fn(&str) -> bool,
        wanted: &[JobId],
    ) -> Option<Vec<Object>> {
        let updated = self
            .objects
            .updated_after(version)
            .filter(|_| (self.named..=self.version).contains(&version))?;
        let briefs = updated.into_iter().filter_map(|id| Some(self.objects.get(&id)?.brief(id)));
        Some(self.with_contents(briefs.filter(|object| sees(&object.owner)).collect(), wanted))
    }

    fn with_contents(&self, mut listed: Vec<Object>, wanted: &[JobId]) -> Vec<Object> {
        listed.sort_by(|a, b| a.name.cmp(&b.name));
        let first = listed.iter().position(|object| Some(&object.id) == wanted.last()).unwrap_or(0);
        let (wanted, mut bytes) = (BTreeSet::from_iter(wanted), 0);
        for at in (first..listed.len()).chain(0..first) {
            let content = &self.objects[&listed[at].id].content;
            if bytes < LIST_BYTES || wanted.contains(&listed[at].id) {
                bytes += content.bytes();
                listed[at].content = Some(content.clone());
            }
        }
        listed
    }

    /// Whether queries find the same objects, rows and events in a later state.
    pub(crate) fn reads_like(&self, later: &Self) -> bool {
        let ends = |state: &Self| {
            Vec::from_iter(state.outboxes().filter_map(|(_, outbox)| outbox.status.end))
        };
        later.named <= self.version
            && later.objects.values().all(|entry| entry.changed() <= self.version)
            && later.names().eq(self.names())
            && ends(later) == ends(self)
            && later.loads().map(|(load, _)| load).all(|load| self.loads.contains_key(&load))
    }

    /// Whether the state has the effect of a change already.
    ///
    /// # Errors
    /// If it has not, and can't take the change.
    pub fn has(&self, change: &Change) -> Result<bool, Conflict> {
        Ok(match change {
            Change::Begin { load, table, spec } => self.has_begun(*load, table, *spec)?,
            Change::Commit(load) => {
                self.phase(*load).ok_or(Conflict::Closed(*load))? != Phase::Pending
            }
            Change::Abort(load) => self.fate(*load) != Fate::Open,
            Change::Open { writer, .. } => self.has_opened(*writer)?,
            Change::Remove(load) => self.is_removed(*load)?,
            Change::Collected(load) => !self.garbage.contains(load),
            Change::Expire(load) => !matches!(self.phase(*load), Some(Phase::Retired { .. })),
            Change::Transaction { commit, .. } => self.verdict(commit).is_some(),
            Change::Transact { transaction, .. } | Change::TransactInline { transaction, .. } => {
                self.verdict(&transaction.commit).is_some()
            }
            Change::WrittenBack(parts) => !parts.iter().any(|part| self.inline.contains_key(part)),
            Change::Fence(stream, fence) => self.has_fence(*stream, **fence),
            Change::Skip { stream, part } => self.has_skipped(*stream, *part),
            Change::Hold(lease) => lease.version > self.version,
            Change::EndPeriod(period) => self.leases.period() != *period,
            Change::FreeUnlisted(version) => !(1..=*version).contains(&self.recovered),
            Change::Reserve { name, is_of_sql } => self.has_reserved(name, *is_of_sql)?,
            Change::Map(map) => map.epoch <= self.map.epoch,
            Change::Note(note) if self.notes.has(note) => true,
            Change::Note(_) if self.notes.is_full() => return Err(Conflict::Behind),
            Change::Note(_) => false,
            Change::Report(names) => !names.iter().any(|name| self.is_news(name)),
        })
    }

    /// Applies a change, unless it is there already or in conflict.
    pub fn apply(&mut self, change: &Change) {
        if self.has(change) != Ok(false) {
            return;
        }
        self.version += 1;
        match change {
            Change::Begin { load, table, spec } => self.begin(*load, table, *spec),
            Change::Commit(load) => self.commit_load(*load),
            Change::Open { writer, owner } => _ = self.writers.insert(*writer, owner.clone()),
            Change::Abort(writer) if writer.is_writer() => self.close(*writer, Fate::GivenUp),
            Change::Abort(load) | Change::Remove(load) if self.objects.contains_key(load) => {
                self.remove_load(*load, Fate::GivenUp);
                self.drop_object(*load);
            }
            Change::Abort(load) | Change::Remove(load) | Change::Expire(load) => {
                self.remove_load(*load, Fate::GivenUp)
            }
            Change::Collected(load) => _ = self.garbage.remove(load),
            Change::Transaction { commit, client } => {
                let transaction = (**commit).clone().into();
                self.decide(&transaction, &InlineBlocks::new(), client.as_deref(), None);
                self.forget_oldest_verdict();
            }
            Change::Transact { transaction, client } => {
                self.transact(transaction, &InlineBlocks::new(), client.as_deref())
            }
            Change::TransactInline { transaction, client, blocks } => {
                self.transact(transaction, blocks, client.as_deref())
            }
            Change::WrittenBack(parts) => {
                parts.iter().for_each(|part| _ = self.inline.remove(part))
            }
            Change::Fence(stream, fence) => self.raise(*stream, **fence),
            Change::Skip { stream, part } => self.skip(*stream, *part),
            Change::Hold(lease) => self.hold(*lease),
            Change::EndPeriod(_) => self.begin_period(),
            Change::FreeUnlisted(_) => self.recovered = 0,
            Change::Reserve { name, is_of_sql } => self.reserve(name, *is_of_sql),
            Change::Map(map) => self.map.clone_from(map),
            Change::Note(note) => self.notes.add(self.version, note),
            Change::Report(names) => names.iter().for_each(|name| self.report(name)),
        }
    }

    /// Leaves out more versions than a recovery can have lost. So no client goes on with what it has read of them.
    pub(crate) fn skip_versions(&mut self) {
        self.version += SKIPPED;
        (self.floor, self.forgotten, self.recovered) = (self.version, self.version, self.version);
        self.leases = Leases::starting_at(self.version);
        self.objects.begin_at(self.version);
        // Their commits may be among the lost changes.
        self.writers.clear();
        self.outboxes.values_mut().for_each(StreamOutbox::recover);
        // Their reports may be among the lost changes.
        self.names.retain(|_, entry| entry.name.state != NameState::Reserved);
    }

    /// The tables with changes that a state may lack, if that state comes from a later recovery.
    pub(crate) fn lost_in(&self, other: &Self) -> BTreeSet<&str> {
        let kept = other.recovered.checked_sub(SKIPPED).filter(|_| other.recovered > self.version);
        let lost =
            self.objects.values().filter(|entry| kept.is_some_and(|kept| entry.changed() > kept));
        lost.map(|entry| entry.named.name.as_str()).collect()
    }

    fn drop_object(&mut self, id: JobId) {
        self.objects.remove(id);
        self.writes.forget(id);
        self.named = self.version;
        self.remove_loads_of(id, |_| true);
    }

    /// Visits the reservations of whole objects, and ends some of them.
    fn end_reservations(&mut self, ends: impl Fn(&mut Reservation) -> bool) {
        self.outboxes.values_mut().for_each(|outbox| _ = outbox.reserved.take_if(&ends));
        self.objects.end_reservations(ends);
    }

    fn hold(&mut self, Lease { version, session }: Lease) {
        self.leases.hold(version);
        self.reservations.renew(session);
        self.end_reservations(|reservation| {
            if reservation.session == session {
                reservation.periods_left = PERIODS;
            }
            false
        });
    }

    fn begin_period(&mut self) {
        self.leases.begin_period(self.version);
        self.names
            .values_mut()
            .for_each(|entry| entry.periods_left = entry.periods_left.saturating_sub(1));
        self.reservations.begin_period();
        self.end_reservations(|reservation| {
            reservation.periods_left -= 1;
            reservation.periods_left == 0
        });
    }
}
