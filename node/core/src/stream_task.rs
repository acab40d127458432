//! Tasks of a stream's coordinator: reads summaries and outputs, and makes the rows of a round.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::Bytes;
use cortado_protocol::limits::ENTRY_BYTES;
use cortado_protocol::stream::{Cursor, Place, Row};
use cortado_protocol::{Edge, META_SLOT, Slot};
use cortado_stream::{
    Cut, DeadLetter, DeadLetters, EncodedRound, Fresh, Known, LateEvents, Made, OutputBatch,
    OutputRow, Reason, StreamPlan, Summary, Touch, Wanted, WindowCount, late_rows, publish,
};

use crate::reading::{Records, Stop, for_each};
use crate::record::Located;
use crate::stream_log::{StoredSet, StoredSets};

mod outputs;
pub(crate) mod slots;

pub(crate) use outputs::{OutputRun, RowsWanted};

/// Bytes of memory for unpublished dead letters beyond which no more summaries are read.
pub(crate) const LETTERS_BYTES: u64 = 8 << 20;
/// About the bytes of a dead letter's row beside its line.
const LETTER_BYTES: u64 = 400;

/// Work of a stream's coordinator.
#[derive(Debug)]
pub enum StreamTask {
    /// Read the summaries of batches.
    Summaries(Vec<Located>),
    /// Read what was published.
    Published(Vec<Located>),
    /// Make the rows of a round.
    Publish(Box<Making>),
    /// Make the rows of events that came too late.
    Late(Box<Telling>),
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
    /// Read a row, for a client or to deliver it again.
    Row {
        /// The batches that may have pieces of it; the last one has its place.
        entries: Vec<Located>,
        /// Its number in that batch.
        row: u32,
    },
}

/// The input for the rows of a round.
#[derive(Debug)]
pub struct Making {
    /// The stream.
    pub plan: Arc<StreamPlan>,
    /// The batches that the round includes.
    pub cut: Cut,
    /// The windows, in the order in which the slots folded them.
    pub wanted: Wanted,
    /// The output of each slot.
    pub parts: Vec<(Slot, Bytes)>,
    /// The batches with dead letters that are included for the first time.
    pub fresh: Vec<Located>,
    /// The stream's schema sets, which explain these dead letters.
    pub sets: StoredSets,
    /// What else the coordinator knows.
    pub known: Known,
    /// How the round is encoded.
    pub packing: Packing,
}

/// The input for the rows of events that came too late.
#[derive(Debug)]
pub struct Telling {
    /// The stream.
    pub plan: Arc<StreamPlan>,
    /// The batches that were read.
    pub cut: Cut,
    /// No event of them is later, in milliseconds since the Unix epoch.
    pub until_ms: i64,
    /// The batches with these events.
    pub late: LateEvents,
    /// The output of each slot for these batches.
    pub parts: Vec<(Slot, Bytes)>,
    /// How the rows are encoded.
    pub packing: Packing,
}

/// The result of a [`StreamTask`].
#[derive(Debug)]
pub enum StreamOutput {
    /// Of [`StreamTask::Summaries`]: those that were read, the first ones of those wanted.
    Summaries(Vec<Brief>),
    /// Of [`StreamTask::Published`].
    Published(Vec<PublishedBatch>),
    /// Of [`StreamTask::Published`], if its entries have no whole round.
    Unfinished(Vec<Unfinished>),
    /// Of [`StreamTask::Publish`] and [`StreamTask::Late`].
    Output(EncodedRound),
    /// Of [`StreamTask::Publish`], if the round may affect windows outside of it: all windows that may be
    /// affected, and the input of the round.
    Touched(Vec<Touch>, Box<Making>),
    /// Of [`StreamTask::Rows`].
    Rows {
        /// The rows.
        rows: Vec<Row>,
        /// The reader's position after them.
        cursor: Cursor,
        /// Whether no more rows will come.
        ended: bool,
        /// Number of batches that the reader has not read and that are retired.
        gone: u64,
    },
    /// Of [`StreamTask::Cut`].
    Cut(Cut),
    /// Of [`StreamTask::Dead`]: the event, if it is a dead letter.
    Dead(Option<DeadLetter>),
    /// Of [`StreamTask::Row`]: the place, and the row if there is one.
    Row(Place, Option<OutputRow>),
}

