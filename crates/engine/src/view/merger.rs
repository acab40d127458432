//! Merges the partial states of one row of a view.

use crate::accumulate::Accumulator;
use crate::fold::Grouping;
use crate::types::ColumnType;
use crate::wire::{DeltaError, Reader};

/// Merges states in any order, for one row after the other.
pub struct Merger<'v> {
    grouping: &'v Grouping,
    /// Each has one group.
    states: Vec<Accumulator>,
}

impl<'v> Merger<'v> {
    pub(super) fn new(grouping: &'v Grouping) -> Self {
        let mut states: Vec<_> = grouping.aggregates.iter().map(Accumulator::new).collect();
        states.iter_mut().for_each(|state| state.resize(1));
        Self { grouping, states }
    }

    /// Adds a state.
    ///
    /// # Errors
    /// If the bytes are no state of this view. The merger then holds a part of them.
    pub fn add(&mut self, state: &[u8]) -> Result<(), DeltaError> {
        let mut reader = Reader(state);
        self.states.iter_mut().try_for_each(|state| state.merge(0, &mut reader))?;
        if reader.is_empty() { Ok(()) } else { Err(DeltaError::Malformed("trailing bytes")) }
    }

    /// Appends the merged state, and forgets it.
    pub fn take(&mut self, out: &mut Vec<u8>) {
        for state in &mut self.states {
            state.encode(0, out);
            state.clear();
        }
    }

    /// Appends the values of the aggregates, and forgets the state.
    pub(super) fn finish(&mut self, out: &mut Vec<u8>) {
        for (state, aggregate) in self.states.iter_mut().zip(&self.grouping.aggregates) {
            state.finish(0, ColumnType { nullable: true, ..aggregate.output }, out);
            state.clear();
        }
    }
}
