//! Chooses the voters.

use std::collections::BTreeSet;

use crate::seat::Seat;

/// Most voters.
pub(crate) const MOST: usize = 5;

/// So many voters give up their votes only to others. So a cluster whose nodes all stop keeps its majority. Drains leave
/// W members, which are at least half of these.
pub(crate) fn least(min_copies: usize) -> usize {
    (min_copies + 1).min(3)
}

/// Why a member's present seat may get a vote, the best reason first.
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

/// The voters that the group should have; `None` if too few of them answer.
pub(crate) fn choose(mut claims: Vec<(Claim, Seat)>, min_copies: usize) -> Option<BTreeSet<Seat>> {
    claims.sort_unstable();
    let staying = claims.iter().filter(|(claim, _)| *claim != Claim::Leaving).count();
    claims.truncate(staying.clamp(least(min_copies), MOST));
    let silent = claims.iter().filter(|(claim, _)| *claim == Claim::Silent).count();
    (2 * silent < claims.len()).then(|| claims.into_iter().map(|(_, seat)| seat).collect())
}

#[cfg(test)]
mod tests {
    use super::Claim::{Leaving, Ready, Silent, Working};
    use super::*;

    #[test]
    fn a_vote_moves_only_to_a_better_seat() {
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
            let chosen = choose(claims.iter().copied().zip((0..).map(Seat)).collect(), 2);
            assert_eq!(
                chosen,
                voters.map(|all| all.iter().copied().map(Seat).collect()),
                "{claims:?}"
            );
        }
    }
}
