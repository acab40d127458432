//! A node with a damaged record may lack what it has acknowledged, like one that has lost its log. Until its copies
//! are restored, its answers count for no quorum. Otherwise a query or a seal could leave out an acknowledged batch
//! whose other copy is away.

use cortado_protocol::NodeId;
use cortado_protocol::peer::PeerMessage;

use super::Core;

impl Core {
    /// A part of the log could not be read when it was opened. Call this before the first input.
    pub fn log_is_damaged(&mut self) {
        self.facts.peers.has_lost_log(self.facts.config.node, self.facts.now);
    }

    /// A record was removed from the index, because it can't be read.
    pub(super) fn on_damage(&mut self) {
        self.log_is_damaged();
        for peer in Vec::from_iter(self.facts.others()) {
            self.tell_doubt(peer);
        }
    }

    /// Tells a peer if this node's log is in doubt. Links keep their order, so the peer knows that before it reads
    /// the next answer.
    pub(super) fn tell_doubt(&mut self, peer: NodeId) {
        let me = self.facts.config.node;
        if peer != me && self.facts.peers.lost().contains_key(&me) && self.facts.has_protocol_23() {
            self.out.send(peer, PeerMessage::LogInDoubt);
        }
    }

    /// A peer's log is in doubt. It is offered its copies now, so that it has them before the doubt ends.
    pub(super) fn on_doubt(&mut self, peer: NodeId) {
        if !self.facts.peers.lost().contains_key(&peer) {
            self.facts.peers.has_lost_log(peer, self.facts.now);
            self.handoff.offer_again(&self.facts, peer);
        }
    }
}
