//! Which batches have events in which window, and how many of these events are published. The windows of a stream with
//! columns are its panes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use cortado_protocol::view::BatchSet;
use cortado_protocol::{Coverage, Edge};
use cortado_stream::{Cut, StreamPlan, WindowKey, batch_set};

/// The windows that are kept, and those that wait for a revision.
#[derive(Debug, Default)]
pub(crate) struct WindowIndex {
    pub(super) all: BTreeMap<WindowKey, Window>,
    /// Windows whose last revision lacks batches, or that are affected by others.
    pub(super) dirty: BTreeSet<WindowKey>,
    /// The batches of retired windows that still decide what counts in others, by start of the window.
    pub(super) behind: BTreeMap<i64, BatchSet>,
}

/// The state of one window.
#[derive(Debug, Default)]
pub(super) struct Window {
    /// The batches that have events in it.
    pub(super) batches: BatchSet,
    /// Number of valid events in it, with copies.
    pub(super) valid: u64,
    /// The counts of its last revision.
    pub(super) published: Option<Published>,
}

/// The events that a revision of a window includes.
#[derive(Debug)]
pub(super) struct Published {
    /// The batches that were included.
    pub(super) cut: Arc<Cut>,
    pub(super) counted: u64,
    pub(super) duplicates: u64,
    pub(super) conflicts: u64,
}

impl Window {
    /// Whether the window has events that its last revision does not include, or is affected by others.
    pub(super) fn is_dirty(&self, touched: Option<&Cut>) -> bool {
        // Only their number tells of the events in parts.
        self.open() > 0 || self.lacks_batches(touched)
    }

    /// The number of its events that its last revision does not include.
    pub(super) fn open(&self) -> u64 {
        let settled = |last: &Published| last.counted + last.duplicates + last.conflicts;
        self.valid.saturating_sub(self.published.as_ref().map_or(0, settled))
    }

    /// Whether its last revision lacks one of its batches, or of these others.
    pub(super) fn lacks_batches(&self, touched: Option<&Cut>) -> bool {
        let Some(Published { cut, .. }) = &self.published else { return true };
        if touched.is_some_and(|touched| !cut.contains(touched)) {
            return true;
        }
        let has = |(edge, batches): (&Edge, &Coverage)| batches.end() <= cut.of(*edge);
        !self.batches.iter().all(has)
    }

    /// The batches of an edge that its last revision does not include.
    pub(super) fn unpublished(&self, edge: Edge) -> Coverage {
        let Some(batches) = self.batches.get(&edge) else { return Coverage::default() };
        let included = self.published.as_ref().map_or(0, |published| published.cut.of(edge));
        batches.minus(&Coverage::range(0, included))
    }
}

impl WindowIndex {
    /// The batches that the last revision of a window includes, if it has one.
    pub(super) fn cut_of(&self, key: WindowKey) -> Option<&Cut> {
        Some(&self.all.get(&key)?.published.as_ref()?.cut)
    }

    /// The panes with batches that are not folded, and the retired ones that still decide what counts in others.
    pub(crate) fn unfolded_panes(&self) -> BTreeSet<i64> {
        self.dirty.iter().map(|(_, start)| start).chain(self.behind.keys()).copied().collect()
    }

    pub(super) fn batches_in(&self, pane: i64) -> Option<&BatchSet> {
        self.all.get(&(0, pane)).map(|window| &window.batches).or_else(|| self.behind.get(&pane))
    }

    /// The batches of a cut that have events in these panes, and are in no part.
    pub(crate) fn tail_of(&self, panes: &BTreeSet<i64>, cut: &Cut) -> BatchSet {
        union(panes.iter().filter_map(|pane| self.batches_in(*pane)), cut)
    }

    /// The number of valid events in the panes that start in these times.
    pub(crate) fn valid_in(&self, times: &Range<i64>) -> u64 {
        self.all.range((0, times.start)..(0, times.end)).map(|(_, window)| window.valid).sum()
    }

    /// The panes with events of batches or parts, retired or not.
    pub(crate) fn all_panes(&self) -> BTreeSet<i64> {
        let kept = self.all.range(..(1, i64::MIN)).map(|((_, start), _)| start);
        kept.chain(self.behind.keys()).copied().collect()
    }

    /// The batches of each pane that starts in these times.
    pub(super) fn panes_in(&self, times: Range<i64>) -> impl Iterator<Item = &BatchSet> {
        let Range { start, end } = times;
        let kept = self.all.range((0, start)..(0, end)).map(|(_, window)| &window.batches);
        self.behind.range(start..end).map(|(_, batches)| batches).chain(kept)
    }

    /// The batches of publishers with events that the last revisions of their windows lack. An event lies in
    /// one window of each kind; only windows of the plan's first kind are looked at.
    pub(crate) fn waiting(&self) -> BTreeMap<Edge, Coverage> {
        let mut waiting: BTreeMap<Edge, Coverage> = BTreeMap::new();
        let open = self.dirty.range(..(1, i64::MIN)).filter_map(|key| self.all.get(key));
        for window in open {
            for edge in window.batches.keys() {
                waiting.entry(*edge).or_default().union(&window.unpublished(*edge));
            }
        }
        waiting
    }

    /// How much earlier the newest published window ends than the newest one, in milliseconds.
    pub(crate) fn lag_ms(&self) -> Option<u64> {
        let mut windows = self.all.range(..(1, i64::MIN)).rev();
        let ((_, newest_ms), _) = windows.clone().next()?;
        let ((_, published_ms), _) = windows.find(|(_, window)| window.published.is_some())?;
        Some(newest_ms.abs_diff(*published_ms))
    }

    /// Unpublished windows that can be closed now: those that a round takes.
    pub(crate) fn closable(
        &self,
        plan: &StreamPlan,
        watermark_ms: Option<i64>,
        frozen_ms: Option<i64>,
    ) -> impl Iterator<Item = WindowKey> {
        let is_frozen = move |key: &WindowKey| frozen_ms.is_some_and(|at| plan.end_of(*key) <= at);
        let is_closed = move |key: &WindowKey| watermark_ms.is_some_and(|at| plan.closes(*key, at));
        let never = |key: &WindowKey| self.all.get(key).is_some_and(|w| w.published.is_none());
        let dirty = self.dirty.iter().copied();
        dirty.filter(move |key| is_closed(key) && !is_frozen(key) && never(key))
    }
}

pub(super) fn union<'b>(sets: impl Iterator<Item = &'b BatchSet>, cut: &Cut) -> BatchSet {
    let mut all = BatchSet::new();
    batch_set::extend(&mut all, sets.flatten());
    all.retain(|edge, numbers| {
        *numbers = numbers.and(&Coverage::range(0, cut.of(*edge)));
        !numbers.is_empty()
    });
    all
}
