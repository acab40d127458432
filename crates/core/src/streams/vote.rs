//! The agreement on the seal of a publisher: single-decree Paxos (Lamport, "Paxos Made Simple", 2001).
//!
//! A seal is made without the members that are away. One of them may hold the rest of a batch that was never
//! acknowledged, so two coordinators can come to different seals. A coordinator therefore asks under a *ballot*.
//! If a member has accepted a seal before, the coordinator proposes that seal in place of its own. It writes the
//! seal to the job log only when a quorum has accepted it.

use cortado_protocol::Edge;
use cortado_protocol::stream::Seal;
use serde::{Deserialize, Serialize};

/// The number of an attempt, and the edge of the coordinator that makes it. No two attempts have one ballot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Ballot {
    /// A later attempt has a greater one.
    pub number: u64,
    /// The edge of outputs of its coordinator.
    pub by: Edge,
}

/// What a coordinator asks of a member: to accept nothing under a lower ballot, and at last to accept a seal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    /// The attempt.
    pub ballot: Ballot,
    /// The seal to accept, in the attempt's last round.
    pub seal: Option<Seal>,
}

/// What a member has promised and accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote {
    /// The member accepts nothing under a lower ballot.
    pub promised: Ballot,
    /// The last seal that it has accepted, and under which ballot.
    pub accepted: Option<(Ballot, Seal)>,
}

impl Vote {
    /// The vote of a member that has received all that either of two members has.
    pub(crate) fn join(self, other: Self) -> Self {
        let accepted = self.accepted.into_iter().chain(other.accepted);
        let accepted = accepted.max_by_key(|(ballot, _)| *ballot);
        Self { promised: self.promised.max(other.promised), accepted }
    }

    /// The vote of a member after a proposal; `before` is its vote so far.
    pub(crate) fn after(before: Option<Self>, Proposal { ballot, seal }: Proposal) -> Self {
        match before {
            Some(before) if before.promised > ballot => before,
            before => {
                let accepted = seal.map(|seal| (ballot, seal));
                Self { promised: ballot, accepted: accepted.or_else(|| before?.accepted) }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_accepted_seal_is_reported_to_later_ballots_and_earlier_ones_change_nothing() {
        let ballot = |number| Ballot { number, by: Edge::output("a".parse().unwrap(), 1) };
        let seal = |end| Seal { end, ..Seal::default() };
        let propose =
            |vote, number, seal| Some(Vote::after(vote, Proposal { ballot: ballot(number), seal }));
        let vote = propose(propose(propose(None, 1, Some(seal(5))), 3, None), 2, Some(seal(6)));
        assert_eq!(vote, Some(Vote { promised: ballot(3), accepted: Some((ballot(1), seal(5))) }));
        assert_eq!(propose(vote, 3, Some(seal(5))).unwrap().accepted, Some((ballot(3), seal(5))));
    }
}
