//! Metrics of the state beside its counts.

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_protocol::Edge;
use cortado_stream::Reason;

use super::State;
use super::index::Window;
use super::windows::SUM_BYTES;

/// About the bytes of memory of a window, of the batches of one edge in it, and of a publisher.
const WINDOW_BYTES: usize = 320;
const EDGE_BYTES: usize = 96;
const SOURCE_BYTES: usize = 512;

impl Window {
    fn bytes(&self) -> usize {
        let batches =
            self.batches.values().map(|numbers| EDGE_BYTES + size_of_val(numbers.intervals()));
        let published = self.published.as_ref().map_or(0, |last| {
            // The windows of a round share its cut.
            last.cut.edges().count() * size_of::<(Edge, u64)>() / Arc::strong_count(&last.cut)
        });
        WINDOW_BYTES + batches.sum::<usize>() + published
    }
}

impl State {
    /// Estimated bytes of memory that the state takes.
    pub(crate) fn bytes(&self) -> usize {
        let windows = self.index.all.values().map(Window::bytes).sum::<usize>();
        let spans = self.checkpoint.iter().flat_map(|checkpoint| &checkpoint.spans);
        let sums = spans.flat_map(|span| &span.paths).map(|(path, _)| path.len() + SUM_BYTES);
        let retired = sums.sum::<usize>();
        let late = (self.late_batches.len() + self.late_published.len()) * EDGE_BYTES;
        let views = self.manifest().map_or(0, |manifest| manifest.resident_bytes() as usize);
        let sources = self.sources.len() * SOURCE_BYTES;
        let parts = self.compacted().parts.len() * EDGE_BYTES;
        windows + retired + late + views + self.windows.bytes() + sources + parts
    }

    /// Dead letters by class of their reasons, with all classes. Conflicts are a class of their own. A
    /// checkpoint does not contain the classes of its batches.
    pub(crate) fn dead_by_reason(&self) -> BTreeMap<&'static str, u64> {
        let letters = |reason: &Reason| self.reasons.get(reason).copied().unwrap_or_default();
        let mut all: BTreeMap<_, _> = Reason::ALL.iter().map(|r| (r.name(), letters(r))).collect();
        let retired = self.checkpoint.as_ref().map_or(0, |checkpoint| checkpoint.conflicts);
        let first_kind = self.index.all.range(..(1, i64::MIN));
        let published = first_kind.filter_map(|(_, window)| window.published.as_ref());
        let conflicts = retired + published.map(|published| published.conflicts).sum::<u64>();
        let known = conflicts + self.reasons.values().sum::<u64>();
        all.insert("conflict", conflicts);
        all.insert("retired", self.counts().dead.saturating_sub(known));
        all
    }
}
