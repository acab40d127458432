//! The sum of one span.

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_protocol::Edge;
use cortado_stream::WindowKey;
use cortado_windows::{Span, Tally};

/// How many output batches of each edge the coordinator of a round had read.
pub(crate) type OutputsRead = Arc<[(Edge, u64)]>;

/// Whether that coordinator had read an output batch, or a checkpoint that has replaced its edge.
pub(super) fn has_read(outputs: &OutputsRead, (edge, number): (Edge, u64)) -> bool {
    outputs.iter().any(|(other, read)| *other == edge && *read > number || other.replaces(edge))
}

/// The sum over the published windows of a span of a roll-up.
#[derive(Clone, Debug, Default)]
pub(super) struct SpanSum {
    pub(super) windows: u64,
    /// By path. The task of a round shares them, and has ended before they change.
    pub(super) paths: Arc<BTreeMap<Arc<str>, u64>>,
    /// Of each coordinator the last output batch with windows of the span.
    last: BTreeMap<Edge, Last>,
}

#[derive(Clone, Debug)]
struct Last {
    number: u64,
    /// How many batches of each edge of outputs the coordinator had read for it.
    outputs: OutputsRead,
}

impl SpanSum {
    pub(super) fn new(windows: u64, paths: BTreeMap<Arc<str>, u64>) -> Self {
        Self { windows, paths: Arc::new(paths), last: BTreeMap::new() }
    }

    /// Adds a revision of a window. `key` is that of this span.
    pub(super) fn add(&mut self, key: WindowKey, window: &Tally) {
        let sums = Arc::make_mut(&mut self.paths);
        for (path, count) in window.iter().filter(|(path, _)| Span::has_path(key, path)) {
            *sums.entry(Arc::clone(path)).or_default() += count;
        }
        self.windows += 1;
    }

    /// Notes the paths of a revision that does not count. Readers have its rows, so the rows of the whole span must replace them.
    pub(super) fn note_rows(&mut self, key: WindowKey, window: &Tally) {
        let sums = Arc::make_mut(&mut self.paths);
        for (path, _) in window.iter().filter(|(path, _)| Span::has_path(key, path)) {
            sums.entry(Arc::clone(path)).or_default();
        }
    }

    /// Takes out a revision that was added.
    pub(super) fn remove(&mut self, key: WindowKey, window: &Tally) {
        let sums = Arc::make_mut(&mut self.paths);
        for (path, count) in window.iter().filter(|(path, _)| Span::has_path(key, path)) {
            sums.entry(Arc::clone(path)).and_modify(|sum| *sum -= count);
        }
        self.windows -= 1;
    }

    /// Whether no coordinator had read what all others published of the span.
    pub(super) fn is_split(&self) -> bool {
        let knows_all = |own: &Edge, by: &Last| {
            self.last
                .iter()
                .all(|(edge, last)| edge == own || has_read(&by.outputs, (*edge, last.number)))
        };
        !self.last.is_empty() && !self.last.iter().any(|(own, by)| knows_all(own, by))
    }

    /// An output batch has windows of the span.
    pub(super) fn published(&mut self, (edge, number): (Edge, u64), outputs: &OutputsRead) {
        self.last.insert(edge, Last { number, outputs: Arc::clone(outputs) });
    }
}
