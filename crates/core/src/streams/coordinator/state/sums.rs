//! The sums over the published windows of a span, which are the rows of roll-ups.
//!
//! Each output batch has the rows that its windows change. If two coordinators publish windows of
//! one span without knowing of each other, neither has the sum of all. Then a coordinator that has read both
//! publishes all rows of the span again.

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_protocol::Edge;
use cortado_stream::{Span, StreamPlan, WindowKey};

use super::State;
use super::span::OutputsRead;

impl State {
    /// Takes in which spans have windows in the round at a place. If sums lack what another coordinator published,
    /// a window of the span is published again, and the sums with it.
    pub(super) fn touch_sums(
        &mut self,
        plan: &StreamPlan,
        windows: &[WindowKey],
        place: (Edge, u64),
        outputs: &OutputsRead,
    ) {
        let spans =
            windows.iter().flat_map(|key| plan.spans_of(*key).map(move |span| (span, *key)));
        let spans: BTreeMap<WindowKey, WindowKey> = spans.collect();
        for (span, window) in spans {
            let sum = self.spans.entry(span).or_default();
            sum.published(place, outputs);
            if sum.is_split() {
                self.touched.entry(window).or_default();
                self.dirty.insert(window);
            }
        }
    }

    /// The spans of roll-ups to which windows belong, with the present contribution of these windows.
    pub(super) fn spans(&self, plan: &StreamPlan, keys: &[WindowKey]) -> Vec<Span> {
        let mut spans: BTreeMap<WindowKey, Span> = BTreeMap::new();
        for window in keys {
            let published = &self.windows[window].published;
            for key in plan.spans_of(*window) {
                let span = spans.entry(key).or_insert_with(|| {
                    let sum = self.spans.get(&key).cloned().unwrap_or_default();
                    let (is_whole, windows) = (sum.is_split(), sum.windows);
                    Span { key, sums: sum.paths, before: Vec::new(), is_whole, windows }
                });
                span.windows += u64::from(published.is_none());
                span.before.extend(published.as_ref().map(|before| Arc::clone(&before.paths)));
            }
        }
        spans.into_values().collect()
    }
}
