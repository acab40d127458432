//! Forgetting jobs: a proposal that a job is over, the members' answers, and what follows.

use std::time::Duration;

use cortado_protocol::expiry::{ExpireAnswer, Forgotten, Reason};
use cortado_protocol::peer::{Fact, PeerMessage};
use cortado_protocol::{JobId, NodeId};

use super::Core;
use crate::cluster::metadata_quorum::Waiting;
use crate::coordinator::Event;
use crate::effect::{Effect, StateFile};
use crate::jobs::expiry::{self, Heard};
use crate::jobs::log::dropped;
use crate::jobs::purpose::Origin;
use crate::jobs::registry::Agreement;
use crate::storage::state_files::Then;

impl Core {
    /// Time since the last sign of life of a job, if the job is known.
    pub(crate) fn idle(&self, job: JobId) -> Option<Duration> {
        self.facts.idle(job, self.works(job))
    }

    /// Another node sends its time since the last sign of life.
    pub(super) fn job_was_idle(&mut self, job: JobId, idle: Duration) {
        if let Some(own) = self.idle(job) {
            self.facts.jobs.was_idle(job, self.facts.now, idle, own);
        }
    }

    pub(super) fn tick_expiry(&mut self) {
        let (coordination, streams) = (&self.coordination, &self.streams);
        let works = |job| coordination.works(job) || streams.works(job);
        let looked = self.expiry.tick(&self.facts, &mut self.out, &works);
        if looked.save {
            self.state_files.save(StateFile::Expiry, None);
        }
        for job in looked.undecided {
            self.answers.not_deleted(&mut self.out, job);
        }
        for agreed in looked.reopen {
            self.on_withdrawn(agreed.by, agreed.job, agreed.number);
        }
    }

    /// A coordinator proposes that the job is over. A member that agrees takes nothing new of the job from
    /// now on, and answers once its agreement is on disk.
    pub(super) fn on_expire(&mut self, from: NodeId, (job, number): (JobId, u64), reason: Reason) {
        if self.notices(from, job).forgotten() {
            return;
        }
        let works = self.works(job);
        if expiry::agrees(&self.facts, &mut self.out, from, (job, number), (reason, works)) {
            self.facts.jobs.agree(job, from, number, false);
            self.state_files.save(StateFile::Expiry, Some(Then::Agree { job, by: from, number }));
        }
    }

    /// A member answers a proposal of this node.
    pub(super) fn on_expiring(
        &mut self,
        from: NodeId,
        (job, number): (JobId, u64),
        answer: ExpireAnswer,
    ) {
        if self.notices(from, job).forgotten() {
            return;
        }
        match self.expiry.on_answer(&self.facts, &mut self.out, from, (job, number), answer) {
            Some(Heard::Idle(idle)) => self.job_was_idle(job, idle),
            Some(Heard::Over) => {
                self.state_files.save(StateFile::of_tombstone(job), Some(Then::Forget(job)))
            }
            None => {}
        }
    }

    /// A proposal of another node is withdrawn.
    pub(super) fn on_withdrawn(&mut self, from: NodeId, job: JobId, number: u64) {
        if self.facts.jobs.reopen(job, from, number) {
            self.state_files.save(StateFile::Expiry, None);
        }
    }

    /// A peer sends the proof that a job is forgotten for good.
    pub(super) fn on_forgotten(&mut self, from: NodeId, job: JobId, proof: Forgotten) {
        if expiry::is_proof(&self.facts, from, job, &proof) && !self.is_forgotten(job) {
            self.forget(job, proof);
            self.state_files.save(StateFile::of_tombstone(job), Some(Then::DropRecords(job)));
        }
    }

    /// A holder asks which of its jobs are forgotten.
    pub(super) fn on_have_forgotten(&mut self, from: NodeId, jobs: Vec<JobId>) {
        for job in jobs {
            self.notices(from, job).forgotten();
            // The other loads of a dropped table expire only if their holders know of the drop.
            if let Some(head) = self.facts.dropped_head(job).filter(|head| *head != job) {
                self.notices(from, head).forgotten();
            }
        }
    }

    /// The version of a file with this ticket, or a newer one, is on disk: carries out the actions
    /// that waited for it.
    pub(super) fn on_saved(&mut self, ticket: u64) {
        self.state_files.saved(ticket).into_iter().for_each(|then| self.follow(then));
    }

    fn follow(&mut self, then: Then) {
        match then {
            Then::Agree { job, by, number } => self.agreement_saved(job, by, number),
            Then::Forget(job) => self.tombstone_saved(job),
            Then::DropRecords(job) => self.drop_records(job),
            Then::SayRetiring { job, to, granted_ms } => {
                let replicating = self.replicator.of_job(job);
                self.notices(to, job).retiring(&replicating, granted_ms);
            }
            Then::SayFrozen { job, to, question } => {
                self.notices(to, job).frozen(question.edge, question.from, question.round);
            }
            Then::DropRetired(job) => self.on_floors_saved(job),
            Then::Purge(job, to) => self.purge(job, to),
            Then::Erase(erasure) => self.erase(erasure),
            Then::RosterWritten(members) => self.roster_written(members),
            Then::CatalogSaved(file) => self.catalog_saved(file),
            Then::BeginRefill => self.begin_refill(),
            Then::BeginSpreading(epoch) => self.begin_spreading(epoch),
            Then::TellDiskStatus => {
                self.disk_statuses.saved();
                self.spread_disk_status();
            }
            Then::TellRoster => self.tell_roster(),
            Then::SayKept { to, number } => self.out.send(to, PeerMessage::Kept { number }),
        }
    }

