//! Answers a client once enough members have written a fact to disk. Owns the clients that wait
//! for that. The router calls it.
//!
//! Batches are in the log, and are acknowledged with `min_copies` copies. Some facts are in files beside the
//! log: deleted jobs, revoked tokens and certificates, forgotten members. Each node sends them to all others,
//! but its disk may be lost before that. So the node that received the client's request sends the fact with a
//! number to all members, itself included. Each member writes the fact down and sends the number back.

use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::client::{ClientResponse, ErrorKind};
use cortado_protocol::peer::{Fact, PeerMessage};
use cortado_protocol::{LogId, NodeId};

use crate::facts::Facts;
use crate::jobs::purpose::Origin;
use crate::maps::SmallMap;
use crate::outbox::Outbox;

/// How long a client waits for enough members.
const PATIENCE: Duration = Duration::from_millis(2_500);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Waiting {
    /// A client of this node, by the ticket of its request.
    Here(u64),
    /// A client of any node, whose request that node has passed on.
    There(Origin),
}

/// A fact that members are writing down.
struct PendingFact {
    clients: Vec<Waiting>,
    since: Duration,
    /// The members that have it on disk, each with the log in the same folder. A member that has lost
    /// that disk since, or has left, does not count.
    on_disk: SmallMap<NodeId, Option<LogId>>,
}

impl PendingFact {
    fn holders(&self, facts: &Facts) -> Vec<NodeId> {
        let holds = |(node, log): &&(NodeId, Option<LogId>)| {
            facts.peers.log_of(*node) == *log && !facts.roster.is_excluded(*node)
        };
        self.on_disk.iter().filter(holds).map(|(node, _)| *node).collect()
    }

    fn answer(&self, out: &mut Outbox, response: &ClientResponse) {
        for client in &self.clients {
            match *client {
                Waiting::Here(ticket) => out.reply(ticket, response.clone()),
                Waiting::There(origin) => out.answer(origin, response.clone(), Bytes::new()),
            }
        }
    }
}

/// The clients that wait until enough members have written a fact down.
#[derive(Default)]
pub(crate) struct MetadataQuorum {
    facts: SmallMap<u64, PendingFact>,
}

impl MetadataQuorum {
    /// Sends a fact to all members. The clients are answered once enough members have written it
    /// down.
    pub(crate) fn keep(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        fact: Fact,
        clients: Vec<Waiting>,
    ) {
        let number = out.fresh_id();
        let pending = PendingFact { clients, since: facts.now, on_disk: SmallMap::default() };
        self.facts.insert(number, pending);
        let members = facts.others().chain([facts.config.node]);
        out.send_to_all(members, &PeerMessage::Keep { number, fact: Box::new(fact) });
    }

    /// A member has the fact with this number on disk.
    pub(crate) fn on_kept(&mut self, facts: &Facts, out: &mut Outbox, from: NodeId, number: u64) {
        let Some(pending) = self.facts.get_mut(&number) else { return };
        pending.on_disk.insert(from, facts.peers.log_of(from));
        let holders = pending.holders(facts);
        if facts.map.suffice_among(facts.roster.size(), holders, facts.first_min_copies()) {
            pending.answer(out, &ClientResponse::Accepted);
            self.facts.remove(&number);
        }
    }

    /// Answers clients that have waited for too long: they have to repeat the request.
    pub(crate) fn tick(&mut self, facts: &Facts, out: &mut Outbox) {
        for (_, late) in self.facts.extract_if(|_, fact| facts.now >= fact.since + PATIENCE) {
            let copies = late.holders(facts).len();
            let wanted = facts.roster.size().min(facts.min_copies()).max(1);
            let message = format!(
                "this holds, but only {copies} of {wanted} members that have to keep it have written it \
                 down: repeat the command, or it may be lost with a disk"
            );
            late.answer(out, &ClientResponse::error(ErrorKind::Unavailable, message));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::effect::Effect;
    use crate::outbox::Out;
    use crate::testing::{facts_of, hello, node};

    #[test]
    fn a_disk_that_was_lost_meanwhile_counts_neither_for_the_answer_nor_in_it() {
        counts_not(|facts| {
            facts.peers.identify(&hello("b", 2));
        });
    }

    #[test]
    fn a_member_that_has_left_meanwhile_does_not_count_either() {
        counts_not(|facts| {
            facts.roster.depart(node("b"), 0);
        });
    }

    /// `b` has a fact on disk, and this happens to it: then the answer is that only one has it.
    fn counts_not(happens: impl FnOnce(&mut Facts)) {
        let (mut facts, mut out) = (facts_of(&["a", "b", "c"]), Outbox::new(1));
        facts.roster.see(Duration::ZERO, &facts.members.clone(), 0);
        facts.peers.identify(&hello("b", 1));
        let mut metadata_quorum = MetadataQuorum::default();
        let fact = Fact::Access(facts.access.clone());
        metadata_quorum.keep(&facts, &mut out, fact, vec![Waiting::Here(7)]);
        let number = *metadata_quorum.facts.keys().next().unwrap();
        metadata_quorum.on_kept(&facts, &mut out, node("b"), number);
        happens(&mut facts);
        metadata_quorum.on_kept(&facts, &mut out, facts.config.node, number);
        facts.now += PATIENCE;
        metadata_quorum.tick(&facts, &mut out);
        let told = std::iter::from_fn(|| out.next()).find_map(|out| match out {
            Out::Effect(Effect::Reply(7, response, _)) => Some(format!("{response:?}")),
            _ => None,
        });
        let told = told.expect("the client is answered");
        assert!(told.contains("only 1 of 2 members"), "{told}");
    }
}