/// Dead letters by class of their reasons.
pub(crate) type Reasons = BTreeMap<Reason, u64>;

fn reasons_of(dead: &DeadLetters) -> Reasons {
    let mut reasons = Reasons::new();
    Reason::of(dead).into_iter().for_each(|reason| *reasons.entry(reason).or_default() += 1);
    reasons
}

/// The parts of a summary that a coordinator keeps.
#[derive(Clone, Debug)]
pub struct Brief {
    /// The edge of the batch.
    pub edge: Edge,
    /// Its number.
    pub number: u64,
    /// The name of its publisher.
    pub publisher: String,
    /// Its low watermark, in milliseconds since the Unix epoch.
    pub low_watermark_ms: i64,
    /// The publisher's clock when it was sent, in milliseconds since the Unix epoch.
    pub sent_at_ms: i64,
    /// Whether it is the last batch of its edge.
    pub last: bool,
    /// Events in it.
    pub received: u64,
    /// Dead letters in it.
    pub dead: u64,
    /// About the bytes of memory that a round takes for them.
    pub letters_bytes: u64,
    /// Its bytes as they were sent.
    pub bytes: u64,
    /// The dead letters by class of their reasons.
    pub reasons: Reasons,
    /// Valid events, by window.
    pub windows: Vec<WindowCount>,
}

/// A published round, without its rows.
#[derive(Clone, Debug)]
pub struct PublishedBatch {
    /// The edge of the coordinator that published it.
    pub edge: Edge,
    /// The numbers of its entries.
    pub numbers: RangeInclusive<u64>,
    /// What it says.
    pub batch: OutputBatch,
}

impl PublishedBatch {
    pub(crate) fn new(edge: Edge, numbers: RangeInclusive<u64>, batch: OutputBatch) -> Self {
        Self { edge, numbers, batch: OutputBatch { rows: Vec::new(), ..batch } }
    }
}

/// A round of which a task had only the first parts.
#[derive(Clone, Copy, Debug)]
pub struct Unfinished {
    /// The edge of the coordinator that began it.
    pub edge: Edge,
    /// The number of its first entry.
    pub first: u64,
    /// The number of its last entry.
    pub last: u64,
}

/// How a round becomes entries.
#[derive(Clone, Copy, Debug)]
pub enum Packing {
    /// As parts of about this many bytes, if it is larger than that.
    Parts(usize),
    /// As one entry: some member does not know parts yet.
    Whole,
}

impl Packing {
    /// Encodes a round.
    pub(crate) fn pack(self, batch: OutputBatch) -> Result<EncodedRound, String> {
        let limit = if let Self::Parts(limit) = self { limit } else { ENTRY_BYTES / 2 };
        let round = EncodedRound::new(batch, limit);
        match self {
            Self::Whole if round.entries.len() > 1 => Err(
                "a round of this size needs protocol 23: finish the upgrade (see `cortado nodes`)"
                    .to_owned(),
            ),
            _ => Ok(round),
        }
    }
}

/// Does a task of a coordinator.
pub(crate) fn execute(task: StreamTask, records: &dyn Records) -> Result<StreamOutput, Stop> {
    match task {
        StreamTask::Summaries(wanted) => summaries(&wanted, records),
        StreamTask::Published(wanted) => outputs::published(&wanted, records),
        StreamTask::Publish(making) => round(making, records),
        StreamTask::Late(telling) => late(*telling),
        StreamTask::Cut(located) => outputs::cut(&located, records),
        StreamTask::Dead { located, position, sets } => dead((located, position), &sets, records),
        StreamTask::Row { entries, row } => outputs::row_at(&entries, row, records),
        StreamTask::Rows(wanted) => outputs::rows(*wanted, records),
    }
}

