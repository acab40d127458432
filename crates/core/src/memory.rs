//! Memory: the limits of everything that grows with its input. What a job needs beyond them spills to
//! scratch files. What clients send waits while there is no room for it. The
//! configuration holds the limits.
//!
//! The long tasks of jobs get three eighths of the node's memory, and those of streams one eighth, shared by those that run at once. A quarter is for the
//! exchange between stages, and for what coordinators and the owners of slots know of streams.
//! An eighth is for the plans
//! and file lists of all jobs, a sixteenth for the index of the log. The rest is left to batches in
//! progress and queues, which have a least size: without it nothing would pass. Batches have a limit of
//! their own ([`cortado_engine::MAP_BYTES`]), which must be the same on all nodes.

use cortado_protocol::limits::{CHUNK_BYTES, CLIENT_FRAME_BYTES, PEER_FRAME_BYTES};

/// Most bytes on their way to one peer, however much memory there is.
const LINK: usize = 48 << 20;
/// Most bytes of batches that wait for the disk.
const APPENDS: usize = 256 << 20;
/// Most bytes that were read from clients and not answered yet.
const CLIENTS: usize = 64 << 20;

/// Each checkpoint of the catalog has its blocks.
const INLINE: usize = 1 << 20;

/// Less input is computed in the time that it takes to spread it.
const TASK: usize = 512 << 10;

/// The bytes of a batch that is no post any more.
pub(crate) const LARGE_BATCH: usize = 64 << 10;

/// The input of a task that takes about as long as its way to another thread and back.
pub(crate) const TINY_BYTES: usize = 16 << 10;

/// Most jobs that are kept, and the memory that is reckoned for each.
const KEPT_JOBS: usize = 10_000;
const KEPT_JOB_BYTES: usize = 4 << 10;
/// Most publishers of a stream.
const PUBLISHERS: usize = 10_000;

/// Limits, in bytes unless they count something else.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// For one fold of a stream.
    pub fold: usize,
    /// For the id indexes of all streams. Beyond it, their filters shrink.
    pub ids: usize,
    /// For one task of a job. Beyond it, the task spills.
    pub operators: usize,
    /// For what the stages of all jobs exchange, and for the outputs that wait to be sent to one peer.
    pub outputs: usize,
    /// For one message of an exchange.
    pub output_part: usize,
    /// The input for which a stage takes one more node.
    pub task: usize,
    /// For what the coordinators of streams know of their windows. Beyond it, the largest streams take no events.
    pub streams: usize,
    /// For one entry of a stream's round. A larger round has several.
    pub round_entry: usize,
    /// For the plans and file lists of all jobs.
    pub jobs: usize,
    /// For the index of the log. Beyond it, no new batches are stored.
    pub index: usize,
    /// For messages to one peer that it has not handled. Beyond it, no entries are sent to it; beyond twice as
    /// much, the queue is dropped.
    pub link: usize,
    /// For new batches that wait for the disk. Beyond it, no more are taken.
    pub appends: usize,
    /// For requests and for batches of clients that are not answered, each. Beyond it, the shell reads no more
    /// of them.
    pub clients: usize,
    /// For the blocks in the catalog. Beyond it, commits store theirs as parts.
    pub inline: usize,
    /// The number of jobs beyond which those that have ended give way.
    pub kept_jobs: usize,
    /// The number of a stream's publishers, in all generations, that are open or wait for a compaction.
    pub publishers: usize,
}

impl Budget {
    /// For the output of a task that goes to its coordinator unasked.
    pub(crate) fn small_output(&self) -> u64 {
        (self.task / 32) as u64
    }

    /// The input for which a stage takes one more node, if each of its tasks has to pull from so many nodes, and to read
    /// a broadcast of so many bytes.
    pub(crate) fn least_input(&self, nodes: usize, broadcast: u64) -> u64 {
        (self.task.max(self.task / 8 * nodes) as u64).max(broadcast)
    }

    /// For the events of one fold into views, as they were sent.
    pub fn view_fold(&self) -> u64 {
        (8 * self.round_entry).min(self.streams / 4) as u64
    }

    /// For the runs of one stream's views that are not in the log.
    pub fn view_runs(&self) -> u64 {
        (4 * self.round_entry).min(self.streams / 16) as u64
    }

    /// For the runs in memory that snapshots keep.
    pub fn view_pins(&self) -> u64 {
        (self.streams / 8) as u64
    }

    /// For the open blocks of all views.
    pub(crate) fn view_cache(&self) -> usize {
        self.streams / 8
    }

    /// Bytes of events, as they were sent, that go into one part of a stream.
    pub fn stream_part(&self) -> u64 {
        self.view_fold() / 2
    }

    /// The batches of a stream at which a compaction begins. They take an eighth of the index, and a query reads them
    /// one by one.
    pub fn stream_tail(&self) -> u64 {
        (self.index / 320).min(self.round_entry / 64).max(4) as u64
    }

    /// For a segment of a view, and for the rows of a page.
    pub fn view_step(&self) -> usize {
        (self.round_entry / 8).max(1)
    }

    /// Whether a batch of so many bytes may wait: for other batches, or for the views of its stream. A post does not.
    pub fn is_large_batch(&self, bytes: usize) -> bool {
        bytes >= self.view_step().min(LARGE_BATCH)
    }

    /// Divides a node's memory, for this number of folds at a time.
    #[must_use]
    pub fn of(memory: usize, folds: usize) -> Self {
        let part = memory / 16;
        Self {
            fold: memory / 8 / folds.max(1),
            ids: memory / 8,
            operators: memory / 8 * 3 / folds.max(1),
            outputs: part,
            output_part: CHUNK_BYTES,
            task: TASK,
            streams: memory / 4,
            round_entry: CLIENT_FRAME_BYTES / 2,
            jobs: memory / 8,
            index: part,
            link: part.clamp(PEER_FRAME_BYTES, LINK),
            appends: part.clamp(2 * PEER_FRAME_BYTES, APPENDS),
            clients: part.clamp(PEER_FRAME_BYTES, CLIENTS),
            inline: INLINE,
            kept_jobs: (memory / 8 / KEPT_JOB_BYTES).min(KEPT_JOBS),
            publishers: PUBLISHERS,
        }
    }
}
