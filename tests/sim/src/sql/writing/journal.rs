//! What all writers were told, and what has become of their parts.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use cortado_protocol::JobId;
use cortado_protocol::catalog::{CatalogRequest, Object};

use super::caches::Caches;
use super::serial::{self, Observed};

/// The client that all writers are.
pub(crate) const OWNER: &str = "teller";

/// What writers have done.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Changes {
    /// Transactions that have changed tables.
    pub commits: usize,
    /// Compactions that were committed.
    pub merges: usize,
    /// Attempts that had to begin again.
    pub conflicts: usize,
    /// Commits and loads whose outcome their writer never heard.
    pub unknown: usize,
    /// Steps, queries and loads that were done as jobs.
    pub jobs: usize,
    /// Parts that were stored, and that no table has in the end.
    pub unlisted: usize,
    /// Listed parts that had lost at least W disks before they were first listed.
    pub rehoused: usize,
}

impl std::ops::AddAssign for Changes {
    fn add_assign(&mut self, other: Self) {
        self.commits += other.commits;
        self.merges += other.merges;
        self.conflicts += other.conflicts;
        self.unknown += other.unknown;
        self.jobs += other.jobs;
        self.unlisted += other.unlisted;
        self.rehoused += other.rehoused;
    }
}

/// The writers of a run share one with the world.
#[derive(Default)]
pub(crate) struct Journal {
    pub(super) caches: Option<Rc<Caches>>,
    pub(super) history: Vec<Observed>,
    /// The writers whose scripts have not ended.
    pub(super) writing: usize,
    /// After these requests, no commit or load with an unknown outcome is under way any more.
    pub(super) unsettled: Vec<CatalogRequest>,
    /// The loads that writers have begun, each with its number of batches.
    pub(crate) loads: BTreeMap<JobId, u64>,
    /// The parts and loads of the last list, each with its number of blocks.
    pub(crate) listed: BTreeMap<JobId, u64>,
    /// Those of all lists.
    pub(crate) ever_listed: BTreeSet<JobId>,
    /// Parts that had lost W disks before any list had them.
    pub(crate) rehoused: BTreeSet<JobId>,
    /// The parts that are said to be on W disks.
    stored: BTreeSet<JobId>,
    /// Those whose copies were not checked yet, each with its number of blocks.
    pub(crate) unchecked: Vec<(JobId, u64)>,
    /// The parts that the nodes have treated as garbage: when, and how.
    given_up: BTreeMap<JobId, (Duration, String)>,
    pub(super) changes: Changes,
}

impl Journal {
    /// A writer hears that all blocks of a part are on W disks.
    pub(super) fn stored(&mut self, part: JobId, blocks: u64) {
        if blocks > 0 && self.stored.insert(part) {
            self.unchecked.push((part, blocks));
        }
    }

    /// The nodes have done what is right only if no table has this part from now on.
    pub(crate) fn give_up(&mut self, now: Duration, part: JobId, how: String) {
        self.given_up.entry(part).or_insert((now, how));
    }

    /// Takes the answer to a question for the tables.
    pub(super) fn list(
        &mut self,
        asked_at: Duration,
        objects: &BTreeMap<JobId, Object>,
    ) -> Result<(), String> {
        self.listed.clear();
        for content in objects.values().flat_map(|object| &object.content) {
            self.listed.extend(content.parts.iter().map(|part| (part.id, part.blocks)));
            self.listed.extend(content.loads.iter().map(|load| (*load, self.loads[load])));
        }
        self.ever_listed.extend(self.listed.keys());
        self.listed.clone().into_iter().for_each(|(part, blocks)| self.stored(part, blocks));
        self.check_listed(asked_at)
    }

    /// Checks that no part of the last list was given up before this time.
    fn check_listed(&self, until: Duration) -> Result<(), String> {
        let mut early = self.given_up.iter().filter(|(_, (at, _))| *at < until);
        match early.find(|(part, _)| self.listed.contains_key(part)) {
            Some((part, (at, how))) => {
                Err(format!("the part {part} is listed, but at {at:?} {how}"))
            }
            None => Ok(()),
        }
    }

    /// Compares all answers with the serial model, once the run is over.
    pub(crate) fn compare(&self) -> Result<Changes, String> {
        self.check_listed(Duration::MAX)?;
        serial::check(&self.history)?;
        let rehoused = self.rehoused.intersection(&self.ever_listed).count();
        let unlisted = self.stored.iter().filter(|part| !self.listed.contains_key(part)).count();
        Ok(Changes { unlisted, rehoused, ..self.changes })
    }
}
