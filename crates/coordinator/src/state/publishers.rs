//! Takes in what the job log says of publishers: that they have opened, that they are sealed, and which of two rival
//! batches counts.
//!
//! A seal ends a publisher that has vanished. It names the number at which its edge ends, and the *void* numbers before
//! that, whose batches are not whole on all disks together and do not count.

use std::time::Duration;

use cortado_core::coordinator::StreamLog;
use cortado_protocol::stream::{Publisher, Seal};
use cortado_protocol::{Coverage, Edge};

use super::{Source, State};

impl State {
    /// Brings the sources up to date with the job log. A publisher gets its source before any of its batches is read, so
    /// that it can become idle, and then delays no window.
    pub(crate) fn take_publishers(&mut self, now: Duration, log: &StreamLog) {
        if log.seals.iter().any(|(edge, seal)| self.has_read_void(*edge, seal)) {
            self.read_again(now);
        }
        let is_undecided = |(edge, number): &(Edge, u64)| {
            edge.is_publisher() && !self.is_checkpointed(*edge, *number)
        };
        self.views.overruled = log.verdicts.keys().copied().filter(is_undecided).collect();
        for edge in Vec::from_iter(self.publishers(log).map(Publisher::edge)) {
            self.sources.entry(edge).or_insert_with(|| Source::new(now));
        }
        log.seals.iter().for_each(|(edge, seal)| self.take_seal(now, *edge, seal));
    }

    /// Whether a seal is new here, and says that a batch does not count which was read before it came.
    fn has_read_void(&self, edge: Edge, seal: &Seal) -> bool {
        !self.sealed.contains(&edge)
            && !self.is_over(edge)
            && !Coverage::range(0, self.read_of(edge)).and(&seal.void).is_empty()
    }

    /// Begins again at the floors of the checkpoint, since a single batch can't be taken out of the counts.
    fn read_again(&mut self, now: Duration) {
        let Self { checkpoint, fence, checkpoint_late_times, .. } = std::mem::take(self);
        if let Some(checkpoint) = checkpoint {
            *self = Self::resumed(now, checkpoint, fence);
        }
        self.checkpoint_late_times = checkpoint_late_times;
    }

    /// A sealed publisher has ended once all its batches that count were read.
    fn take_seal(&mut self, now: Duration, edge: Edge, seal: &Seal) {
        if self.is_over(edge) {
            return;
        }
        self.sealed.insert(edge);
        let source = self.sources.entry(edge).or_insert_with(|| Source::new(now));
        if seal.next(source.read) >= seal.end {
            source.age.skip(seal.end.saturating_sub(source.read));
            source.read = source.read.max(seal.end);
            source.ended = true;
        }
    }
}
