//! The rows or groups of one pipeline that a slot has in memory.

use super::keys::Keys;
use super::states::{Pending, States};
use crate::accumulate::Accumulator;
use crate::plan::{Pipeline, Plan, Query, Shape};
use crate::wire::{DeltaError, Reader};

/// See the module's description.
pub(super) struct PipelineFold {
    pub(super) keys: Keys,
    pub(super) states: States,
    pub(super) grouped: bool,
    /// Entries that were added.
    entries: u64,
}

impl PipelineFold {
    pub(super) fn new(plan: &Plan, pipeline: &Pipeline) -> Self {
        let (states, grouped) = match &pipeline.shape {
            Shape::Rows(_) => (States::new(&[]), false),
            Shape::Groups { aggregates, .. } => (States::new(aggregates), true),
        };
        Self { keys: Keys::new(plan.key_types(pipeline)), states, grouped, entries: 0 }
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
        let grows = self.grouped && 2 * self.keys.len() as u64 >= self.entries;
        self.keys.expect(if grows { entries } else { 0 });
    }

    /// Adds the entries of a section, and returns what follows them.
    pub(super) fn add<'d>(
        &mut self,
        entries: u64,
        mut content: Reader<'d>,
        run: &mut Pending,
    ) -> Result<Reader<'d>, DeltaError> {
        if entries > 0 && self.states.all.is_empty() && self.keys.types.is_empty() {
            return Err(DeltaError::Malformed("entry of nothing"));
        }
        self.entries = self.entries.saturating_add(entries);
        if self.grouped {
            return self.states.merge(&mut self.keys, entries, content, run);
        }
        (0..entries).try_for_each(|_| self.keys.add_row(&mut content))?;
        Ok(content)
    }

    /// The query's columns of a group or row: all keys, then its aggregates.
    pub(super) fn query_row(&self, query: &Query, at: usize, row: &mut Vec<u8>) {
        row.extend_from_slice(self.keys.encoded.get(at));
        let keys = self.keys.types.len();
        for (place, (_, ty)) in query.base.iter().zip(&query.columns).skip(keys) {
            self.states.all[place - keys].finish(at, *ty, row);
        }
    }
}
