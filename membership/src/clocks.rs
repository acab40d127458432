//! The wall clocks of the other members. Each datagram of the detector says what its sender's clock shows.
//!
//! They are measured against the monotonic time, not against this node's wall clock. So if that one jumps, the node knows at
//! once, before any further datagram arrives.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_protocol::NodeId;
use cortado_protocol::time::{ClusterTime, TOLERANCE_MS};

/// A clock that seems to have gained less than this has not changed, in milliseconds.
const GAIN_MS: i128 = 100;
/// The same for a loss, which is mostly the delay of a datagram.
const LOSS_MS: i128 = 1_000;

/// For each member that was heard, what its wall clock has shown when this node's monotonic time was zero.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Clocks(BTreeMap<NodeId, i128>);

impl Clocks {
    /// A member's clock shows this time now. Returns whether that is news.
    pub fn hear(&mut self, now: Duration, node: NodeId, unix_ms: u64) -> bool {
        let origin = i128::from(unix_ms) - now.as_millis().cast_signed();
        let is_known = |known: &i128| (-LOSS_MS..GAIN_MS).contains(&(origin - known));
        let is_news = !self.0.get(&node).is_some_and(is_known);
        if is_news {
            self.0.insert(node, origin);
        }
        is_news
    }

    /// Whether a member's clock is known.
    #[must_use]
    pub fn has(&self, node: NodeId) -> bool {
        self.0.contains_key(&node)
    }

    /// Whether all of them agree with this node's clock.
    #[must_use]
    pub fn agree_with(&self, now: Duration, own_ms: u64) -> bool {
        self.shown(now).all(|clock_ms| clock_ms.abs_diff(own_ms) <= TOLERANCE_MS)
    }

    /// The time of a cluster of so many members, by these clocks and this node's.
    #[must_use]
    pub fn time(&self, now: Duration, own_ms: u64, members: usize) -> ClusterTime {
        ClusterTime::of(own_ms, self.shown(now), members)
    }

    /// The time of an agreeing majority, if this node's clock is far from it.
    #[must_use]
    pub fn correction(&self, now: Duration, own_ms: u64, members: usize) -> Option<u64> {
        let time = (!self.agree_with(now, own_ms)).then(|| self.time(now, own_ms, members))?;
        time.agreed_ms.filter(|_| time.refutes(own_ms))
    }

    pub(crate) fn retain(&mut self, keeps: impl Fn(NodeId) -> bool) {
        self.0.retain(|node, _| keeps(*node));
    }

    fn shown(&self, now: Duration) -> impl Iterator<Item = u64> {
        let now_ms = now.as_millis().cast_signed();
        self.0.values().map(move |origin| (origin + now_ms).clamp(0, u64::MAX.into()) as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOON: u64 = 1_800_000_000_000;

    fn s(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn a_jump_of_the_own_clock_is_known_without_a_datagram() {
        let mut clocks = Clocks::default();
        for node in ["b", "c"] {
            assert!(clocks.hear(s(5), node.parse().unwrap(), NOON));
        }
        assert_eq!(clocks.correction(s(7), NOON + 2_000, 3), None);
        for own_ms in [NOON + 86_400_000, NOON - 300_000] {
            assert_eq!(clocks.correction(s(7), own_ms, 3), Some(NOON + 2_000));
            assert_eq!(clocks.correction(s(7), own_ms, 4), None, "two of four are no majority");
        }
    }

    #[test]
    fn the_delay_of_a_datagram_is_no_news_and_a_jump_is() {
        let (mut clocks, node) = (Clocks::default(), "b".parse().unwrap());
        assert!(clocks.hear(s(5), node, NOON));
        assert!(!clocks.hear(s(6), node, NOON + 400));
        assert!(clocks.hear(s(7), node, NOON - 60_000));
        assert!(clocks.hear(s(8), node, u64::MAX));
        assert_eq!(clocks.time(s(9), NOON, 2).latest_ms, u64::MAX);
    }
}
