//! Notices: what this node sends a peer whose message shows that it has missed something about a job:
//! a tombstone, a manifest, retired windows, or a promise. They follow from the facts alone.

use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_protocol::job::JobEntry;
use cortado_protocol::peer::{EdgeCoverage, PeerMessage};
use cortado_protocol::{Coverage, Edge, EntryKey, JobId, NodeId, SlotSet, frame, limits};

use crate::facts::Facts;
use crate::jobs::log::job_log_entry;
use crate::maps::SmallMap;
use crate::outbox::Outbox;

/// Sends notices about one job to one node.
pub(crate) struct Notices<'a> {
    pub(crate) facts: &'a Facts,
    pub(crate) out: &'a mut Outbox,
    pub(crate) to: NodeId,
    pub(crate) job: JobId,
}

impl Notices<'_> {
    pub(crate) fn send(&mut self, message: PeerMessage) {
        self.out.send(self.to, message);
    }

    /// Sends the job's tombstone; returns whether there is one.
    pub(crate) fn forgotten(&mut self) -> bool {
        let Some(proof) = self.facts.ledger.tombstone(self.job).cloned() else { return false };
        self.send(PeerMessage::Forgotten { job: self.job, proof });
        true
    }

    /// Sends the job's manifest or tombstone; returns whether there is one.
    pub(crate) fn ended(&mut self) -> bool {
        if self.forgotten() {
            return true;
        }
        let Some(entry) = manifest_of(self.facts, self.job) else { return false };
        self.out.send_with(self.to, PeerMessage::Ended { job: self.job }, entry);
        true
    }

    /// Sends the stream's floors, if anything of it is retired.
    pub(crate) fn retired(&mut self) {
        if let Some(floors) = self.facts.retention.floors(self.job).cloned() {
            self.send(PeerMessage::Retired { job: self.job, floors });
        }
    }

    /// Sends the floors if some of these batches are retired here.
    fn retired_among(&mut self, parts: &[EdgeCoverage]) {
        let reaches_below = |part: &EdgeCoverage| {
            let floor = self.facts.ledger.floor(self.job, part.edge);
            part.coverage.intervals().first().is_some_and(|(start, _)| *start < floor)
        };
        if parts.iter().any(reaches_below) {
            self.retired();
        }
    }

    /// A node that asks for a job's log is about to act for the job. It may have joined after all members
    /// had promised something about the stream. So it receives the same promises before the log.
    fn promises(&mut self) {
        let Self { facts, job, .. } = *self;
        if let Some(promise) = facts.retention.request(job) {
            self.send(promise);
        }
        // The log says which publishers are sealed.
        for edge in facts.retention.frozen(job).filter(|edge| facts.seal(job, *edge).is_none()) {
            self.send(PeerMessage::Freeze { job, edge, from: 0, round: 0 });
        }
    }

    /// Sends what a node has to know before it gets these entries.
    pub(crate) fn before_fetch(&mut self, wanted: &[EdgeCoverage]) {
        if wanted.iter().any(|part| part.edge.is_upload()) {
            self.ended();
        }
        if wanted.iter().any(|part| part.edge == Edge::JOB) {
            self.promises();
        }
        self.retired_among(wanted);
        self.vacant_among(wanted);
    }

    /// Names the vacant slots of the batches of which such slots are wanted.
    fn vacant_among(&mut self, wanted: &[EdgeCoverage]) {
        let Self { facts, job, .. } = *self;
        let mut all = SmallMap::<_, BTreeMap<_, _>>::default();
        for part in wanted {
            let Some(index) = facts.ledger.edge(job, part.edge) else { continue };
            let is_wanted = |(_, vacant): &(u64, SlotSet)| !vacant.and(part.slots).is_empty();
            all.get_or_default(part.edge).extend(index.sparse(&part.coverage).filter(is_wanted));
        }
        for (edge, batches) in all {
            for batches in Vec::from_iter(batches).chunks(limits::BATCHES_PER_ANSWER) {
                self.send(PeerMessage::Vacant { job, edge, batches: batches.to_vec() });
            }
        }
    }

    /// Sends the reason why parts of an offer are not needed any more. Returns the rest of the offer; `None`
    /// if the job is forgotten.
    pub(crate) fn sift_offer(&mut self, mut held: Vec<EdgeCoverage>) -> Option<Vec<EdgeCoverage>> {
        if self.forgotten() {
            return None;
        }
        let is_batches = |part: &EdgeCoverage| part.edge.is_upload();
        let complete = self.facts.ledger.job(self.job).is_some_and(|held| held.is_complete());
        if complete && held.iter().any(is_batches) {
            self.ended();
            held.retain(|part| !is_batches(part));
        }
        self.retired_among(&held);
        Some(held)
    }

    /// A promise about windows is on disk: sends the outputs and publishers that are here. A publisher that
    /// this node is opening may be on no disk yet: it is among the entries that are `replicating`.
    pub(crate) fn retiring(&mut self, replicating: &[EntryKey], granted_ms: Option<i64>) {
        let Self { facts, job, .. } = *self;
        let Some(before_ms) = facts.retention.promised(job) else { return };
        let generation = facts.retention.generation(job);
        let sent = replicating.iter().filter(|key| key.edge == Edge::JOB);
        let mut publishers: Coverage = sent.map(|key| key.number).collect();
        let opening = Coverage::range(JobEntry::OPENING.start, JobEntry::OPENING.end);
        let all = EdgeCoverage { edge: Edge::JOB, slots: SlotSet::META, coverage: opening.clone() };
        let held = facts.ledger.edge(job, Edge::JOB).map(|log| log.held_of(&all, false));
        held.iter().flatten().for_each(|part| publishers.union(&part.coverage));
        // What is over lingers here for readers. The coordinator may have dropped it, and would wait for it in vain.
        let is_over = |edge: &Edge| facts.retention.floors(job).is_some_and(|at| at.is_over(*edge));
        let opened = facts.jobs.stream(job).publishers.keys();
        let over = opened.filter(|edge| is_over(edge)).map(|edge| JobEntry::numbers_of(*edge)[0]);
        let publishers = publishers.and(&opening).minus(&over.collect());
        let outputs = facts.ledger.edges(job, Edge::is_output);
        let outputs = outputs.map(|(edge, index)| (edge, index.end())).collect();
        let tail = granted_ms.as_ref().map(frame::to_postcard).unwrap_or_default();
        let promise = PeerMessage::Retiring { job, before_ms, generation, outputs, publishers };
        self.out.send_with(self.to, promise, tail);
    }

    /// A promise about a publisher is on disk: sends what is here of its batches, from number `from` on.
    pub(crate) fn frozen(&mut self, edge: Edge, from: u64, round: u64) {
        let coverage = Coverage::range(from, limits::NUMBERS);
        let all = EdgeCoverage { edge, slots: SlotSet::ALL, coverage };
        let index = self.facts.ledger.edge(self.job, edge);
        let held = index
            .map(|index| [index.held_of(&all, false), index.vacant_of(&all)].concat())
            .unwrap_or_default();
        let vote = self.facts.retention.vote(self.job, edge).map(frame::to_postcard);
        let answer = PeerMessage::Frozen { job: self.job, edge, round, held };
        self.out.send_with(self.to, answer, vote.unwrap_or_default());
    }
}

/// Sends the manifest of a job that is done to all members.
pub(crate) fn ended_to_all(facts: &Facts, out: &mut Outbox, job: JobId) {
    let Some(entry) = manifest_of(facts, job) else { return };
    for to in facts.others() {
        out.send_with(to, PeerMessage::Ended { job }, entry.clone());
    }
}

/// The encoded manifest of a job that is done.
fn manifest_of(facts: &Facts, job: JobId) -> Option<Bytes> {
    let done = facts.jobs.get(job).filter(|log| log.is_done() && !job.is_query())?.manifest()?;
    Some(job_log_entry(job, &JobEntry::Manifest(done.clone())).encode())
}
