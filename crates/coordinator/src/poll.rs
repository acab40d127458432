//! Asks all members until enough of them have answered. Retirements, seals and vacuums do that.

use std::collections::BTreeSet;
use std::time::Duration;

use cortado_core::coordinator::Facts;
use cortado_protocol::NodeId;

/// Pause between two requests to members that have not answered yet.
const ASK_EVERY: Duration = Duration::from_secs(2);

/// A question to all known members, which is repeated until they have answered.
#[derive(Default)]
pub(super) struct Poll {
    answered: BTreeSet<NodeId>,
    first_at: Option<Duration>,
    at: Option<Duration>,
}

impl Poll {
    /// A member has answered.
    pub(super) fn heard(&mut self, node: NodeId) {
        self.answered.insert(node);
    }

    pub(super) fn has_heard(&self, node: NodeId) -> bool {
        self.answered.contains(&node)
    }

    /// Known members that have not answered.
    pub(super) fn open(&self, facts: &Facts) -> Vec<NodeId> {
        facts.roster.known().filter(|node| !self.answered.contains(node)).collect()
    }

    /// The same with the members that are out, whose disks keep what they had.
    pub(super) fn unheard(&self, facts: &Facts) -> Vec<NodeId> {
        facts.roster.all().filter(|node| !self.answered.contains(node)).collect()
    }

    /// Whether all known members have answered, and as many as there should be. Members that have left
    /// since do not count.
    pub(super) fn is_complete(&self, facts: &Facts) -> bool {
        let answered =
            self.answered.iter().filter(|node| !facts.roster.is_excluded(**node)).count();
        answered >= facts.expected_members() && self.open(facts).is_empty()
    }

    /// Whether the answers suffice. Members that can be reached are given a while; without the others, a quorum
    /// suffices. A member that has lost its log may lack what it had acknowledged, and
    /// does not count.
    pub(super) fn is_enough(&self, facts: &Facts) -> bool {
        let has_quorum = self.answered.contains(&facts.config.node)
            && facts.are_quorum(&facts.map, |node| self.answered.contains(&node));
        let waits = self.age(facts) < ASK_EVERY
            && self.open(facts).into_iter().any(|node| facts.members.is_reachable(node));
        self.is_complete(facts) || has_quorum && !waits
    }

    /// Time since the members were first asked.
    pub(super) fn age(&self, facts: &Facts) -> Duration {
        self.first_at.map_or(Duration::ZERO, |at| facts.now.saturating_sub(at))
    }

    /// Whether another coordinator has had its chance to finish, so that a higher ballot is due.
    pub(super) fn may_outbid(&self, facts: &Facts) -> bool {
        self.age(facts) >= 2 * ASK_EVERY
    }

    /// The members to ask now.
    pub(super) fn due(&mut self, facts: &Facts) -> Vec<NodeId> {
        if self.at.is_some_and(|at| facts.now < at + ASK_EVERY) {
            return Vec::new();
        }
        self.first_at.get_or_insert(facts.now);
        self.at = Some(facts.now);
        self.open(facts)
    }
}

#[cfg(test)]
mod tests {
    use cortado_core::testing::{depart, enrol, facts_of, node};

    use super::*;

    #[test]
    fn the_answer_of_a_member_that_has_left_since_does_not_count() {
        // Four members are expected, of which this node has not seen `c` yet.
        let mut facts = facts_of(&["a", "b", "d"]);
        facts.config.expected_nodes = 4;
        enrol(&mut facts);
        let mut poll = Poll::default();
        ["a", "b", "d"].into_iter().for_each(|name| poll.heard(node(name)));
        assert!(!poll.is_complete(&facts));
        depart(&mut facts, "d");
        assert!(!poll.is_complete(&facts), "`c` is still missing");
        poll.heard(node("c"));
        assert!(poll.is_complete(&facts));
    }
}
