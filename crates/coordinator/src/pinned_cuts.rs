//! The cuts that transactions have pinned.
//!
//! A transaction needs a cut with exactly the commits of its version of the catalog, and the views can't go back. So a
//! session *pauses* the reading of the outbox, lists the catalog, and pins the end that it has found there. Commits go on
//! meanwhile. The session compares the cut with its list, so a pause that ends early only makes it begin again.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use cortado_protocol::outbox::Position;
use cortado_stream::Cut;
use cortado_views::{Manifest, Pinned};

/// How long a pause waits for its pin.
const PAUSE: Duration = Duration::from_secs(1);
/// How long a cut stays after its last use.
const KEPT_FOR: Duration = Duration::from_secs(5);
/// Most pauses, and most cuts. Without its cut, a transaction scans all events that it has pinned.
const MOST: (usize, usize) = (1_024, 64);

/// The pauses and the pinned cuts of one stream.
#[derive(Default)]
pub(super) struct PinnedCuts {
    /// Where the reading stops, and until when, by the numbers of the queries.
    pauses: BTreeMap<u64, (Position, Duration)>,
    /// With the times of their last use, by the ids of their snapshots.
    cuts: BTreeMap<u64, (PinnedCut, Duration)>,
    /// The snapshots for which no view is replaced, with the times of their last requests.
    view_holders: BTreeMap<u64, Duration>,
}

/// What tells the events of some times at a cut, as long as no checkpoint has followed.
pub(super) struct PinnedCut {
    pub(super) cut: Cut,
    pub(super) checkpoint: Option<i64>,
    pub(super) from_ms: Option<i64>,
    /// The events that count in each pane, by its start.
    counted: Vec<(i64, u64)>,
}

impl PinnedCut {
    /// That of a snapshot which was just taken of a manifest.
    pub(super) fn of(
        pinned: &Pinned,
        manifest: Option<&Manifest>,
        checkpoint: Option<i64>,
    ) -> Self {
        let panes = manifest.into_iter().flat_map(|manifest| &manifest.panes);
        let counted = panes.map(|(start, pane)| (*start, pane.counted.unsigned_abs())).collect();
        Self { cut: pinned.cut.clone(), checkpoint, from_ms: pinned.snapshot.from_ms, counted }
    }

    pub(super) fn counted_in(&self, times: &Range<i64>) -> u64 {
        self.counted.iter().filter(|(pane, _)| times.contains(pane)).map(|(_, events)| events).sum()
    }
}

impl PinnedCuts {
    /// Stops the reading at a place for a moment. A repeated request does not lengthen that.
    pub(super) fn pause(&mut self, now: Duration, query: u64, at: Position) {
        if self.pauses.len() < MOST.0 {
            self.pauses.entry(query).or_insert((at, now + PAUSE));
        }
    }

    pub(super) fn end_pause(&mut self, query: u64) {
        self.pauses.remove(&query);
    }

    /// The places at which the reading stops.
    pub(super) fn stops(&self) -> impl Iterator<Item = Position> {
        self.pauses.values().map(|(at, _)| *at)
    }

    pub(super) fn keep(&mut self, now: Duration, snapshot: u64, pinned_cut: PinnedCut) {
        self.cuts.insert(snapshot, (pinned_cut, now));
        if self.cuts.len() > MOST.1 {
            self.cuts.pop_first();
        }
    }

    pub(super) fn renew(&mut self, now: Duration, snapshot: u64) {
        self.cuts.entry(snapshot).and_modify(|(_, used)| *used = now);
    }

    pub(super) fn get(&self, snapshot: u64) -> Option<&PinnedCut> {
        self.cuts.get(&snapshot).map(|(pinned_cut, _)| pinned_cut)
    }

    pub(super) fn keep_views(&mut self, now: Duration, holder: u64, is_over: bool) {
        self.view_holders.remove(&holder);
        if !is_over && self.view_holders.len() < MOST.1 {
            self.view_holders.insert(holder, now);
        }
    }

    pub(super) fn keeps_views(&self) -> bool {
        !self.view_holders.is_empty()
    }

    pub(super) fn expire(&mut self, now: Duration) {
        self.view_holders.retain(|_, asked| now < *asked + KEPT_FOR);
        self.pauses.retain(|_, (_, until)| now < *until);
        self.cuts.retain(|_, (_, used)| now < *used + KEPT_FOR);
    }
}
