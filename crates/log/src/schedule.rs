//! When the committer reclaims space: soon after a forget, and more thoroughly once the log is idle.
//!
//! The next segment is copied only when the caller has released the last one. Otherwise reports would pile up
//! in memory, and copies on the disk, while the caller is busy.
//!
//! The log frees whole segments. It deletes a segment when none of its record groups is needed. If less than
//! a quarter is needed, it first copies that part to its end, and the caller updates its index. After 5 s
//! without appends, it copies up to eight bytes to free one.

use std::time::{Duration, Instant};

use crate::collect::{Collected, Purging};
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
    /// The segment that was copied last, until it is released.
    copied: Option<u32>,
    /// A purge comes before all other work, which could copy its records.
    purging: Option<Purging>,
    has_failed: bool,
}

impl Schedule {
    /// When [`Self::step`] is due.
    pub(crate) fn next(&self) -> Option<Instant> {
        self.collect_at.or(self.idle_at).filter(|_| self.copied.is_none())
    }

    /// Begins a purge. Call it only while no other one [runs](Self::purges).
    pub(crate) fn purge(&mut self, purging: Purging, now: Instant) {
        (self.purging, self.collect_at) = (Some(purging), Some(now));
    }

    pub(crate) fn purges(&self) -> bool {
        self.purging.is_some()
    }

    /// Whether the last purge has failed.
    pub(crate) fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// The caller does not read this segment any more.
    pub(crate) fn released(&mut self, segment: u32) {
        self.copied.take_if(|copied| *copied == segment);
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

    /// Copies one segment, if that is due. The next step is due as soon as that segment is released.
    pub(crate) fn step(
        &mut self,
        log: &mut Log,
        now: Instant,
    ) -> Result<Option<Collected>, SyncError> {
        if self.next().is_none_or(|at| now < at) {
            return Ok(None);
        }
        if let Some(purging) = &mut self.purging {
            let collected = log.purge(purging)?;
            (self.copied, self.has_failed) =
                (collected.as_ref().map(|collected| collected.segment), !purging.has_succeeded());
            self.purging.take_if(|_| collected.is_none());
            return Ok(collected);
        }
        let (due, collected) = match self.collect_at {
            Some(_) => (&mut self.collect_at, log.collect()?),
            None => (&mut self.idle_at, log.collect_idle()?),
        };
        *due = collected.is_some().then_some(now);
        self.copied = collected.as_ref().map(|collected| collected.segment);
        Ok(collected)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::log::LogConfig;
    use crate::mem::MemStorage;

    #[test]
    fn the_next_segment_is_copied_only_after_the_release_of_the_last_one() {
        let config = LogConfig { first_segment_bytes: 8192, segment_bytes: 8192, reserve_bytes: 0 };
        let storage = Arc::new(MemStorage::new());
        let (mut log, _) = Log::open(storage, config, 1, &mut |_, _, _| ()).unwrap();
        for _ in 0..20 {
            log.append(1, 1, 0, &[b"kept"]).unwrap();
            log.append(1, 2, 0, &[&[], &[7; 900]]).unwrap();
        }
        log.sync().unwrap();
        log.forget(2).unwrap();
        let (mut schedule, start) = (Schedule::default(), Instant::now());
        schedule.note(&log, start, false);
        let now = start + IDLE_AFTER;
        let first = schedule.step(&mut log, now).unwrap().unwrap().segment;
        schedule.released(first + 1);
        assert_eq!((schedule.next(), schedule.step(&mut log, now).unwrap()), (None, None));
        schedule.released(first);
        assert_eq!(schedule.step(&mut log, now).unwrap().unwrap().segment, first + 1);
    }
}
