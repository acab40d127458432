//! Streams that have ended. They take no steps, but clients still read their batches and their views.
//!
//! A member that was away at the end may come back with a copy that was never acknowledged. So the
//! [comparison](super::comparison) goes on.

use cortado_core::coordinator::{Facts, Outbox};
use cortado_protocol::JobId;

use super::comparison::Comparison;
use super::hosts::ShardHosts;

/// What the coordinator of such a stream keeps.
#[derive(Default)]
pub(super) struct Ended {
    pub(super) comparison: Comparison,
    pub(super) hosts: ShardHosts,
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
