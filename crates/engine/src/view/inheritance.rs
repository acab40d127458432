//! What a view inherits of retired events from the view that it replaces, row by row.
//!
//! The states of retired events keep the values that they were computed with, whatever rows the joined tables have now.
//! An aggregate takes the state that means the same, from the old view or from the row's [`Shelf`]. Without one it is
//! unknown. The states that no aggregate takes go to the shelf.
//!
//! A row whose events are all retired shows its old value in place of an unknown one with the same name. That ends with
//! the rows that were retired when the view first had that column: in later ones, a gap is null.
//!
//! A state stays on the shelf until another event of its row retires. Views take a wider type before their stream's
//! column does.

use std::collections::BTreeSet;
use std::ops::Range;

use cortado_protocol::view::UnknownColumns;
use cortado_types::wire::put_nullable;

use super::inherited::{EarlierState, EarlierValue, Inherited, Shelf};
use super::lineage::Lineage;
use super::meaning::Meanings;
use super::merger::Merger;
use super::recast::{self, StateTypes};
use super::rows::Having;
use super::{Heir, View};
use crate::FinalError;

/// The change from one view to the next, at one moment.
pub struct Inheritance<'v> {
    heir: Heir<'v>,
    /// It includes this change.
    lineage: Lineage,
    retired_ms: i64,
    /// The first window that may have events which are not retired.
    first_open: i64,
    /// The windows with retired events that the new view would count, and an earlier one has left out.
    gaps: Vec<Range<i128>>,
    /// For each new column, the first window that can't take an old value by its name.
    named_before: Vec<i64>,
}

impl<'v> Inheritance<'v> {
    /// The change while the events before a time are retired, in milliseconds since the Unix epoch. `lineage` is that of the
    /// old view.
    #[must_use]
    pub fn new(heir: Heir<'v>, mut lineage: Lineage, retired_ms: i64) -> Self {
        let (view, old, new) = (heir.new, &heir.old_meanings, &heir.new.plan.meanings);
        lineage.rename([&heir.old.plan.meanings, old]);
        lineage.advance([old, new], retired_ms);
        let windows = |times: Range<i64>| {
            let end = view.first_whole(times.end).map_or(i128::MAX, i128::from);
            view.first_open(times.start).into()..end
        };
        let mut gaps = Vec::from_iter(lineage.gaps(&new.population).into_iter().map(windows));
        gaps.retain(|_| !old.population.is_same(&new.population));
        let since =
            |column: &u64| view.first_open(lineage.since_ms(new.population.meaning_of(*column)));
        let named_before = new.columns.iter().map(since).collect();
        let first_open = view.first_open(retired_ms);
        Self { heir, lineage, retired_ms, first_open, gaps, named_before }
    }

    /// The new state for the retired events of a key, given the old one. Both may be empty. `has_events` says whether
    /// either view has a state of the key at all.
    ///
    /// # Errors
    /// If the bytes are not of the old view.
    pub fn state(
        &self,
        key: &[u8],
        retired: &[u8],
        has_events: bool,
    ) -> Result<Vec<u8>, FinalError> {
        let (Heir { old, new, .. }, window) = (&self.heir, View::window_of(key));
        let has_gap = self.gaps.iter().any(|gap| gap.contains(&i128::from(window)));
        let (mut before, mut after, mut state) = (old.merger(), new.merger(), Vec::new());
        if !retired.is_empty() {
            before.add(retired)?;
        }
        if retired.is_empty() || before.inherited.shelf.has_no_events {
            let stays = !retired.is_empty() && self.lacks_events();
            if has_gap && has_events || stays {
                after.inherited.unknown = self.all_aggregates();
                after.inherited.shelf.has_no_events = true;
                after.take(&mut state);
            }
            return Ok(state);
        }
        let mut earlier = self.earlier_states(&mut before);
        match has_gap {
            true => after.inherited.unknown = self.all_aggregates(),
            false => self.take_states(&mut earlier, &mut after)?,
        }
        let Inherited { row, shelf, .. } = std::mem::take(&mut before.inherited);
        let mut shelf = Shelf { states: earlier, ..shelf };
        let has_values = row.is_some() || !shelf.values.is_empty();
        let needs_values = has_values || !after.inherited.unknown.is_empty();
        after.take(&mut state);
        let row = match window < self.first_open && needs_values {
            true => self.take_values(key, [retired, &state], &mut shelf.values)?,
            false => None,
        };
        after.add(&std::mem::take(&mut state))?;
        (after.inherited.row, after.inherited.shelf) = (row, shelf);
        after.take(&mut state);
        Ok(state)
    }

    /// All whole states of a row: those of the old aggregates, and then those on its shelf.
    fn earlier_states(&self, before: &mut Merger<'_>) -> Vec<EarlierState> {
        let (plan, meanings, mut all) = (&self.heir.old.plan, &self.heir.old_meanings, Vec::new());
        let known = (0..meanings.states.len()).filter(|at| !before.inherited.unknown.contains(at));
        let own = Vec::from_iter(known.map(|at| EarlierState {
            population: meanings.population.clone(),
            meaning: meanings.states[at],
            types: StateTypes::of(&plan.grouping.aggregates[at]),
            bytes: before.state_of(at),
        }));
        for state in own.into_iter().chain(std::mem::take(&mut before.inherited.shelf.states)) {
            let is_alike = |other: &EarlierState| {
                (other.meaning, other.types) == (state.meaning, state.types)
                    && other.population == state.population
            };
            if !all.iter().any(is_alike) {
                all.push(state);
            }
        }
        all
    }

