//! Streams that have ended. They take no steps, but clients still read their batches and their views.
//!
//! A member that was away at the end may come back with a copy that was never acknowledged. So the
//! [comparison](super::comparison) goes on.

use cortado_core::coordinator::{Facts, Next, Outbox, job_log_entry};
use cortado_protocol::JobId;

use super::Streams;
use super::comparison::Comparison;
use super::hosts::HostBook;

/// What the coordinator of such a stream keeps.
#[derive(Default)]
pub(super) struct Ended {
    pub(super) comparison: Comparison,
    pub(super) hosts: HostBook,
}

/// Whether this node coordinates a stream that has ended.
pub(super) fn is_ended_here(facts: &Facts, job: JobId) -> bool {
    let log = facts.jobs.get(job);
    log.is_some_and(|log| log.is_stream() && log.ended().is_some()) && facts.is_coordinator(job)
}

impl Ended {
    /// Takes in new verdicts, and goes on with the comparison.
    pub(super) fn compare(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        self.comparison.followed = facts.jobs[job].stream().verdicts.len();
        self.comparison.go_on(facts, out, job, None);
    }
}

impl Streams {
    /// Drives a job that is no running stream of this coordinator.
    pub(super) fn drive_ended(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> Next {
        if let Some(stream) = self.all.remove(&job) {
            self.ended.insert(job, Ended { comparison: stream.comparison, ..Ended::default() });
        }
        let Some(ended) = self.ended.get_mut(&job) else { return Next::Nothing };
        if !is_ended_here(facts, job) {
            self.ended.remove(&job);
            return Next::Nothing;
        }
        ended.compare(facts, out, job);
        self.reads.refuse_events(out, job, || ended.comparison.doubt_of_batches(facts, job));
        // If the entry is not stored, a later round of the comparison comes to the same verdicts.
        let verdicts = ended.comparison.take_verdicts(job);
        verdicts.map_or(Next::Nothing, |entry| Next::Replicate(job_log_entry(job, &entry).into()))
    }

    /// Drives the ended streams, until one has something to write.
    pub(super) fn tick_ended(&mut self, facts: &Facts, out: &mut Outbox) -> Next {
        let jobs = Vec::from_iter(self.ended.keys().copied());
        let mut steps = jobs.into_iter().map(|job| self.drive(facts, out, job));
        steps.find(|next| !matches!(next, Next::Nothing)).unwrap_or(Next::Nothing)
    }
}