    /// An agreement is on disk. The proposer receives it, unless the proposal was withdrawn meanwhile.
    fn agreement_saved(&mut self, job: JobId, by: NodeId, number: u64) {
        if self.facts.jobs.agreed_durably(job, by, number) {
            let agreed = Agreement { job, by, number, durable: true };
            expiry::say_agreed(&self.facts, &mut self.out, agreed);
        }
    }

    /// The proof for a proposal of this node is on disk. Only now do the others receive it, so that a crash can't
    /// take it back.
    fn tombstone_saved(&mut self, job: JobId) {
        let proof = self.expiry.take_decided(job);
        if let Some(proof) = proof.filter(|_| !self.is_forgotten(job)) {
            self.forget(job, proof.clone());
            self.out.send_to_all(self.facts.others(), &PeerMessage::Forgotten { job, proof });
        }
        self.drop_records(job);
    }

    /// Sends a fact to all members. These clients are answered once enough members have it on disk.
    pub(super) fn keep(&mut self, fact: Fact, clients: Vec<Waiting>) {
        self.metadata_quorum.keep(&self.facts, &mut self.out, fact, clients);
    }

    /// Answers these clients once enough members have the proof of the job's deletion on disk.
    pub(super) fn confirm_deleted(&mut self, job: JobId, clients: Vec<Origin>) {
        let proof = self.facts.ledger.tombstone(job).filter(|_| !clients.is_empty());
        if let Some(proof) = proof.cloned() {
            let clients = clients.into_iter().map(Waiting::There).collect();
            self.keep(Fact::Forgotten { job, proof }, clients);
        }
    }

    /// Another node waits until this one has written a fact down.
    pub(super) fn on_keep(&mut self, from: NodeId, number: u64, fact: Fact) {
        let Some(file) = self.take_fact(from, fact) else { return };
        self.disk_statuses.wrote();
        if let Some(then) = self.state_files.once_saved(file, Then::SayKept { to: from, number }) {
            self.follow(then);
        }
    }

    /// Returns the file of a fact, unless the fact is refused.
    fn take_fact(&mut self, from: NodeId, fact: Fact) -> Option<StateFile> {
        match fact {
            Fact::Forgotten { job, proof } => self.on_tombstones(from, vec![(job, proof)]),
            Fact::Tombstones(page) => self.on_tombstones(from, page),
            Fact::Promises { job, promises } => {
                self.on_promises(from, job, &promises).then_some(StateFile::Retention)
            }
            Fact::Access(list) => self.on_access(&list).then_some(StateFile::Access),
            // This node vouches for new members already, and would count twice.
            Fact::Roster(_) if from == self.facts.config.node => Some(StateFile::Members),
            Fact::Roster(news) => {
                self.on_roster(from, &news);
                Some(StateFile::Members)
            }
        }
    }

    /// Returns the file of these tombstones, if they share one and all are proofs.
    fn on_tombstones(&mut self, from: NodeId, page: Vec<(JobId, Forgotten)>) -> Option<StateFile> {
        let file = StateFile::of_tombstone(page.first()?.0);
        for (job, proof) in page {
            if StateFile::of_tombstone(job) != file
                || !expiry::is_proof(&self.facts, from, job, &proof)
            {
                return None;
            }
            self.on_forgotten(from, job, proof);
        }
        Some(file)
    }

    /// The log may drop all records of a job.
    pub(super) fn drop_records(&mut self, job: JobId) {
        let groups = self.facts.ledger.take_groups(job);
        groups.for_each(|group| self.out.effect(Effect::Forget(group)));
    }

    /// A job is forgotten for good, and all its state is dropped. Coordination comes before replication;
    /// otherwise the entries that fail there would start the job over.
    fn forget(&mut self, job: JobId, proof: Forgotten) {
        let reason = proof.reason;
        self.facts.ledger.forget(job, proof);
        self.state_transfers.add(job);
        self.map_transfers.add(job);
        let agreed = self.facts.jobs.forget(job);
        self.coordination.forget(job);
        self.tell_streams(Event::Forgotten(job));
        let deleted = self.answers.forget(&mut self.out, job, reason);
        self.confirm_deleted(job, deleted);
        self.slot_tasks.forget(job);
        self.slot_tasks.after_append(&self.facts, &mut self.out, job);
        self.mapper.forget(&self.facts, &mut self.out, job, reason);
        self.handoff.forget(&[job].into());
        for key in self.replicator.of_job(job) {
            let failed = self.replicator.fail(&mut self.out, key, dropped(job, reason));
            self.entry_failed(failed);
        }
        self.expiry.forget(job);
        if agreed {
            self.state_files.save(StateFile::Expiry, None);
        }
        if self.facts.retention.forget(job) {
            self.state_files.save(StateFile::Retention, None);
        }
    }
}
