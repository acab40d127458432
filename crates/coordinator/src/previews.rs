//! Previews: the ids of a small `INSERT` are looked up while it is stored and committed. If the stream has none of them,
//! and no commit in between writes one, the statement needs no count of its repeats.

use std::collections::VecDeque;

use cortado_core::coordinator::{Facts, Pending};
use cortado_protocol::JobId;

/// Most previews that wait for their commits.
const KEPT: usize = 1_024;

/// A look-up of all ids of a part.
#[derive(Clone, Copy)]
pub(super) struct Preview {
    pub(super) part: JobId,
    /// It sees the commits up to this version of the catalog.
    pub(super) version: u64,
}

/// The previews that have found none of their ids, the oldest first.
#[derive(Default)]
pub(super) struct Previews(VecDeque<Preview>);

impl Previews {
    pub(super) fn add(&mut self, preview: Preview) {
        self.0.push_back(preview);
        self.0.drain(..self.0.len().saturating_sub(KEPT));
    }

    /// Whether all events of a commit are known to count.
    pub(super) fn rule_out_repeats(&self, facts: &Facts, job: JobId, commit: &Pending) -> bool {
        let preview = self.0.iter().rfind(|preview| preview.part == commit.events.part);
        preview.zip(facts.applied_catalog()).is_some_and(|(preview, catalog)| {
            catalog.has_new_ids(job, preview.version, commit.version)
        })
    }
}
