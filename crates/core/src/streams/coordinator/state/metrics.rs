//! Metrics of the state beside its counts.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_protocol::{Coverage, Edge};
use cortado_stream::{Reason, StreamPlan, WindowKey, part_of};

use super::{State, Window};

/// Most parts with a figure of their own.
const PARTS: usize = 20;
/// The name of all other parts.
const OTHERS: &str = "(others)";

/// About the bytes of memory of a window, of the batches of one edge in it, of an entry of a tally, of an entry of
/// a sum, and of a publisher.
const WINDOW_BYTES: usize = 320;
const EDGE_BYTES: usize = 96;
const TALLIED_BYTES: usize = 24;
const SUM_BYTES: usize = 48;
const SOURCE_BYTES: usize = 512;

impl Window {
    fn bytes(&self) -> usize {
        let batches =
            self.batches.values().map(|numbers| EDGE_BYTES + size_of_val(numbers.intervals()));
        let published = self.published.as_ref().map_or(0, |last| {
            // The windows of a round share its cut.
            let cut =
                last.cut.edges().count() * size_of::<(Edge, u64)>() / Arc::strong_count(&last.cut);
            cut + (last.paths.len() + last.groups.len()) * TALLIED_BYTES
                + last.alerts.len() * EDGE_BYTES
        });
        WINDOW_BYTES + batches.sum::<usize>() + published
    }
}

impl State {
    /// Estimated bytes of memory that the state takes.
    pub(crate) fn bytes(&self) -> usize {
        let windows = self.windows.values().map(Window::bytes).sum::<usize>();
        let sums = self.spans.values().map(|span| span.paths.len() * SUM_BYTES).sum::<usize>();
        let gone = self.gone.iter().flat_map(|gone| &gone.spans).flat_map(|span| &span.paths);
        let gone = gone.map(|(path, _)| path.len() + SUM_BYTES).sum::<usize>();
        let late = (self.late_batches.len() + self.told_late.len()) * EDGE_BYTES;
        let views = self.manifest().map_or(0, |manifest| manifest.resident_bytes() as usize);
        windows
            + sums
            + gone
            + late
            + views
            + self.texts.bytes()
            + self.sources.len() * SOURCE_BYTES
            + self.compacted().parts.len() * EDGE_BYTES
    }

    /// Events that count, by output of a roll-up and part of its rows. Sums whose windows are all retired
    /// are left out.
    pub(crate) fn counted_by_part(&self, plan: &StreamPlan) -> BTreeMap<(String, String), u64> {
        let mut parts: BTreeMap<(&str, &str), u64> = BTreeMap::new();
        for (path, events) in self.spans.values().flat_map(|span| span.paths.iter()) {
            if let Some(part) = part_of(plan, path) {
                *parts.entry(part).or_default() += events;
            }
        }
        let mut parts: Vec<_> = parts.into_iter().collect();
        parts.sort_by_key(|(_, events)| Reverse(*events));
        let mut named = BTreeMap::new();
        for (number, ((output, part), events)) in parts.into_iter().enumerate() {
            let part = if number < PARTS { part } else { OTHERS };
            *named.entry((output.to_owned(), part.to_owned())).or_default() += events;
        }
        named
    }

    /// Dead letters by class of their reasons, with all classes. Conflicts are a class of their own. A
    /// checkpoint does not contain the classes of its batches.
    pub(crate) fn dead_by_reason(&self) -> BTreeMap<&'static str, u64> {
        let letters = |reason: &Reason| self.reasons.get(reason).copied().unwrap_or_default();
        let mut all: BTreeMap<_, _> = Reason::ALL.iter().map(|r| (r.name(), letters(r))).collect();
        let gone = self.gone.as_ref().map_or(0, |gone| gone.conflicts);
        let first_kind = self.windows.range(..(1, i64::MIN));
        let published = first_kind.filter_map(|(_, window)| window.published.as_ref());
        let conflicts = gone + published.map(|published| published.conflicts).sum::<u64>();
        let known = conflicts + self.reasons.values().sum::<u64>();
        all.insert("conflict", conflicts);
        all.insert("retired", self.counts().dead.saturating_sub(known));
        all
    }

    /// The batches of publishers with events that the last revisions of their windows lack. An event lies in
    /// one window of each kind; only windows of the plan's first kind are looked at.
    pub(crate) fn waiting(&self) -> BTreeMap<Edge, Coverage> {
        let mut waiting: BTreeMap<Edge, Coverage> = BTreeMap::new();
        let open = self.dirty.range(..(1, i64::MIN)).filter_map(|key| self.windows.get(key));
        for window in open {
            for edge in window.batches.keys() {
                waiting.entry(*edge).or_default().union(&window.unpublished(*edge));
            }
        }
        waiting
    }

    /// How much earlier the newest published window ends than the newest one, in milliseconds.
    pub(crate) fn lag_ms(&self) -> Option<u64> {
        let mut windows = self.windows.range(..(1, i64::MIN)).rev();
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
        let never = |key: &WindowKey| self.windows.get(key).is_some_and(|w| w.published.is_none());
        self.dirty
            .iter()
            .copied()
            .filter(move |key| is_closed(key) && !is_frozen(key) && never(key))
    }
}
