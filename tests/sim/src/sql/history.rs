//! What all loaders were told about loads, and when. Each later answer has to agree with it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cortado_protocol::JobId;
use cortado_protocol::catalog::Object;
use cortado_protocol::job::JobSpec;
use cortado_protocol::part::PartId;
use cortado_protocol::rights::Caller;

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

/// The answers about loads that sessions have got, with their times.
#[derive(Default)]
pub(crate) struct History {
    loads: BTreeMap<JobId, Load>,
    /// The loads that a client has asked to delete, and when that was confirmed.
    deletions: BTreeMap<JobId, Option<Duration>>,
    /// The loads that a client has taken for abandoned.
    aborted: BTreeSet<JobId>,
    /// The head of the table that each load was meant for.
    heads: BTreeMap<JobId, JobId>,
    /// Loads that are done, and whose copies were not checked yet.
    unchecked: Vec<JobId>,
    pub(crate) statements: Statements,
}

impl History {
    /// A client is going to submit a load of the table with this head.
    pub(super) fn begins(&mut self, load: JobId, head: JobId) {
        self.heads.entry(load).or_insert(head);
    }

    /// A client declares the number of batches of a job, which may be a load.
    pub(super) fn declares(&mut self, job: JobId, batches: u64) {
        self.loads.entry(job).and_modify(|load| load.batches = batches);
    }

    /// A client asks the catalog to give a load up, unless that is done.
    pub(super) fn aborts(&mut self, load: JobId) {
        self.aborted.insert(load);
    }

    /// Whether a client has asked for something that removes this load.
    pub(crate) fn may_be_gone(&self, job: JobId) -> bool {
        self.is_dropped(job)
            || self.aborted.contains(&job)
                && self.loads.get(&job).is_none_or(|load| load.done_at.is_none())
    }

    pub(super) fn head_of(&self, load: JobId) -> JobId {
        self.heads.get(&load).copied().unwrap_or(load)
    }

    /// The submission of a load, whose specification names its owner, was acknowledged.
    pub(super) fn submitted(
        &mut self,
        now: Duration,
        spec: JobSpec,
        rows: &[Row],
    ) -> Result<(), String> {
        let job = spec.job;
        let new = Load {
            spec: spec.clone(),
            rows: rows.to_vec(),
            batches: 0,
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
        let JobSpec { plan_name: name, owner, .. } = &self.loads[&job].spec;
        let heads = self.stored().filter(|(load, _)| *load == self.head_of(*load));
        match heads
            .map(|(head, _)| &self.loads[&head].spec)
            .filter(|other| (&other.plan_name, &other.owner) == (name, owner))
            .count()
        {
            0 | 1 => Ok(()),
            _ => Err(format!("two tables have the name '{name}'")),
        }
    }

    /// A client asks to delete a load, or has the confirmation at this time.
    pub(super) fn deletes(&mut self, job: JobId, confirmed_at: Option<Duration>) {
        let known = self.deletions.entry(job).or_default();
        *known = known.or(confirmed_at);
    }

    /// Whether a client has asked to drop the table of this load.
    fn is_dropped(&self, job: JobId) -> bool {
        self.deletions.contains_key(&self.head_of(job))
    }

    /// Whether a client has the confirmation that this load is deleted, or that the catalog has dropped its table.
    pub(crate) fn has_deleted(&self, job: JobId) -> bool {
        let head = Some(self.head_of(job)).filter(|head| PartId::of(*head).is_some());
        head.iter().chain([&job]).any(|load| self.deletions.get(load).is_some_and(Option::is_some))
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

    /// The rows that the name of a listed table may have had since that list was asked for: those of its loads, and of any
    /// later ones. Or those of a successor, if it was dropped.
    pub(super) fn states(&self, table: &Object, since: Duration) -> Vec<Vec<Row>> {
        let listed = table.content.as_ref().map_or(&[][..], |content| &content.loads);
        let mut states = BTreeMap::<JobId, Vec<Vec<Row>>>::new();
        for (job, Load { spec, rows, done_at, .. }) in &self.loads {
            let head = self.head_of(*job);
            let may_follow = self.is_dropped(table.id)
                && (&spec.owner, &spec.plan_name) == (&table.owner, &table.name)
                && self.deletions.get(&head).copied().flatten().is_none_or(|at| at >= since);
            if (head == table.id || may_follow) && (done_at.is_some() || self.is_dropped(*job)) {
                let states = states.entry(head).or_insert_with(|| vec![Vec::new()]);
                let without =
                    if *job == head || listed.contains(job) { Vec::new() } else { states.clone() };
                states.iter_mut().for_each(|state| state.extend(rows));
                states.extend(without);
            }
        }
        states.into_values().flatten().collect()
    }

    /// Checks the answer to a caller's question for the tables.
    pub(super) fn listed(
        &mut self,
        (asked_at, now): (Duration, Duration),
        caller: &Caller,
        list: &[Object],
    ) -> Result<(), String> {
        let mut done = Vec::new();
        for Object { id: job, owner, content, .. } in list {
            let loads = &content.as_ref().ok_or("a short list lacks a content")?.loads;
            let deleted_at = self.deletions.get(job).copied().flatten();
            if deleted_at.is_some_and(|at| at < asked_at) {
                return Err(format!("the head {job} is listed after its deletion"));
            }
            if !caller.sees(owner)
                || self.loads.get(job).is_some_and(|known| known.spec.owner != *owner)
            {
                return Err(format!("{job} is listed for {caller:?} with the owner {owner}"));
            }
            if let Some(stray) = loads.iter().find(|load| self.head_of(**load) != *job) {
                return Err(format!("{stray} is listed in the wrong table {job}"));
            }
            done.extend(loads);
        }
        done.iter().try_for_each(|job| self.done(now, *job))?;
        // One state has all loads that were done before any of its loads began.
        let at = done.iter().map(|job| self.loads[job].submitted_at).fold(asked_at, Duration::max);
        let is_due = |job: &JobId| {
            let Load { spec, done_at, .. } = &self.loads[job];
            caller.sees(&spec.owner) && done_at.is_some_and(|done_at| done_at < at)
        };
        match self.stored().map(|(job, _)| job).filter(is_due).find(|job| !done.contains(job)) {
            Some(job) => Err(format!("the list of loads lacks {job}, which is done: {list:?}")),
            None => Ok(()),
        }
    }
}
