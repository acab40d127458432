//! The batches of a task, read from this node's log for the engine.

use std::cell::RefCell;

use bytes::Bytes;
use cortado_engine::FinalError;
use cortado_engine::blocks::in_memory;
use cortado_engine::sql::StreamTable;
use cortado_engine::stages::{Batches, Held, Source};
use cortado_engine::view::{EventColumn, VisitEvents};
use cortado_protocol::entry::Entry;
use cortado_protocol::job::JobEntry;
use cortado_protocol::stream::SchemaFile;
use cortado_protocol::{Rules, Slot, SlotSet};
use cortado_stream::VisitBlock;
use cortado_stream::batch_set::Batch;
use cortado_stream::rekey::Rekeying;
use cortado_stream::{Scan, SchemaSet, StreamPlan, VisitDelta, map_uncommitted, scan_slot};

use crate::jobs::log::{BoundPlan, job_entry};
use crate::maps::SmallMap;
use crate::storage::excerpt::{home_of, visit_block};
use crate::storage::reading::{ScratchOf, Stop, read_entry};
use crate::storage::record::Located;
use crate::streams::task::shard_reader::ViewScan;

type DeltasBySlot = SmallMap<Slot, Vec<(Batch, Bytes)>>;
type Visit<'v> = &'v mut dyn FnMut(Held<'_>) -> Result<(), FinalError>;

/// The stored batches that one task reads.
pub(super) struct LoggedBatches<'a> {
    pub(super) sources: &'a [(Source, Vec<Located>)],
    pub(super) views: &'a [ViewScan],
    pub(super) partitions: SlotSet,
    pub(super) plan: &'a BoundPlan,
    pub(super) scratch: &'a ScratchOf<'a>,
    /// Bytes in which the scan of a stream sorts ids. It keeps as many of batches.
    pub(super) memory: usize,
    /// The records that were found unreadable.
    pub(super) unreadable: RefCell<Vec<Located>>,
}

impl Batches for LoggedBatches<'_> {
    fn for_each(&self, source: Source, visit: Visit<'_>) -> Result<(), FinalError> {
        // Otherwise each slot holds the deltas of the partition with its number.
        let are_whole = self.plan.plan.rules().stores_whole();
        let mut unreadable = Vec::new();
        for located in self.records_of(source) {
            let (number, is_part) = (located.0.number, matches!(source, Source::Load { .. }));
            if unreadable.is_empty()
                && is_part
                && let Some(parts) = home_of(located, self.scratch.records)
            {
                match visit(Held::Ranges(number, &parts)) {
                    // The log's checksum decides whether the record is damaged.
                    Err(FinalError::Damaged) => {}
                    Err(error) => return Err(error),
                    Ok(()) => continue,
                }
            }
            // All unreadable records are reported together, so that one fetch replaces them.
            let Some(entry) = read_entry(located, self.scratch.records) else {
                unreadable.push(*located);
                continue;
            };
            let wanted = entry.deltas().filter(|(slot, _)| located.2.contains(*slot));
            for (slot, delta) in wanted.filter(|_| unreadable.is_empty()) {
                match (is_part, are_whole) {
                    (true, _) => visit(Held::Ranges(number, &in_memory(&delta)))?,
                    (false, true) => visit(Held::Whole(delta))?,
                    (false, false) => visit(Held::Partition(slot, delta))?,
                }
            }
        }
        self.report(unreadable)
    }

    fn rows(
        &self,
        source: Source,
        wanted: &[EventColumn],
        visit: VisitEvents<'_>,
    ) -> Result<(), FinalError> {
        if let Some(view) = self.views.iter().find(|view| view.source == source) {
            return view.run(self.scratch.records, wanted, visit).unwrap_or_else(
                |stop| match stop {
                    Stop::Unreadable(records) => self.report(records).and(Err(FinalError::Damaged)),
                    Stop::Mismatch(why) | Stop::Failed(why) => Err(FinalError::Spec(why)),
                },
            );
        }
        let records = self.records_of(source);
        let Some(stream) = self.plan.stream_of(source).filter(|_| !records.is_empty()) else {
            return Ok(());
        };
        let (plan, files) = self.definitions(records)?;
        let columns = plan.columns_in(&files).map_err(FinalError::Spec)?;
        let mut at_hand = uncommitted(stream, &plan, &files)?;
        let (parts, mut records): (Vec<Located>, Vec<_>) =
            records.iter().partition(|(key, ..)| key.edge.is_part());
        let (slots, is_mixed) = (stream.slots.into(), stream.cut.has_mixed_keys());
        if !is_mixed {
            self.read_ahead(&mut records, &mut at_hand)?;
        }
        let (horizon_ms, times, records) = (plan.horizon_ms(), &stream.cut.times, &records);
        self.partitions.and(SlotSet::first(slots)).iter().try_for_each(|slot| {
            let blocks = &|visit: VisitBlock<'_>| self.blocks(&parts, slot, visit);
            let scan = Scan {
                columns: &columns,
                wanted,
                horizon_ms,
                epochs: &stream.cut.epochs,
                times,
                memory: self.memory,
                scratch: self.scratch,
                blocks,
            };
            let wanted = SlotSet::one(slot);
            let read = if is_mixed { SlotSet::first(slots) } else { wanted };
            let deltas = |take: VisitDelta<'_>| {
                at_hand
                    .get(&slot)
                    .into_iter()
                    .flatten()
                    .try_for_each(|(batch, delta)| take(*batch, delta))?;
                self.entries(records, read, |entry, held| {
                    let mut deltas =
                        Vec::from_iter(entry.deltas().filter(|(slot, _)| held.contains(*slot)));
                    if is_mixed {
                        deltas = Rekeying { plan: &plan, slots, wanted }.deltas(deltas)?;
                    }
                    let batch = (entry.head.key.edge, entry.head.key.number);
                    deltas.iter().try_for_each(|(_, delta)| take(batch, delta))
                })
            };
            scan_slot(scan, &deltas, &mut |events| visit(&events))
        })
    }
}

