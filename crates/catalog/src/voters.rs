//! Chooses the voters.
//!
//! A wiped or restored node is another voter, and begins as a learner. Its refill ends only after the old voter is
//! replaced. Draining nodes give up their votes, but the last three (two if W is 1) only to replacements. So a cluster
//! whose nodes all stop keeps its majority. A member that has left or is forgotten loses its vote.

use std::collections::BTreeSet;

use crate::voter_id::VoterId;

use cortado_protocol::topology::{Zone, in_turns};

/// Most voters.
pub(crate) const MOST: usize = 5;

/// So many voters give up their votes only to others. So a cluster whose nodes all stop keeps its majority. Drains leave
/// W members, which are at least half of these.
pub(crate) fn least(min_copies: usize) -> usize {
    (min_copies + 1).min(3)
}

/// Why a member's present voter id may get a vote, the best reason first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Claim {
    /// A voter that answers and takes roles.
    Working,
    /// A learner that does, and has caught up.
    Ready,
    /// A voter that does not answer.
    Silent,
    /// A voter that answers, and takes no roles.
    Leaving,
}

/// A member that may get a vote.
pub(crate) type Candidate<'z> = (Claim, VoterId, Option<&'z Zone>);

/// The voters that the group should have; `None` if too few of them answer.
pub(crate) fn choose(mut all: Vec<Candidate<'_>>, min_copies: usize) -> Option<BTreeSet<VoterId>> {
    all.sort_unstable();
    let mut all = in_turns(all, |(.., zone)| *zone);
    all.sort_by_key(|(claim, ..)| Claim::Ready.max(*claim));
    let staying = all.iter().filter(|(claim, ..)| *claim != Claim::Leaving).count();
    all.truncate(staying.clamp(least(min_copies), MOST));
    while let Some(at) = surplus(&all) {
        all.remove(at);
    }
    let silent = all.iter().filter(|(claim, ..)| *claim == Claim::Silent).count();
    (2 * silent < all.len()).then(|| all.into_iter().map(|(_, voter_id, _)| voter_id).collect())
}

/// The last voter of a zone without which there is no majority, if three zones answer.
fn surplus(voters: &[Candidate<'_>]) -> Option<usize> {
    let answering = voters.iter().filter(|(claim, ..)| *claim <= Claim::Ready);
    let zones = BTreeSet::from_iter(answering.filter_map(|(.., zone)| *zone));
    let has_half =
        |zone| 2 * voters.iter().filter(|(.., other)| *other == zone).count() >= voters.len();
    voters.iter().rposition(|(.., zone)| zones.len() >= 3 && has_half(*zone))
}

#[cfg(test)]
mod tests {
    use super::Claim::{Leaving, Ready, Silent, Working};
    use super::*;

    #[test]
    fn a_vote_moves_only_to_a_better_candidate() {
        for (claims, voters) in [
            (&[Working, Ready][..], Some(&[0, 1][..])),
            (&[Ready, Working, Working, Working, Working, Working], Some(&[1, 2, 3, 4, 5])),
            (&[Silent, Working, Working, Working, Working, Ready], Some(&[1, 2, 3, 4, 5])),
            (&[Silent, Silent, Working, Working, Working], Some(&[0, 1, 2, 3, 4])),
            (&[Leaving, Working, Working], Some(&[0, 1, 2])),
            (&[Leaving, Working, Working, Ready], Some(&[1, 2, 3])),
            (&[Leaving; 5], Some(&[0, 1, 2])),
            (&[Silent, Silent, Working, Working, Leaving], None),
        ] {
            let chosen = choose(
                claims.iter().zip(0..).map(|(claim, at)| (*claim, VoterId(at), None)).collect(),
                2,
            );
            assert_eq!(
                chosen,
                voters.map(|all| all.iter().copied().map(VoterId).collect()),
                "{claims:?}"
            );
        }
    }

    #[test]
    fn no_zone_of_three_gets_half_of_the_votes() {
        for (zones, voters) in
            [("aaabbcc", &[0, 1, 3, 4, 5][..]), ("aaabc", &[0, 3, 4]), ("aaaabb", &[0, 1, 2, 4, 5])]
        {
            let zones =
                Vec::from_iter(zones.chars().map(|name| Zone::try_from(name.to_string()).unwrap()));
            let all = zones
                .iter()
                .zip(0..)
                .map(|(zone, at)| (if at < 5 { Working } else { Ready }, VoterId(at), Some(zone)));
            assert_eq!(
                choose(all.collect(), 2),
                Some(voters.iter().copied().map(VoterId).collect()),
                "{zones:?}"
            );
        }
    }
}
