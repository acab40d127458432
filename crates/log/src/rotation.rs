//! Rotation: how the log moves to a new segment.
//!
//! The order matters. The new file is made, filled and synced under a temporary name; so a full
//! disk shows before the old segment is touched, and no segment ever has half a header. Then the
//! old segment gets its footer, is cut to its length and synced. Only then does the new one get its
//! name. Hence in every state a crash can leave, only the last segment can hold anything unsynced,
//! and every other one ends with its last record or its footer.

use crate::current::Current;
use crate::error::AppendError;
use crate::log::{FREE_CHECK_BYTES, Log, LogConfig};
use crate::mark;

impl Log {
    /// Continues in a new segment that has room for a record of `frame_bytes` with a head of this
    /// length, and leaves `reserve` bytes free.
    pub(crate) fn rotate(
        &mut self,
        frame_bytes: u32,
        head: usize,
        reserve: u64,
    ) -> Result<(), AppendError> {
        let needed = Current::bytes_for(frame_bytes, head);
        let wanted = self.next_segment_bytes.max(needed);
        let segment = match self.current.exists {
            true => self.current.segment.checked_add(1).ok_or(AppendError::Full)?,
            false => self.current.segment,
        };
        let free = self.storage.free_bytes().map_err(|error| self.failed(error))?;
        let bytes = self.affordable(needed, wanted, reserve, free).ok_or(AppendError::Full)?;
        let (log_id, sequence) = (self.log_id, self.next_sequence);
        let prepared = Current::prepare(&*self.storage, log_id, segment, sequence, bytes)
            .map_err(|error| self.failed(error))?;

        // From here on an error leaves the old segment cut, and ends the log.
        let sealed = self.current.seal(&*self.storage, log_id);
        match sealed.and_then(|()| prepared.publish(&*self.storage)) {
            Ok(next) => self.current.continue_in(next),
            Err(error) => {
                self.poisoned = true;
                return Err(AppendError::Io(error));
            }
        }
        self.all_synced();
        self.segments.add(segment);
        self.next_segment_bytes = wanted.saturating_mul(2).min(self.config.segment_bytes);
        mark::write_segments(&*self.storage, log_id, self.segments.numbers().count())
            .map_err(|error| self.failed(error))
    }

    /// Bytes of a segment that the free space allows: near the limit a smaller one does, which is better
    /// than refusing while there is space.
    ///
    /// Space set aside for a segment is no longer free. So a segment leaves more than the reserve, or its own
    /// records would be refused. A record that may use the reserve gets only a small segment there:
    /// otherwise a single one could take the space in which uploads still have to end.
    fn affordable(&self, needed: u32, wanted: u32, reserve: u64, free: u64) -> Option<u32> {
        let LogConfig { first_segment_bytes, reserve_bytes, .. } = self.config;
        let kept = reserve_bytes + FREE_CHECK_BYTES.min(reserve_bytes / 2);
        let bytes = |wide: u64| u32::try_from(wide).unwrap_or(u32::MAX);
        let room = bytes(free.saturating_sub(kept));
        let small = match reserve {
            0 => first_segment_bytes.min(bytes(reserve_bytes / 16)).max(needed),
            _ => needed,
        };
        if room > small {
            return Some(room.min(wanted));
        }
        [small, needed].into_iter().find(|bytes| u64::from(*bytes) + reserve <= free)
    }
}
