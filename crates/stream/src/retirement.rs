//! Checkpoints: what is left of windows whose time of retention is over.
//!
//! Each checkpoint is identified by the time up to which it retires windows, because a promise must freeze these.
//! With views, that identifying time may run ahead of what is retired.
//!
//! One edge, `Edge::past`, replaces all past coordinators whose rows are retired, also in cursors. That needs a
//! promise of all members, with which each leaves the edge that it writes.

use std::collections::BTreeSet;

use cortado_protocol::Edge;
use cortado_protocol::epochs::Epochs;
use cortado_protocol::limits::NUMBERS;
use cortado_protocol::stream::{Cursor, Floors};
use serde::{Deserialize, Serialize};

use crate::compaction::Compacted;
use crate::cut::Cut;
use crate::plan::WindowKey;

/// What is left of retired windows. A node that reads the stream from its floors on, beginning with
/// the checkpoint, knows the same as one that has read everything.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Checkpoint {
    /// Its ballot: a time that is no earlier than [`Checkpoint::retired_ms`].
    pub before_ms: i64,
    /// The batches whose events in retired windows are decided for good: counted or not. Events of other
    /// batches in these windows came too late. Publishers that have ended and of which nothing is kept are
    /// not in it any more.
    pub cut: Cut,
    /// Members accept only publishers of this generation and later ones. So the next checkpoint, whose cut
    /// has this generation, knows all publishers of earlier ones.
    pub generation: u32,
    /// The retired batches of publishers that are still kept.
    pub sources: Vec<RetiredSource>,
    /// The totals of publishers that are over.
    pub over: EndedPublishers,
    /// The retired batches of outputs.
    pub outputs: Vec<RetiredOutput>,
    /// Retired windows of the plan's first kind that were published.
    pub windows: u64,
    /// Events that count in them.
    pub counted: u64,
    /// Copies of them.
    pub duplicates: u64,
    /// Events that contradict one of them.
    pub conflicts: u64,
    /// Events that came too late for their retired windows.
    pub late: u64,
    /// The spans of roll-ups with retired windows that end after that time.
    pub spans: Vec<RetiredSpan>,
    /// Positions of the deliveries to webhooks, by output.
    pub delivered: Vec<(String, Cursor)>,
    /// The parts. They are encoded behind the checkpoint's batch.
    #[serde(skip)]
    pub compacted: Compacted,
    /// The epochs of the batches, if the stream has no horizon. They are encoded behind the parts.
    #[serde(skip)]
    pub epochs: Epochs,
}

/// The contribution of retired windows to a span of a roll-up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetiredSpan {
    /// Number of the roll-up, and the start of the span.
    pub key: WindowKey,
    /// Number of its retired windows that were published.
    pub windows: u64,
    /// Their sums, by path.
    pub paths: Vec<(String, u64)>,
}

/// The totals of publishers that have ended and of which nothing is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct EndedPublishers {
    /// Their number, with each generation counted.
    pub publishers: u64,
    /// Their events.
    pub received: u64,
    /// Dead letters among them.
    pub dead: u64,
}

/// The retired batches of a publisher.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetiredSource {
    /// Its edge.
    pub edge: Edge,
    /// The first batch that is kept.
    pub floor: u64,
    /// Events in the retired batches.
    pub received: u64,
    /// Dead letters among them.
    pub dead: u64,
    /// The highest low watermark of the retired batches, in milliseconds since the Unix epoch.
    pub watermark_ms: Option<i64>,
    /// Whether the publisher's last batch is retired.
    pub ended: bool,
}

/// The retired batches of outputs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetiredOutput {
    /// The edge of the coordinator that published them.
    pub edge: Edge,
    /// The first batch that a new coordinator reads, from the log or from a part.
    pub floor: u64,
    /// Rows of windows in the retired batches.
    pub rows: u64,
}

/// A batch with events that came too late.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LateBatch {
    /// Its number.
    pub number: u64,
    /// The starts of the windows of the plan's first kind that contain these events, in milliseconds since
    /// the Unix epoch.
    pub windows: BTreeSet<i64>,
}

impl Checkpoint {
    /// Windows that end by this time are retired, in milliseconds since the Unix epoch.
    #[must_use]
    pub fn retired_ms(&self) -> i64 {
        self.compacted.retired_ms.unwrap_or(self.before_ms)
    }

    /// The [`Edge::past`] and its floor, if edges of outputs are over.
    #[must_use]
    pub fn past(&self) -> Option<(Edge, u64)> {
        let first = self.outputs.first()?;
        first.edge.is_past().then_some((first.edge, first.floor))
    }

    /// Replaces the first edges of outputs by one, as far as nothing of them is kept. `end_of` gives the number of an
    /// edge's entries. No coordinator may write an edge that `limit` replaces.
    pub fn drop_outputs(&mut self, limit: Edge, end_of: impl Fn(Edge) -> u64) {
        let is_kept = |output: &&RetiredOutput| {
            output.floor < end_of(output.edge)
                || !self.compacted.rows_from(output.edge, 0).is_empty()
        };
        let kept = self.outputs.iter().find(is_kept);
        let past = kept.map_or(limit, |output| output.edge.past_before().min(limit));
        let mut replaced = self.outputs.iter().filter(|output| past.replaces(output.edge));
        if !replaced.any(|output| !output.edge.is_past() && output.floor > 0) {
            return;
        }
        let mut all = RetiredOutput { edge: past, floor: 0, rows: 0 };
        for output in self.outputs.extract_if(.., |output| past.replaces(output.edge)) {
            (all.floor, all.rows) = (all.floor + output.floor, all.rows + output.rows);
        }
        self.delivered.iter_mut().for_each(|(_, cursor)| cursor.advance(past, all.floor, 0));
        self.compacted.archived.retain(|edge, _| !past.replaces(*edge));
        self.compacted.erased.retain(|edge, _| !past.replaces(*edge));
        self.outputs.insert(0, all);
    }

    /// The floors of the retired batches. `place` is the place of the checkpoint.
    #[must_use]
    pub fn floors(&self, place: (Edge, u64)) -> Floors {
        let generation = self.cut.generation();
        let sources = self.sources.iter().map(|source| (source.edge, source.floor));
        let outputs = self.outputs.iter().map(|output| {
            (output.edge, output.floor.max(self.compacted.archived_end(output.edge)))
        });
        let is_named = |(edge, floor): &(Edge, u64)| {
            *floor > 0 || edge.generation().is_some_and(|own| own < generation)
        };
        let mut floors: Vec<_> = sources.chain(outputs).filter(is_named).collect();
        floors.extend(self.compacted.parts.keys().map(|part| (*part, 0)));
        // A floor frees the records of whole groups of numbers.
        floors.extend(self.compacted.dropped.iter().map(|part| (*part, NUMBERS)));
        floors.sort_unstable();
        Floors { before_ms: self.before_ms, checkpoint: place, generation, floors }
    }
}
