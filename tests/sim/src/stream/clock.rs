//! The clocks of publishers.

use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

/// The time of the first events.
pub(super) const START_MS: i64 = 1_700_000_000_000;
const HOUR_MS: i64 = 3_600_000;
/// Batches are sent so long after the first events.
pub(super) const SENT_AFTER_MS: i64 = HOUR_MS;
/// An event may be later than its batch was sent by so much: what a plan says that does not name it.
pub(super) const FUTURE_MS: i64 = 60_000;

/// The clock of a publisher.
#[derive(Clone, Copy, Default)]
pub(crate) struct Clock {
    /// By how much it is ahead, in milliseconds: below zero if it is behind.
    pub(super) ahead_ms: i64,
    /// Whether the publisher's events have its times. Other events have those of another clock.
    stamps: bool,
    /// Whether it runs. A publisher that is started again before it was opened names another time then.
    pub(super) runs: bool,
}

impl Clock {
    /// A clock that is mostly wrong: behind by hours, or ahead by up to 40 days, of which the plan allows 30.
    pub(crate) fn drawn(seed: u64, number: usize) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ number as u64 ^ 0xc_10c5);
        let ahead_ms = match rng.random_range(0..5) {
            0 => 0,
            // Only its later events are too late.
            1 => rng.random_range(0..8_000) - SENT_AFTER_MS - FUTURE_MS,
            2 => -HOUR_MS * rng.random_range(2..72),
            3 => HOUR_MS * rng.random_range(1..960),
            // Nodes whose clocks jump do not agree whether it is too much.
            _ => HOUR_MS * (720 + rng.random_range(-80..80)),
        };
        Self { ahead_ms, stamps: rng.random(), runs: false }
    }

    /// What it shows at a time since the Unix epoch.
    pub(super) fn shows(self, now: Duration) -> Duration {
        let right_ms = if self.runs { now.as_millis() as i64 } else { START_MS };
        Duration::from_millis((right_ms + self.ahead_ms) as u64)
    }

    /// The same clock, which runs or stands still.
    pub(crate) fn running(self, runs: bool) -> Self {
        Self { runs, ..self }
    }

    /// The same clock, set right.
    pub(super) fn right(self) -> Self {
        Self { runs: self.runs, ..Self::default() }
    }

    /// By how much the times of events are ahead, in milliseconds.
    pub(super) fn moves_ms(self) -> i64 {
        if self.stamps { self.ahead_ms } else { 0 }
    }
}
