//! The age of the batches of an edge, from which follows which of them are still kept at a given
//! time.

use std::collections::VecDeque;
use std::ops::AddAssign;

/// The content of some batches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Held {
    /// Events, or rows.
    pub(super) rows: u64,
    /// Dead letters.
    pub(super) dead: u64,
    /// Bytes of events as they were sent.
    pub(super) bytes: u64,
}

impl AddAssign for Held {
    fn add_assign(&mut self, more: Self) {
        self.rows += more.rows;
        self.dead += more.dead;
        self.bytes += more.bytes;
    }
}

/// Consecutive batches that are kept equally long.
#[derive(Debug)]
struct Run {
    /// They are kept until all windows are retired that end by this time, in milliseconds since the
    /// Unix epoch.
    until_ms: i64,
    batches: u64,
    held: Held,
}

/// The batches of an edge that were read and are kept, oldest first. Times are rounded to steps of
/// retention, so that there are few of them.
#[derive(Debug, Default)]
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
    pub(super) fn add(&mut self, step_ms: i64, until_ms: i64, batches: u64, held: Held) {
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
    pub(super) fn pass(&mut self, batches: u64) {
        match self.runs.back_mut() {
            Some(last) => last.batches += batches,
            None => self.floor += batches,
        }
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
    pub(super) fn after(&self, before_ms: i64) -> (u64, Held) {
        let gone = self.runs.iter().take_while(|run| run.until_ms <= before_ms);
        gone.fold((self.floor, Held::default()), |(floor, mut held), run| {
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

    fn held(rows: u64, dead: u64) -> Held {
        Held { rows, dead, bytes: 100 * rows }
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
        age.pass(2);
        assert_eq!((age.after(i64::MAX), age.bytes()), ((10, held(2, 2)), 200));
        age.retire(i64::MAX);
        age.pass(1);
        assert_eq!(age.after(i64::MIN), (11, held(0, 0)));
    }
}
