//! What an earlier process wrote to the files beside the log.

use std::collections::BTreeSet;
use std::time::Duration;

use cortado_protocol::{JobId, NodeId};
use serde::{Deserialize, Serialize};

use crate::facts::Facts;
use crate::storage::record::Group;

/// The content of [`crate::StateFile::Expiry`].
#[derive(Default, Serialize, Deserialize)]
pub(super) struct ExpiryFile {
    pub(super) agreed: Vec<(JobId, NodeId, u64)>,
    pub(super) idle: Vec<IdleJob>,
}

impl ExpiryFile {
    /// The content now. `works` says whether a coordinator here works on a job.
    pub(super) fn of(facts: &Facts, works: impl Fn(JobId) -> bool) -> Self {
        let agreed = facts.jobs.agreements().map(|agreed| (agreed.job, agreed.by, agreed.number));
        let idle = facts.jobs.iter().map(|(job, log)| {
            let idle = facts.idle(job, works(job)).unwrap_or_default();
            IdleJob { job, idle_ms: idle.as_millis() as u64, newest: log.newest }
        });
        Self { agreed: agreed.collect(), idle: idle.collect() }
    }
}

/// Time since the last sign of life of a job, and the place of its newest record at that moment.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct IdleJob {
    pub(super) job: JobId,
    pub(super) idle_ms: u64,
    pub(super) newest: (u32, u32),
}

/// State that exists only while the log is read, before the first input.
#[derive(Default)]
pub(super) struct Restoring {
    /// The idle times that an earlier process wrote down, in the order of their jobs.
    pub(super) idle: Vec<IdleJob>,
    /// Groups that are not needed any more, and of which records were found.
    pub(super) dropped: BTreeSet<Group>,
    /// Whether an earlier process wrote down which members are recovering.
    pub(super) knows_recoveries: bool,
    /// The parts that the catalog lists.
    pub(super) listed: Option<BTreeSet<JobId>>,
}

impl Restoring {
    /// How long a job was idle since its record at this segment and offset. A record that is newer than the job's
    /// state in the file is a sign of life.
    pub(super) fn idle_since(&self, job: JobId, at: (u32, u32)) -> Duration {
        let place = self.idle.binary_search_by_key(&job, |idle| idle.job).ok();
        let known = place.map(|place| self.idle[place]).filter(|idle| at <= idle.newest);
        known.map_or(Duration::ZERO, |idle| Duration::from_millis(idle.idle_ms))
    }
}
