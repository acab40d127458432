//! The life of a load: a job whose batches become rows of a table without its client.

use std::collections::BTreeSet;

use cortado_protocol::JobId;
use cortado_protocol::catalog::{Fate, ObjectKind, Stripes};
use cortado_protocol::part::{Part, PartId};

use super::{Load, Phase, State};
use crate::change::{Conflict, Table};
use crate::entry::Entry;

/// Removed loads and closed statements that are remembered by their ids. A version stands for all earlier ones.
pub(super) const REMEMBERED: usize = 1_024;

impl State {
    /// How far a load has come, if a table has it.
    #[must_use]
    pub fn phase(&self, load: JobId) -> Option<Phase> {
        self.loads.get(&load).map(|load| load.phase)
    }

    /// The table that has a load.
    #[must_use]
    pub fn table_of(&self, load: JobId) -> Option<&Table> {
        Some(&self.objects.get(&self.loads.get(&load)?.table)?.named)
    }

    /// The loads of all tables.
    pub fn loads(&self) -> impl Iterator<Item = (JobId, Phase)> {
        self.loads.iter().map(|(id, load)| (*id, load.phase))
    }

    /// The removed loads whose records are to be deleted. No other load may be deleted for being absent: a recovery may
    /// have lost its commit.
    #[must_use]
    pub fn garbage(&self) -> BTreeSet<JobId> {
        let mut garbage = self.garbage.clone();
        if !garbage.is_empty() {
            // A snapshot may still have them.
            self.parts().for_each(|part| _ = garbage.remove(&part));
        }
        garbage
    }

    /// Adds a load of a released cluster, unless it is there.
    pub(crate) fn adopt(&mut self, load: JobId, phase: Phase, (head, table): (JobId, &Table)) {
        if !self.loads.contains_key(&load) {
            self.add_load(load, (head, table), None);
            if phase == Phase::Committed {
                self.commit_load(load);
            }
        }
    }

    pub(super) fn has_begun(
        &self,
        load: JobId,
        table: &Table,
        spec: u64,
    ) -> Result<bool, Conflict> {
        let Some(known) = self.loads.get(&load) else {
            return self.target(load, table).map(|_| false);
        };
        let is_same = known.spec.is_none_or(|known| known == spec)
            && self.table_of(load).is_some_and(|known| known.owner == table.owner);
        is_same.then_some(true).ok_or(Conflict::OtherPlan(load))
    }

    pub(super) fn begin(&mut self, load: JobId, table: &Table, spec: u64) {
        if let Ok(head) = self.target(load, table) {
            self.add_load(load, (head, table), Some(spec));
        }
    }

    fn add_load(&mut self, id: JobId, (head, table): (JobId, &Table), spec: Option<u64>) {
        self.objects.add(head, Entry::new(table.clone()));
        self.objects.update(head, self.version, |entry| entry.content.other_loads.push(id));
        self.loads.insert(id, Load { table: head, phase: Phase::Pending, spec });
    }

    /// What has become of a load, or of a resumable statement.
    #[must_use]
    pub fn fate(&self, job: JobId) -> Fate {
        match self.phase(job) {
            Some(Phase::Pending) => Fate::Open,
            Some(_) => Fate::Committed,
            None if self.writers.contains_key(&job) => Fate::Open,
            None if self.unused(job).is_some() => Fate::GivenUp,
            None => PartId::of(job)
                .and_then(|id| self.removed.get(&id).copied())
                .unwrap_or(Fate::Unknown),
        }
    }

    /// The fields of an id, if nothing with that id has ended.
    pub(super) fn unused(&self, job: JobId) -> Option<PartId> {
        PartId::of(job).filter(|id| {
            (self.floor..=self.version).contains(&id.version) && !self.removed.contains_key(id)
        })
    }

    /// The table that a new load goes into.
    fn target(&self, load: JobId, table: &Table) -> Result<JobId, Conflict> {
        let id = self.unused(load).ok_or(Conflict::Closed(load))?;
        let mut named = self.objects.iter().filter(|(_, entry)| entry.named == *table);
        if id.creates {
            let is_free = named.next().is_none() && !self.is_of_stream(&table.owner, &table.name);
            return is_free.then_some(load).ok_or_else(|| Conflict::Taken(table.name.clone()));
        }
        let seen = named.rfind(|(_, entry)| {
            entry.kind == ObjectKind::Table && entry.defined.is_some_and(|at| at <= id.version)
        });
        seen.map(|(head, _)| *head).ok_or_else(|| Conflict::Dropped(table.name.clone()))
    }

    pub(super) fn commit_load(&mut self, id: JobId) {
        let Some(load) = self.loads.get_mut(&id) else { return };
        self.objects.update(load.table, self.version, |entry| {
            load.phase = Phase::Committed;
            entry.content.other_loads.retain(|other| *other != id);
            entry.content.loads.push(id);
            entry.write(self.version, Stripes::ALL);
            if id == load.table {
                (entry.defined, self.named) = (Some(self.version), self.version);
            }
        });
    }

    pub(super) fn is_removed(&self, id: JobId) -> Result<bool, Conflict> {
        let mut snapshots =
            self.objects.values().filter(|entry| entry.kind == ObjectKind::Snapshot);
        if snapshots.any(|entry| entry.has_part(id)) {
            return Err(Conflict::InSnapshot(id));
        }
        let Some(Load { table, phase, .. }) = self.loads.get(&id) else { return Ok(true) };
        let may_be_masked =
            |entry: &Entry| entry.has_part(id) && entry.content.parts.iter().any(Part::is_mask);
        let is_mixed = matches!(phase, Phase::Retired { .. })
            || self.objects.get(table).is_some_and(may_be_masked);
        if is_mixed && *table != id { Err(Conflict::Merged(id)) } else { Ok(false) }
    }

    pub(super) fn remove_loads_of(&mut self, table: JobId, which: fn(Phase) -> bool) {
        let loads = self.loads.iter().filter(|(_, load)| load.table == table && which(load.phase));
        Vec::from_iter(loads.map(|(id, _)| *id))
            .into_iter()
            .for_each(|load| self.remove_load(load, Fate::Overtaken));
    }

    /// `if_pending` is its fate, unless it has committed.
    pub(super) fn remove_load(&mut self, id: JobId, if_pending: Fate) {
        let Some(load) = self.loads.remove(&id) else { return };
        self.objects.update(load.table, self.version, |entry| {
            let content = &mut entry.content;
            content.loads.retain(|other| *other != id);
            content.other_loads.retain(|other| *other != id);
            for part in content.parts.extract_if(.., |part| part.id == id) {
                content.counters.loads = content.counters.loads.saturating_sub(1);
                content.counters.fingerprint =
                    content.counters.fingerprint.wrapping_sub(part.fingerprint());
            }
            if load.phase == Phase::Committed {
                entry.write(self.version, Stripes::ALL);
            }
        });
        self.garbage.insert(id);
        self.remember(id, if load.phase == Phase::Pending { if_pending } else { Fate::Committed });
    }

    pub(super) fn remember(&mut self, job: JobId, fate: Fate) {
        self.removed.extend(PartId::of(job).map(|id| (id, fate)));
        if self.removed.len() > REMEMBERED
            && let Some((oldest, _)) = self.removed.pop_first()
        {
            self.floor = self.floor.max(oldest.version + 1);
        }
    }
}
