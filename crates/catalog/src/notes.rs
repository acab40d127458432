//! The notes about changes that wait for their move into a table.

use std::collections::VecDeque;

use cortado_protocol::catalog::{Note, NotePage};
use serde::{Deserialize, Serialize};

/// With so many bytes of notes, further changes of definitions wait for the move.
const BYTES: usize = 1 << 20;
/// Most notes of one answer.
const PAGE: usize = 256;
/// The ids of so many moved notes stay, so that a late copy of one has no effect.
const REMEMBERED: usize = 64;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Notes {
    /// Each with its version, the oldest first.
    waiting: VecDeque<(u64, Note)>,
    moved: VecDeque<u64>,
    moved_at: u64,
}

impl Notes {
    pub(crate) fn has(&self, note: &Note) -> bool {
        self.moved.contains(&note.id) || self.waiting.iter().any(|(_, own)| own.id == note.id)
    }

    pub(crate) fn is_full(&self) -> bool {
        self.waiting.iter().map(|(_, note)| note.bytes()).sum::<usize>() >= BYTES
    }

    pub(crate) fn add(&mut self, version: u64, note: &Note) {
        self.waiting.push_back((version, note.clone()));
    }

    /// A version has put the notes `up_to` an earlier one into their table.
    pub(crate) fn forget(&mut self, up_to: u64, version: u64) {
        let count = self.waiting.partition_point(|(own, _)| *own <= up_to);
        self.moved.extend(self.waiting.drain(..count).map(|(_, note)| note.id));
        self.moved.retain_back(REMEMBERED);
        self.moved_at = version;
    }

    pub(crate) fn page(&self, from: usize) -> NotePage {
        let notes = self.waiting.iter().skip(from).take(PAGE).cloned().collect();
        NotePage { notes, moved_at: self.moved_at }
    }
}
