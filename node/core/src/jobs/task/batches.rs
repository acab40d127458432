//! The batches of a task, read from this node's log for the engine.

use std::cell::RefCell;
use std::ops::Range;

use bytes::Bytes;
use cortado_engine::FinalError;
use cortado_engine::stages::{Batches, Held, Source};

use crate::storage::excerpt::read_head;
use crate::storage::reading::{Records, read_entry};
use crate::storage::record::Located;

type Visit<'v> = &'v mut dyn FnMut(Held<'_>) -> Result<(), FinalError>;

/// See the module's description.
pub(super) struct LoggedBatches<'a> {
    pub(super) sources: &'a [(Source, Vec<Located>)],
    /// Whether each batch is stored whole. Otherwise each slot holds the deltas of the partition with its number.
    pub(super) are_whole: bool,
    pub(super) records: &'a dyn Records,
    /// The records that were found unreadable.
    pub(super) unreadable: RefCell<Vec<Located>>,
}

impl Batches for LoggedBatches<'_> {
    fn for_each(&self, source: Source, visit: Visit<'_>) -> Result<(), FinalError> {
        let entries = self.sources.iter().find(|(of, _)| *of == source);
        let mut unreadable = Vec::new();
        for located in entries.into_iter().flat_map(|(_, entries)| entries) {
            if unreadable.is_empty() && matches!(source, Source::Load { .. }) {
                match self.visit_parts(located, visit) {
                    // The log's checksum decides whether the record is damaged.
                    Err(FinalError::Damaged) => {}
                    Err(error) => return Err(error),
                    Ok(()) => continue,
                }
            }
            // All unreadable records are reported together, so that one fetch replaces them.
            let Some(entry) = read_entry(located, self.records) else {
                unreadable.push(*located);
                continue;
            };
            let wanted = entry.deltas().filter(|(slot, _)| located.2.contains(*slot));
            for (slot, delta) in wanted.filter(|_| unreadable.is_empty()) {
                visit(if self.are_whole {
                    Held::Whole(delta)
                } else {
                    Held::Partition(slot, delta)
                })?;
            }
        }
        if unreadable.is_empty() {
            return Ok(());
        }
        self.unreadable.borrow_mut().append(&mut unreadable);
        Err(FinalError::Damaged)
    }
}

impl LoggedBatches<'_> {
    /// Lets the engine read the parts of a load's batch that it needs. The engine checks them by its own hashes.
    fn visit_parts(&self, located: &Located, visit: Visit<'_>) -> Result<(), FinalError> {
        let (key, record, slots) = *located;
        let (head, start) = read_head(record, self.records).ok_or(FinalError::Damaged)?;
        // The home slot comes before the meta slot.
        let home = head.parts.first().filter(|part| head.key == key && slots.contains(part.slot));
        let len = home.ok_or(FinalError::Damaged)?.len.min(record.len) as usize;
        visit(Held::Parts(&|range: Range<usize>| {
            if range.start > range.end || range.end > len {
                return None;
            }
            let mut bytes = vec![0; range.len()];
            self.records.read_unchecked(record, start + range.start, &mut bytes)?;
            Some(Bytes::from(bytes))
        }))
    }
}
