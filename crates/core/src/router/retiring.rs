//! Retention: this node's promises to the coordinators of streams, and what is dropped once windows
//! are retired.

use std::time::Duration;

use cortado_protocol::job::JobEntry;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::stream::Floors;
use cortado_protocol::{Edge, JobId, NodeId, frame};

use super::Core;
use crate::coordinator::Event;
use crate::effect::{Effect, StateFile};
use crate::facts::Facts;
use crate::storage::state_files::{Erasure, Question, Then};
use crate::streams::purge::Purged;

/// With more publishers in its log, nothing of a stream stays for readers.
const CROWD: usize = 4_096;

/// For so much longer, replaced batches stay while a transaction has a lease. It may have pinned them.
const LEASED: Duration = Duration::from_secs(600);

impl Core {
    /// A coordinator wants windows to get no more revisions. This node stores none from now on, and
    /// answers once its promise is on disk. It promises nothing that is not due by its own clock; the coordinator asks again.
    pub(super) fn on_retire(
        &mut self,
        from: NodeId,
        job: JobId,
        (before_ms, generation): (i64, u32),
        due_ms: Option<i64>,
    ) {
        let is_early = due_ms.is_some_and(|due_ms| due_ms > self.facts.wall_ms.cast_signed());
        if self.notices(from, job).forgotten() || is_early {
            return;
        }
        if self.facts.retention.floors(job).is_some_and(|floors| floors.before_ms >= before_ms) {
            self.notices(from, job).retired();
        }
        let granted_ms =
            (self.facts.retention.promised(job) < Some(before_ms)).then_some(before_ms);
        self.facts.retention.promise(job, before_ms, generation);
        if granted_ms.is_some() {
            self.facts.retention.grant(job, before_ms, from);
            if from != self.facts.config.node {
                self.tell_streams(Event::Outvoted(job));
            }
        }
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

    /// Windows are retired. Their batches are dropped once that is on disk.
    pub(super) fn on_retired(&mut self, from: NodeId, job: JobId, floors: Floors) {
        if self.notices(from, job).forgotten() {
            return;
        }
        if self.facts.retention.retire(job, floors) {
            self.state_files.save(StateFile::Retention, Some(Then::DropRetired(job)));
        }
    }

    /// Makes the promises of a restored stream. Nothing below its floors was restored, so nothing lingers.
    pub(super) fn inherit_promises(&mut self, job: JobId) {
        let Facts { jobs, retention, .. } = &mut self.facts;
        let Some(((before_ms, generation), floors)) =
            jobs.get_mut(job).and_then(|log| log.take_promises())
        else {
            return;
        };
        retention.promise(job, before_ms, generation);
        self.state_files.save(StateFile::Retention, None);
        if let Some(floors) = floors {
            retention.retire(job, floors.clone());
            if retention.floors(job) == Some(&floors) {
                self.drop_retired(job, &floors);
            }
        }
    }

    /// The floors are on disk. Queries may still read what a compaction has replaced, so that stays for a while.
    pub(super) fn on_floors_saved(&mut self, job: JobId) {
        match self.facts.retention.floors(job).cloned() {
            Some(floors) if floors.floors.iter().any(|(edge, _)| edge.is_part()) => {
                self.facts.retention.linger(self.facts.now, job, floors)
            }
            Some(floors) => self.drop_retired(job, &floors),
            None => {}
        }
    }

    pub(super) fn tick_streams(&mut self) {
        self.tick_pacing();
        let is_leased =
            self.facts.catalog.state().is_some_and(|state| state.leases().are_held(0..u64::MAX));
        let Facts { retention, ledger, config, jobs, now, .. } = &mut self.facts;
        let is_crowded = |job| {
            ledger.bytes().0 > config.memory.index / 2 || jobs.stream(job).publishers.len() > CROWD
        };
        for (job, floors) in retention
            .take_lingering(if is_leased { now.saturating_sub(LEASED) } else { *now }, is_crowded)
        {
            self.drop_retired(job, &floors);
        }
    }

    /// A vacuum wants all that is below some floors to leave the disk.
    pub(super) fn on_purge(&mut self, from: NodeId, job: JobId, floors: Floors) {
        if !self.notices(from, job).forgotten()
            && Purged::is_known(self.facts.catalog.state(), job, &floors)
        {
            self.facts.retention.retire(job, floors);
            self.state_files.save(StateFile::Retention, Some(Then::Purge(job, from)));
        }
    }

    pub(super) fn purge(&mut self, job: JobId, coordinator: NodeId) {
        let Some(floors) = self.facts.retention.floors(job).cloned() else { return };
        self.drop_retired(job, &floors);
        let ticket = self.facts.retention.begin_purge(
            job,
            (coordinator, floors.before_ms),
            self.out.fresh_id(),
        );
        let records = Box::new(Purged::new(self.facts.catalog.state(), job, floors));
        self.collect(&self.facts.ledger.written().filter(|part| records.has_part(*part)).collect());
        self.copied_segments.release_all(&mut self.out);
        self.out.effect(Effect::Purge { ticket, records });
    }

    pub(super) fn on_purged(&mut self, ticket: u64) {
        if let Some((job, (coordinator, before_ms))) = self.facts.retention.end_purge(ticket) {
            let has_commits = self.facts.catalog.state().is_some_and(|state| state.purged() > 0);
            let left = if has_commits { Erasure::WRITES } else { &[] };
            self.erase(Erasure { job, coordinator, before_ms, left });
        }
    }

    pub(super) fn erase(&mut self, erasure: Erasure) {
        let Erasure { job, coordinator, before_ms, left } = erasure;
        let Some((file, left)) = left.split_first() else {
            return self.out.send(coordinator, PeerMessage::Purged { job, before_ms });
        };
        self.state_files.forget_journal(*file);
        self.state_files.save(*file, Some(Then::Erase(Erasure { left, ..erasure })));
    }

    fn drop_retired(&mut self, job: JobId, floors: &Floors) {
        self.facts.retention.stop_lingering(job, floors.before_ms);
        self.facts.ledger.retire(&mut self.out, job, floors);
        self.drop_needless_entries(job);
        // Work that waited for retired batches does not need them any more.
        self.slot_tasks.after_append(&self.facts, &mut self.out, job);
        self.handoff.incoming.go_on(&self.facts, &mut self.out, job);
        self.drive_stream(job);
    }

    /// Drops the entries of the job log about publishers that are over, and the needless ones about views.
    pub(super) fn drop_needless_entries(&mut self, job: JobId) {
        let Facts { jobs, ledger, .. } = &mut self.facts;
        let Some(log) = jobs.get_mut(job) else { return };
        let over = ledger.floors(job).map(|floors| log.take_over(floors)).unwrap_or_default();
        let is_held = |number: &u64| {
            ledger.edge(job, Edge::JOB).is_some_and(|held| held.meta().contains(*number))
        };
        let views = Vec::from_iter(log.stream().views.needless_entries().filter(is_held));
        let publishers = over.into_iter().flat_map(JobEntry::numbers_of);
        ledger.drop_entries(&mut self.out, job, publishers.chain(views));
    }
}
