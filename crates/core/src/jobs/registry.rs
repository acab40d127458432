//! What this node knows of all jobs: their own entries, the time of the last sign of life, and this
//! node's agreements, which it can't take back alone.

use std::collections::BTreeMap;
use std::ops::{Bound, Index};
use std::time::Duration;

use cortado_protocol::job::JobEntry;
use cortado_protocol::part::{PartId, PartKind};
use cortado_protocol::{JobId, NodeId};

use crate::jobs::log::{Brief, JobLog, Life};
use crate::storage::record::RecordRef;
use crate::streams::log::{NO_STREAM, StreamLog};

/// The logs of all jobs that this node knows.
#[derive(Default)]
pub struct Jobs {
    logs: BTreeMap<JobId, Box<JobLog>>,
    /// Ordered by job and proposer, each of which has one at most.
    agreed: Vec<Agreement>,
}

/// An agreement of this node that a job is over.
#[derive(Clone, Copy)]
pub(crate) struct Agreement {
    pub(crate) job: JobId,
    /// The proposer.
    pub(crate) by: NodeId,
    pub(crate) number: u64,
    /// Whether it is on disk.
    pub(crate) durable: bool,
}

impl Jobs {
    /// What is known of a job.
    pub fn get(&self, job: JobId) -> Option<&JobLog> {
        self.logs.get(&job).map(|log| &**log)
    }

    /// The same, to be changed.
    pub(crate) fn get_mut(&mut self, job: JobId) -> Option<&mut JobLog> {
        self.logs.get_mut(&job).map(|log| &mut **log)
    }

    /// What listings show of a job, if its specification is known.
    pub(crate) fn brief(&self, job: JobId) -> Option<&Brief> {
        self.get(job)?.brief.as_deref()
    }

    /// What a stream's own entries say; nothing for other jobs and for unknown ones.
    pub(crate) fn stream(&self, job: JobId) -> &StreamLog {
        self.get(job).map_or(&NO_STREAM, JobLog::stream)
    }

    /// Whether a job's result is complete.
    pub(crate) fn is_done(&self, job: JobId) -> bool {
        self.get(job).is_some_and(JobLog::is_done)
    }

    /// All jobs, in id order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (JobId, &JobLog)> {
        self.logs.iter().map(|(job, log)| (*job, &**log))
    }

    /// All jobs after one, in id order.
    pub(crate) fn after(&self, job: Option<JobId>) -> impl Iterator<Item = (JobId, &JobLog)> {
        let from = job.map_or(Bound::Unbounded, Bound::Excluded);
        self.logs.range((from, Bound::Unbounded)).map(|(job, log)| (*job, &**log))
    }

    /// The transient queries, the oldest first.
    pub(crate) fn queries(&self) -> impl Iterator<Item = (JobId, &JobLog)> {
        let logs =
            self.logs.range(JobId::query(0, false, 0)..PartId::default().with(PartKind::Writer));
        logs.map(|(job, log)| (*job, &**log)).filter(|(job, _)| job.is_query())
    }

    /// Something new of a job arrived. An entry that was only moved here is no sign of life.
    pub(crate) fn seen(&mut self, job: JobId, now: Duration, moved: bool) {
        let guess = || Box::new(JobLog::seen(Life { guessed: true, ..Life::now(now) }));
        let log = self.logs.entry(job).or_insert_with(guess);
        if !moved {
            log.life = Life::now(now);
        }
    }

    /// An entry of a job's log is durable here and takes effect.
    pub(crate) fn take_effect(&mut self, job: JobId, now: Duration, wall_ms: u64, entry: JobEntry) {
        self.seen(job, now, true);
        self.logs.entry(job).or_default().apply(entry, wall_ms);
    }

    /// An entry of a job's log that this node has sent is durable on W nodes, and takes effect.
    pub(crate) fn acknowledged(
        &mut self,
        job: JobId,
        now: Duration,
        wall_ms: u64,
        entry: JobEntry,
    ) {
        let is_manifest = entry.number() == JobEntry::MANIFEST;
        self.seen(job, now, false);
        self.take_effect(job, now, wall_ms, entry);
        self.logs.entry(job).or_default().is_manifest_confirmed |= is_manifest;
    }

    /// A record of the job has this place in the log.
    pub(crate) fn recorded(&mut self, job: JobId, record: RecordRef) {
        if let Some(log) = self.logs.get_mut(&job) {
            log.newest = log.newest.max((record.segment, record.offset));
        }
    }

    /// Restores a record that an earlier process wrote. `before` is the last known time without a sign
    /// of life.
    pub(crate) fn restore(
        &mut self,
        job: JobId,
        at: (u32, u32),
        before: Duration,
        wall_ms: u64,
        entry: Option<JobEntry>,
    ) {
        let known = || Box::new(JobLog::seen(Life { before, ..Life::default() }));
        let log = self.logs.entry(job).or_insert_with(known);
        log.life.before = log.life.before.min(before);
        log.newest = log.newest.max(at);
        if let Some(entry) = entry {
            log.apply(entry, wall_ms);
        }
    }

    /// The earlier holder of a job reports the time without a sign of life; `own` is this node's
    /// value.
    pub(crate) fn was_idle(&mut self, job: JobId, now: Duration, idle: Duration, own: Duration) {
        if let Some(log) = self.logs.get_mut(&job)
            && (log.life.guessed || idle < own)
        {
            log.life = Life { before: idle, ..Life::now(now) };
        }
    }

    /// Drops all that is known of a job; returns whether anything was agreed to.
    pub(crate) fn forget(&mut self, job: JobId) -> bool {
        self.logs.remove(&job);
        self.agreed.extract_if(.., |agreed| agreed.job == job).count() > 0
    }

    /// This node agrees that the job is over. The agreement counts once it is on disk, but from now on
    /// this node stores nothing new of the job.
    pub(crate) fn agree(&mut self, job: JobId, by: NodeId, number: u64, durable: bool) {
        let agreed = Agreement { job, by, number, durable };
        match self.agreed.binary_search_by_key(&(job, by), |agreed| (agreed.job, agreed.by)) {
            Ok(at) => self.agreed[at] = agreed,
            Err(at) => self.agreed.insert(at, agreed),
        }
    }

    fn place(&self, job: JobId, by: NodeId, number: u64) -> Option<usize> {
        self.agreed.iter().position(|own| (own.job, own.by, own.number) == (job, by, number))
    }

    /// An agreement is on disk; returns whether it is still valid.
    pub(crate) fn agreed_durably(&mut self, job: JobId, by: NodeId, number: u64) -> bool {
        self.place(job, by, number).map(|at| self.agreed[at].durable = true).is_some()
    }

    /// What this node has agreed to.
    pub(crate) fn agreements(&self) -> impl Iterator<Item = Agreement> + '_ {
        self.agreed.iter().copied()
    }

    /// The proposer, if this node has agreed that the job is over and knows no outcome yet.
    pub(crate) fn closed_by(&self, job: JobId) -> Option<NodeId> {
        let at = self.agreed.partition_point(|agreed| agreed.job < job);
        self.agreed.get(at).filter(|agreed| agreed.job == job).map(|agreed| agreed.by)
    }

    /// Takes back what was agreed to; returns whether there was anything.
    pub(crate) fn reopen(&mut self, job: JobId, by: NodeId, number: u64) -> bool {
        self.place(job, by, number).map(|at| self.agreed.remove(at)).is_some()
    }
}

