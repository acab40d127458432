//! Lets retirement wait for the new followers of views.
//!
//! A follower reads its [baseline](cortado_views::Baseline) in one checkpoint, and begins again at the next. If windows
//! retire faster than it reads, it would never reach the published rows.

use std::time::Duration;

/// A follower that has asked for no page for so long has finished, or is gone.
const SILENCE: Duration = Duration::from_secs(2);
/// Longest time for which followers keep one checkpoint the newest.
const LONGEST: Duration = Duration::from_secs(60);

/// When followers have read a baseline of one stream.
#[derive(Default)]
pub(super) struct BaselineReaders(Option<Reading>);

struct Reading {
    /// The time that names the checkpoint.
    checkpoint_ms: Option<i64>,
    first_at: Duration,
    last_at: Duration,
}

impl BaselineReaders {
    /// A follower asks for a page of the newest checkpoint.
    pub(super) fn note(&mut self, now: Duration, checkpoint_ms: Option<i64>) {
        let same = self.0.as_ref().filter(|reading| reading.checkpoint_ms == checkpoint_ms);
        let first_at = same.map_or(now, |reading| reading.first_at);
        self.0 = Some(Reading { checkpoint_ms, first_at, last_at: now });
    }

    /// Whether no retirement may begin. A follower of an earlier checkpoint is about to begin again with this one.
    pub(super) fn hold(&self, now: Duration, checkpoint_ms: Option<i64>) -> bool {
        self.0.as_ref().is_some_and(|reading| {
            now < reading.last_at + SILENCE
                && (reading.checkpoint_ms != checkpoint_ms || now < reading.first_at + LONGEST)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn followers_hold_each_checkpoint_while_they_read_and_for_a_minute_at_most() {
        let (mut readers, at) = (BaselineReaders::default(), Duration::from_secs);
        assert!(!readers.hold(at(0), Some(1)));
        for second in 0..70 {
            readers.note(at(second), Some(1));
            assert_eq!(readers.hold(at(second), Some(1)), second < 60);
        }
        assert!(readers.hold(at(70), Some(2)), "they have not heard of the new one yet");
        readers.note(at(70), Some(2));
        assert!(readers.hold(at(71), Some(2)) && !readers.hold(at(72), Some(2)));
    }
}
