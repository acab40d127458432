//! Retention: this node's promises to the coordinators of streams, and what is dropped once windows
//! are retired.

use cortado_protocol::peer::EdgeCoverage;
use cortado_protocol::stream::Floors;
use cortado_protocol::{JobId, NodeId, frame};

use super::Core;
use crate::effect::StateFile;
use crate::facts::Facts;
use crate::storage::state_files::{Question, Then};
use crate::streams::retention::Promised;

impl Core {
    /// A coordinator wants windows to get no more revisions. This node stores none from now on, and
    /// answers once its promise is on disk.
    pub(super) fn on_retire(
        &mut self,
        from: NodeId,
        job: JobId,
        (before_ms, generation): (i64, u32),
    ) {
        if self.notices(from, job).forgotten() {
            return;
        }
        let granted_ms =
            Some(before_ms).filter(|_| self.facts.retention.promised(job) < Some(before_ms));
        self.facts.retention.promise(job, before_ms, generation);
        self.state_files
            .save(StateFile::Retention, Some(Then::SayRetiring { job, to: from, granted_ms }));
    }

    /// A coordinator wants to seal a publisher. This node takes no new batch of it from now on, and answers
    /// once its promise is on disk.
    pub(super) fn on_freeze(&mut self, from: NodeId, job: JobId, question: Question, tail: &[u8]) {
        if self.notices(from, job).forgotten() || !question.edge.is_publisher() {
            return;
        }
        if self.facts.ledger.is_over(job, question.edge) {
            return self.notices(from, job).retired();
        }
        self.facts.retention.freeze(job, question.edge);
        if let Ok(proposal) = frame::from_postcard(tail) {
            self.facts.retention.consider(job, question.edge, proposal);
        }
        let then = Then::SayFrozen { job, to: from, question };
        self.state_files.save(StateFile::Retention, Some(then));
    }

    /// A member has promised to take no new batch of a publisher.
    pub(super) fn on_frozen(
        &mut self,
        from: NodeId,
        job: JobId,
        (round, held): (u64, Vec<EdgeCoverage>),
        tail: &[u8],
    ) {
        self.streams.on_frozen(from, job, (round, held), frame::from_postcard(tail).ok());
        self.drive_stream(job);
    }

    /// A member has promised what this node asked for.
    pub(super) fn on_retiring(&mut self, from: NodeId, job: JobId, promised: &Promised) {
        self.streams.on_retiring(from, job, promised);
        self.drive_stream(job);
    }

    /// Windows are retired. Their batches are dropped once that is on disk.
    pub(super) fn on_retired(&mut self, from: NodeId, job: JobId, floors: Floors) {
        if self.notices(from, job).forgotten() {
            return;
        }
        if self.facts.retention.retire(job, floors) {
            self.state_files.save(StateFile::Retention, Some(Then::DropRetired(job)));
        }
    }

    /// The floors are on disk.
    pub(super) fn drop_retired(&mut self, job: JobId) {
        let Some(floors) = self.facts.retention.floors(job) else { return };
        self.facts.ledger.retire(&mut self.out, job, floors);
        self.drop_publishers(job);
        // Work that waited for retired batches does not need them any more.
        self.slot_tasks.after_append(&self.facts, &mut self.out, job);
        self.handoff.go_on_fetching(&self.facts, &mut self.out, job);
        self.drive_stream(job);
    }

    /// Drops the entries of the job log about publishers that are over.
    pub(super) fn drop_publishers(&mut self, job: JobId) {
        let Facts { retention, jobs, ledger, .. } = &mut self.facts;
        if let (Some(floors), Some(log)) = (retention.floors(job), jobs.get_mut(job)) {
            let over = log.take_over(floors);
            ledger.drop_publishers(&mut self.out, job, &over);
        }
    }
}
