//! The room for the jobs that a node keeps. When it is used up, the oldest jobs that have ended give way before their
//! time to live is over. So only jobs that can't give way, or a flood of jobs, keep a new one out.
//!
//! An owner may take four times the room that is then free, so that others find room beside a greedy one (dynamic
//! thresholds, Choudhury and Hahne, 1998).

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use cortado_catalog::Phase;
use cortado_engine::mebi;
use cortado_protocol::JobId;
use cortado_protocol::catalog::Fate;
use cortado_protocol::client::ClientError;
use cortado_protocol::limits::exceeds_share;

use crate::facts::Facts;
use crate::jobs::log::JobLog;

/// A job that has ended stays at least so long, so that its client can fetch the result.
const GRACE: Duration = Duration::from_secs(300);

/// What all owners take of some room, and what one of them takes.
#[derive(Clone, Copy, Default)]
struct Share {
    all: usize,
    own: usize,
}

impl Share {
    fn add(&mut self, amount: usize, is_own: bool) {
        self.all += amount;
        self.own += if is_own { amount } else { 0 };
    }

    /// Whether the owner can have no more.
    const fn fills(self, room: usize) -> bool {
        self.all >= room || exceeds_share(self.own as u64, (room - self.all) as u64)
    }
}

/// The jobs with a specification, each with its owner.
fn kept(facts: &Facts) -> impl Iterator<Item = (JobId, &JobLog, &str)> {
    let jobs = facts.jobs.iter().filter(|(job, _)| !job.is_query());
    jobs.filter_map(|(job, log)| Some((job, log, log.brief.as_ref()?.owner())))
}

/// Whether a job is a load that stays as the rows of a table or a snapshot. The catalog limits their number.
fn is_stored(facts: &Facts, job: JobId, log: &JobLog) -> bool {
    let phase = facts.catalog.state().and_then(|state| state.phase(job));
    job.is_load() && log.is_done() && matches!(phase, None | Some(Phase::Committed))
}

/// Whether a job has ended, and has neither events nor rows that wait for their commit.
fn can_give_way(facts: &Facts, job: JobId, log: &JobLog) -> bool {
    let is_open = || facts.catalog.state().is_none_or(|state| state.fate(job) == Fate::Open);
    !log.is_stream() && if log.is_done() { !is_open() } else { log.ended().is_some() }
}

/// Checks whether there is room for one more job of an owner, which takes so many bytes.
pub(crate) fn check(facts: &Facts, owner: &str, bytes: usize) -> Result<(), ClientError> {
    let refuse = |message: String| Err(ClientError::bad_input(message));
    let (mut jobs, mut lasting) = (Share::default(), Share::default());
    let mut memory = Share { all: bytes, own: bytes };
    for (job, log, job_owner) in kept(facts) {
        let is_own = job_owner == owner;
        memory.add(log.bytes(), is_own);
        if !is_stored(facts, job, log) {
            jobs.add(1, is_own);
            lasting.add(usize::from(!can_give_way(facts, job, log)), is_own);
        }
    }
    let (room, limit) = (facts.config.memory.kept_jobs, facts.config.memory.jobs);
    // A quarter more is for the jobs that are about to give way.
    if lasting.fills(room) || jobs.fills(room + room / 4) {
        return refuse(format!(
            "{} jobs are kept, {} of them of '{owner}', who can have no more: cancel and `cortado delete` \
             some, drop streams that have ended, or wait until ended jobs give way",
            jobs.all, jobs.own
        ));
    }
    if memory.fills(limit) {
        return refuse(format!(
            "the plans and file lists of {} jobs and of this one take {}, {} of it those of '{owner}', \
             and {} are for all: name fewer files, or wait until some jobs are past their time to live",
            jobs.all,
            mebi(memory.all),
            mebi(memory.own),
            mebi(limit)
        ));
    }
    Ok(())
}

/// The jobs of one owner.
#[derive(Default)]
struct Holding {
    jobs: usize,
    /// Those that may give way now, each with the time since its last sign of life.
    ended: Vec<(Duration, JobId)>,
}

/// The jobs that have to give way: the oldest ones of the owners who have most.
pub(crate) fn surplus(facts: &Facts) -> Vec<JobId> {
    let mut owners = BTreeMap::<&str, Holding>::new();
    for (job, log, owner) in kept(facts).filter(|(job, log, _)| !is_stored(facts, *job, log)) {
        let (holding, age) = (owners.entry(owner).or_default(), facts.unseen(log));
        holding.jobs += 1;
        holding.ended.extend((age >= GRACE && can_give_way(facts, job, log)).then_some((age, job)));
    }
    let mut all = owners.values().map(|holding| holding.jobs).sum();
    for holding in owners.values_mut() {
        holding.ended.sort_unstable_by_key(|(age, job)| (*age, Reverse(*job)));
    }
    let next = || {
        let able = owners.values_mut().filter(|holding| !holding.ended.is_empty());
        let largest = able.max_by_key(|holding| holding.jobs)?;
        let is_full = Share { all, own: largest.jobs }.fills(facts.config.memory.kept_jobs);
        let (_, job) = largest.ended.pop().filter(|_| is_full)?;
        (all, largest.jobs) = (all - 1, largest.jobs - 1);
        Some(job)
    };
    std::iter::from_fn(next).collect()
}
