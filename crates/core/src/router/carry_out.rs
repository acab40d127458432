//! Carries out the requests of components, in order.

use bytes::Bytes;
use cortado_protocol::NodeId;
use cortado_protocol::peer::{Cargo, PeerMessage, ShardMessage};
use cortado_protocol::stage::StageMessage;

use super::Core;
use crate::clients::views;
use crate::cluster::link::{Overflow, Pushed};
use crate::cluster::undeliverable;
use crate::effect::Effect;
use crate::jobs::purpose::Purpose;
use crate::outbox::{INTERNAL_TICKET, Out};

impl Core {
    /// Empties the outbox, and handles what this node asks of itself, until nothing is left.
    pub(super) fn carry_out_all(&mut self) {
        loop {
            self.carry_out();
            if let Some((from, message, tail)) = self.local.pop_front() {
                self.on_message(from, message, tail);
            } else if let Some(internal) = self.internal.pop_front() {
                self.on_internal(internal);
            } else if !self.follow_outboxes() {
                return;
            }
        }
    }

    /// Empties the outbox.
    pub(super) fn carry_out(&mut self) {
        while let Some(out) = self.out.next() {
            match out {
                Out::Internal(..)
                | Out::Effect(
                    Effect::Reply(INTERNAL_TICKET.., ..) | Effect::BatchReply(INTERNAL_TICKET.., _),
                ) => self.internal.push_back(out),
                Out::Send(to, message, tail) => self.post(to, message, tail),
                Out::Run(.., Purpose::Plan(key)) if !self.facts.plans.begin(key) => {}
                Out::Run(id, task, purpose) => {
                    self.tasks.insert(id, purpose);
                    self.effects.push(Effect::Run(id, task));
                }
                Out::Effect(Effect::Reply(ticket, mut response, tail)) => {
                    views::explain_recovery(&self.facts, &mut response);
                    self.effects.push(Effect::Reply(ticket, response, tail));
                }
                Out::Effect(effect) => self.effects.push(effect),
            }
        }
    }

    fn post(&mut self, to: NodeId, message: PeerMessage, tail: Bytes) {
        if to == self.facts.config.node {
            self.local.push_back((to, message, tail));
            return;
        }
        // The node that waits for an answer may see this one although this one does not see it, if their
        // views change one after the other, or its membership datagrams get lost.
        let answers = matches!(message, PeerMessage::Answer { .. } | PeerMessage::JobIs { .. });
        let is_linked = answers && self.facts.peers.is_linked(to);
        if !is_linked && !self.facts.members.is_reachable(to) {
            return;
        }
        if let Some(preface) = self.preface(to) {
            self.push(to, preface, &Bytes::new());
        }
        self.push(to, message, &tail);
    }

    fn push(&mut self, to: NodeId, message: PeerMessage, tail: &Bytes) {
        let overflow = self.overflow(&message);
        match self.links.push(to, message, tail, overflow) {
            Pushed::Write(frame) => self.effects.push(Effect::Send(to, frame)),
            Pushed::Waits => {}
            Pushed::Dropped => self.handoff.offer_to(&self.facts, to),
            Pushed::TooLarge(message) => {
                let why = "is too large for one message between nodes (2 MiB, or 16 MiB with data)";
                self.undeliverable(to, *message, why);
            }
        }
    }

    /// What becomes of a message if its link is full. The outputs of a stream's round may be of any size.
    fn overflow(&self, message: &PeerMessage) -> Overflow {
        match message {
            PeerMessage::Output { job, .. } if self.facts.is_running_stream(*job) => {
                Overflow::WaitAlways
            }
            // Requests for their rows follow at once.
            PeerMessage::Shards(_, ShardMessage::Parcel { cargo: Cargo::Segments, .. }) => {
                Overflow::Queue
            }
            PeerMessage::Outputs { .. } | PeerMessage::Shards(_, ShardMessage::Parcel { .. }) => {
                Overflow::WaitAlways
            }
            PeerMessage::Output { .. } | PeerMessage::Stage(_, StageMessage::Part { .. }) => {
                Overflow::Wait
            }
            PeerMessage::Store | PeerMessage::Moved => Overflow::Drop,
            _ => Overflow::Queue,
        }
    }

    /// A peer can't take a message: the sender that waits for the answer gets an error.
    pub(super) fn undeliverable(&mut self, to: NodeId, message: PeerMessage, why: &str) {
        let answer = undeliverable::answer_for(&mut self.out, to, message, why);
        self.local.extend(answer.map(|answer| (to, answer, Bytes::new())));
    }
}
