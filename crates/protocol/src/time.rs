//! The time of a cluster. No single clock is believed: what expires for good, and what dates an event, goes by the clocks of a
//! majority of the members that agree with each other.

use serde::{Deserialize, Serialize};

/// Two clocks agree if they differ by at most so many milliseconds.
pub const TOLERANCE_MS: u64 = 30_000;

/// What the members' clocks show at one moment, in milliseconds since the Unix epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterTime {
    /// The time that a majority of the members has reached, if the clocks of a majority agree.
    pub agreed_ms: Option<u64>,
    /// The earliest clock that may be right: one that agrees with that time. Without such a time, any clock may be right.
    pub earliest_ms: u64,
    /// The latest such clock.
    pub latest_ms: u64,
}

impl ClusterTime {
    /// Compares a member's own clock with those that it knows of the others, in a cluster of so many members.
    #[must_use]
    pub fn of(own_ms: u64, others_ms: impl IntoIterator<Item = u64>, members: usize) -> Self {
        let mut clocks = Vec::from_iter(others_ms.into_iter().chain([own_ms]));
        clocks.sort_unstable();
        let majority = members.max(clocks.len()) / 2 + 1;
        let agree = |some: &[u64]| some[majority - 1] - some[0] <= TOLERANCE_MS;
        // Any two majorities overlap, so this clock lies among those that agree.
        let agreed_ms =
            clocks.windows(majority).any(agree).then(|| clocks[clocks.len() - majority]);
        clocks.retain(|clock_ms| agreed_ms.is_none_or(|at| at.abs_diff(*clock_ms) <= TOLERANCE_MS));
        let (earliest_ms, latest_ms) = (clocks[0], clocks[clocks.len() - 1]);
        Self { agreed_ms, earliest_ms, latest_ms }
    }

    /// The time by which things may expire. Without an agreeing majority there is none.
    #[must_use]
    pub fn passed_ms(&self) -> Option<u64> {
        self.agreed_ms.map(|_| self.earliest_ms)
    }

    /// Whether a clock that shows this time is far from an agreeing majority.
    #[must_use]
    pub fn refutes(&self, clock_ms: u64) -> bool {
        self.agreed_ms.is_some_and(|at| at.abs_diff(clock_ms) > TOLERANCE_MS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_800_000_000_000;
    const DAY: u64 = 86_400_000;

    #[test]
    fn one_clock_of_three_moves_nothing_wherever_it_is() {
        for wrong in [NOW + 200 * DAY, NOW - 300_000, 0, u64::MAX] {
            for (own, others) in [(wrong, [NOW, NOW + 9]), (NOW, [wrong, NOW + 9])] {
                let time = ClusterTime::of(own, others, 3);
                assert_eq!((time.passed_ms(), time.latest_ms), (Some(NOW), NOW + 9));
                assert!(time.refutes(wrong) && !time.refutes(NOW) && !time.refutes(NOW + 9));
            }
        }
    }

    #[test]
    fn without_an_agreeing_majority_nothing_has_passed_and_nobody_is_wrong() {
        let cases: [(&[u64], usize); 5] = [
            (&[NOW + DAY], 2),
            (&[NOW + DAY], 3),
            (&[], 3),
            (&[NOW, NOW + DAY, NOW + DAY], 4),
            // A member that is out has a clock, too.
            (&[NOW + DAY], 1),
        ];
        for (others, members) in cases {
            let time = ClusterTime::of(NOW, others.iter().copied(), members);
            assert_eq!((time.passed_ms(), time.earliest_ms), (None, NOW), "{others:?}");
            assert!(!time.refutes(NOW) && !time.refutes(NOW + DAY));
        }
    }

    #[test]
    fn a_cluster_of_one_agrees_with_itself() {
        assert_eq!(ClusterTime::of(NOW, [], 1).passed_ms(), Some(NOW));
    }

    #[test]
    fn no_clock_of_an_agreeing_majority_is_refuted() {
        let time = ClusterTime::of(NOW, [NOW + TOLERANCE_MS, NOW + 2 * TOLERANCE_MS + 1], 3);
        assert!(!time.refutes(NOW) && !time.refutes(NOW + TOLERANCE_MS));
        assert!(time.refutes(NOW + 2 * TOLERANCE_MS + 1));
    }
}
