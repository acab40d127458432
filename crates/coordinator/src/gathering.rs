//! Decides when entries that are missing here are fetched from other nodes. Most are only on their way.

use std::time::Duration;

use cortado_protocol::{Coverage, Edge};

/// Time for which entries are missing before they are fetched from other nodes.
const MISSING_FOR: Duration = Duration::from_secs(1);

/// The entries of a stream that were missing at the last look.
pub(super) struct Gathering {
    /// When an entry was last durable here.
    progress_at: Duration,
    looked_at: Duration,
    missing: Vec<(Edge, Coverage)>,
}

impl Gathering {
    pub(super) fn new(now: Duration) -> Self {
        Self { progress_at: now, looked_at: now, missing: Vec::new() }
    }

    /// An entry is durable here.
    pub(super) fn progressed(&mut self, now: Duration) {
        self.progress_at = now;
    }

    /// Whether no entry has come for so long.
    pub(super) fn is_quiet_for(&self, now: Duration, time: Duration) -> bool {
        now >= self.progress_at + time
    }

    /// Whether the next look is due.
    pub(super) fn is_due(&self, now: Duration) -> bool {
        now >= self.looked_at + MISSING_FOR
    }

    /// Takes what is missing now. Returns what has to be fetched: what was missing at the last look, too, or all of it
    /// if nothing comes any more.
    pub(super) fn look(
        &mut self,
        now: Duration,
        mut missing: Vec<(Edge, Coverage)>,
    ) -> Vec<(Edge, Coverage)> {
        self.looked_at = now;
        let before = std::mem::replace(&mut self.missing, missing.clone());
        if !self.is_quiet_for(now, MISSING_FOR) {
            missing.retain(|(edge, numbers)| {
                before
                    .iter()
                    .any(|(other, before)| other == edge && !before.and(numbers).is_empty())
            });
        }
        missing
    }

    /// A fetch has ended. It may have taken long, so other steps come before the next one.
    pub(super) fn ended(&mut self, now: Duration) {
        self.looked_at = now;
    }
}
