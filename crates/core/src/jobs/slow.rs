//! When a request for work is repeated, and when its worker is slow. A slow worker gets a backup on other nodes (Dean,
//! Ghemawat, "MapReduce", 2004, §3.6).

use std::time::Duration;

/// A request without an answer is repeated after this time: the worker may have dropped it while it saw its
/// coordinator as down. A worker that still works on it ignores the repeat.
pub const ASK_AGAIN_AFTER: Duration = Duration::from_secs(2);
/// No worker is slow before this time.
pub const SLOW_AFTER: Duration = Duration::from_millis(250);
/// When one part in so many of the work is done, the time for all of it is estimated.
const SAMPLE_SHARE: u32 = 3;
/// A worker is slow after so many times the estimated time, plus `SLOW_AFTER`.
const SLOW_TIMES: u32 = 2;

/// How long a worker may take, if `done` parts of `all` took this time; `None` if these are too few to tell.
pub fn patience(done: u64, all: u64, took: Duration) -> Option<Duration> {
    let is_sample = done.saturating_mul(SAMPLE_SHARE.into()) >= all;
    is_sample.then(|| patience_after(took))
}

/// How long a worker may take, if others took this time.
pub(crate) fn patience_after(took: Duration) -> Duration {
    took * SAMPLE_SHARE * SLOW_TIMES + SLOW_AFTER
}
