//! Optimistic transactions: a commit takes effect if all that its transaction has read is unchanged. So the order of the
//! log is a serial order (H. T. Kung, J. T. Robinson, ACM TODS 6(2), 1981).
//!
//! A commit names the tables and streams that it has read and written, with the hashes of their keys where it went by
//! key. One of release 0.2.0 names only *stripes*, which are 64 classes of those hashes. A transaction that keeps losing
//! reserves its keys. A commit names no disks: handoff and refills cover each block from its acknowledgement on,
//! listed or not.

use std::collections::BTreeSet;

use cortado_protocol::JobId;
use cortado_protocol::catalog::{Access, InlineBlocks, Keys, NameId, Transaction, schema_of};
use cortado_protocol::catalog::{Commit, Edit, Fate, Heading, Stripes, Verdict};
use cortado_protocol::limits::NAME_BYTES;
use cortado_protocol::part::Part;

use super::room::is_of_snapshot;
use super::{Decided, Phase, State, inline, streams};
use crate::change::Table;
use crate::entry::{Entry, Reservation};
use crate::leases::PERIODS;
use crate::reservations::invalidates;

/// The verdicts that are kept for commits that are sent again.
pub(super) const VERDICTS: usize = 1_024;
/// Up to so many stay while their transactions may be running.
const LEASED_VERDICTS: usize = 16_384;

impl State {
    /// What has become of a commit; `None` if it has not arrived.
    #[must_use]
    pub fn verdict(&self, commit: &Commit) -> Option<Verdict> {
        if commit.snapshot == Commit::PROVISIONAL {
            return Some(Verdict::Stale);
        }
        let mut later =
            self.decided.iter().rev().take_while(|decided| decided.version > commit.sent_after);
        let known =
            later.find(|decided| decided.commit == commit.id).map(|decided| decided.verdict);
        known.or((!(self.forgotten..=self.version).contains(&commit.sent_after))
            .then_some(Verdict::Unknown))
    }

    /// Whether a transaction has asked for keys, and its turn has not come.
    #[must_use]
    pub fn is_queued(&self, transaction: &Transaction) -> bool {
        transaction.only_reserves && self.reservations.is_waiting(transaction.commit.session)
    }

    /// What the session of a transaction is told now.
    #[must_use]
    pub fn outcome(&self, transaction: &Transaction) -> Verdict {
        let Transaction { commit, keys, only_reserves, .. } = transaction;
        let is_same = |(id, access): (&JobId, &Access)| {
            self.has_same_keys(*id, commit.snapshot, &access.read)
        };
        match self.verdict(commit).unwrap_or(Verdict::Unknown) {
            Verdict::Committed if self.is_queued(transaction) => Verdict::Busy,
            Verdict::Committed if *only_reserves && !keys.iter().all(is_same) => Verdict::Stale,
            verdict => verdict,
        }
    }

    /// Whether some keys of a table or a stream, and the definition of that table, are those of a version.
    fn has_same_keys(&self, id: JobId, version: u64, keys: &Keys) -> bool {
        let is_noted = |entry: &Entry| {
            entry.changed() <= version
                || entry.changed() == self.writes.last(id) && entry.is_as_of(version, Stripes::NONE)
        };
        self.objects.get(&id).is_none_or(is_noted) && self.writes.are_as_of(version, id, keys)
    }

    pub(super) fn transact(
        &mut self,
        transaction: &Transaction,
        blocks: &InlineBlocks,
        client: Option<&str>,
    ) {
        self.decide(transaction, blocks, client, client.or(transaction.sharer.as_deref()));
        self.forget_unleased_verdicts();
    }

