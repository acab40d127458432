//! The blocks of one task's input or output that take memory, and their eviction to scratch files.

use cortado_engine::{Block, Spool};

use crate::jobs::task::Task;

/// Bytes that one task evicts. Acknowledgements may wait for that task.
const EVICT_BYTES: usize = 8 << 20;

/// The blocks of one input or output that are in memory.
#[derive(Default)]
pub(super) struct Resident {
    blocks: Vec<Block>,
    /// Bytes of these blocks.
    pub(super) bytes: usize,
    spool: Spool,
}

impl Resident {
    pub(super) fn add(&mut self, block: &Block) {
        if block.is_resident() {
            self.bytes += block.len();
            self.blocks.push(block.clone());
        }
    }

    /// A task that evicts some blocks, and their bytes.
    pub(super) fn evict(&mut self) -> (Task, usize) {
        let (mut blocks, mut bytes) = (Vec::new(), 0);
        while bytes < EVICT_BYTES
            && let Some(block) = self.blocks.pop()
        {
            bytes += block.len();
            blocks.push(block);
        }
        self.bytes -= bytes;
        (Task::Evict(self.spool.clone(), blocks), bytes)
    }
}
