//! Nodes that have no room for the batches of publishers, so that these are slowed down. The nodes report it
//! to the stream's coordinator, and the status names the last one for each publisher.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_protocol::peer::NotStored;
use cortado_protocol::stream::Refusal;
use cortado_protocol::{Edge, NodeId};

/// How long a refusal is named. Batches are sent again more often than this.
const HOLDS: Duration = Duration::from_secs(10);

/// The latest refusal of each publisher's batches.
#[derive(Debug, Default)]
pub(super) struct Refusals(BTreeMap<Edge, Refused>);

#[derive(Clone, Copy, Debug)]
struct Refused {
    node: NodeId,
    reason: NotStored,
    /// When the first of these batches was refused, and when the last one.
    since: Duration,
    until: Duration,
}

impl Refused {
    fn holds(&self, now: Duration) -> bool {
        now < self.until + HOLDS
    }
}

impl Refusals {
    /// A node has refused a batch of a publisher.
    pub(super) fn note(&mut self, now: Duration, edge: Edge, (node, reason): (NodeId, NotStored)) {
        if reason.lack().is_none() {
            return;
        }
        if !self.0.contains_key(&edge) {
            self.0.retain(|_, refused| refused.holds(now));
        }
        let before = self.0.get(&edge).filter(|before| before.holds(now));
        let since = before.map_or(now, |before| before.since);
        self.0.insert(edge, Refused { node, reason, since, until: now });
    }

    /// The node that refuses the batches of a publisher now, if there is one.
    pub(super) fn of(&self, now: Duration, edge: Edge) -> Option<Refusal> {
        let refused = self.0.get(&edge).filter(|refused| refused.holds(now))?;
        let for_ms = now.saturating_sub(refused.since).as_millis() as u64;
        Some(Refusal { node: refused.node, lack: refused.reason.lack()?, for_ms })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_is_named_until_the_batches_were_not_refused_for_a_while() {
        let seconds = Duration::from_secs;
        let (p, q) = (Edge::publisher("p", 0), Edge::publisher("q", 0));
        let [a, b]: [NodeId; 2] = ["a", "b"].map(|name| name.parse().unwrap());
        let mut refusals = Refusals::default();
        // Only a lack of room slows a publisher down.
        refusals.note(seconds(1), p, (a, NotStored::Frozen));
        assert_eq!(refusals.of(seconds(1), p), None);
        refusals.note(seconds(2), p, (a, NotStored::Full));
        refusals.note(seconds(9), p, (b, NotStored::Behind(32 << 20)));
        let refusal = refusals.of(seconds(12), p).unwrap();
        assert_eq!((refusal.node, refusal.for_ms), (b, 10_000));
        assert!(refusal.lack.contains("more than 32 MiB"), "{}", refusal.lack);
        assert_eq!(refusals.of(seconds(12), q), None);
        assert_eq!(refusals.of(seconds(19), p), None);
        // The next one begins anew, and old ones take no memory.
        refusals.note(seconds(20), q, (a, NotStored::Full));
        assert_eq!(refusals.0.len(), 1);
        refusals.note(seconds(30), p, (a, NotStored::Full));
        assert_eq!(refusals.of(seconds(31), p).unwrap().for_ms, 1_000);
    }
}
