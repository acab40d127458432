//! The coordinator's tasks in a compaction of its stream.

use std::sync::Arc;

use bytes::Bytes;

use cortado_protocol::{Edge, PartOf, Slot};
use cortado_stream::compaction::{
    Archive, Assembled, Assembly, Contents, Letters, PartTerms, RowFilter,
};
use cortado_stream::{Fence, OutputEntry, StreamPlan};

use super::parts::{READ_BYTES, meta_of, unreadable};
use super::summary::{explained, summary_of};
use crate::storage::reading::{Records, Stop};
use crate::storage::record::Located;
use crate::streams::log::StoredSets;

/// Makes the parts for some batches and older parts.
#[derive(Debug)]
pub struct Assembling {
    /// The stream.
    pub plan: Arc<StreamPlan>,
    /// What the parts keep, and how large their blocks are.
    pub terms: PartTerms,
    /// The columns that the parts store.
    pub layout: u64,
    /// Their meta slots.
    pub sources: Vec<Located>,
    /// The answers of their other slots.
    pub answers: Vec<(Slot, Bytes)>,
    /// The stream's schema sets, which explain dead letters.
    pub sets: StoredSets,
    /// The time of the newest event, from which dead letters age.
    pub until_ms: i64,
}

impl Assembling {
    pub(super) fn run(self, records: &dyn Records) -> Result<Assembled, Stop> {
        let mut assembly = Assembly::default();
        for located @ (key, ..) in &self.sources {
            let delta = meta_of(Some(located), records)?;
            match key.edge.holds() {
                Some(PartOf::Events) => {
                    assembly.add_events(Contents::decode(&delta).map_err(unreadable)?)
                }
                Some(PartOf::Letters | PartOf::Rows) => {
                    assembly.add_letters(Letters::decode(&delta).map_err(unreadable)?)
                }
                None => {
                    let summary = summary_of(&delta)?;
                    let letters =
                        explained(summary.dead.clone(), self.sets.get(&summary.header.schema_set))?;
                    let is_by_arrival = self.plan.has_arrival_times() || self.until_ms <= 0;
                    let until_ms =
                        if is_by_arrival { summary.header.sent_at_ms } else { self.until_ms };
                    assembly.add_batch((key.edge, key.number), &summary, letters, until_ms);
                }
            }
        }
        assembly
            .finish((&self.plan, &self.terms, self.layout), &self.answers)
            .map_err(|mismatch| Stop::Mismatch(mismatch.to_string()))
    }
}

/// Makes a part for some entries of an edge of outputs.
#[derive(Debug)]
pub struct Archiving {
    /// The edge of outputs.
    pub edge: Edge,
    /// Its entries that go into the part.
    pub numbers: std::ops::Range<u64>,
    /// Those of these entries that may have rows, of which the part may take only the first ones. Or older parts
    /// that have them all, in order.
    pub sources: Vec<Located>,
    /// The rows that are left out.
    pub filter: Arc<RowFilter>,
    /// The rounds that nobody reads.
    pub fence: Option<Arc<Fence>>,
    /// The time from which the part ages.
    pub until_ms: i64,
    /// About the bytes of a part.
    pub bytes: usize,
}

impl Archiving {
    pub(super) fn run(self, records: &dyn Records) -> Result<Assembled, Stop> {
        let (edge, mut numbers, mut archive, mut read) =
            (self.edge, self.numbers, Archive::default(), 0);
        for located @ (key, record, _) in &self.sources {
            if !key.edge.is_part() && (archive.bytes > self.bytes || read > READ_BYTES) {
                numbers.end = key.number;
                break;
            }
            let delta = meta_of(Some(located), records)?;
            let entries = if key.edge.is_part() {
                Archive::decode(&delta).map_err(unreadable)?
            } else {
                vec![(key.number, delta)]
            };
            for (number, entry) in entries {
                let entry = OutputEntry::decode(&entry).map_err(unreadable)?;
                if !self
                    .fence
                    .as_ref()
                    .is_some_and(|fence| fence.bars(edge, number, entry.batch.oldest_ms))
                {
                    archive.add((edge, number), entry, &self.filter);
                }
            }
            read += u64::from(record.len);
        }
        let parts = vec![archive.finish(edge, numbers, self.until_ms)];
        Ok(Assembled { parts, deleted: archive.deleted, ..Assembled::default() })
    }
}
