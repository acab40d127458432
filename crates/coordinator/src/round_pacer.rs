//! When rounds may begin, and how long windows wait for them: from the moment when this coordinator has read that the
//! watermark is beyond their end, until their rows are on W disks. Windows that another coordinator publishes do not
//! count here.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_core::Durations;
use cortado_stream::WindowKey;

/// Pause between two rounds. The rest of a sweep does not wait for it, nor does the first revision of a window.
pub(super) const ROUND_EVERY: Duration = Duration::from_millis(100);
/// A round of several entries is followed by as many pauses, up to this number. Otherwise a trickle of late events
/// would write a large window again and again.
const MOST_PAUSES: u64 = 20;

/// The pause after a round, the windows that wait to be published, and how long the published ones have waited.
#[derive(Debug, Default)]
pub(super) struct RoundPacer {
    /// No round begins before this time, unless windows wait.
    next_at: Duration,
    /// Since when each window can be closed.
    since: BTreeMap<WindowKey, Duration>,
    took: Durations,
}

impl RoundPacer {
    /// A round of so many entries was published.
    pub(super) fn pause(&mut self, now: Duration, entries: u64) {
        self.next_at = now + ROUND_EVERY * entries.min(MOST_PAUSES) as u32;
    }

    /// What is left of the pause.
    pub(super) fn pause_left(&self, now: Duration) -> Duration {
        self.next_at.saturating_sub(now)
    }

    /// These windows can be closed now, and no others.
    pub(super) fn expect(&mut self, now: Duration, windows: impl Iterator<Item = WindowKey>) {
        let before = std::mem::take(&mut self.since);
        self.since = windows.map(|key| (key, before.get(&key).copied().unwrap_or(now))).collect();
    }

    /// This coordinator has published windows.
    pub(super) fn published(&mut self, now: Duration, windows: impl Iterator<Item = WindowKey>) {
        for since in windows.filter_map(|key| self.since.remove(&key)) {
            self.took.note(now.saturating_sub(since));
        }
    }

    /// Waiting times of published windows.
    pub(super) fn took(&self) -> Durations {
        self.took
    }

    /// The longest time that an unpublished window has waited; zero if none waits.
    pub(super) fn overdue(&self, now: Duration) -> Duration {
        self.since.values().min().map_or(Duration::ZERO, |since| now.saturating_sub(*since))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_window_waits_from_when_it_can_be_closed_until_it_is_published() {
        let seconds = Duration::from_secs;
        let (a, b, c) = ((0, 0), (0, 1_000), (0, 2_000));
        let mut latency = RoundPacer::default();
        latency.expect(seconds(10), [a, b].into_iter());
        latency.expect(seconds(11), [a, b, c].into_iter());
        assert_eq!(latency.overdue(seconds(13)), seconds(3));
        // A revision of another window does not count.
        latency.published(seconds(13), [a, (0, -1_000)].into_iter());
        // Another coordinator has published b.
        latency.expect(seconds(13), [c].into_iter());
        assert_eq!(latency.overdue(seconds(15)), seconds(4));
        latency.published(seconds(15), [b, c].into_iter());
        assert_eq!(latency.overdue(seconds(20)), Duration::ZERO);
        let took = latency.took();
        assert_eq!((took.classes.iter().sum::<u64>(), took.sum), (2, seconds(3 + 4)));
    }
}
