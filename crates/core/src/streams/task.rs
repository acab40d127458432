//! Tasks of a stream's coordinator: reads summaries and outputs, and makes the rows of a round.

use std::sync::Arc;

use bytes::Bytes;
use cortado_protocol::Edge;
use cortado_protocol::stream::Place;
use cortado_protocol::{META_SLOT, Slot};
use cortado_stream::{
    Cut, DeadLetters, EncodedRound, LateEvents, OutputBatch, Reason, StreamPlan, Summary, late_rows,
};
use cortado_windows::{Fresh, Made, publish};
use summary::{explained, summary_of};

use crate::storage::reading::{Records, Stop, for_each};
use crate::storage::record::Located;
use crate::streams::log::StoredSets;

mod archived;
pub(crate) mod compacting;
mod outputs;
mod parts;
pub(crate) mod shard_reader;
pub(crate) mod shards;
pub(crate) mod slots;
mod summary;
mod values;
pub(crate) mod views;

pub use archived::Archived;
pub use outputs::{OutputRun, RowsWanted};
pub use parts::Parts;
pub use values::{Brief, PublishedBatch, Reasons, RoundInput, StreamOutput, Unfinished};

/// Bytes of memory for unpublished dead letters beyond which no more summaries are read.
pub const LETTERS_BYTES: u64 = 8 << 20;
/// About the bytes of a dead letter's row beside its line.
const LETTER_BYTES: u64 = 400;

/// Work of a stream's coordinator.
#[derive(Debug)]
pub enum StreamTask {
    /// Read the summaries of batches.
    Summaries(Vec<Located>),
    /// Read what was published.
    Published(Vec<Located>),
    /// The same from parts.
    Archived(Archived),
    /// Make parts of events and dead letters.
    Pack(Box<compacting::Assembling>),
    /// Make a part of rows.
    Archive(Box<compacting::Archiving>),
    /// Make the rows of a round.
    Publish(Box<RoundInput>),
    /// Make the rows of events that came too late.
    Late(Box<LateInput>),
    /// Work on views.
    Views(Box<views::ViewTask>),
    /// Read the rows of an output for a reader.
    Rows(Box<RowsWanted>),
    /// Read which batches an output batch includes.
    Cut(Located),
    /// Read an event that is not counted.
    Dead {
        /// Its batch.
        located: Located,
        /// Its line in the batch.
        position: u32,
        /// The stream's schema sets.
        sets: StoredSets,
    },
    /// Read a dead letter or a row whose batch has gone into a part.
    Compacted(Parts, Place),
    /// Read which batches such an output batch includes.
    CompactedCut(Parts, Edge, u64),
    /// Read a row, for a client or to deliver it again.
    Row {
        /// The batches that may have pieces of it; the last one has its place.
        entries: Vec<Located>,
        /// Its number in that batch.
        row: u32,
    },
}

/// The input for the rows of events that came too late.
#[derive(Debug)]
pub struct LateInput {
    /// The stream.
    pub plan: Arc<StreamPlan>,
    /// The batches that were read.
    pub cut: Cut,
    /// No event of them is later, in milliseconds since the Unix epoch.
    pub until_ms: i64,
    /// The batches with these events.
    pub late: LateEvents,
    /// The output of each slot for these batches.
    pub outputs: Vec<(Slot, Bytes)>,
    /// About the bytes of each entry of the round.
    pub entry_bytes: usize,
}

fn reasons_of(dead: &DeadLetters) -> Reasons {
    let mut reasons = Reasons::new();
    Reason::of(dead).into_iter().for_each(|reason| *reasons.entry(reason).or_default() += 1);
    reasons
}

