//! Compaction: merges some runs into one, in steps of limited size.
//!
//! It joins older panes to days, and all retired panes to one.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use cortado_engine::view::{Lineage, View};
use cortado_protocol::Edge;
use cortado_protocol::view::{UnknownColumns, ViewId};
use cortado_stream::start_of;

use crate::digests::DIGESTS;
use crate::error::TreeError;
use crate::run::{Bounds, Reading, Run};
use crate::scan::{Group, Scan};
use crate::segment::SegmentWriter;

/// The pane of all retired events. None of them is folded again.
pub(crate) const RETIRED: i64 = i64::MIN;

/// A merge in progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Compaction {
    /// The runs, as they were when it began.
    pub inputs: Vec<Run>,
    /// The new run so far.
    pub output: Run,
    /// Whether the new run goes to the log.
    pub is_logged: bool,
    pub(crate) aging: Aging,
    /// If the runs are those of another view: what this one takes of them.
    pub heritage: Option<Heritage>,
    /// If that view has retired events: what it knows of them.
    pub(crate) legacy: Option<Legacy>,
    /// The key of the next step; `None` at the end.
    pub(crate) from: Option<Vec<u8>>,
}

/// What a merge may forget. Times are milliseconds since the Unix epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Aging {
    /// Earlier panes join to coarse ones of the length `coarse_ms`.
    pub(crate) coarse_before_ms: i64,
    pub(crate) coarse_ms: i64,
    /// Earlier panes join to [`RETIRED`].
    pub(crate) retired_ms: i64,
    /// Windows that end by this time are dropped.
    pub(crate) expired_ms: Option<i64>,
    /// The changes up to this stamp are published.
    pub(crate) published: u64,
    /// Whether it reads all runs of its kind, and drops all keys that have no row.
    pub(crate) is_major: bool,
}

/// What a step has made.
#[derive(Debug)]
pub struct Merged {
    /// The next segments of the new run.
    pub segments: Vec<Bytes>,
    pub(crate) bounds: Bounds,
    pub(crate) next: Option<Vec<u8>>,
    pub(crate) legacy: Option<Legacy>,
}

impl Aging {
    fn pane(&self, pane: i64) -> i64 {
        match pane {
            _ if pane < self.retired_ms => RETIRED,
            _ if pane < self.coarse_before_ms => start_of(pane, self.coarse_ms),
            _ => pane,
        }
    }
}

/// What a view inherits from the one that it replaces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Heritage {
    /// The old view.
    pub old: ViewId,
    /// Whether both views have one definition. Then the new one takes all states as they are, and needs no fill.
    pub is_whole: bool,
    /// The hashes of the keys whose retired events it leaves out, in order.
    pub forgotten: Arc<[u128]>,
    /// Whether it keeps the states that it does not use, which needs protocol 25.
    pub has_shelves: bool,
}

/// What a view knows of its retired events as a whole. It is that of the old view until the last step of a [`Heritage`],
/// and then that of the new one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Legacy {
    pub(crate) lineage: Lineage,
    pub(crate) unknown: Vec<UnknownColumns>,
    /// The places of the new aggregates that any row so far lacks.
    pub(crate) unknown_aggregates: BTreeSet<usize>,
}

impl Compaction {
    /// Whether all steps are taken.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.from.is_none()
    }

    /// Bytes of its inputs.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.inputs.iter().map(|run| run.bytes).sum()
    }

    /// Computes the next step.
    ///
    /// # Errors
    /// If a run can't be read.
    pub fn step(&self, reading: Reading<'_>) -> Result<Merged, TreeError> {
        let (aging, view) = (self.aging, reading.view);
        let kept = aging.expired_ms.map_or(i64::MIN, |at| view.first_open(at));
        let mut scan = Scan::new(&self.inputs, self.from.as_deref().unwrap_or_default(), reading)?;
        let (mut group, mut merger) = (Group::default(), view.merger());
        let (mut writer, mut bounds, mut read) =
            (SegmentWriter::new(reading.step_bytes), self.output.bounds, 0);
        while read < 8 * reading.step_bytes && scan.next(&mut group)? {
            read += group.bytes();
            if View::window_of(&group.key) < kept {
                continue;
            }
            group.parts.iter_mut().for_each(|part| part.pane = aging.pane(part.pane));
            group.by_pane(&mut merger, |record| {
                let is_told = match record.pane {
                    DIGESTS => aging.is_major,
                    pane => (pane == RETIRED || aging.is_major) && record.stamp <= aging.published,
                };
                if record.state.is_empty() && is_told {
                    return Ok(());
                }
                bounds.add(record);
                writer.push(record)
            })?;
        }
        let next = scan.peek().map(<[u8]>::to_vec);
        Ok(Merged { segments: writer.finish()?, bounds, next, legacy: None })
    }

    /// Takes in a step. If it is logged, its segments are the entries from this one on.
    pub fn advance(&mut self, step: Merged, first: (Edge, u64)) {
        let Merged { segments, bounds, next, legacy } = step;
        self.output.extend(segments, self.is_logged.then_some(first));
        (self.output.bounds, self.from, self.legacy) = (bounds, next, legacy);
    }
}
