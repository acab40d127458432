//! An event can contradict others with its id, so what counts in a window also depends on the batches and parts of the
//! windows near it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use cortado_protocol::{Coverage, Edge};
use cortado_stream::batch_set::whole;
use cortado_stream::{StreamPlan, WindowKey, batch_set};
use cortado_windows::IdSpan;

use super::State;
use super::retirement::out_of_reach_ms;

/// Some parts, each with the times of its events.
pub(super) struct NearParts(Vec<(Edge, Range<i64>)>);

impl NearParts {
    /// Those that may have events of these times, as batches.
    pub(super) fn within(&self, times: Range<i64>) -> impl Iterator<Item = (Edge, Coverage)> {
        let met =
            self.0.iter().filter(move |(_, own)| own.start < times.end && times.start < own.end);
        met.map(|(part, _)| whole(*part))
    }
}

impl State {
    /// The parts that may have events of some windows, or within their horizon.
    pub(super) fn parts_near(&self, plan: &StreamPlan, keys: &[WindowKey]) -> NearParts {
        let (starts, reach) = (BTreeSet::from_iter(keys.iter().map(|key| key.1)), plan.reach_ms());
        let parts = self.compacted().events();
        let all = parts.map(|(part, panes)| (part, plan.span_of(*panes.start(), *panes.end())));
        let is_near = |times: &Range<i64>| {
            let near = times.start.saturating_sub(reach)..=times.end.saturating_add(reach);
            starts.range(near).next().is_some()
        };
        NearParts(all.filter(|(_, times)| is_near(times)).collect())
    }

    /// Where to look for the ids of some windows: the batches with events near them. Of later windows, only
    /// published ones matter.
    pub(super) fn near(
        &self,
        plan: &StreamPlan,
        keys: &[WindowKey],
        parts: &NearParts,
    ) -> Vec<IdSpan> {
        if !plan.has_horizon() {
            let all = || Vec::from_iter(self.all_batches(&self.cut()));
            return Vec::from_iter(
                keys.first().map(|key| IdSpan { start_ms: plan.id_span_of(key.1), batches: all() }),
            );
        }
        let horizon = plan.horizon_ms();
        let mut starts = BTreeSet::new();
        for key in keys {
            let end = plan.end_of(*key).saturating_add(horizon);
            starts.extend(plan.id_spans(key.1.saturating_sub(horizon)..end));
        }
        let last = keys.iter().map(|key| plan.end_of(*key)).max().unwrap_or(i64::MIN);
        let span = |start_ms: i64| {
            let times = plan.id_span(start_ms);
            let windows = self.index.all.range((0, times.start)..(0, times.end));
            let windows =
                windows.filter(|((_, start), window)| *start < last || window.published.is_some());
            let behind = self.index.behind.range(times.clone()).map(|(_, batches)| batches);
            let mut all = BTreeMap::from_iter(parts.within(times.clone()));
            let batches = windows.map(|(_, window)| &window.batches).chain(behind);
            batch_set::extend(&mut all, batches.flatten());
            IdSpan { start_ms, batches: all.into_iter().collect() }
        };
        let spans = starts.into_iter().map(span);
        spans.filter(|span| !span.batches.is_empty()).collect()
    }

    /// Batches of a publisher that came too late for retired windows, and still decide what counts in
    /// others.
    pub(super) fn late_of(&self, edge: Edge) -> Coverage {
        let settled = self.checkpoint.as_ref().map_or(0, |checkpoint| checkpoint.cut.of(edge));
        let mut late = Coverage::default();
        for batches in self.index.behind.values().filter_map(|batches| batches.get(&edge)) {
            late.union(batches);
        }
        late.minus(&Coverage::range(0, settled))
    }

    /// Keeps the batches of a retired window that still decide what counts in later ones.
    pub(super) fn keep_for_duplicates(
        &mut self,
        plan: &StreamPlan,
        (kind, start_ms): WindowKey,
        batches: impl IntoIterator<Item = (Edge, Coverage)>,
    ) {
        let Some(checkpoint) = self.checkpoint.as_ref() else { return };
        let kept_ms = out_of_reach_ms(plan, checkpoint.retired_ms());
        if kind == 0 && plan.end_of((kind, start_ms)) > kept_ms {
            let known = self.index.behind.entry(start_ms).or_default();
            for (edge, numbers) in batches {
                known.entry(edge).or_default().union(&numbers);
            }
        }
    }
}
