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

    /// Gives new work with rules 1 those of the running release. A client keeps to them when it repeats the request.
    pub(crate) fn name_rules(&mut self, request: ClientRequest) -> ClientRequest {
        let is_before = self.scenario.upgrade.is_some() && !self.upgraded.has_happened;
        // Columns need the newest rules.
        let is_old = is_before && self.scenario.views.is_none();
        let present = if is_old { self.scenario.old_rules } else { Rules::NEWEST };
        let mut rules = |work| *self.upgraded.chosen.entry(work).or_insert(present);
        match request {
            ClientRequest::Submit(Rules::V1, spec) => {
                ClientRequest::Submit(rules((spec.job, None)), spec)
            }
            ClientRequest::Stream(job, StreamRequest::PutSchemas(Rules::V1, set, files)) => {
                ClientRequest::Stream(
                    job,
                    StreamRequest::PutSchemas(rules((job, Some(set))), set, files),
                )
            }
            other => other,
        }
    }
}
