//! Merges the partial states of one row of a view.

use cortado_exec::accumulate::Accumulator;
use cortado_types::ColumnType;
use cortado_types::wire::{DeltaError, Reader};

use super::histogram::Histogram;
use super::inherited::{Inherited, Shelf};
use super::planner::ViewPlan;

/// Merges states in any order, for one row after the other.
pub struct Merger<'v> {
    plan: &'v ViewPlan,
    /// Of the plain aggregates, and of those that select. Each has one group.
    states: Vec<Accumulator>,
    selecting: Vec<Accumulator>,
    histograms: Vec<Histogram>,
    pub(super) inherited: Inherited,
    /// Whether it has events that the shelf does not cover.
    has_later_events: bool,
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
            has_later_events: false,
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
        if reader.is_empty() {
            self.has_later_events = true;
        } else {
            let Inherited { unknown, row, shelf } = Inherited::decode(reader.0)?;
            self.has_later_events |= shelf == Shelf::default();
            self.inherited.unknown.extend(unknown);
            self.inherited.row = row.or(self.inherited.row.take());
            self.inherited.shelf = shelf;
        }
        if self.has_later_events && self.inherited.shelf != Shelf::default() {
            self.inherited.shelf = Shelf::default();
        }
        Ok(())
    }

    /// Replaces all that it has inherited, but for the unknown aggregates.
    pub(super) fn replace_inherited(&mut self, row: Option<Vec<u8>>, shelf: Shelf) {
        (self.inherited.row, self.inherited.shelf) = (row, shelf);
    }

    /// The state of one aggregate.
    pub(super) fn state_of(&self, aggregate: usize) -> Vec<u8> {
        let mut state = Vec::new();
        match self.histogram_of(aggregate) {
            Some(at) => self.histograms[at].encode(&mut state),
            None => self.states[aggregate].encode(0, &mut state),
        }
        state
    }

    /// Replaces the state of one aggregate.
    pub(super) fn set_state(&mut self, aggregate: usize, state: &[u8]) -> Result<(), DeltaError> {
        let Some(at) = self.histogram_of(aggregate) else {
            self.states[aggregate].clear();
            return self.states[aggregate].merge(0, &mut Reader(state));
        };
        self.histograms[at] = Histogram::default();
        self.histograms[at].merge(self.plan.histograms[at].1.is_bytes(), &mut Reader(state))
    }

    /// The place of the histogram from which an aggregate selects, if it does.
    fn histogram_of(&self, aggregate: usize) -> Option<usize> {
        let aggregate = &self.plan.grouping.aggregates[aggregate];
        let argument = aggregate.selection.and(aggregate.arg)?;
        self.plan.histograms.iter().position(|(node, _)| *node == argument)
    }

    /// Appends the merged state, and forgets it.
    pub fn take(&mut self, out: &mut Vec<u8>) {
        for state in &mut self.states {
            state.encode(0, out);
            state.clear();
        }
        self.histograms.iter_mut().for_each(|histogram| std::mem::take(histogram).encode(out));
        std::mem::take(&mut self.inherited).encode(out);
        self.has_later_events = false;
    }

    /// Appends the values of the aggregates, and forgets the state. Returns what it has inherited, without its shelf.
    pub(super) fn finish(&mut self, out: &mut Vec<u8>) -> Inherited {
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
        self.has_later_events = false;
        Inherited { shelf: Shelf::default(), ..std::mem::take(&mut self.inherited) }
    }
}
