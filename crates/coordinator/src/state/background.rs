//! Background tasks: the steps of merges and sweeps, which hosts take while the coordinator goes on.

use std::time::Duration;

use cortado_core::coordinator::Storage;
use cortado_protocol::view::ViewId;
use cortado_protocol::{Coverage, Edge};

use crate::slot_round::SlotRound;

/// The first and the longest pause after background tasks have failed.
const PAUSES: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(5));

/// A step of a merge or a sweep. It takes effect between two steps of the stream, if the view still has that merge or sweep.
#[derive(Debug)]
pub(crate) struct BackgroundTask {
    pub(crate) view: ViewId,
    /// The id of the merge or the sweep.
    pub(crate) id: u64,
    pub(crate) is_sweep: bool,
    /// Where its segments go.
    pub(crate) storage: Storage,
    pub(crate) round: SlotRound,
}

impl BackgroundTask {
    pub(crate) fn is_done(&self) -> bool {
        self.round.open.is_empty()
    }

    /// The name of its segments in memory.
    pub(crate) fn name(&self) -> Option<u64> {
        if let Storage::Memory(name) = self.storage { Some(name) } else { None }
    }

    /// The entries for its segments in the log.
    pub(crate) fn reserved(&self) -> Option<(Edge, Coverage)> {
        let Storage::Log { edge, first, count } = self.storage else { return None };
        Some((edge, Coverage::range(first, first + count)))
    }
}

/// The pause after background tasks have failed. It doubles, because each attempt may reserve an entry.
#[derive(Debug, Default)]
pub(crate) struct Backoff {
    pause: Duration,
    until: Duration,
}

impl Backoff {
    pub(crate) fn fail(&mut self, now: Duration) {
        let is_repeated = now < self.until + PAUSES.1;
        self.pause =
            if is_repeated { (2 * self.pause).clamp(PAUSES.0, PAUSES.1) } else { PAUSES.0 };
        self.until = now + self.pause;
    }

    pub(crate) fn is_over(&self, now: Duration) -> bool {
        now >= self.until
    }
}
