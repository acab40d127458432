//! What a stream and its views lack for good, because the events are retired. Queries warn of a gap until somebody
//! acknowledges it.
//!
//! Gaps only grow. So an acknowledgement states how large they were, and what comes on top of that warns again. It may
//! be repeated, and two of them may arrive in any order.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::late_times::LateTimes;

/// The gaps of one view. Times are milliseconds since the Unix epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ViewGaps {
    /// The retired events that it leaves out. A correction or another query still reaches the kept ones.
    pub failed: u64,
    /// It lacks the events before this time, which were retired when it was created.
    pub from_ms: Option<i64>,
    /// The columns that are null in rows with events before some time, each with that time.
    pub unknown: BTreeMap<String, i64>,
}

impl ViewGaps {
    /// Adds the nulls of a column.
    pub fn add_unknown(&mut self, column: &str, before_ms: i64) {
        let known = self.unknown.entry(column.to_owned()).or_insert(before_ms);
        *known = before_ms.max(*known);
    }

    /// Whether they include the nulls of a column.
    #[must_use]
    pub fn has_unknown(&self, column: &str, before_ms: i64) -> bool {
        self.unknown.get(column).is_some_and(|known| *known >= before_ms)
    }

    /// Whether they include others.
    #[must_use]
    pub fn include(&self, other: &Self) -> bool {
        self.failed >= other.failed
            && self.from_ms >= other.from_ms
            && other.unknown.iter().all(|(column, before_ms)| self.has_unknown(column, *before_ms))
    }

    /// Makes them include others.
    pub fn join(&mut self, other: &Self) {
        self.failed = self.failed.max(other.failed);
        self.from_ms = self.from_ms.max(other.from_ms);
        other.unknown.iter().for_each(|(column, before_ms)| self.add_unknown(column, *before_ms));
    }
}

/// The events that came too late for a stream, or its conflicts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LateGaps {
    /// All of them.
    pub all: LateTimes,
    /// Those that are acknowledged.
    pub acknowledged: LateTimes,
}

impl LateGaps {
    /// Those of which queries warn.
    #[must_use]
    pub fn open(&self) -> LateTimes {
        self.all.without(&self.acknowledged)
    }

    /// What is acknowledged once the dead letters of some times are deleted, and those of others stay. A letter may be
    /// acknowledged already, so a span keeps at least as many open events as it keeps letters.
    #[must_use]
    pub fn after_deleting(&self, deleted_ms: &[i64], staying_ms: &[i64]) -> LateTimes {
        let mut open = LateTimes::default();
        for mut span in self.open().spans().iter().cloned() {
            let [deleted, staying] = [deleted_ms, staying_ms]
                .map(|times| times.iter().filter(|at| span.times.contains(at)).count() as u64);
            span.events = span.events.saturating_sub(deleted).max(staying.min(span.events));
            open.add(span);
        }
        self.all.without(&open)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::late_times::LateSpan;

    /// So many events in each of some spans of 10 ms.
    fn late(spans: &[(i64, u64)]) -> LateTimes {
        let mut all = LateTimes::default();
        for &(start, events) in spans {
            all.add(LateSpan { times: start..start + 10, events });
        }
        all
    }

    #[test]
    fn a_deleted_letter_ends_the_warning_of_its_own_event_and_of_no_other() {
        let mut gaps = LateGaps { all: late(&[(0, 2), (50, 1)]), ..LateGaps::default() };
        gaps.acknowledged = gaps.after_deleting(&[3, 55], &[4]);
        assert_eq!(gaps.open(), late(&[(0, 1)]));

        // The letter of 4 is acknowledged, and deleted only after another event has come.
        gaps.acknowledged = gaps.all.clone();
        gaps.all = late(&[(0, 3), (50, 1)]);
        gaps.acknowledged = gaps.after_deleting(&[4], &[5]);
        assert_eq!(gaps.open(), late(&[(0, 1)]));
        gaps.acknowledged = gaps.after_deleting(&[5], &[]);
        assert_eq!(gaps.open(), LateTimes::default());
    }

    #[test]
    fn an_acknowledgement_holds_when_spans_are_joined() {
        let mut gaps = LateGaps { all: late(&[(0, 2), (10, 1)]), ..LateGaps::default() };
        gaps.acknowledged = gaps.all.clone();
        gaps.all.add(LateSpan { times: 5..15, events: 1 });
        assert_eq!(gaps.open().spans(), [LateSpan { times: 0..20, events: 1 }]);
    }
}
