//! The clock of a node that is wrong during a whole run.

use std::time::Duration;

const DAY_MS: i64 = 86_400_000;
/// How far a clock is off: beyond the retention, beyond the day of a key, and beyond the skew of a stream.
const OFFSETS_MS: [i64; 4] = [200 * DAY_MS, 2 * DAY_MS, -2 * DAY_MS, -300_000];

/// The wrong clock of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WrongClock {
    pub(crate) node: usize,
    /// Its first place among the offsets.
    first: usize,
    /// If it jumps: how long it keeps each offset, and how long it is right in between.
    period: Option<Duration>,
}

impl WrongClock {
    /// That of a seed, in a cluster of so many nodes.
    pub(super) fn drawn(seed: u64, nodes: usize) -> Self {
        let period = seed.is_multiple_of(3).then(|| Duration::from_millis(50 + seed % 31 * 100));
        Self { node: (seed / 4) as usize % nodes, first: seed as usize % OFFSETS_MS.len(), period }
    }

    /// How far the clock of a node is ahead at a time of the run, in milliseconds.
    pub(crate) fn off_ms(self, node: usize, now: Duration) -> i64 {
        let step = self.period.map_or(0, |period| (now.as_millis() / period.as_millis()) as usize);
        let is_off = node == self.node && step.is_multiple_of(2);
        if is_off { OFFSETS_MS[(self.first + step / 2) % OFFSETS_MS.len()] } else { 0 }
    }
}
