//! Runs: records in the order of their keys, in memory or in the log.

use std::ops::Range;

use bytes::Bytes;
use cortado_engine::view::View;
use cortado_protocol::{Coverage, Edge};
use serde::{Deserialize, Serialize};

use crate::block::Record;
use crate::digests::DIGESTS;
use crate::error::TreeError;
use crate::fences::Fences;
use crate::segment::SegmentWriter;

/// What a task needs to work on the runs of one view.
#[derive(Clone, Copy)]
pub struct Reading<'r> {
    /// The view.
    pub view: &'r View,
    /// Reads the segment in an entry of the log.
    pub load: &'r dyn Fn(Edge, u64) -> Result<Bytes, TreeError>,
    /// About the bytes of records or rows after which a step ends.
    pub step_bytes: usize,
}

/// An immutable sequence of records, sorted by key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// Tells it from the other runs of its view.
    pub(crate) id: u64,
    /// The entries with its segments, in order.
    pub logged: Vec<(Edge, Coverage)>,
    /// Its segments, if it is in memory.
    #[serde(skip)]
    pub(crate) resident: Vec<Bytes>,
    #[serde(skip)]
    pub(crate) fences: Fences,
    pub(crate) bytes: u64,
    pub(crate) bounds: Bounds,
    /// The log keeps its entries until the events before this time are retired, in milliseconds since the Unix epoch.
    pub(crate) until_ms: i64,
    /// Panes whose states do not count any more.
    pub(crate) voids: Vec<Void>,
}

/// The least and the greatest values of some records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Bounds {
    windows: (i64, i64),
    panes: (i64, i64),
    pub(crate) stamp: u64,
}

/// Panes that were folded again, and the stamp of that change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Void {
    pub(crate) panes: Range<i64>,
    pub(crate) stamp: u64,
}

impl Default for Bounds {
    fn default() -> Self {
        Self { windows: (i64::MAX, i64::MIN), panes: (i64::MAX, i64::MIN), stamp: 0 }
    }
}

impl Bounds {
    pub(crate) fn add(&mut self, record: &Record<'_>) {
        let window = View::window_of(record.key);
        self.windows = (self.windows.0.min(window), self.windows.1.max(window));
        self.panes = (self.panes.0.min(record.pane), self.panes.1.max(record.pane));
        self.stamp = self.stamp.max(record.stamp);
    }

    /// Whether a record may have a window from the first to the second one.
    pub(crate) fn meets(&self, (least, greatest): (i64, i64)) -> bool {
        least.max(self.windows.0) <= greatest.min(self.windows.1)
    }

    pub(crate) fn has_pane_in(&self, panes: &Range<i64>) -> bool {
        panes.start <= self.panes.1 && self.panes.0 < panes.end
    }
}

impl Run {
    /// Whether it has [digests](super::digests) instead of states.
    pub(crate) fn has_digests(&self) -> bool {
        self.bounds.panes.0 == DIGESTS
    }

    /// A run in memory with sorted records. Its id is set when a tree takes it.
    pub(crate) fn of_records<'r>(
        records: impl Iterator<Item = Record<'r>>,
    ) -> Result<Self, TreeError> {
        let (mut run, mut writer) = (Self::default(), SegmentWriter::new(usize::MAX));
        for record in records {
            run.bounds.add(&record);
            writer.push(&record)?;
        }
        run.extend(writer.finish()?, None);
        Ok(run)
    }

    /// Whether it is only in memory.
    #[must_use]
    pub fn is_resident(&self) -> bool {
        !self.resident.is_empty()
    }

    /// Appends segments that stay in memory, or that the log has from this entry on.
    pub(crate) fn extend(&mut self, segments: Vec<Bytes>, logged: Option<(Edge, u64)>) {
        self.bytes += segments.iter().map(|segment| segment.len() as u64).sum::<u64>();
        let Some((edge, first)) = logged else { return self.resident.extend(segments) };
        let numbers = Coverage::range(first, first + segments.len() as u64);
        match self.logged.last_mut().filter(|(last, _)| *last == edge) {
            Some((_, known)) => known.union(&numbers),
            None => self.logged.push((edge, numbers)),
        }
    }

    pub(crate) fn void(&mut self, void: &Void) {
        let Range { start, end } = void.panes;
        self.voids.retain(|other| other.panes.start < start || other.panes.end > end);
        self.voids.push(void.clone());
        self.bounds.stamp = void.stamp;
    }
}