    /// Gives the new aggregates their states, and removes those that live on in them.
    fn take_states(
        &self,
        earlier: &mut Vec<EarlierState>,
        after: &mut Merger<'_>,
    ) -> Result<(), FinalError> {
        let (plan, mut taken) = (&self.heir.new.plan, BTreeSet::new());
        for (at, to) in plan.grouping.aggregates.iter().enumerate() {
            let mut same = Vec::from_iter(earlier.iter().enumerate().filter(|(_, state)| {
                state.meaning == plan.meanings.states[at]
                    && state.population.is_same(&plan.meanings.population)
            }));
            same.sort_by_key(|(_, state)| state.types != StateTypes::of(to));
            let recast = same.into_iter().find_map(|(place, state)| {
                let from = state.types.applied_to(*to);
                let bytes = recast::state(&state.bytes, &from, to)?;
                // A float has fewer digits, so the exact state stays, too.
                let is_whole = recast::state(&bytes, to, &from).as_ref() == Some(&state.bytes);
                taken.extend(is_whole.then_some(place));
                Some(bytes)
            });
            match recast {
                Some(bytes) => after.set_state(at, &bytes)?,
                None => _ = after.inherited.unknown.insert(at),
            }
        }
        taken.into_iter().rev().for_each(|place| drop(earlier.remove(place)));
        Ok(())
    }

    /// The values of a row whose events are all retired, unless its new state gives them. `shelved` has the values that no
    /// state gives and no column shows, before and after.
    fn take_values(
        &self,
        key: &[u8],
        [before, after]: [&[u8]; 2],
        shelved: &mut Vec<EarlierValue>,
    ) -> Result<Option<Vec<u8>>, FinalError> {
        let Heir { old, new, old_meanings } = &self.heir;
        let (mut merger, mut bare) = (old.merger(), Vec::new());
        merger.add(before)?;
        (merger.inherited.row, merger.inherited.shelf) = (None, Shelf::default());
        merger.take(&mut bare);
        let (shown, computed) =
            (old.values(key, before, old_meanings)?, old.values(key, &bare, old_meanings)?);
        let kept = Vec::from_iter(shown.iter().filter(|value| !computed.contains(value)));
        shelved.retain(|value| kept.iter().all(|other| other.meaning != value.meaning));
        shelved.splice(..0, kept.into_iter().cloned());

        let (computed, unknown) =
            (new.values(key, after, &new.plan.meanings)?, new.unknown_aggregates(after)?);
        let (mut row, mut used) = (Vec::new(), Vec::new());
        for (at, own) in computed.iter().enumerate() {
            let takes_name = !new.plan.column_reads[at].is_disjoint(&unknown)
                && View::window_of(key) < self.named_before[at];
            let by_name = shown.iter().chain(&*shelved);
            let mut earlier = (shelved.iter().filter(|value| value.meaning == own.meaning))
                .chain(by_name.filter(|value| takes_name && value.column.name == own.column.name));
            let taken = earlier.find_map(|value| {
                let bytes = recast::value(&value.bytes, value.column.ty, own.column.ty)?;
                used.push(value.meaning);
                Some(bytes)
            });
            row.extend_from_slice(taken.as_ref().unwrap_or(&own.bytes));
        }
        shelved.retain(|value| !used.contains(&value.meaning));
        let is_computed = row.iter().eq(computed.iter().flat_map(|value| &value.bytes));
        Ok((!is_computed).then_some(row))
    }

    fn all_aggregates(&self) -> BTreeSet<usize> {
        (0..self.heir.new.plan.grouping.aggregates.len()).collect()
    }

    fn lacks_events(&self) -> bool {
        self.lineage.lacks_events_of(&self.heir.new.plan.meanings.population)
    }

    /// The lineage of the new view, and the columns of which its queries warn. `aggregates` are those that are unknown in
    /// any of its rows, and `before` has the warnings of the old view.
    #[must_use]
    pub fn finish(
        self,
        aggregates: &BTreeSet<usize>,
        before: &[UnknownColumns],
    ) -> (Lineage, Vec<UnknownColumns>) {
        // Events that were left out may belong to any key, also to one without a row.
        let aggregates = if self.lacks_events() { &self.all_aggregates() } else { aggregates };
        let unknown = self.heir.unknown_columns(aggregates, before, self.retired_ms);
        (self.lineage, unknown)
    }
}

impl View {
    /// The places of the aggregates that a state lacks.
    ///
    /// # Errors
    /// If the bytes are no state of this view.
    pub fn unknown_aggregates(&self, state: &[u8]) -> Result<BTreeSet<usize>, FinalError> {
        let mut merger = self.merger();
        if !state.is_empty() {
            merger.add(state)?;
        }
        Ok(merger.inherited.unknown)
    }

    /// The values of a row, whatever `HAVING` says; none if an expression fails.
    fn values(
        &self,
        key: &[u8],
        state: &[u8],
        meanings: &Meanings,
    ) -> Result<Vec<EarlierValue>, FinalError> {
        let row = match self.chunks(&[(key, state)], Having::Ignored, &|_| true) {
            Err(FinalError::Rows(_)) => None,
            chunks => chunks?.into_iter().find(|chunk| chunk.rows > 0),
        };
        let vectors = row.iter().flat_map(|row| &row.vectors);
        let values = vectors.zip(self.columns()).zip(&meanings.columns);
        Ok(Vec::from_iter(values.map(|((vector, column), expression)| {
            let (mut bytes, meaning) = (Vec::new(), meanings.population.meaning_of(*expression));
            put_nullable(&mut bytes, vector.cell(0));
            EarlierValue { column: column.clone(), meaning, bytes }
        })))
    }
}
