//! Copies: entries that nodes offer to each other and fetch, and the drain of this node.

use std::time::Duration;

use cortado_protocol::peer::EdgeCoverage;
use cortado_protocol::{JobId, LogId, NodeId, SlotSet};

use super::Core;
use crate::coordinator::Event;
use crate::jobs::purpose::Fetch;
use crate::jobs::task::TaskOutput;
use crate::storage::handoff::Have;

impl Core {
    pub(super) fn tick_copies(&mut self) {
        if self.facts.look_for_absent() {
            self.handoff.sweep_now();
        }
        self.handoff.tick(&self.facts, &mut self.out);
        self.transfers.peers().into_iter().for_each(|peer| self.serve(peer));
        self.check_drained();
    }

    /// A holder offers entries. It is notified first of those that no node needs any more.
    pub(super) fn on_offer(
        &mut self,
        from: NodeId,
        (job, round): (JobId, u64),
        held: Vec<EdgeCoverage>,
    ) {
        if let Some(held) = self.notices(from, job).sift_offer(held) {
            self.handoff.incoming.on_offer(&self.facts, &mut self.out, from, job, round, held);
        }
    }

    /// An owner confirms what it holds: this node drops copies that it does not own, or leaves.
    pub(super) fn on_have(&mut self, from: NodeId, have: Have) {
        let job = have.job;
        let Some(slots) = self.handoff.on_have(&self.facts, from, have) else { return };
        if !slots.is_empty() {
            self.release(job, slots);
        }
        self.check_drained();
    }

    /// The same for many jobs that are done.
    pub(super) fn on_have_done(&mut self, from: NodeId, answer: (u64, LogId), others: Vec<JobId>) {
        for (job, slots) in
            self.handoff.on_have_done(&self.facts, &mut self.out, from, answer, others)
        {
            self.release(job, slots);
        }
        self.check_drained();
    }

    /// Drops the copies of slots that their owners have, unless work here needs them. Work that fetches the batches
    /// of several jobs would otherwise lose the first ones while it waits for the last ones.
    fn release(&mut self, job: JobId, slots: SlotSet) {
        let needed = slots.and(self.slot_tasks.needed(&self.facts, job));
        if slots != needed {
            self.facts.ledger.release(&mut self.out, job, slots.minus(needed));
        }
        self.handoff.offer_slots(&self.facts, job, needed);
    }

    /// A peer wants entries.
    pub(super) fn on_fetch(&mut self, fetch: Fetch, wanted: &[EdgeCoverage], urgent: bool) {
        if self.notices(fetch.from, fetch.job).forgotten() {
            return fetch.end(&self.facts, &mut self.out, None);
        }
        self.notices(fetch.from, fetch.job).before_fetch(wanted);
        self.transfers.fetch(&self.facts, fetch, wanted, urgent);
        self.serve(fetch.from);
    }

    /// Continues a peer's fetches, as far as its link has room.
    pub(super) fn serve(&mut self, peer: NodeId) {
        let room = self.links.room(peer);
        for fetch in self.transfers.serve(&self.facts, &mut self.out, (peer, room)) {
            let idle_ms = self.idle(fetch.job).map(|idle| idle.as_millis() as u64);
            fetch.end(&self.facts, &mut self.out, idle_ms);
        }
    }

    /// Entries for a peer's fetch were read. The bytes that are sent take their room before more is
    /// read.
    pub(super) fn on_read(&mut self, fetch: Fetch, output: TaskOutput) {
        let room = self.links.room(fetch.from);
        self.transfers.send(&mut self.out, fetch, output, room);
        self.carry_out();
        self.serve(fetch.from);
    }

    /// A peer has sent what it had. One of three components had asked for it.
    pub(super) fn on_fetched(
        &mut self,
        from: NodeId,
        (job, round): (JobId, u64),
        idle_ms: Option<u64>,
        lost_log: bool,
    ) {
        if lost_log {
            self.on_recovery(from);
        }
        if let Some(idle_ms) = idle_ms {
            self.job_was_idle(job, Duration::from_millis(idle_ms));
        }
        if let Some((_, attempt)) = self.slot_tasks.fetched(&self.facts, &mut self.out, from, round)
        {
            return self.tell_streams(Event::Gathered { from, job, attempt });
        }
        let knows_job = idle_ms.is_some();
        match self.answers.fetched(&self.facts, &mut self.out, (from, knows_job), job, round) {
            Some(next) => self.lead_answers(next),
            None => self.handoff.incoming.on_fetched(&self.facts, &mut self.out, job, round),
        }
    }

    pub(super) fn start_draining(&mut self) {
        self.handoff.drain(&mut self.out);
        self.check_drained();
    }

    /// This node leaves once the others have everything and have acknowledged its last messages. So
    /// the outbox is carried out first.
    pub(super) fn check_drained(&mut self) {
        if !self.handoff.is_draining() {
            return;
        }
        let (now, min_copies) = (self.facts.now, self.facts.min_copies());
        let votes = self.facts.catalog.has_vote_to_give(now, min_copies);
        let replicating = !self.hand_over_state() || self.replicator.is_busy() || votes;
        if self.handoff.is_drained(&self.facts, replicating, &mut self.out) {
            self.carry_out();
            let mut peers = self.facts.members.reachable.iter();
            let heard = peers.all(|peer| self.links.oldest_unacknowledged(*peer).is_none());
            self.handoff.leave(&self.facts, heard, &mut self.out);
        }
    }
}