    /// A refusal is remembered, too, so that no late copy of the commit takes effect. The `sharer` gets only its share of the room.
    pub(super) fn decide(
        &mut self,
        transaction: &Transaction,
        blocks: &InlineBlocks,
        client: Option<&str>,
        sharer: Option<&str>,
    ) {
        let (commit, verdict) =
            (&transaction.commit, self.judge(transaction, blocks, client, sharer));
        self.decided.push_back(Decided { commit: commit.id, version: self.version, verdict });
        self.end_reservations(|reservation| reservation.session == commit.session);
        if verdict != Verdict::Committed {
            return;
        }
        if transaction.only_reserves {
            return match transaction.keys.is_empty() {
                true => self.reservations.free(commit.session),
                false => self.reservations.reserve(commit.session, &transaction.keys),
            };
        }
        if transaction.is_change() {
            self.reservations.free(commit.session);
        }
        let reservation = Reservation { session: commit.session, periods_left: PERIODS };
        for id in &commit.reserves {
            self.objects.reserve(*id, reservation);
            self.outboxes.entry(*id).and_modify(|outbox| outbox.reserved = Some(reservation));
        }
        self.note_writes(transaction);
        if let Some(up_to) = transaction.moves_notes {
            self.notes.forget(up_to, self.version);
        }
        transaction.notes.iter().for_each(|note| self.notes.add(self.version, note));
        commit.drops.iter().for_each(|id| self.drop_object(*id));
        commit.edits.iter().for_each(|edit| self.edit(edit));
        commit.closes.into_iter().for_each(|writer| self.close(writer, Fate::Committed));
        transaction.streams.iter().for_each(|(stream, edit)| self.edit_outbox(*stream, *edit));
        self.keep_inline(blocks);
    }

    /// Returns whether there were more than those that always stay.
    pub(super) fn forget_oldest_verdict(&mut self) -> bool {
        let oldest = if self.decided.len() > VERDICTS { self.decided.pop_front() } else { None };
        oldest.inspect(|oldest| self.forgotten = self.forgotten.max(oldest.version)).is_some()
    }

    fn forget_unleased_verdicts(&mut self) {
        while self.decided.front().is_some_and(|oldest| {
            self.decided.len() > LEASED_VERDICTS || !self.leases.are_read(0..oldest.version)
        }) && self.forget_oldest_verdict()
        {}
    }

    fn note_writes(&mut self, transaction: &Transaction) {
        let written = |id| transaction.keys.get(&id).map(|access| &access.written);
        let edits = transaction.commit.edits.iter().filter(|edit| edit.written != Stripes::NONE);
        for id in edits.map(|edit| edit.object) {
            let Some((entry, keys)) = self.objects.get(&id).zip(written(id)) else { continue };
            // Loads and the commits of release 0.2.0 name no keys.
            if entry.changed() > self.writes.last(id) {
                self.writes.note(entry.changed(), id, &Keys::All);
            }
            self.writes.note(self.version, id, keys);
        }
        for stream in transaction.appended() {
            self.writes.note(self.version, stream, written(stream).unwrap_or(&Keys::All));
        }
    }

    fn judge(
        &self,
        transaction: &Transaction,
        blocks: &InlineBlocks,
        client: Option<&str>,
        sharer: Option<&str>,
    ) -> Verdict {
        let Transaction { commit, streams, .. } = transaction;
        if client.is_some_and(|client| self.owners(transaction).any(|owner| owner != client))
            || client.and(sharer).is_some() && self.needs_trust(transaction)
            || !commit.edits.iter().all(is_well_formed)
            || !streams.values().all(streams::is_well_formed)
            || !inline::are_well_formed(transaction, blocks)
        {
            Verdict::Forbidden
        } else if transaction.only_reserves {
            let keys = &transaction.keys;
            if keys.is_empty() || self.reservations.has_room(commit.session, keys) {
                Verdict::Committed
            } else {
                Verdict::Busy
            }
        } else if !self.is_current(transaction) {
            Verdict::Stale
        } else if let Some(refusal) = self.refusal_by_holders(transaction) {
            refusal
        } else if self.must_wait(transaction) || !self.has_room_inline(blocks) {
            Verdict::Busy
        } else if !self.has_room(&commit.edits, sharer) {
            Verdict::Full
        } else {
            Verdict::Committed
        }
    }