impl Index<JobId> for Jobs {
    type Output = JobLog;

    /// A job that is known.
    fn index(&self, job: JobId) -> &JobLog {
        &self.logs[&job]
    }
}

#[cfg(test)]
mod tests {
    use cortado_protocol::job::JobEntry;

    use super::*;

    const JOB: JobId = JobId(1);

    fn seconds(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn a_moved_job_takes_the_idle_time_of_its_earlier_holder() {
        let mut jobs = Jobs::default();
        jobs.seen(JOB, seconds(5), true);
        assert!(jobs[JOB].life.guessed);
        jobs.was_idle(JOB, seconds(6), seconds(100), seconds(1));
        assert_eq!((jobs[JOB].life.before, jobs[JOB].life.guessed), (seconds(100), false));
        jobs.was_idle(JOB, seconds(6), seconds(200), seconds(100));
        assert_eq!(jobs[JOB].life.before, seconds(100), "the shorter one holds");
        jobs.seen(JOB, seconds(7), false);
        assert_eq!(jobs[JOB].life.before, Duration::ZERO);
    }

    #[test]
    fn a_job_is_closed_while_any_proposal_is_agreed_to() {
        let (a, b) = ("a".parse().unwrap(), "b".parse().unwrap());
        let mut jobs = Jobs::default();
        jobs.agree(JOB, a, 1, false);
        jobs.agree(JOB, b, 2, false);
        assert!(!jobs.agreed_durably(JOB, a, 9), "another proposal");
        assert!(jobs.agreed_durably(JOB, a, 1));
        assert!(!jobs.reopen(JOB, a, 9));
        assert!(jobs.reopen(JOB, a, 1) && jobs.closed_by(JOB) == Some(b));
        assert!(jobs.reopen(JOB, b, 2) && jobs.closed_by(JOB).is_none());
    }

    #[test]
    fn entries_may_come_in_any_order_and_again() {
        let mut jobs = Jobs::default();
        for entry in [JobEntry::TableEnd { table: 1, batches: 4 }, JobEntry::Cancel] {
            jobs.apply(JOB, seconds(1), 0, entry.clone());
            jobs.apply(JOB, seconds(2), 0, entry);
        }
        assert_eq!(jobs[JOB].ends.iter().collect::<Vec<_>>(), [None, Some(4)]);
        assert!(jobs[JOB].cancelled && !jobs.forget(JOB) && jobs.get(JOB).is_none());
    }
}
