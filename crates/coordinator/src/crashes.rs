//! Pardons crashes after which a stream has gone on for long, so that those of a year do not add up.

use std::time::Duration;

/// Time without a further crash after which crashes do not count against a stream that advances.
const PARDON_AFTER: Duration = Duration::from_secs(600);

/// The numbers of the crashes that count against a stream, and since when there has been no further one.
#[derive(Default)]
pub(super) struct Crashes {
    open: Vec<u64>,
    since: Duration,
}

impl Crashes {
    /// Takes the crashes that count now, and returns them if the stream has advanced long after the last one.
    pub(super) fn pardoned(
        &mut self,
        now: Duration,
        open: Vec<u64>,
        advanced_at: Duration,
    ) -> Option<Vec<u64>> {
        if open != self.open {
            *self = Self { open, since: now };
        }
        (!self.open.is_empty() && advanced_at >= self.since + PARDON_AFTER)
            .then(|| self.open.clone())
    }
}
