//! What a checkpoint that was made by a quorum rules out.

use cortado_protocol::Edge;

use crate::outputs::OutputBatch;

/// Which rounds a checkpoint has ruled out.
///
/// A checkpoint is made without the members that are away. One of them may hold a round that it wrote as
/// coordinator, and that never reached W disks. The checkpoint has the final counts of retired windows, so such a
/// round is *void* if it has revisions of them: nobody reads it.
///
/// The time of such a checkpoint is also its ballot. Its batch claims a window that ends a millisecond later, so
/// members that have promised a later time refuse it, and a later checkpoint that has not read it makes it void.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fence {
    before_ms: i64,
    /// Number of output batches of each edge that the checkpoint includes, in the order of the edges.
    read: Vec<(Edge, u64)>,
}

impl Fence {
    /// Makes a batch with a checkpoint a fence. `read` are the output batches that the checkpoint includes.
    pub fn raise(batch: &mut OutputBatch, read: Vec<(Edge, u64)>) {
        if let Some(checkpoint) = &batch.retired {
            (batch.oldest_ms, batch.outputs) = (checkpoint.before_ms.saturating_add(1), read);
        }
    }

    /// The fence that a batch is, if it is one.
    #[must_use]
    pub fn of(batch: &OutputBatch) -> Option<Self> {
        let before_ms = batch.retired.as_ref()?.before_ms;
        let is_fence = batch.oldest_ms == before_ms.saturating_add(1);
        is_fence.then(|| Self { before_ms, read: batch.outputs.clone() })
    }

    /// The output batches that the checkpoint includes.
    #[must_use]
    pub fn read(&self) -> &[(Edge, u64)] {
        &self.read
    }

    /// Whether the entry with this number and this oldest window is of a void round.
    #[must_use]
    pub fn bars(&self, edge: Edge, number: u64, oldest_ms: i64) -> bool {
        let read = self.read.iter().find(|(other, _)| *other == edge).map_or(0, |(_, read)| *read);
        oldest_ms <= self.before_ms && number >= read
    }
}
