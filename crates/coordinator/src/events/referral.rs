//! Referrals keep the events of audits and checks away from the coordinator.
//!
//! The coordinator decides which batches a client gets, and from which workers. The client's node then fetches them. If anything fails,
//! that node asks again, and the coordinator reads the events itself: only it can choose other workers, or call events lost.
//! Only the coordinator learns of a [doubt](Reads::refuse_events) about the copies, so it then *recalls* its referrals.

use bytes::Bytes;
use cortado_core::coordinator::{Facts, Origin, Outbox};
use cortado_protocol::client::{ClientResponse, ErrorKind};
use cortado_protocol::peer::{PeerMessage, ShardMessage};
use cortado_protocol::{Edge, JobId, frame};
use serde::{Deserialize, Serialize};

use super::{Read, Reads, RequestKind};
use crate::errors::refuse;
use crate::slot_round::{Assignment, SlotRound};

#[derive(Serialize, Deserialize)]
struct Referral {
    edge: Edge,
    wanted: RequestKind,
    assignment: Assignment,
}

impl Reads {
    /// Begins a read, at its client's node if possible. Returns the answer if there is one now.
    pub(super) fn refer_or_ask(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        origin @ (node, id): Origin,
        read: Read,
    ) -> Option<ClientResponse> {
        let may_refer = node != facts.config.node && facts.is_reached_by_all(node);
        if !may_refer || self.referred.insert(origin, (read.job, facts.now)).is_some() {
            return self.ask(facts, out, origin, read);
        }
        let Read { job, edge, mut slots, wanted, .. } = read;
        let referral = Referral { edge, wanted, assignment: slots.assignment(facts, job) };
        let tail = frame::to_postcard(&referral);
        out.send_with(node, PeerMessage::Shards(job, ShardMessage::Refer(id)), tail);
        None
    }

    /// Tells the nodes that may still read events of a stream to ask again.
    pub(super) fn recall(&mut self, out: &mut Outbox, job: JobId) {
        for ((node, id), _) in self.referred.extract_if(.., |_, (of_job, _)| *of_job == job) {
            out.send(node, PeerMessage::Shards(job, ShardMessage::Recall(id)));
        }
    }

    /// Ends a referred read.
    pub(crate) fn on_recalled(&mut self, out: &mut Outbox, origin: Origin) {
        if self.all.extract_if(origin..=origin, |_, read| read.is_referred).next().is_some() {
            refuse(out, origin, ErrorKind::Unavailable, "the members are comparing their copies");
        }
    }

    /// Begins the read of an encoded referral.
    pub(crate) fn on_referred(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (origin, job): (Origin, JobId),
        referral: &[u8],
    ) {
        let Ok(Referral { edge, wanted, assignment }) = frame::from_postcard(referral) else {
            return;
        };
        let slots = SlotRound::assigned(out, assignment);
        let read = Read { is_referred: true, ..Read::new(facts, job, edge, slots, wanted) };
        if let Some(refusal) = self.ask(facts, out, origin, read) {
            out.answer(origin, refusal, Bytes::new());
        }
    }
}

#[cfg(test)]
mod tests {
    use cortado_core::testing::{Out, facts_of, node, outbox};
    use cortado_protocol::{Coverage, SlotSet};

    use super::*;

    fn sent(out: &mut Outbox) -> (PeerMessage, Bytes) {
        let Some(Out::Send(_, message, tail)) = out.next() else { panic!("nothing is sent") };
        (message, tail)
    }

    #[test]
    fn a_doubt_of_the_coordinator_ends_the_read_at_the_clients_node() {
        let (at_a, at_b) = (facts_of(&["a", "b"]), facts_of(&["b", "a"]));
        let (mut coordinator, mut entry, mut out) = (Reads::default(), Reads::default(), outbox());
        let (origin, job, edge) = ((node("b"), 7), JobId(1), Edge::publisher("p", 0));
        let slots = SlotRound::events(SlotSet::first(1), edge, &Coverage::range(0, 1));
        let wanted =
            RequestKind::Events { from: 0, next: 1, prefix: 1, gone: 0, left_out: SlotSet::EMPTY };
        let read = Read::new(&at_a, job, edge, slots, wanted);
        assert_eq!(coordinator.refer_or_ask(&at_a, &mut out, origin, read), None);
        let (_, referral) = sent(&mut out);
        entry.on_referred(&at_b, &mut out, (origin, job), &referral);
        assert!(matches!(sent(&mut out).0, PeerMessage::Work { .. }));

        coordinator.refuse_events(&mut out, job, || Some("a doubt".to_owned()));
        assert_eq!(sent(&mut out).0, PeerMessage::Shards(job, ShardMessage::Recall(7)));
        entry.on_recalled(&mut out, origin);
        let (PeerMessage::Answer { id: 7, response }, _) = sent(&mut out) else {
            panic!("the request is not answered")
        };
        assert!(matches!(*response, ClientResponse::Error(e) if e.kind == ErrorKind::Unavailable));
        assert!(entry.all.is_empty());
    }
}
