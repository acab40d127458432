//! What all sessions were told about loads, and when. Each later answer has to agree with it.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_protocol::JobId;
use cortado_protocol::job::{JobSpec, JobState, ListedJob};
use cortado_protocol::rights::Caller;
use cortado_protocol::table::LoadId;

use super::model::Row;

/// Statements that have had their effect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Statements {
    /// Loads that are done.
    pub loads: usize,
    /// Queries whose result was the model's.
    pub queries: usize,
    /// Tables that were dropped.
    pub drops: usize,
    /// `CREATE`s that found their name taken after they had found it free.
    pub lost_races: usize,
    /// Statements that a `DROP` has ended.
    pub overtaken: usize,
}

impl std::ops::AddAssign for Statements {
    fn add_assign(&mut self, other: Self) {
        self.loads += other.loads;
        self.queries += other.queries;
        self.drops += other.drops;
        self.lost_races += other.lost_races;
        self.overtaken += other.overtaken;
    }
}

/// A load whose submission was acknowledged.
struct Load {
    spec: JobSpec,
    rows: Vec<Row>,
    batches: u64,
    submitted_at: Duration,
    /// When a client first heard that it is done.
    done_at: Option<Duration>,
}

/// See the module's description.
#[derive(Default)]
pub(crate) struct History {
    loads: BTreeMap<JobId, Load>,
    /// The loads that a client has asked to delete, and when that was confirmed.
    deletions: BTreeMap<JobId, Option<Duration>>,
    /// Loads that are done, and whose copies were not checked yet.
    unchecked: Vec<JobId>,
    pub(crate) statements: Statements,
}

fn head_of(load: JobId) -> JobId {
    LoadId::of(load).map_or(load, |id| id.head().job())
}

impl History {
    /// The submission of a load, whose specification names its owner, was acknowledged.
    pub(super) fn submitted(
        &mut self,
        now: Duration,
        spec: JobSpec,
        (rows, batches): (&[Row], u64),
    ) -> Result<(), String> {
        let job = spec.job;
        let new = Load {
            spec: spec.clone(),
            rows: rows.to_vec(),
            batches,
            submitted_at: now,
            done_at: None,
        };
        match self.loads.entry(job).or_insert(new).spec == spec {
            true => Ok(()),
            false => {
                Err(format!("two clients have created the table '{}' as {job}", spec.plan_name))
            }
        }
    }

    /// A client hears that a load is done.
    pub(super) fn done(&mut self, now: Duration, job: JobId) -> Result<(), String> {
        let load =
            self.loads.get_mut(&job).ok_or(format!("{job} is done, and was never uploaded"))?;
        if load.done_at.is_none() {
            load.done_at = Some(now);
            self.unchecked.push(job);
            self.statements.loads += 1;
        }
        let name = &self.loads[&job].spec.plan_name;
        let heads = self.stored().filter(|(of, _)| *of == head_of(*of));
        match heads.filter(|(of, _)| self.loads[of].spec.plan_name == *name).count() {
            0 | 1 => Ok(()),
            _ => Err(format!("two tables have the name '{name}'")),
        }
    }

    /// A client asks to delete a load, or has the confirmation at this time.
    pub(super) fn deletes(&mut self, job: JobId, confirmed_at: Option<Duration>) {
        let known = self.deletions.entry(job).or_default();
        *known = known.or(confirmed_at);
    }

    /// Whether a client has asked to delete this load.
    pub(crate) fn is_deleted(&self, job: JobId) -> bool {
        self.deletions.contains_key(&job)
    }

    /// Whether a client has asked to drop the table of this load.
    pub(super) fn is_dropped(&self, job: JobId) -> bool {
        self.is_deleted(head_of(job))
    }

    /// Whether a client has the confirmation that this load is deleted.
    pub(crate) fn has_deleted(&self, job: JobId) -> bool {
        self.deletions.get(&job).is_some_and(Option::is_some)
    }

    /// The loads that have to last, each with its number of batches.
    pub(crate) fn stored(&self) -> impl Iterator<Item = (JobId, u64)> {
        let done = self.loads.iter().filter(|(_, load)| load.done_at.is_some());
        done.filter(|(job, _)| !self.is_dropped(**job)).map(|(job, load)| (*job, load.batches))
    }

    /// Those of them that are done since the last call.
    pub(crate) fn take_unchecked(&mut self) -> Vec<(JobId, u64)> {
        let unchecked = std::mem::take(&mut self.unchecked);
        self.stored().filter(|(job, _)| unchecked.contains(job)).collect()
    }

    /// The rows of a load.
    pub(super) fn rows(&self, job: JobId) -> &[Row] {
        &self.loads[&job].rows
    }

    /// Checks the answer to a caller's question for the loads of a name, or of all tables.
    pub(super) fn listed(
        &mut self,
        (asked_at, now): (Duration, Duration),
        (caller, name): (&Caller, Option<&str>),
        list: &[ListedJob],
    ) -> Result<(), String> {
        let mut done = Vec::new();
        for ListedJob { job, owner, state, .. } in list {
            let deleted_at = self.deletions.get(job).copied().flatten();
            if *job == head_of(*job) && deleted_at.is_some_and(|at| at < asked_at) {
                return Err(format!("the head {job} is listed after its deletion"));
            }
            if !caller.sees(owner) || self.loads.get(job).is_some_and(|of| of.spec.owner != *owner)
            {
                return Err(format!("{job} is listed for {caller:?} with the owner {owner}"));
            }
            done.extend((*state == JobState::Done).then_some(*job));
        }
        done.iter().try_for_each(|job| self.done(now, *job))?;
        // One state has all loads that were done before any of its loads began.
        let at = done.iter().map(|job| self.loads[job].submitted_at).fold(asked_at, Duration::max);
        let is_due = |job: &JobId| {
            let Load { spec, done_at, .. } = &self.loads[job];
            let is_asked =
                name.is_none_or(|name| name == spec.plan_name) && caller.sees(&spec.owner);
            is_asked && done_at.is_some_and(|done_at| done_at < at)
        };
        match self.stored().map(|(job, _)| job).filter(is_due).find(|job| !done.contains(job)) {
            Some(job) => Err(format!("the list of loads lacks {job}, which is done: {list:?}")),
            None => Ok(()),
        }
    }
}
