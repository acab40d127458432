//! When the committer reclaims space: soon after a forget, and more thoroughly once the log is idle.

use std::time::{Duration, Instant};

use crate::collect::Collected;
use crate::error::SyncError;
use crate::log::Log;

/// Time from a forget until space is reclaimed. Several forgets often follow each other, above all after a
/// start, and records that are about to be forgotten should not be copied first.
const COLLECT_AFTER: Duration = Duration::from_millis(200);
/// Time without appends after which the log is idle.
const IDLE_AFTER: Duration = Duration::from_secs(5);

/// The times of the next steps.
#[derive(Default)]
pub(crate) struct Schedule {
    collect_at: Option<Instant>,
    idle_at: Option<Instant>,
}

impl Schedule {
    /// When [`Self::step`] is due.
    pub(crate) fn next(&self) -> Option<Instant> {
        self.collect_at.or(self.idle_at)
    }

    /// Call it at the start and after each group of requests.
    pub(crate) fn note(&mut self, log: &Log, now: Instant, appended: bool) {
        if log.has_garbage() {
            self.collect_at.get_or_insert(now + COLLECT_AFTER);
        }
        if log.has_garbage() || appended && self.idle_at.is_some() {
            self.idle_at = Some(now + IDLE_AFTER);
        }
    }

    /// Copies one segment, if that is due. Then the next step is due at once.
    pub(crate) fn step(
        &mut self,
        log: &mut Log,
        now: Instant,
    ) -> Result<Option<Collected>, SyncError> {
        if self.next().is_none_or(|at| now < at) {
            return Ok(None);
        }
        let (due, collected) = match self.collect_at {
            Some(_) => (&mut self.collect_at, log.collect()?),
            None => (&mut self.idle_at, log.collect_idle()?),
        };
        *due = collected.is_some().then_some(now);
        Ok(collected)
    }
}
