//! A rolling upgrade: nodes begin with an older protocol, and are restarted one by one with the newest.

use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::client::ClientRequest;
use cortado_protocol::entry::Entry;
use cortado_protocol::job::JobEntry;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::stream::StreamRequest;
use cortado_protocol::version::Protocols;
use cortado_protocol::{Edge, META_SLOT, Rules, frame};

use crate::event::Event;
use crate::versions::{OLD, Upgraded};
use crate::world::World;

impl World {
    /// The versions of a node that is set up now: the old ones until the upgrade is over.
    pub(crate) fn protocols_of_new_node(&self) -> Protocols {
        let is_old = self.nodes.iter().any(|node| node.protocols == OLD);
        if is_old { OLD } else { Protocols::ALL }
    }

    /// Restarts the next old node with the new program.
    pub(crate) fn upgrade_next(&mut self, pause: Duration) {
        let Some(node) = self.nodes.iter().position(|node| node.protocols == OLD) else {
            return;
        };
        self.nodes[node].protocols = Protocols::ALL;
        self.upgraded.nodes += 1;
        if self.nodes[node].process.is_some() {
            self.crash_again(node, 0);
        }
        self.plan(pause, Event::Upgrade(pause));
    }

    /// Tells the writers when all running nodes have protocol 25 in force.
    pub(crate) fn watch_protocol(&self) {
        let since = &mut self.journal.borrow_mut().protocol_25_since;
        let running = self.nodes.iter().filter_map(|node| node.process.as_ref());
        let in_force = running.map(|process| process.core.versions().in_force);
        if since.is_none() && in_force.min().flatten() >= Some(25) {
            *since = Some(self.now);
        }
    }

    /// A batch of this edge was acknowledged.
    pub(crate) fn count_during_upgrade(&mut self, edge: Edge) {
        let is_mixed = self.upgraded.nodes > 0 && self.protocols_of_new_node() == OLD;
        let Upgraded { batches, event_batches, .. } = &mut self.upgraded;
        *(if edge.is_publisher() { event_batches } else { batches }) += usize::from(is_mixed);
    }

    /// Names the rules in a request for new work. A client keeps to them when it repeats the request.
    pub(crate) fn name_rules(&mut self, request: ClientRequest) -> ClientRequest {
        // Columns need the newest rules.
        let is_old = self.protocols_of_new_node() == OLD && self.scenario.views.is_none();
        let present = if is_old { self.scenario.old_rules } else { Rules::NEWEST };
        let mut rules = |work| *self.upgraded.chosen.entry(work).or_insert(present);
        match request {
            ClientRequest::Submit(spec) => ClientRequest::submit(rules((spec.job, None)), spec),
            ClientRequest::Stream(job, StreamRequest::PutSchemas { set, files }) => {
                let request = StreamRequest::put_schemas(rules((job, Some(set))), set, files);
                ClientRequest::Stream(job, request)
            }
            other => other,
        }
    }

    /// Checks that an old node gets no message and no record that its release could not read. A node that joins
    /// may, until the members have heard its terms.
    pub(crate) fn check_readable(&mut self, to: usize, message: &PeerMessage, tail: &Bytes) {
        let node = &self.nodes[to];
        if node.protocols != OLD || to >= self.scenario.nodes {
            return;
        }
        let is_record = matches!(message, PeerMessage::Store | PeerMessage::Moved);
        if message.since() > OLD.newest || is_record && is_new_record(tail) {
            let message = format!("{message:?}");
            self.violation = Some(format!("{} is old, and was sent {message:.100}", node.id));
        }
    }
}

fn is_new_record(bytes: &Bytes) -> bool {
    let Ok(entry) = Entry::decode(bytes) else { return false };
    let Some(meta) = entry.delta(META_SLOT) else { return false };
    entry.head.key.edge == Edge::JOB
        && frame::from_postcard::<JobEntry>(&meta).is_ok_and(|entry| entry.since() > OLD.newest)
}
