//! How far the coordinator's index of ids is from doing [local](crate::local) work.

use std::time::Duration;

/// What this node's index of ids lacks. A wrong guess costs time, and changes no result.
#[derive(Default)]
pub(crate) struct Warmth {
    /// Bytes of the batches that other nodes have folded for it; `None` before it has seen the views.
    pub(crate) behind: Option<u64>,
    /// The search that warms it, and how many of those bytes that covers.
    pub(crate) search: Option<(u64, u64)>,
    /// No such search begins before this time.
    pub(crate) search_at: Duration,
    /// Whether small work has gone to other nodes, because it was cold.
    pub(crate) is_wanted: bool,
}

impl Warmth {
    /// A search has ended.
    pub(crate) fn on_searched(&mut self, id: u64, has_succeeded: bool) {
        if let Some((_, bytes)) =
            self.search.take_if(|(own, _)| *own == id).filter(|_| has_succeeded)
        {
            self.behind = self.behind.map(|behind| behind.saturating_sub(bytes));
            self.search_at = Duration::ZERO;
        }
    }
}
