//! An upgrade: all nodes restart together, and the work that has begun before keeps the rules of an earlier release.

use cortado_protocol::Rules;
use cortado_protocol::client::ClientRequest;
use cortado_protocol::stream::StreamRequest;

use crate::world::World;

impl World {
    /// Restarts all nodes that run.
    pub(crate) fn upgrade(&mut self) {
        self.upgraded.has_happened = true;
        for node in 0..self.nodes.len() {
            if self.nodes[node].process.is_some() {
                self.crash_again(node, 0);
            }
        }
    }

    /// Names the rules in a request for new work. A client keeps to them when it repeats the request.
    pub(crate) fn name_rules(&mut self, request: ClientRequest) -> ClientRequest {
        let is_before = self.scenario.upgrade.is_some() && !self.upgraded.has_happened;
        // Columns need the newest rules.
        let is_old = is_before && self.scenario.views.is_none();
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
}
