//! Before a stream ends, all members are asked for entries of its job log: a coordinator that this node did not see may
//! have opened another publisher. Then a last output batch marks the end.

use std::collections::BTreeSet;

use cortado_core::coordinator::Facts;
use cortado_protocol::NodeId;

/// How far the end of a stream is.
#[derive(Default)]
pub(super) struct Ending {
    /// Whether enough members have answered since the last change of members.
    pub(super) has_asked: bool,
    answered: BTreeSet<NodeId>,
    /// Whether the batch that ends the stream is durable.
    pub(super) is_marked: bool,
}

impl Ending {
    /// The members are asked by this node.
    pub(super) fn ask(&mut self, node: NodeId) {
        self.answered = [node].into();
    }

    /// A member has sent all that it has.
    pub(super) fn heard(&mut self, from: NodeId) {
        self.answered.insert(from);
    }

    /// No node has sent more entries. That proves nothing of those that did not answer in time.
    pub(super) fn conclude(&mut self, facts: &Facts) {
        self.has_asked = facts.are_read_quorum(&self.answered);
    }

    /// The answers to the open question do not count.
    pub(super) fn count_again(&mut self) {
        self.answered.clear();
    }

    /// The members have changed, so they have to be asked again.
    pub(super) fn ask_again(&mut self) {
        self.has_asked = false;
    }
}
