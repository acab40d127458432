//! The state machine: tables and their loads.
//!
//! Every change may be applied twice, and at any later time. So a node repeats a change until it hears the outcome,
//! and reads the outcome from the state.

use std::collections::{BTreeMap, BTreeSet};

use cortado_protocol::JobId;
use cortado_protocol::catalog::{ListedTable, PartId};
use serde::{Deserialize, Serialize};

/// Removed loads that are remembered by their ids. A version stands for all earlier ones.
const REMEMBERED: usize = 1_024;

/// The versions that a recovery leaves out.
const SKIPPED: u64 = 1 << 32;

/// What exists.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    version: u64,
    /// By the load that creates them.
    tables: BTreeMap<JobId, Table>,
    loads: BTreeMap<JobId, Load>,
    /// Removed loads whose records may still be on disks.
    garbage: BTreeSet<JobId>,
    /// Removed loads, which never begin again.
    removed: BTreeSet<PartId>,
    /// Neither does a load whose client has read an earlier version than this.
    floor: u64,
}

/// A table. It holds its name from the beginning of its first load, and exists once that is committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Table {
    /// Its name.
    pub name: String,
    /// The client that it belongs to.
    pub owner: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Load {
    table: JobId,
    phase: Phase,
    /// The version that has committed it.
    since: u64,
    /// The hash of its specification, unless it was adopted.
    spec: Option<u64>,
}

/// How far a load has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// No query reads it.
    Pending,
    /// Its rows are in its table.
    Committed,
}

/// A command of the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// A load is submitted.
    Begin {
        /// Its job.
        load: JobId,
        /// The table that it creates or fills.
        table: Table,
        /// The hash of its specification.
        spec: u64,
    },
    /// All of a pending load is on W disks.
    Commit(JobId),
    /// Removes a load, unless it is committed.
    Abort(JobId),
    /// Removes a load. The first one takes its table along.
    Remove(JobId),
    /// The records of a removed load are deleted.
    Collected(JobId),
}

/// Why a change has no effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Conflict {
    /// Another table of the owner has the name.
    #[error("another statement has begun to create the table '{0}'")]
    Taken(String),
    /// The table that the client has seen is gone.
    #[error("the table '{0}' was dropped")]
    Dropped(String),
    /// The load has another specification.
    #[error("job {0} was submitted before with another plan or file list")]
    OtherPlan(JobId),
    /// The load can't begin or end any more.
    #[error(
        "no table has the load {0}: its table was dropped, or it was given up; run the statement again"
    )]
    Closed(JobId),
}

impl State {
    /// The number of changes that have had an effect.
    #[must_use]
    pub const fn version(&self) -> u64 {
        self.version
    }

    /// How far a load has come, if a table has it.
    #[must_use]
    pub fn phase(&self, load: JobId) -> Option<Phase> {
        self.loads.get(&load).map(|load| load.phase)
    }

    /// The table that has a load.
    #[must_use]
    pub fn table_of(&self, load: JobId) -> Option<&Table> {
        self.tables.get(&self.loads.get(&load)?.table)
    }

    /// The loads that are not committed.
    pub fn pending(&self) -> impl Iterator<Item = JobId> {
        self.loads.iter().filter(|(_, load)| load.phase == Phase::Pending).map(|(id, _)| *id)
    }

    /// The removed loads whose records are to be deleted. No other load may be deleted for being absent: a recovery may
    /// have lost its commit.
    #[must_use]
    pub const fn garbage(&self) -> &BTreeSet<JobId> {
        &self.garbage
    }

    /// The tables of some owners, ordered by name.
    pub fn list(&self, sees: impl Fn(&str) -> bool) -> Vec<ListedTable> {
        let mut listed = BTreeMap::new();
        for (head, Table { name, owner }) in self.tables.iter().filter(|(_, of)| sees(&of.owner)) {
            let (name, owner) = (name.clone(), owner.clone());
            listed.insert(
                *head,
                ListedTable { name, owner, head: *head, loads: Vec::new(), pending: Vec::new() },
            );
        }
        for (id, load) in &self.loads {
            let Some(table) = listed.get_mut(&load.table) else { continue };
            match (load.phase, *id == load.table) {
                (Phase::Committed, true) => table.loads.insert(0, *id),
                (Phase::Committed, false) => table.loads.push(*id),
                (Phase::Pending, true) => {}
                (Phase::Pending, false) => table.pending.push(*id),
            }
        }
        let mut listed = Vec::from_iter(listed.into_values());
        listed.sort_by(|a, b| a.name.cmp(&b.name));
        listed
    }

