//! The sums over the published windows of a span, which are the rows of roll-ups.
//!
//! Each output batch has the rows that its windows change. If two coordinators publish windows of
//! one span without knowing of each other, neither has the sum of all. Then a coordinator that has read both
//! publishes all rows of the span again.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_stream::{RetiredSpan, StreamPlan, WindowKey};
use cortado_windows::{Span, part_of};

use super::span::SpanSum;
use super::{PublishedIn, Windows};
use crate::state::index::WindowIndex;

/// Most parts with a figure of their own.
const PARTS: usize = 20;
/// The name of all other parts.
const OTHERS: &str = "(others)";

impl Windows {
    /// Begins with the sums that a checkpoint has of retired windows.
    pub(crate) fn resumed(retired: &[RetiredSpan]) -> Self {
        let mut all = Self::default();
        for RetiredSpan { key, windows, paths } in retired {
            let paths = paths.iter().filter(|(path, _)| Span::has_path(*key, path));
            let paths = paths.map(|(path, count)| (all.texts.share(path), *count)).collect();
            all.spans.insert(*key, SpanSum::new(*windows, paths));
        }
        all
    }

    /// What the windows that end by a time add to the spans that go on.
    pub(crate) fn retired_spans(&self, plan: &StreamPlan, before_ms: i64) -> Vec<RetiredSpan> {
        let is_cut = |span: &WindowKey| span.1 < before_ms && plan.span_end(*span) > before_ms;
        let span = |(key, sum): (&WindowKey, &SpanSum)| {
            let mut sum = sum.clone();
            let kept = (0, plan.window_start(before_ms))..(0, plan.span_end(*key));
            self.revisions.range(kept).for_each(|(_, last)| sum.remove(*key, &last.paths));
            let paths = sum.paths.iter().filter(|(_, count)| **count > 0);
            let paths = paths.map(|(path, count)| (path.to_string(), *count)).collect();
            RetiredSpan { key: *key, windows: sum.windows, paths }
        };
        let cut = self.spans.iter().filter(|(key, _)| is_cut(key));
        cut.map(span).filter(|span| span.windows > 0).collect()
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

    /// Takes in which spans have windows in a round. If sums lack what another coordinator published,
    /// a window of the span is published again, and the sums with it.
    pub(super) fn touch_sums(
        &mut self,
        index: &mut WindowIndex,
        plan: &StreamPlan,
        windows: &[WindowKey],
        round: &PublishedIn,
    ) {
        let spans =
            windows.iter().flat_map(|key| plan.spans_of(*key).map(move |span| (span, *key)));
        let spans: BTreeMap<WindowKey, WindowKey> = spans.collect();
        for (span, window) in spans {
            let sum = self.spans.entry(span).or_default();
            sum.published(round.place, &round.outputs);
            if sum.is_split() {
                self.touched.entry(window).or_default();
                index.dirty.insert(window);
            }
        }
    }

    /// The spans of roll-ups to which windows belong, with the present contribution of these windows.
    pub(super) fn spans(&self, plan: &StreamPlan, keys: &[WindowKey]) -> Vec<Span> {
        let mut spans: BTreeMap<WindowKey, Span> = BTreeMap::new();
        for window in keys {
            let published = self.revisions.get(window);
            for key in plan.spans_of(*window) {
                let span = spans.entry(key).or_insert_with(|| {
                    let sum = self.spans.get(&key).cloned().unwrap_or_default();
                    let (is_whole, windows) = (sum.is_split(), sum.windows);
                    Span { key, sums: sum.paths, before: Vec::new(), is_whole, windows }
                });
                span.windows += u64::from(published.is_none());
                span.before.extend(published.map(|before| Arc::clone(&before.paths)));
            }
        }
        spans.into_values().collect()
    }
}
