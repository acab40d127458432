//! When the sweeps of a view may begin. After a sweep, the view rests four times as long as the sweep has worked. So a
//! view with many busy keys publishes each less often, and leaves time for folds.

use std::time::Duration;

/// A sweep is followed by a pause of so many times its duration.
const REST: u32 = 4;
/// The least and the greatest such pause.
const PAUSES: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(60));
/// A step that takes longer has waited, for example for replicas beyond a partition.
const LONGEST_STEP: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SweepPacer {
    /// When the last step began.
    pub(crate) stepped_at: Duration,
    began_at: Duration,
    next_at: Duration,
}

impl SweepPacer {
    pub(crate) fn is_due(&self, now: Duration) -> bool {
        now >= self.next_at
    }

    /// The work begins, or begins again after a wait. A wait earns no pause.
    pub(crate) fn begin(&mut self, now: Duration) {
        self.began_at = now;
    }

    pub(crate) fn step(&mut self, now: Duration) {
        self.discount_wait(now);
        self.stepped_at = now;
    }

    /// The sweep is published. The view begins at most one in each `refresh`.
    pub(crate) fn end(&mut self, now: Duration, refresh: Duration) {
        self.discount_wait(now);
        let rest = (REST * (now - self.began_at)).clamp(PAUSES.0, PAUSES.1);
        self.next_at = self.began_at.saturating_add(refresh).max(now + rest);
    }

    fn discount_wait(&mut self, now: Duration) {
        if now > self.stepped_at.max(self.began_at) + LONGEST_STEP {
            self.begin(now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// When the next sweep may begin, after one that begins at second 100 and has steps at these seconds.
    fn next_after(steps: &[u64], end: u64) -> Duration {
        let mut pacer = SweepPacer::default();
        pacer.begin(Duration::from_secs(100));
        steps.iter().for_each(|second| pacer.step(Duration::from_secs(*second)));
        pacer.end(Duration::from_secs(end), Duration::ZERO);
        pacer.next_at
    }

    #[test]
    fn work_earns_a_pause_and_the_wait_for_a_partition_to_heal_does_not() {
        assert_eq!(next_after(&[100, 102, 104], 106), Duration::from_secs(106 + 4 * 6));
        assert_eq!(next_after(&[100], 110), Duration::from_millis(110_100));
        assert_eq!(next_after(&[100, 110], 111), Duration::from_secs(111 + 4));
    }
}
