//! The times of the events that came after their windows were retired.

use std::ops::Range;

use serde::{Deserialize, Serialize};

/// Most spans of [`LateTimes`].
const SPANS: usize = 256;

/// Events of a span of time that came too late.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LateSpan {
    /// Their times, in milliseconds since the Unix epoch.
    pub times: Range<i64>,
    /// Their number.
    pub events: u64,
}

/// The times of the events that came too late, as disjoint spans in order. Beyond 256 spans, neighbours are joined.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LateTimes(Vec<LateSpan>);

impl LateTimes {
    /// The spans.
    #[must_use]
    pub fn spans(&self) -> &[LateSpan] {
        &self.0
    }

    /// The number of events in all spans.
    #[must_use]
    pub fn events(&self) -> u64 {
        self.0.iter().map(|span| span.events).fold(0, u64::saturating_add)
    }

    /// What is left without some of the events. The two may have joined their spans differently.
    #[must_use]
    pub fn without(&self, some: &Self) -> Self {
        let (mut left, mut taken) = (self.0.clone(), some.0.iter().cloned());
        let mut next = taken.next();
        for span in &mut left {
            while let Some(other) = next.as_mut().filter(|other| other.times.start < span.times.end)
            {
                if span.times.start < other.times.end {
                    let shared = span.events.min(other.events);
                    (span.events, other.events) = (span.events - shared, other.events - shared);
                }
                if other.times.end > span.times.end {
                    break;
                }
                next = taken.next();
            }
        }
        left.retain(|span| span.events > 0);
        Self(left)
    }

    /// Adds events.
    pub fn add(&mut self, new: LateSpan) {
        let first = self.0.partition_point(|span| span.times.end <= new.times.start);
        let overlapping = self.0[first..].partition_point(|span| span.times.start < new.times.end);
        let joined = self.0.drain(first..first + overlapping).fold(new, |all, span| LateSpan {
            times: all.times.start.min(span.times.start)..all.times.end.max(span.times.end),
            events: all.events.saturating_add(span.events),
        });
        self.0.insert(first, joined);
        let width = |at: &usize| self.0[*at].times.end.saturating_sub(self.0[at - 1].times.start);
        if self.0.len() > SPANS
            && let Some(at) = (1..self.0.len()).min_by_key(width)
        {
            let (later, earlier) = (self.0.remove(at), &mut self.0[at - 1]);
            (earlier.times.end, earlier.events) =
                (later.times.end, earlier.events.saturating_add(later.events));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_spans_cover_all_events_and_leave_a_wide_gap_open() {
        let mut late = LateTimes::default();
        let starts = (0..2_000).map(|number| number * 7 % 1_000 * 10).chain([1_000_000]);
        starts.clone().for_each(|start| late.add(LateSpan { times: start..start + 10, events: 2 }));
        assert_eq!((late.spans().len(), late.events()), (SPANS, 4_002));
        let covering = |at| late.spans().iter().filter(|span| span.times.contains(&at)).count();
        assert!(starts.map(covering).all(|spans| spans == 1));
        assert_eq!(covering(500_000), 0);
    }
}
