//! The blocks that have come with their commits. Those of tables stay until they are written back to the logs, and those of
//! events until their streams have them.
//!
//! Invariant: an inline block with events belongs to a pending commit.

use std::collections::BTreeSet;

use cortado_protocol::JobId;
use cortado_protocol::catalog::{InlineBlocks, StreamEdit, Transaction};

use super::State;
use crate::checked::Checked;

/// Beyond so many bytes, commits with blocks have to wait. Nodes offer no more room long before.
const MOST_BYTES: usize = 2 << 20;

fn bytes_of(blocks: &InlineBlocks) -> usize {
    blocks.values().map(|block| size_of::<JobId>() + block.bytes.len()).sum()
}

impl State {
    /// The blocks that no log may have yet.
    #[must_use]
    pub const fn inline(&self) -> &InlineBlocks {
        &self.inline
    }

    /// The room that they take.
    #[must_use]
    pub fn inline_bytes(&self) -> usize {
        bytes_of(&self.inline)
    }

    pub(super) fn has_room_inline(&self, blocks: &InlineBlocks) -> bool {
        blocks.is_empty() || self.inline_bytes() + bytes_of(blocks) <= MOST_BYTES
    }

    /// A block never replaces another one.
    pub(super) fn keep_inline(&mut self, blocks: &InlineBlocks) {
        for (part, block) in blocks {
            self.inline.entry(*part).or_insert_with(|| block.clone());
        }
    }

    pub(super) fn drop_taken_events(&mut self) {
        let pending = BTreeSet::from_iter(self.pending_parts());
        self.inline.retain(|part, _| !part.has_events() || pending.contains(part));
    }

    pub(super) fn check_inline(&self) -> Checked {
        let pending = BTreeSet::from_iter(self.pending_parts());
        let mut events = self.inline.keys().filter(|part| part.has_events());
        events.all(|part| pending.contains(part)).ok_or("inline events outlast their commit")
    }
}

/// Whether each block is the only one of a part that a transaction adds.
pub(super) fn are_well_formed(transaction: &Transaction, blocks: &InlineBlocks) -> bool {
    blocks.iter().all(|(id, block)| {
        let mut parts = transaction.commit.edits.iter().flat_map(|edit| &edit.added);
        let is_its_events = |edit: &StreamEdit| {
            matches!(edit, StreamEdit::Append(events) if (events.part, events.batches) == (*id, 1))
        };
        match id.has_events() {
            true => transaction.streams.values().any(is_its_events),
            false => parts.any(|part| (part.id, part.slots, part.blocks) == (*id, block.slots, 1)),
        }
    })
}
