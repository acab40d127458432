//! Versions: the terms of peers, the version in force, and messages that one side does not know.

use bytes::Bytes;
use cortado_protocol::peer::{LinkFrame, PeerMessage};
use cortado_protocol::version::Terms;
use cortado_protocol::{NodeId, frame};

use super::Core;
use crate::effect::StateFile;

impl Core {
    /// A peer has greeted this node: it may fit now, or fit no more.
    pub(super) fn on_terms(&mut self, peer: NodeId, terms: Option<Terms>) {
        if self.facts.agreement.hear(peer, terms) {
            self.leave_outdated_protocol();
            self.take_members();
        }
    }

    /// The members may have promised a newer version. Without a job no record depends on it.
    pub(super) fn tick_protocol(&mut self) {
        self.leave_outdated_protocol();
        if self.facts.jobs.iter().next().is_some() {
            self.fix_protocol();
        }
    }

    /// Ends an upgrade with a stop: puts this node's oldest version in force once most members run a newer program.
    pub(super) fn leave_outdated_protocol(&mut self) {
        let answering = &self.facts.told.reachable;
        if self.facts.agreement.is_outgrown_by(answering)
            && 2 * answering.len() > self.facts.expected_members()
        {
            self.fix_version(self.facts.config.protocols.oldest);
        }
    }

    /// Fixes the version that all members have promised, because a record may depend on it from now on.
    pub(super) fn fix_protocol(&mut self) {
        if self.facts.agreement.fixed() < Some(self.facts.config.protocols.newest)
            && let Some(version) = self.facts.in_force()
        {
            self.fix_version(version);
        }
    }

    /// A peer says that a version is in force. It has to speak that version itself.
    pub(super) fn on_in_force(&mut self, from: NodeId, version: u32) {
        if self.facts.agreement.terms(from).is_some_and(|terms| terms.protocols.contains(version)) {
            self.fix_version(version);
        }
    }

    /// A version is in force for good. Every node passes that on, so a peer hears it before any record of
    /// that version.
    fn fix_version(&mut self, version: u32) {
        if !self.facts.agreement.fix(version) {
            return;
        }
        tracing::info!(version, "all members speak this protocol: it is in force");
        self.state_files.save(StateFile::Protocol, None);
        let me = self.facts.config.node;
        let others = self.facts.told.reachable.iter().copied().filter(|node| *node != me);
        self.out.send_to_all(others, &PeerMessage::InForce(version));
        self.take_members();
    }

    /// A message arrived on a link. A node that is held to an older version knows only the messages of that
    /// version, like the release that it stands for.
    pub(super) fn on_link_message(
        &mut self,
        (from, seq): (NodeId, u64),
        message: PeerMessage,
        tail: Bytes,
    ) {
        if message.since() <= self.facts.config.protocols.newest {
            return self.on_message(from, message, tail);
        }
        self.answer_unknown(from, frame::to_postcard(&LinkFrame::Message { seq, message }));
    }

    /// Returns the head of a message that this node does not know to its sender.
    pub(super) fn answer_unknown(&mut self, to: NodeId, head: Bytes) {
        tracing::warn!(peer = %to, "a peer sent a message that this version does not know");
        self.out.send_with(to, PeerMessage::Unknown, head);
    }

    /// A peer does not know a message of this node: whoever waits for the answer gets an error.
    pub(super) fn on_unknown(&mut self, from: NodeId, head: &[u8]) {
        if let Ok(LinkFrame::Message { message, .. }) = frame::from_postcard(head) {
            self.undeliverable(
                from,
                message,
                &format!("is unknown to {from}, which needs an update"),
            );
        }
    }
}
