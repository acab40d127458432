//! What an operator does about full disks and about losses, and how a cluster grows.

use cortado_core::Input;
use cortado_protocol::client::ClientRequest;
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::topology::CopiesRequest;

use crate::node::SimNode;
use crate::world::World;

impl World {
    /// Fills a disk, or gives it room again. The models of sessions expect their jobs to wait for room, so there no node is told.
    pub(crate) fn set_capacity(&mut self, node: usize, bytes: Option<u64>) {
        self.nodes[node].storage.set_capacity(bytes);
        if self.scenario.sessions == 0 && !self.scenario.grants {
            self.input(node, Input::DiskFull(bytes.is_some()));
        }
    }

    /// Adds nodes, like `cortado local add`.
    pub(crate) fn grow(&mut self, members: usize) {
        self.config.expected_nodes = members as u16;
        for node in self.nodes.len()..members {
            self.nodes.push(SimNode::new(node));
            self.start(node);
        }
    }

    /// A copy is lost here only while all data has enough others, which the nodes may not have proved yet. So the
    /// operator accepts at once what a node takes for a loss.
    pub(crate) fn watch_losses(&mut self, node: usize) {
        if self.nodes[node].process.as_ref().is_some_and(|process| process.core.may_have_lost()) {
            if self.scenario.grows() && self.scenario.strikes.is_empty() {
                self.violation =
                    Some(format!("{} takes one lost disk for a loss", self.nodes[node].id));
            }
            let (ticket, caller) = (u64::MAX, Caller::new("operator", Role::Admin));
            let request = ClientRequest::Copies(CopiesRequest::AcceptLoss);
            self.input(node, Input::Request { ticket, caller, request });
        }
    }
}
