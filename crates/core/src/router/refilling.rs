//! Refills: this node's own, and its part in those of other members.

use cortado_protocol::peer::PeerMessage;
use cortado_protocol::refill::{RefillRequest, RefillStep};
use cortado_protocol::{JobId, NodeId};

use super::Core;
use crate::effect::StateFile;
use crate::storage::state_files::Then;
use crate::tables::surroundings;

impl Core {
    pub(super) fn tick_refill(&mut self) {
        if self.disk_statuses.tick(&self.facts) {
            self.state_files.save(StateFile::Marks, Some(Then::TellDiskStatus));
        }
        self.refill.remind(&self.facts, &mut self.out);
        Vec::from_iter(self.refill.waiting()).into_iter().for_each(|member| self.prove_to(member));
        self.go_on_refilling();
    }

    /// This node's recovery is on disk.
    pub(super) fn begin_refill(&mut self) {
        if !self.facts.vouches(self.facts.config.node) {
            self.refill.begin(&mut self.out);
            self.go_on_refilling();
        }
    }

    pub(super) fn go_on_refilling(&mut self) {
        // After a refill, the operator may replace the next disk.
        let awaits_voter_id = || {
            self.facts.peers.lost().contains(&self.facts.config.node)
                && self.facts.catalog.awaits_voter_id(&surroundings::view(&self.facts))
        };
        if self.refill.go_on(&self.facts, &mut self.out) && !awaits_voter_id() {
            self.end_recovery();
        }
        self.spread_disk_status();
    }

    /// A recovering member asks for a step of its refill. One that does not know of its loss yet is told first.
    pub(super) fn on_refill(&mut self, from: NodeId, request: RefillRequest) {
        let is_peer = from != self.facts.config.node;
        if is_peer && !self.facts.peers.begins_refill(from, request.boot, request.has_lost) {
            return self.out.send(from, PeerMessage::LogLost);
        }
        if !self.refill.on_request(&mut self.out, from, request.round) {
            return;
        }
        self.state_transfers.end(from);
        match request.step {
            RefillStep::Void => {
                if request.has_lost {
                    self.void_copies_of(from);
                }
                self.refill.answer(&mut self.out, from);
            }
            RefillStep::Prove => {
                self.handoff.begin_proof(&self.facts, from, request.has_lost);
                self.prove_to(from);
            }
        }
    }

    /// Continues the proof for which a member waits.
    fn prove_to(&mut self, member: NodeId) {
        let has_state = member == self.facts.config.node
            || self.state_transfers.send(&self.facts, &mut self.out, member);
        let has_met_cluster = self.facts.catalog.is_in_force() || self.facts.never_seen() == 0;
        if has_state && has_met_cluster && self.handoff.is_proved(&self.facts, member) {
            self.refill.answer(&mut self.out, member);
            self.state_transfers.end(member);
            self.handoff.end_proof(member);
        }
    }

    /// A peer is gone, or has a new process: what was under way for it is dropped.
    pub(super) fn give_up_transfers(&mut self, peer: NodeId) {
        self.transfers.give_up(peer);
        self.refill.give_up(peer);
        self.state_transfers.end(peer);
        self.map_transfers.end(peer);
        self.handoff.end_proof(peer);
    }

    /// A member has a fact on disk, for which a client, a refill, a drain or the next map waits.
    pub(super) fn on_kept(&mut self, from: NodeId, number: u64) {
        self.metadata_quorum.on_kept(&self.facts, &mut self.out, from, number);
        self.state_transfers.on_kept(&self.facts, &mut self.out, from, number);
        self.map_transfers.on_kept(&self.facts, &mut self.out, from, number);
        if self.refill.waiting().any(|member| member == from) {
            self.prove_to(from);
        }
    }

    /// Adopts a peer's promises about a stream. Returns whether they can be read.
    pub(super) fn on_promises(&mut self, from: NodeId, job: JobId, promises: &[u8]) -> bool {
        if self.notices(from, job).forgotten() {
            return true;
        }
        let Ok(has_retired) = self.facts.retention.adopt(job, promises) else { return false };
        self.state_files.save(StateFile::Retention, has_retired.then_some(Then::DropRetired(job)));
        true
    }

    /// Sends the state files of this draining node to the others. Returns whether enough of them have all.
    pub(super) fn hand_over_state(&mut self) -> bool {
        let Self { facts, out, state_transfers, .. } = self;
        let others = || facts.live_others();
        let have_all =
            Vec::from_iter(others().filter(|node| state_transfers.send(facts, out, *node)));
        have_all.len() >= others().count().min(facts.replicas())
            && (facts.suffice(have_all) || !facts.suffice(others()))
    }
}
