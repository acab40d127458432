//! The values that pass between a stream's coordinator and its tasks.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::Bytes;
use cortado_protocol::stream::{Cursor, Place, Row};
use cortado_protocol::{Edge, Slot};
use cortado_stream::compaction::Assembled;
use cortado_stream::{
    Cut, DeadLetter, EncodedRound, OutputBatch, OutputRow, Reason, StreamPlan, WindowCount,
};
use cortado_views::{Absorbed, Baseline, Pinned};
use cortado_windows::{Known, Touch, Wanted};

use crate::storage::record::Located;
use crate::streams::log::StoredSets;

/// The result of a [`super::StreamTask`].
#[derive(Debug)]
pub enum StreamOutput {
    /// Of [`super::StreamTask::Summaries`]: those that were read, the first ones of those wanted.
    Summaries(Vec<Brief>),
    /// Of [`super::StreamTask::Published`].
    Published(Vec<PublishedBatch>),
    /// Of [`super::StreamTask::Published`], if its entries have no whole round.
    Unfinished(Vec<Unfinished>),
    /// Of [`super::StreamTask::Publish`] and [`super::StreamTask::Late`].
    Output(Box<EncodedRound>),
    /// Of [`super::StreamTask::Publish`], if the round may affect windows outside of it: all windows that may be
    /// affected, and the input of the round.
    Touched(Vec<Touch>, Box<RoundInput>),
    /// Of [`super::StreamTask::Rows`].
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
    /// Of a fold for views: the conflicts that have to be written, and what changes once that is durable.
    Absorbed(Option<Box<EncodedRound>>, Box<Absorbed>),
    /// Views are compiled.
    Compiled,
    /// The encoded image of a stream, for a backup.
    Image(Bytes),
    /// Of a step of a compaction.
    Parts(Box<Assembled>),

    /// The baseline of a view, unless the view is newer than the checkpoint.
    Baseline(Option<Box<Baseline>>),
    /// The views of a stream that has ended, if it had columns.
    End(Option<Box<Pinned>>),
    /// No part has what was asked for.
    Gone,
    /// Of [`super::StreamTask::Cut`].
    Cut(Cut),
    /// Of [`super::StreamTask::Dead`]: the event, if it is a dead letter.
    Dead(Option<DeadLetter>),
    /// Of [`super::StreamTask::Row`]: the place, and the row if there is one.
    Row(Place, Option<OutputRow>),
}

/// Dead letters by class of their reasons.
pub type Reasons = BTreeMap<Reason, u64>;

/// The fields of a summary that a coordinator keeps.
#[derive(Clone, Debug)]
pub struct Brief {
    /// The edge of the batch.
    pub edge: Edge,
    /// Its number.
    pub number: u64,
    /// The name of its publisher.
    pub publisher: String,
    /// The schema set that it names.
    pub schema_set: u32,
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
    /// A round without its rows.
    pub fn new(edge: Edge, numbers: RangeInclusive<u64>, batch: OutputBatch) -> Self {
        Self { edge, numbers, batch: OutputBatch { rows: Vec::new(), ..batch } }
    }
}

/// A round of which a task had only the first entries.
#[derive(Clone, Copy, Debug)]
pub struct Unfinished {
    /// The edge of the coordinator that began it.
    pub edge: Edge,
    /// The number of its first entry.
    pub first: u64,
    /// The number of its last entry.
    pub last: u64,
}

/// The input for the rows of a round.
#[derive(Debug)]
pub struct RoundInput {
    /// The stream.
    pub plan: Arc<StreamPlan>,
    /// The batches that the round includes.
    pub cut: Cut,
    /// The windows, in the order in which the slots folded them.
    pub wanted: Wanted,
    /// The output of each slot.
    pub outputs: Vec<(Slot, Bytes)>,
    /// The batches with dead letters that are included for the first time.
    pub fresh: Vec<Located>,
    /// The stream's schema sets, which explain these dead letters.
    pub sets: StoredSets,
    /// What else the coordinator knows.
    pub known: Known,
    /// About the bytes of each entry of the round.
    pub entry_bytes: usize,
}
