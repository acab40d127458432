//! The groups of one pipeline that a fold has in memory.

use super::keys::Keys;
use super::states::{Pending, States};
use crate::accumulate::Accumulator;
use crate::plan::{Pipeline, Plan, Query, Shape};
use crate::wire::{DeltaError, Reader};

/// See the module's description.
pub(super) struct PipelineFold {
    pub(super) keys: Keys,
    pub(super) states: States,
    /// Entries that were added.
    entries: u64,
}

impl PipelineFold {
    pub(super) fn new(plan: &Plan, pipeline: &Pipeline) -> Self {
        let states = match &pipeline.shape {
            Shape::Rows(_) => States::new(&[]),
            Shape::Groups { aggregates, .. } => States::new(aggregates),
        };
        Self { keys: Keys::new(plan.key_types(pipeline)), states, entries: 0 }
    }

    /// Moves the content out. This is the plan's pipeline `at`.
    pub(super) fn take(&mut self, plan: &Plan, at: usize) -> Self {
        std::mem::replace(self, Self::new(plan, &plan.pipelines()[at]))
    }

    pub(super) fn bytes(&self) -> usize {
        self.keys.bytes() + self.states.all.iter().map(Accumulator::bytes).sum::<usize>()
    }

    /// Makes room for so many entries.
    pub(super) fn expect(&mut self, entries: usize) {
        // Where most entries so far were of known groups, a small table fits the caches better.
        let grows = 2 * self.keys.len() as u64 >= self.entries;
        self.keys.expect(if grows { entries } else { 0 });
    }

    /// Adds the entries of a section, and returns what follows them.
    pub(super) fn add<'d>(
        &mut self,
        entries: u64,
        content: Reader<'d>,
        run: &mut Pending,
    ) -> Result<Reader<'d>, DeltaError> {
        if entries > 0 && self.states.all.is_empty() && self.keys.types.is_empty() {
            return Err(DeltaError::Malformed("entry of nothing"));
        }
        self.entries = self.entries.saturating_add(entries);
        self.states.merge(&mut self.keys, entries, content, run)
    }

    /// The query's columns of a group: all keys, then its aggregates.
    pub(super) fn query_row(&self, query: &Query, at: usize, row: &mut Vec<u8>) {
        row.extend_from_slice(self.keys.encoded.get(at));
        let keys = self.keys.types.len();
        for (place, (_, ty)) in query.base.iter().zip(&query.columns).skip(keys) {
            self.states.all[place - keys].finish(at, *ty, row);
        }
    }
}
