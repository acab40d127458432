//! Merges the partial states of one row of a view.

use cortado_exec::accumulate::Accumulator;
use cortado_exec::chunk::Chunk;
use cortado_exec::short_states::ShortStates;
use cortado_types::wire::{DeltaError, Reader};

use super::histogram::Histogram;
use super::inherited::{Inherited, Shelf};
use super::planner::ViewPlan;

/// Merges states in any order, for one row after the other.
pub struct Merger<'v> {
    plan: &'v ViewPlan,
    /// Of the plain aggregates, and of those that select.
    states: Vec<Accumulator>,
    selecting: Vec<Accumulator>,
    histograms: Vec<Histogram>,
    pub(super) inherited: Inherited,
    /// Whether it has events that the shelf does not cover.
    has_later_events: bool,
}

impl<'v> Merger<'v> {
    /// A merger that can keep so many rows.
    pub(super) fn new(plan: &'v ViewPlan, rows: usize) -> Self {
        let mut states: Vec<_> = plan.grouping.aggregates.iter().map(Accumulator::new).collect();
        states.iter_mut().for_each(|state| state.resize(rows));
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
    #[inline]
    pub fn add(&mut self, state: &[u8]) -> Result<(), DeltaError> {
        self.add_to(0, state)
    }

    #[inline]
    fn add_to(&mut self, row: usize, state: &[u8]) -> Result<(), DeltaError> {
        let mut reader = Reader(state);
        self.states.iter_mut().try_for_each(|state| state.merge(row, &mut reader))?;
        for (histogram, (_, ty)) in self.histograms.iter_mut().zip(&self.plan.histograms) {
            histogram.merge(ty.is_bytes(), &mut reader)?;
        }
        if reader.is_empty() {
            self.has_later_events = true;
        } else {
            self.inherit(reader.0)?;
        }
        if self.has_later_events && !self.inherited.shelf.is_empty() {
            self.inherited.shelf = Shelf::default();
        }
        Ok(())
    }

    #[cold]
    fn inherit(&mut self, bytes: &[u8]) -> Result<(), DeltaError> {
        let Inherited { unknown, row, shelf } = Inherited::decode(bytes)?;
        self.has_later_events |= shelf.is_empty();
        self.inherited.unknown.extend(unknown);
        self.inherited.row = row.or(self.inherited.row.take());
        self.inherited.shelf = shelf;
        Ok(())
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

    /// Room for the states of so many rows, if the view's states are mostly short numbers.
    pub(super) fn short_states(&self, rows: usize) -> Option<ShortStates> {
        self.histograms.is_empty().then(|| ShortStates::new(&self.states, rows))?
    }

    /// Gives some rows the states of the aggregates that are read.
    pub(super) fn add_short(
        &mut self,
        short: ShortStates,
        is_read: impl Fn(usize) -> bool,
    ) -> Result<(), DeltaError> {
        short.merge_into(&mut self.states, is_read)
    }

    /// Gives a row its whole state. Returns what the row has inherited, if that is more than a shelf.
    pub(super) fn set_row(
        &mut self,
        row: usize,
        state: &[u8],
    ) -> Result<Option<Inherited>, DeltaError> {
        self.add_to(row, state)?;
        let selecting = &self.plan.grouping.aggregates[self.states.len()..];
        for (histogram, (node, _)) in self.histograms.iter_mut().zip(&self.plan.histograms) {
            let histogram = std::mem::take(histogram);
            for (state, aggregate) in self.selecting.iter_mut().zip(selecting) {
                if let Some(selection) =
                    aggregate.selection.filter(|_| aggregate.arg == Some(*node))
                {
                    histogram.select(selection, |value| state.add(row, value, || value));
                }
            }
        }
        self.has_later_events = false;
        if self.inherited.is_empty() {
            return Ok(None);
        }
        let inherited =
            Inherited { shelf: Shelf::default(), ..std::mem::take(&mut self.inherited) };
        Ok((!inherited.is_empty()).then_some(inherited))
    }

    /// The values of one aggregate in some rows.
    pub(super) fn results(&self, aggregate: usize, rows: &[u32]) -> Result<Chunk, DeltaError> {
        match aggregate.checked_sub(self.states.len()) {
            Some(at) => self.selecting[at].results(rows),
            None => self.states[aggregate].results(rows),
        }
    }
}