impl LoggedBatches<'_> {
    fn records_of(&self, source: Source) -> &[Located] {
        self.sources.iter().find(|(other, _)| *other == source).map_or(&[], |(_, records)| records)
    }

    /// Takes the records of batches out of a list and reads them, as far as they fit the memory. The others are read twice for each slot.
    fn read_ahead(
        &self,
        records: &mut Vec<Located>,
        deltas: &mut DeltasBySlot,
    ) -> Result<(), FinalError> {
        let mut bytes = 0;
        let first = Vec::from_iter(records.extract_if(.., |(_, record, _)| {
            bytes += record.len as usize;
            bytes <= self.memory
        }));
        self.entries(&first, self.partitions, |entry, held| {
            let batch = (entry.head.key.edge, entry.head.key.number);
            for (slot, delta) in entry.deltas().filter(|(slot, _)| held.contains(*slot)) {
                deltas.get_or_default(slot).push((batch, delta));
            }
            Ok(())
        })
    }

    /// Visits the blocks that some parts have in a slot, and reads no more of them than the visitor does.
    fn blocks(
        &self,
        parts: &[Located],
        slot: Slot,
        visit: VisitBlock<'_>,
    ) -> Result<(), FinalError> {
        let mut unreadable = Vec::new();
        for located in parts.iter().filter(|(.., slots)| slots.contains(slot)) {
            match visit_block(located, slot, self.scratch.records, visit) {
                Some(visited) => visited?,
                None => unreadable.push(*located),
            }
        }
        self.report(unreadable)
    }

    /// Fails if there are unreadable records.
    fn report(&self, mut unreadable: Vec<Located>) -> Result<(), FinalError> {
        if unreadable.is_empty() {
            return Ok(());
        }
        self.unreadable.borrow_mut().append(&mut unreadable);
        Err(FinalError::Damaged)
    }

    /// Visits the entries that speak for some slots, each with those of the slots that are read from it.
    fn entries(
        &self,
        records: &[Located],
        slots: SlotSet,
        mut visit: impl FnMut(Entry, SlotSet) -> Result<(), FinalError>,
    ) -> Result<(), FinalError> {
        let mut unreadable = Vec::new();
        for located in records.iter().filter(|(.., held)| !held.and(slots).is_empty()) {
            match read_entry(located, self.scratch.records) {
                None => unreadable.push(*located),
                Some(entry) if unreadable.is_empty() => visit(entry, located.2.and(slots))?,
                Some(_) => {}
            }
        }
        self.report(unreadable)
    }

    /// The plan and the schemas of a stream. They come from its log, since memory has no plan of a stream that has ended.
    fn definitions(
        &self,
        records: &[Located],
    ) -> Result<(StreamPlan, Vec<SchemaFile>), FinalError> {
        let (mut plan, mut set) = (None, None);
        self.entries(records, SlotSet::META, |entry, _| {
            match job_entry(&entry) {
                Some(JobEntry::Spec(spec)) => {
                    plan = StreamPlan::parse_under(&spec.plan_toml, Rules::V1).ok()
                }
                Some(JobEntry::SpecUnder(rules, spec) | JobEntry::Restored(rules, spec, _)) => {
                    plan = StreamPlan::parse_under(&spec.plan_toml, rules).ok()
                }
                Some(JobEntry::Schemas { files, .. } | JobEntry::SchemasUnder { files, .. }) => {
                    set = Some(files)
                }
                _ => {}
            }
            Ok(())
        })?;
        let unreadable = || FinalError::Spec("the stream's plan can't be read".to_owned());
        plan.zip(set).ok_or_else(unreadable)
    }
}

/// The deltas of what the query's own transaction has written.
fn uncommitted(
    stream: &StreamTable,
    plan: &StreamPlan,
    files: &[SchemaFile],
) -> Result<DeltasBySlot, FinalError> {
    let mut deltas = DeltasBySlot::default();
    if stream.cut.uncommitted.is_empty() {
        return Ok(deltas);
    }
    let schemas = SchemaSet::compile(plan, files, Rules::NEWEST)
        .map_err(|error| FinalError::Spec(error.to_string()))?;
    for (batch, mapped) in
        map_uncommitted(plan, &schemas, stream.slots.into(), &stream.cut.uncommitted)?
    {
        for (slot, delta) in mapped.deltas {
            deltas.get_or_default(slot).push((batch, delta));
        }
    }
    Ok(deltas)
}
