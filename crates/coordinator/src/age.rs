//! The age of the batches of an edge, from which follows which of them are still kept at a given
//! time.
//!
//! Invariants: the runs ascend by their times, and `bytes` is the sum of theirs.

use std::collections::VecDeque;

use cortado_core::Checked;
use cortado_stream::compaction::Sent;

/// Consecutive batches that are kept equally long.
#[derive(Clone, Debug)]
struct Run {
    /// They are kept until all windows are retired that end by this time, in milliseconds since the
    /// Unix epoch.
    until_ms: i64,
    batches: u64,
    held: Sent,
}

/// The batches of an edge that were read and are kept, oldest first. Times are rounded to steps of
/// retention, so that there are few of them.
#[derive(Clone, Debug, Default)]
pub(super) struct Age {
    /// The first batch that is kept.
    pub(super) floor: u64,
    runs: VecDeque<Run>,
    bytes: u64,
}

impl Age {
    /// An edge whose earlier batches are not kept.
    pub(super) fn from(floor: u64) -> Self {
        Self { floor, ..Self::default() }
    }

    /// Adds the next batches, whose last event has this time. A batch is kept at least as long as the one
    /// before it.
    pub(super) fn add(&mut self, step_ms: i64, until_ms: i64, batches: u64, held: Sent) {
        let step = until_ms.saturating_neg().div_euclid(step_ms).saturating_mul(step_ms);
        let until_ms = step.saturating_neg();
        match self.runs.back_mut().filter(|last| last.until_ms >= until_ms) {
            Some(last) => {
                last.batches += batches;
                last.held += held;
            }
            None => self.runs.push_back(Run { until_ms, batches, held }),
        }
        self.bytes += held.bytes;
    }

    /// Keeps no batch longer than one whose last event has this time.
    pub(super) fn cap(&mut self, step_ms: i64, until_ms: i64) {
        for run in std::mem::replace(self, Self::from(self.floor)).runs {
            self.add(step_ms, run.until_ms.min(until_ms), run.batches, run.held);
        }
    }

    /// Adds batches that do not count.
    pub(super) fn skip(&mut self, batches: u64) {
        match self.runs.back_mut() {
            Some(last) => last.batches += batches,
            None => self.floor += batches,
        }
    }

    /// The number behind the last batch.
    pub(super) fn end(&self) -> u64 {
        self.after(i64::MAX).0
    }

    pub(super) fn check_invariants(&self) -> Checked {
        self.by_time()
            .is_sorted_by(|a, b| a.0 < b.0)
            .ok_or("a batch is older than an earlier one")?;
        (self.after(i64::MAX).1.bytes == self.bytes).ok_or("the kept bytes are miscounted")
    }

    /// Bytes of the events that are kept.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// For each time until which batches are kept, oldest first: the bytes of their events.
    pub(super) fn by_time(&self) -> impl Iterator<Item = (i64, u64)> {
        self.runs.iter().map(|run| (run.until_ms, run.held.bytes))
    }

    /// The first batch that is kept once windows that end by a time are retired, and the content of the
    /// batches before it that are kept until then.
    pub(super) fn after(&self, before_ms: i64) -> (u64, Sent) {
        let gone = self.runs.iter().take_while(|run| run.until_ms <= before_ms);
        gone.fold((self.floor, Sent::default()), |(floor, mut held), run| {
            held += run.held;
            (floor + run.batches, held)
        })
    }

    /// The latest time by which windows can be retired, if the batch with this number has to stay.
    pub(super) fn keeping(&self, number: u64) -> i64 {
        let mut end = self.floor;
        let run = self.runs.iter().find(|run| {
            end += run.batches;
            end > number
        });
        run.map_or(i64::MAX, |run| run.until_ms.saturating_sub(1))
    }

    /// The batches below a number have gone into parts, with this content.
    pub(super) fn compact(&mut self, floor: u64, mut sent: Sent) {
        while self.floor < floor
            && let Some(first) = self.runs.front_mut()
        {
            let batches = first.batches.min(floor - self.floor);
            let taken = if batches == first.batches { first.held } else { sent };
            (self.floor, self.bytes) =
                (self.floor + batches, self.bytes.saturating_sub(taken.bytes));
            (first.batches, first.held, sent) =
                (first.batches - batches, first.held.without(taken), sent.without(taken));
            if first.batches == 0 {
                self.runs.pop_front();
            }
        }
        self.floor = self.floor.max(floor);
    }

    /// Retires windows that end by a time.
    pub(super) fn retire(&mut self, before_ms: i64) {
        let (floor, gone) = self.after(before_ms);
        self.floor = floor;
        self.bytes -= gone.bytes;
        self.runs.retain(|run| run.until_ms > before_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn held(rows: u64, dead: u64) -> Sent {
        Sent { rows, dead, bytes: 100 * rows }
    }

    #[test]
    fn a_batch_is_kept_as_long_as_any_before_it_and_in_steps() {
        let mut age = Age::default();
        for until_ms in [10, 100, 99, 130, 30, 200] {
            age.add(100, until_ms, 1, held(1, 10));
        }
        assert_eq!(age.by_time().collect::<Vec<_>>(), [(100, 300), (200, 300)]);
        assert_eq!((age.after(99), age.bytes()), ((0, held(0, 0)), 600));
        assert_eq!(age.after(100), (3, held(3, 30)));
        age.retire(100);
        assert_eq!((age.floor, age.bytes()), (3, 300));
        assert_eq!((age.after(150), age.after(200)), ((3, held(0, 0)), (6, held(3, 30))));
        age.retire(i64::MAX);
        age.add(100, i64::MAX, 1, held(1, 1));
        age.add(100, i64::MIN, 1, held(1, 1));
        age.skip(2);
        assert_eq!((age.after(i64::MAX), age.bytes()), ((10, held(2, 2)), 200));
        age.retire(i64::MAX);
        age.skip(1);
        assert_eq!(age.after(i64::MIN), (11, held(0, 0)));
    }
}
