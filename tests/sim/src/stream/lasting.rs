//! Load that goes on until the stream has shown progress under it. A stream that only catches up when its input
//! ends would pass every check at the end of a run.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use cortado_protocol::stream::StreamStatus;

use super::clock::START_MS;
use crate::scenario::{Lasting, Retention};

/// Time for the progress, from the end of all other publishers. Every fault heals sooner.
const WITHIN: Duration = Duration::from_secs(70);
/// The shortest pause between two batches: less than that between two rounds.
const PACE: Duration = Duration::from_millis(80);
/// No valid event is later.
const LATEST_MS: i64 = START_MS + 200_000;

/// Watches a stream under lasting load, and ends the load.
#[derive(Clone)]
pub(crate) struct Progress {
    load: Lasting,
    retention: Retention,
    /// When the other publishers were seen to have ended, with the closed windows and the time of retirement then.
    start: Option<(Duration, u64, Option<i64>)>,
    is_seen: Arc<AtomicBool>,
    /// Whether progress does not count yet, because a node is to be away for it.
    pub(crate) waits: bool,
}

impl Progress {
    pub(crate) fn new(load: Lasting, retention: Retention) -> Self {
        Self { load, retention, start: None, is_seen: Arc::default(), waits: false }
    }

    pub(super) fn load(&self) -> Lasting {
        self.load
    }

    /// The pause between two batches of the load.
    pub(super) fn pace(&self) -> Duration {
        match self.load {
            Lasting::Invalid(pause) => pause.max(PACE),
            Lasting::Mixed => PACE,
        }
    }

    /// Whether the load may end.
    pub(crate) fn is_seen(&self) -> bool {
        self.is_seen.load(Relaxed)
    }

    /// The load has ended by itself, so there is nothing to see.
    pub(super) fn give_up(&self) {
        self.is_seen.store(true, Relaxed);
    }

    /// Looks at a status of the stream, of whose publishers only the lasting one sends.
    pub(super) fn look(&mut self, now: Duration, status: &StreamStatus) -> Result<(), String> {
        let retired_ms = status.retired.map(|retired| retired.before_ms);
        if retired_ms > Some(LATEST_MS) {
            return Err(format!("a dead letter has retired windows: {status:?}"));
        }
        if self.waits {
            return Ok(());
        }
        let (since, closed, retired) =
            *self.start.get_or_insert((now, status.closed_windows, retired_ms));
        let has_advanced = match self.load {
            Lasting::Invalid(_) => {
                let are_delivered = status.webhooks.iter().all(|webhook| webhook.waiting == 0);
                status.open_windows == 0 && status.events.open == 0 && are_delivered
            }
            Lasting::Mixed => {
                let has_retired = self.retention == Retention::None || retired_ms > retired;
                status.closed_windows >= closed + 3 && has_retired
            }
        };
        self.is_seen.fetch_or(has_advanced, Relaxed);
        if !self.is_seen() && now > since + WITHIN {
            return Err(format!("no progress under {:?}: {status:?}", self.load));
        }
        Ok(())
    }
}