    /// Whether a transaction gives a name in a schema, or moves the notes. A session of a node checks the right to that.
    fn needs_trust(&self, Transaction { commit, moves_notes, .. }: &Transaction) -> bool {
        let enters_schema = |Edit { object, heading, .. }: &Edit| {
            heading.as_ref().is_some_and(|Heading { name, .. }| {
                schema_of(name).is_some() && self.name_of(*object) != Some(name)
            })
        };
        moves_notes.is_some() || commit.edits.iter().any(enters_schema)
    }

    /// Nobody writes what another session has reserved. Waiting is in vain if that one is about to change what was read.
    fn refusal_by_holders(&self, transaction: &Transaction) -> Option<Verdict> {
        let own = (!self.reservations.is_empty()).then(|| transaction.footprint())?;
        let held = self
            .reservations
            .of_others(transaction.commit.session)
            .find(|held| invalidates(&own, held))?;
        Some(if invalidates(held, &own) { Verdict::Stale } else { Verdict::Busy })
    }

    /// The owners of all that a transaction changes or reserves.
    fn owners<'s>(&'s self, transaction: &'s Transaction) -> impl Iterator<Item = &'s String> {
        let Commit { drops, edits, reserves, closes, .. } = &transaction.commit;
        let reserves =
            reserves.iter().chain(transaction.keys.keys().filter(|_| transaction.only_reserves));
        let objects = edits.iter().map(|edit| &edit.object).chain(drops).chain(reserves.clone());
        let streams = transaction.streams.keys().chain(reserves);
        let streams = streams.filter_map(|id| self.name(NameId::of(*id)));
        objects
            .filter_map(|id| Some(&self.objects.get(id)?.named.owner))
            .chain(streams.filter(|name| name.state.has_data()).map(|name| &name.owner))
            .chain(edits.iter().flat_map(|edit| &edit.heading).map(|heading| &heading.owner))
            .chain(closes.and_then(|writer| self.writers.get(&writer)))
    }

    /// Whether all that a transaction has read is unchanged, and all that it writes still fits.
    fn is_current(
        &self,
        Transaction { commit, keys, streams, is_leased, .. }: &Transaction,
    ) -> bool {
        let snapshot = commit.snapshot;
        let has_same_keys = |id: &JobId| {
            keys.get(id).is_some_and(|access| self.has_same_keys(*id, snapshot, &access.read))
        };
        let is_same_table = |(id, read): &(JobId, Stripes)| {
            self.objects
                .get(id)
                .is_some_and(|entry| entry.is_as_of(snapshot, *read) || has_same_keys(id))
        };
        let is_same_stream = |id: &JobId| {
            self.name(NameId::of(*id)).is_some_and(|name| name.state.has_data())
                && has_same_keys(id)
        };
        snapshot >= self.recovered
            && commit.reads.iter().all(is_same_table)
            && keys.keys().filter(|id| !self.objects.contains_key(id)).all(is_same_stream)
            && !(commit.reads_names && self.named > snapshot)
            && commit.closes.is_none_or(|writer| self.writers.contains_key(&writer))
            && commit.edits.iter().all(|edit| self.fits(edit, is_leased.then_some(snapshot)))
            && streams.iter().all(|(stream, edit)| self.takes(*stream, edit))
            && self.has_free_names(commit)
    }

    /// Whether another session has reserved what a transaction changes, or a stream or the notes are behind.
    fn must_wait(&self, transaction: &Transaction) -> bool {
        let Commit { drops, edits, reserves, session, .. } = &transaction.commit;
        let edited =
            edits.iter().filter(|edit| edit.written != Stripes::NONE || edit.heading.is_some());
        let changed = edited.map(|edit| &edit.object).chain(drops).chain(reserves).copied();
        let reservation = |id| {
            self.objects.get(&id).map_or_else(|| self.outbox(id)?.reserved, |entry| entry.reserved)
        };
        changed
            .chain(transaction.appended())
            .filter_map(reservation)
            .any(|reserved| reserved.session != *session)
            || transaction.appended().any(|stream| self.is_behind(stream))
            || !transaction.notes.is_empty() && self.notes.is_full()
    }

