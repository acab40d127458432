//! Chooses the blocks that are part of a commit, and so take no sync and no round trip of their own.

use bytes::Bytes;
use cortado_protocol::JobId;
use cortado_protocol::catalog::{InlineBlock, InlineBlocks};

/// The blocks so far, and the bytes that are left.
pub(super) struct Inline {
    pub(super) blocks: InlineBlocks,
    slots: u8,
    room: usize,
}

impl Inline {
    pub(super) const fn new(slots: u8, room: usize) -> Self {
        Self { blocks: InlineBlocks::new(), slots, room }
    }

    pub(super) const fn has_room(&self, bytes: usize) -> bool {
        bytes <= self.room
    }

    /// Takes the only block of a part, if there is room for it.
    pub(super) fn offer(&mut self, part: JobId, bytes: Bytes) {
        if self.has_room(bytes.len()) {
            self.room -= bytes.len();
            self.blocks.insert(part, InlineBlock { slots: self.slots, bytes });
        }
    }
}
