//! The order in which the events of a stream without a horizon have arrived.
//!
//! An *epoch* is the time from one retirement to the next. A checkpoint's cut says for good which batches came before
//! it, so epochs need no clock. Within an epoch, the stamps of the publishers choose among the copies of an event.
//!
//! An event is compared with those that were kept when its epoch began. So no retirement changes an outcome, and an
//! event that came too late keeps no other one from counting.

use serde::{Deserialize, Serialize};

use crate::Edge;

/// When an event has arrived; the earlier one is less. Times are milliseconds since the Unix epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Arrival {
    /// Its epoch: earlier events were retired then. A part stores it, and [`Epochs`] has that of a batch.
    pub since_ms: i64,
    /// When its batch was sent, by the publisher's clock.
    pub stamp_ms: i64,
}

/// The epochs of the batches that are in no part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Epochs {
    /// The present one.
    pub since_ms: i64,
    /// The earlier ones that have such batches, oldest first. Each has the ends of their edges, in order.
    earlier: Vec<(i64, Vec<(Edge, u64)>)>,
}

impl Default for Epochs {
    fn default() -> Self {
        Self { since_ms: i64::MIN, earlier: Vec::new() }
    }
}

impl Epochs {
    /// Whether nothing was ever retired.
    #[must_use]
    pub fn is_first(&self) -> bool {
        *self == Self::default()
    }

    /// The epoch of a batch.
    #[must_use]
    pub fn of(&self, (edge, number): (Edge, u64)) -> i64 {
        let has = |ends: &[(Edge, u64)]| {
            ends.binary_search_by_key(&edge, |(edge, _)| *edge).is_ok_and(|at| number < ends[at].1)
        };
        self.earlier.iter().find(|(_, ends)| has(ends)).map_or(self.since_ms, |(since, _)| *since)
    }

    /// No batch is compared with earlier events, so these may go. A part knows the outcomes of its own events.
    #[must_use]
    pub fn kept_ms(&self) -> i64 {
        self.earlier.first().map_or(self.since_ms, |(since_ms, _)| *since_ms)
    }

    /// Retires the events before a time, unless they are. `ends` has all batches so far, in the order of their edges.
    pub fn begin(&mut self, since_ms: i64, ends: impl Iterator<Item = (Edge, u64)>) {
        if since_ms > self.since_ms {
            self.earlier.push((std::mem::replace(&mut self.since_ms, since_ms), ends.collect()));
        }
    }

    /// Forgets the batches that have gone into parts. `floor` gives the first other one of an edge.
    pub fn compact(&mut self, floor: impl Fn(Edge) -> u64) {
        self.earlier.retain_mut(|(_, ends)| {
            ends.retain(|(edge, end)| floor(*edge) < *end);
            !ends.is_empty()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retired_events_stay_until_the_batches_that_were_compared_with_them_are_in_parts() {
        let (a, b, mut epochs) = (Edge(1), Edge(2), Epochs::default());
        epochs.begin(10, [(a, 2)].into_iter());
        epochs.begin(10, [(a, 3)].into_iter());
        epochs.begin(20, [(a, 4), (b, 1)].into_iter());
        let of = [(a, 1), (a, 2), (a, 4), (b, 0), (b, 1)].map(|batch| epochs.of(batch));
        assert_eq!(of, [i64::MIN, 10, 20, 10, 20]);
        for (floor, kept_ms) in [(1, i64::MIN), (2, 10), (4, 20)] {
            epochs.compact(|_| floor);
            assert_eq!(epochs.kept_ms(), kept_ms);
        }
    }
}
