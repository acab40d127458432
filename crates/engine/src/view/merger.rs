//! Merges the partial states of one row of a view.

use cortado_exec::accumulate::Accumulator;
use cortado_protocol::frame;
use cortado_types::ColumnType;
use cortado_types::wire::{DeltaError, Reader};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

use super::histogram::Histogram;
use super::planner::ViewPlan;

/// What a state has from an [earlier view](super::heir). It follows the aggregates, unless it is empty.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Inherited {
    /// The places of the aggregates that lack retired events.
    pub(super) unknown: BTreeSet<usize>,
    /// The values of the columns, in the encoding of deltas, if they stay as they were.
    pub(super) row: Option<Vec<u8>>,
}

/// Merges states in any order, for one row after the other.
pub struct Merger<'v> {
    plan: &'v ViewPlan,
    /// Of the plain aggregates, and of those that select. Each has one group.
    states: Vec<Accumulator>,
    selecting: Vec<Accumulator>,
    histograms: Vec<Histogram>,
    pub(super) inherited: Inherited,
}

impl<'v> Merger<'v> {
    pub(super) fn new(plan: &'v ViewPlan) -> Self {
        let mut states: Vec<_> = plan.grouping.aggregates.iter().map(Accumulator::new).collect();
        states.iter_mut().for_each(|state| state.resize(1));
        let selecting = states.split_off(plan.plain_aggregates().len());
        Self {
            plan,
            states,
            selecting,
            histograms: vec![Histogram::default(); plan.histograms.len()],
            inherited: Inherited::default(),
        }
    }

    /// Adds a state.
    ///
    /// # Errors
    /// If the bytes are no state of this view. The merger then holds a part of them.
    pub fn add(&mut self, state: &[u8]) -> Result<(), DeltaError> {
        let mut reader = Reader(state);
        self.states.iter_mut().try_for_each(|state| state.merge(0, &mut reader))?;
        for (histogram, (_, ty)) in self.histograms.iter_mut().zip(&self.plan.histograms) {
            histogram.merge(ty.is_bytes(), &mut reader)?;
        }
        if !reader.is_empty() {
            let more =
                frame::from_postcard(reader.0).ok().filter(|more| *more != Inherited::default());
            let Inherited { unknown, row } = more.ok_or(DeltaError::Malformed("trailing bytes"))?;
            self.inherited.unknown.extend(unknown);
            self.inherited.row = row.or(self.inherited.row.take());
        }
        Ok(())
    }

    /// Takes the state of an aggregate from the one that means the same in the merger of another view.
    pub(super) fn copy(
        &mut self,
        at: usize,
        other: &Merger<'_>,
        from: usize,
    ) -> Result<(), DeltaError> {
        if let (Some(to), Some(from)) = (self.states.get_mut(at), other.states.get(from)) {
            let mut state = Vec::new();
            from.encode(0, &mut state);
            return to.merge(0, &mut Reader(&state));
        }
        let histogram = |plan: &ViewPlan, at: usize| {
            plan.histograms
                .iter()
                .position(|(node, _)| plan.grouping.aggregates[at].arg == Some(*node))
        };
        let (to, from) = histogram(self.plan, at)
            .zip(histogram(other.plan, from))
            .ok_or(DeltaError::Malformed("aggregate"))?;
        self.histograms[to] = other.histograms[from].clone();
        Ok(())
    }

    /// Appends the merged state, and forgets it.
    pub fn take(&mut self, out: &mut Vec<u8>) {
        for state in &mut self.states {
            state.encode(0, out);
            state.clear();
        }
        self.histograms.iter_mut().for_each(|histogram| std::mem::take(histogram).encode(out));
        if self.inherited != Inherited::default() {
            out.extend_from_slice(&frame::to_postcard(&std::mem::take(&mut self.inherited)));
        }
    }

    /// Appends the values of the aggregates, and forgets the state.
    pub(super) fn finish(&mut self, out: &mut Vec<u8>) {
        let aggregates = &self.plan.grouping.aggregates;
        for (histogram, (node, _)) in self.histograms.iter_mut().zip(&self.plan.histograms) {
            let histogram = std::mem::take(histogram);
            for (state, aggregate) in
                self.selecting.iter_mut().zip(&aggregates[self.states.len()..])
            {
                if let Some(selection) =
                    aggregate.selection.filter(|_| aggregate.arg == Some(*node))
                {
                    histogram.select(selection, |value| state.add(0, value, || value));
                }
            }
        }
        for (state, aggregate) in self.states.iter_mut().chain(&mut self.selecting).zip(aggregates)
        {
            state.finish(0, ColumnType { nullable: true, ..aggregate.output }, out);
            state.clear();
        }
    }
}