/// Does a task of a coordinator.
pub(crate) fn execute(task: StreamTask, records: &dyn Records) -> Result<StreamOutput, Stop> {
    match task {
        StreamTask::Summaries(wanted) => summaries(&wanted, records),
        StreamTask::Published(wanted) => outputs::published(&wanted, records),
        StreamTask::Archived(archived) => archived.rounds(records).map(StreamOutput::Published),
        StreamTask::Pack(packing) => packing.run(records).map(Box::new).map(StreamOutput::Parts),
        StreamTask::Archive(archiving) => {
            archiving.run(records).map(Box::new).map(StreamOutput::Parts)
        }
        StreamTask::Publish(input) => round(input, records),
        StreamTask::Views(task) => views::execute(*task, records),
        StreamTask::Late(input) => late(*input),
        StreamTask::Cut(located) => {
            Ok(StreamOutput::Cut(parts::read(&located, records)?.batch.cut))
        }
        StreamTask::Dead { located, position, sets } => {
            let summary = summary_of(&parts::meta_of(Some(&located), records)?)?;
            let set = sets.get(&summary.header.schema_set);
            Ok(StreamOutput::Dead(explained(summary.dead.at(position), set)?.pop()))
        }
        StreamTask::Row { entries, row } => outputs::row_at(&entries, row, records),
        StreamTask::Compacted(parts, place) => parts.at(place, records),
        StreamTask::CompactedCut(parts, edge, batch) => parts.cut(edge, batch, records),
        StreamTask::Rows(wanted) => outputs::rows(*wanted, records),
    }
}

fn round(input: Box<RoundInput>, records: &dyn Records) -> Result<StreamOutput, Stop> {
    let RoundInput { plan, cut, wanted, outputs, fresh, sets, known, entry_bytes } = &*input;
    let (fresh, entry_bytes) = (read_fresh(fresh, sets, records)?, *entry_bytes);
    let made = publish(plan, cut, wanted, outputs, (&fresh, known));
    match made.map_err(|mismatch| Stop::Mismatch(mismatch.to_string()))? {
        Made::Touched(touches) => Ok(StreamOutput::Touched(touches, input)),
        Made::Batch(batch) => {
            drop((input, fresh));
            Ok(StreamOutput::Output(Box::new(EncodedRound::new(batch, entry_bytes))))
        }
    }
}

fn late(input: LateInput) -> Result<StreamOutput, Stop> {
    let LateInput { plan, cut, until_ms, late, outputs, entry_bytes } = input;
    let rows = late_rows(&plan, &cut, &late, &outputs);
    let rows = rows.map_err(|mismatch| Stop::Mismatch(mismatch.to_string()))?;
    let late = late.batches.into_iter().map(|batch| (late.edge, batch)).collect();
    let batch = OutputBatch { rows, late, ..OutputBatch::new(cut, until_ms) };
    Ok(StreamOutput::Output(Box::new(EncodedRound::new(batch, entry_bytes))))
}

fn read_fresh(
    fresh: &[Located],
    sets: &StoredSets,
    records: &dyn Records,
) -> Result<Vec<Fresh>, Stop> {
    let mut all = Vec::with_capacity(fresh.len());
    for_each(fresh, records, |entry, _| {
        let Summary { header, dead, records, .. } =
            summary_of(&entry.delta(META_SLOT).unwrap_or_default())?;
        let (key, dead) = (entry.head.key, explained(dead, sets.get(&header.schema_set))?);
        all.push(Fresh { edge: key.edge, number: key.number, header, dead, records });
        Ok(())
    })?;
    Ok(all)
}

fn summaries(wanted: &[Located], records: &dyn Records) -> Result<StreamOutput, Stop> {
    let mut all: Vec<Brief> = Vec::with_capacity(wanted.len());
    let letters_bytes = std::cell::Cell::new(0);
    let wanted = wanted.iter().take_while(|_| letters_bytes.get() < LETTERS_BYTES);
    for_each(wanted, records, |entry, _| {
        let delta = entry.delta(META_SLOT).unwrap_or_default();
        let (key, summary) = (entry.head.key, summary_of(&delta)?);
        let dead = summary.dead.count() as u64;
        let brief = Brief {
            edge: key.edge,
            number: key.number,
            publisher: summary.header.publisher,
            low_watermark_ms: summary.header.low_watermark_ms,
            sent_at_ms: summary.header.sent_at_ms,
            last: summary.header.last,
            schema_set: summary.header.schema_set,
            received: u64::from(summary.received),
            dead,
            letters_bytes: if dead > 0 || !summary.records.is_empty() {
                dead * LETTER_BYTES + delta.len() as u64
            } else {
                0
            },
            bytes: u64::from(summary.bytes),
            reasons: reasons_of(&summary.dead),
            windows: summary.windows,
        };
        letters_bytes.set(letters_bytes.get() + brief.letters_bytes);
        all.push(brief);
        Ok(())
    })?;
    Ok(StreamOutput::Summaries(all))
}