    /// Whether the state has the effect of a change already.
    ///
    /// # Errors
    /// If it has not, and can't take the change.
    pub fn has(&self, change: &Change) -> Result<bool, Conflict> {
        match change {
            Change::Begin { load, table, spec } => match self.loads.get(load) {
                Some(known)
                    if known.spec.is_none_or(|known| known == *spec)
                        && self.table_of(*load) == Some(table) =>
                {
                    Ok(true)
                }
                Some(_) => Err(Conflict::OtherPlan(*load)),
                None => self.target(*load, table).map(|_| false),
            },
            Change::Commit(load) => {
                Ok(self.phase(*load).ok_or(Conflict::Closed(*load))? == Phase::Committed)
            }
            Change::Abort(load) => Ok(self.phase(*load) != Some(Phase::Pending)),
            Change::Remove(load) => Ok(self.phase(*load).is_none()),
            Change::Collected(load) => Ok(!self.garbage.contains(load)),
        }
    }

    /// Applies a change, unless it is there already or in conflict.
    pub fn apply(&mut self, change: &Change) {
        if self.has(change) != Ok(false) {
            return;
        }
        let since = self.version + 1;
        match change {
            Change::Begin { load, table, spec } => {
                let Ok(head) = self.target(*load, table) else { return };
                self.tables.entry(head).or_insert_with(|| table.clone());
                self.loads.insert(
                    *load,
                    Load { table: head, phase: Phase::Pending, since: 0, spec: Some(*spec) },
                );
            }
            Change::Commit(load) => {
                self.loads
                    .entry(*load)
                    .and_modify(|of| (of.phase, of.since) = (Phase::Committed, since));
            }
            Change::Abort(load) | Change::Remove(load) => self.remove(*load),
            Change::Collected(load) => _ = self.garbage.remove(load),
        }
        self.version = since;
    }

    /// Adds a load of a released cluster.
    pub(crate) fn adopt(&mut self, load: JobId, phase: Phase, (head, table): (JobId, &Table)) {
        self.tables.entry(head).or_insert_with(|| table.clone());
        self.loads.insert(load, Load { table: head, phase, since: 0, spec: None });
    }

    /// Leaves out more versions than a recovery can have lost. So no client goes on with what it has read of them.
    pub(crate) const fn skip_versions(&mut self) {
        self.version += SKIPPED;
        self.floor = self.version;
    }

    /// The tables with committed loads that a state lacks, if that state comes from a later recovery.
    pub(crate) fn lost_in(&self, other: &Self) -> BTreeSet<&str> {
        let is_lost = |(id, load): &(&JobId, &Load)| {
            other.version / SKIPPED > self.version / SKIPPED
                && load.phase == Phase::Committed
                && other.phase(**id) != Some(Phase::Committed)
        };
        self.loads
            .iter()
            .filter(is_lost)
            .filter_map(|(id, _)| Some(self.table_of(*id)?.name.as_str()))
            .collect()
    }

    /// The table that a new load goes into.
    fn target(&self, load: JobId, table: &Table) -> Result<JobId, Conflict> {
        let is_open = |id: &PartId| {
            (self.floor..=self.version).contains(&id.version) && !self.removed.contains(id)
        };
        let id = PartId::of(load).filter(is_open).ok_or(Conflict::Closed(load))?;
        let mut named = self.tables.iter().filter(|(_, of)| *of == table);
        if id.creates {
            return named.next().map_or(Ok(load), |_| Err(Conflict::Taken(table.name.clone())));
        }
        let was_seen = |head: &Load| head.phase == Phase::Committed && head.since <= id.version;
        let seen = named.rfind(|(head, _)| self.loads.get(head).is_some_and(was_seen));
        seen.map(|(head, _)| *head).ok_or_else(|| Conflict::Dropped(table.name.clone()))
    }

    fn remove(&mut self, load: JobId) {
        self.tables.remove(&load);
        let gone = self.loads.extract_if(.., |id, of| *id == load || of.table == load);
        self.garbage.extend(gone.map(|(id, _)| id));
        self.removed.extend(PartId::of(load));
        if self.removed.len() > REMEMBERED
            && let Some(oldest) = self.removed.pop_first()
        {
            self.floor = self.floor.max(oldest.version + 1);
        }
    }
}

#[cfg(test)]
mod tests;
