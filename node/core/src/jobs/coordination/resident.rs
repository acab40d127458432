//! The outputs of a job's slots that take memory at its coordinator, and their eviction to scratch files.

use cortado_engine::{Block, Spool};

use crate::jobs::task::Task;

/// Bytes that one task evicts. Acknowledgements may wait for that task.
const EVICT_BYTES: usize = 8 << 20;

/// See the module's description.
#[derive(Default)]
pub(crate) struct Resident {
    blocks: Vec<Block>,
    /// Bytes of these blocks, and of those that a task evicts.
    bytes: usize,
    evicting: usize,
    spool: Spool,
}

impl Resident {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn add(&mut self, block: Block) {
        self.bytes += block.len();
        self.blocks.push(block);
    }

    /// A task that evicts some blocks, unless one runs.
    pub(super) fn evict(&mut self) -> Option<Task> {
        if self.evicting > 0 {
            return None;
        }
        let mut blocks = Vec::new();
        while self.evicting < EVICT_BYTES
            && let Some(block) = self.blocks.pop()
        {
            self.evicting += block.len();
            blocks.push(block);
        }
        (self.evicting > 0).then(|| Task::Evict(self.spool.clone(), blocks))
    }

    /// The task has ended.
    pub(super) fn evicted(&mut self) {
        self.bytes -= std::mem::take(&mut self.evicting);
    }
}
