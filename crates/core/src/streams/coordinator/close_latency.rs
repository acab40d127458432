//! How long windows wait to be published: from the moment when this coordinator has read that the watermark
//! is beyond their end, until their rows are on W disks. Windows that another coordinator publishes do not
//! count here. The stream notes both moments, and the metrics read the result.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_stream::WindowKey;

use crate::metrics::Durations;

/// The windows that wait to be published, and how long the published ones have waited.
#[derive(Debug, Default)]
pub(super) struct CloseLatency {
    /// Since when each window can be closed.
    since: BTreeMap<WindowKey, Duration>,
    took: Durations,
}

impl CloseLatency {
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
        let mut latency = CloseLatency::default();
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