fn round(making: Box<Making>, records: &dyn Records) -> Result<StreamOutput, Stop> {
    let Making { plan, cut, wanted, parts, fresh, sets, known, packing } = &*making;
    let (fresh, packing) = (read_fresh(fresh, sets, records)?, *packing);
    let made = publish(plan, cut, wanted, parts, (&fresh, known));
    match made.map_err(|mismatch| Stop::Mismatch(mismatch.to_string()))? {
        Made::Touched(touches) => Ok(StreamOutput::Touched(touches, making)),
        Made::Batch(batch) => {
            drop((making, fresh));
            packing.pack(batch).map(StreamOutput::Output).map_err(Stop::Failed)
        }
    }
}

fn late(telling: Telling) -> Result<StreamOutput, Stop> {
    let Telling { plan, cut, until_ms, late, parts, packing } = telling;
    let rows = late_rows(&plan, &cut, &late, &parts);
    let rows = rows.map_err(|mismatch| Stop::Mismatch(mismatch.to_string()))?;
    let late = late.batches.into_iter().map(|batch| (late.edge, batch)).collect();
    let batch = OutputBatch { rows, late, ..OutputBatch::new(cut, until_ms) };
    packing.pack(batch).map(StreamOutput::Output).map_err(Stop::Failed)
}

fn read_fresh(
    fresh: &[Located],
    sets: &StoredSets,
    records: &dyn Records,
) -> Result<Vec<Fresh>, Stop> {
    let mut all = Vec::with_capacity(fresh.len());
    for_each(fresh, records, |entry, _| {
        let Summary { header, dead, .. } = summary_of(&entry.delta(META_SLOT).unwrap_or_default())?;
        let (key, dead) = (entry.head.key, explained(dead, sets.get(&header.schema_set))?);
        all.push(Fresh { edge: key.edge, number: key.number, header, dead });
        Ok(())
    })?;
    Ok(all)
}

/// Dead letters with sentences. A node may hold a batch a moment before the schema set that the batch names;
/// then the task is repeated, so that all nodes say the same.
fn explained(dead: DeadLetters, set: Option<&Arc<StoredSet>>) -> Result<Vec<DeadLetter>, Stop> {
    match (dead, set) {
        (DeadLetters::Explained(letters), _) => Ok(letters),
        (coded, Some(set)) => Ok(coded.explain(set.compiled())),
        (_, None) => Err(Stop::Unreadable(Vec::new())),
    }
}

fn summary_of(delta: &[u8]) -> Result<Summary, Stop> {
    Summary::decode(delta)
        .map_err(|error| Stop::Failed(format!("the summary of a batch can't be read: {error}")))
}

fn summaries(wanted: &[Located], records: &dyn Records) -> Result<StreamOutput, Stop> {
    let mut all: Vec<Brief> = Vec::with_capacity(wanted.len());
    let letters_bytes = std::cell::Cell::new(0);
    for_each(
        wanted.iter().take_while(|_| letters_bytes.get() < LETTERS_BYTES),
        records,
        |entry, _| {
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
                received: u64::from(summary.received),
                dead,
                letters_bytes: if dead > 0 { dead * LETTER_BYTES + delta.len() as u64 } else { 0 },
                bytes: u64::from(summary.bytes),
                reasons: reasons_of(&summary.dead),
                windows: summary.windows,
            };
            letters_bytes.set(letters_bytes.get() + brief.letters_bytes);
            all.push(brief);
            Ok(())
        },
    )?;
    Ok(StreamOutput::Summaries(all))
}

fn dead(
    (located, position): (Located, u32),
    sets: &StoredSets,
    records: &dyn Records,
) -> Result<StreamOutput, Stop> {
    let mut found = None;
    for_each([&located], records, |entry, _| {
        let summary = summary_of(&entry.delta(META_SLOT).unwrap_or_default())?;
        found = explained(summary.dead.at(position), sets.get(&summary.header.schema_set))?.pop();
        Ok(())
    })?;
    Ok(StreamOutput::Dead(found))
}