    /// Whether the parts of an edit are where it expects them.
    fn fits(&self, edit: &Edit, leased: Option<u64>) -> bool {
        let entry = self.objects.get(&edit.object);
        let mut shared = BTreeSet::new();
        if edit.creates && is_of_snapshot(edit) {
            let loads = self.objects.values().flat_map(|entry| &entry.content.loads);
            shared.extend(loads.copied().chain(self.parts()));
            let leased = leased.filter(|version| {
                self.leases.are_held(*version..version.saturating_add(1))
                    && self.leases.is_open(*version)
            });
            let is_leased = |id: &JobId| {
                Some(id.version()) <= leased && (id.is_written() || self.loads.contains_key(id))
            };
            shared.extend(edit.added.iter().map(|part| part.id).filter(is_leased));
        }
        let is_kept = |Part { id, .. }: &Part| match id.is_written() {
            true => self.is_open(*id),
            false => entry.is_some_and(|entry| entry.content.loads.contains(id)),
        };
        entry.is_none() == edit.creates
            && edit.added.iter().all(|part| shared.contains(&part.id) || is_kept(part))
            && edit.removed.iter().all(|id| entry.is_some_and(|entry| entry.has_part(*id)))
    }

    fn has_free_names(&self, Commit { drops, edits, .. }: &Commit) -> bool {
        let renamed = Vec::from_iter(edits.iter().filter_map(|edit| {
            let had = |new: &&Heading| {
                self.objects.get(&edit.object).is_some_and(|entry| entry.named.name == new.name)
            };
            Some((&edit.object, edit.heading.as_ref().filter(|new| !had(new))?))
        }));
        if renamed.is_empty() {
            return true;
        }
        let leaving = BTreeSet::from_iter(renamed.iter().map(|(id, _)| *id).chain(drops));
        let names = BTreeSet::from_iter(renamed.iter().map(|(_, new)| (&new.owner, &new.name)));
        let mut staying = self.objects.iter().filter(|(id, _)| !leaving.contains(id));
        // A table that shares its name with a stream can be replaced.
        let is_of_stream = |(owner, name): &(&String, &String)| {
            self.is_of_stream(owner, name)
                && self
                    .objects
                    .values()
                    .all(|entry| (&entry.named.owner, &entry.named.name) != (*owner, *name))
        };
        names.len() == renamed.len()
            && !names.iter().any(is_of_stream)
            && staying.all(|(_, entry)| !names.contains(&(&entry.named.owner, &entry.named.name)))
    }

    fn edit(&mut self, edit: &Edit) {
        if let Some(Heading { name, owner, kind, .. }) = &edit.heading {
            let named = Table { name: name.clone(), owner: owner.clone() };
            self.objects.add(edit.object, Entry::new(named));
            self.objects.update(edit.object, self.version, |entry| {
                entry.named.name.clone_from(name);
                (entry.kind, entry.defined, self.named) = (*kind, Some(self.version), self.version);
            });
        }
        self.objects.update(edit.object, self.version, |entry| {
            entry.content = edit.applied_to(std::mem::take(&mut entry.content));
            entry.write(self.version, edit.written);
        });
        let Some(entry) = self.objects.get(&edit.object) else { return };
        for id in &entry.content.other_loads {
            match self.loads.get_mut(id).map(|load| &mut load.phase) {
                Some(phase @ Phase::Committed) => {
                    *phase = Phase::Retired { since: self.version, keeps_job: !edit.frees_loads }
                }
                Some(Phase::Retired { keeps_job, .. }) => *keeps_job &= !edit.frees_loads,
                Some(Phase::Pending) | None => {}
            }
        }
        if edit.ends_loads {
            self.remove_loads_of(edit.object, |phase| phase == Phase::Pending);
        }
    }
}

fn is_well_formed(Edit { object, creates, heading, .. }: &Edit) -> bool {
    heading.as_ref().map_or(!creates, |heading| heading.name.len() <= NAME_BYTES)
        && (!creates || object.is_writer())
}
