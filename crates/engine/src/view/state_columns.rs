//! Collects the keys and states of a view's rows into columns, a chunk at a time.
//!
//! The windows of a key follow each other, so their rows share the key's values.

use std::collections::BTreeSet;
use std::rc::Rc;

use cortado_exec::chunk::{Builder, CHUNK_BYTES, CHUNK_ROWS, Chunk, Vector};
use cortado_exec::error::FinalError;
use cortado_exec::short_states::ShortStates;
use cortado_types::wire::{Cell, DeltaError, Reader};

use super::aggregated::Aggregated;
use super::inherited::Inherited;
use super::key::{self, NO_WINDOW};
use super::merger::Merger;
use super::planner::ViewPlan;

/// The key and the state of a row.
pub(super) type Group<'g> = (&'g [u8], &'g [u8]);

/// The rows of one chunk, before their aggregates are finished.
pub struct StateColumns<'v> {
    plan: &'v ViewPlan,
    keys: Keys,
    merger: Merger<'v>,
    short: Option<ShortStates>,
    inherited: Vec<(u32, Inherited)>,
    most_rows: usize,
    bytes: usize,
}

/// Collects keys into columns.
struct Keys {
    /// A row for each key without its window, and the bytes of the last one.
    values: Builder,
    last: Vec<u8>,
    /// That row of each key, and its window.
    places: Vec<u32>,
    windows: Vec<i64>,
}

impl<'v> StateColumns<'v> {
    /// Columns for so many rows, or for a chunk if that has fewer.
    pub(super) fn new(plan: &'v ViewPlan, rows: usize) -> Self {
        let most_rows = rows.clamp(1, CHUNK_ROWS);
        let (keys, merger) = (Keys::new(plan, most_rows), Merger::new(plan, most_rows));
        let short = merger.short_states(most_rows);
        Self { plan, keys, merger, short, inherited: Vec::new(), most_rows, bytes: 0 }
    }

    /// Whether it has no row.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.keys.places.is_empty()
    }

    /// Whether it takes no further row.
    #[must_use]
    #[inline]
    pub fn is_full(&self) -> bool {
        self.keys.places.len() >= self.most_rows || self.bytes >= CHUNK_BYTES
    }

    /// Gives the following rows the values of a key, but for its window. Call it before the first row.
    ///
    /// # Errors
    /// If the bytes are no key of this view.
    #[inline]
    pub fn set_key(&mut self, key: &[u8]) -> Result<(), DeltaError> {
        self.keys.set(self.plan, key)
    }

    /// Appends a row with its whole state. Call it only while there is room.
    ///
    /// # Errors
    /// If the bytes are no state of this view.
    #[inline(always)]
    pub fn push(&mut self, window: i64, state: &[u8]) -> Result<(), DeltaError> {
        let row = self.keys.places.len() as u32;
        self.keys.push(window);
        self.bytes += self.keys.last.len() + state.len();
        if self.short.as_mut().is_some_and(|short| short.push(row, state)) {
            return Ok(());
        }
        self.push_long(row, state)
    }

    fn push_long(&mut self, row: u32, state: &[u8]) -> Result<(), DeltaError> {
        let inherited = self.merger.set_row(row as usize, state)?;
        self.inherited.extend(inherited.map(|inherited| (row, inherited)));
        Ok(())
    }

    pub(super) fn push_group(&mut self, (key, state): Group<'_>) -> Result<(), DeltaError> {
        self.set_key(key)?;
        self.push(key::split(key)?.1, state)
    }

    /// Ends the chunk. Only the aggregates that are `read`, and those of `HAVING`, can be finished.
    pub(super) fn close(self, read: &BTreeSet<usize>) -> Result<Aggregated<'v>, DeltaError> {
        let Self { plan, keys, mut merger, short, inherited, .. } = self;
        if let Some(short) = short {
            merger.add_short(short, |at| read.contains(&at) || plan.having_reads.contains(&at))?;
        }
        Ok(Aggregated { plan, keys: keys.into_chunk(plan)?, merger, inherited })
    }
}

impl Keys {
    fn new(plan: &ViewPlan, rows: usize) -> Self {
        let plain = &plan.grouping.keys[..plan.plain_keys()];
        Self {
            values: Builder::of_types(plain.iter().map(|column| column.ty)),
            last: Vec::new(),
            places: Vec::with_capacity(rows),
            windows: Vec::with_capacity(rows),
        }
    }

    #[inline]
    fn set(&mut self, plan: &ViewPlan, key: &[u8]) -> Result<(), DeltaError> {
        let (values, _) = key::split(key)?;
        if self.values.rows() == 0 || self.last != values {
            self.values.push_encoded(&plan.grouping.keys, &mut Reader(values))?;
            values.clone_into(&mut self.last);
        }
        Ok(())
    }

    #[inline(always)]
    fn push(&mut self, window: i64) {
        self.places.push(self.values.rows() as u32 - 1);
        self.windows.push(window);
    }

    fn into_chunk(mut self, plan: &ViewPlan) -> Result<Chunk, DeltaError> {
        let mut chunk = self.values.take().gather(&self.places);
        let Some(column) = plan.grouping.keys.get(plan.plain_keys()) else { return Ok(chunk) };
        if self.windows.contains(&NO_WINDOW) {
            let mut windows = Builder::of_types([column.ty]);
            for window in self.windows {
                windows
                    .push_checked((window != NO_WINDOW).then_some(Cell::Number(window.into())))?;
            }
            chunk.vectors.extend(windows.take().vectors);
        } else {
            chunk.vectors.push(Rc::new(Vector::checked_numbers(column.ty, self.windows)?));
        }
        Ok(chunk)
    }
}

impl ViewPlan {
    /// Visits the groups that have a state as columns, in their order.
    pub(super) fn in_columns(
        &self,
        groups: &[Group<'_>],
        visit: &mut dyn FnMut(StateColumns<'_>) -> Result<(), FinalError>,
    ) -> Result<(), FinalError> {
        let mut rest = groups.iter().filter(|(_, state)| !state.is_empty()).peekable();
        while rest.peek().is_some() {
            let mut columns = StateColumns::new(self, groups.len());
            while let Some(group) = rest.next_if(|_| !columns.is_full()) {
                columns.push_group(*group)?;
            }
            visit(columns)?;
        }
        Ok(())
    }

    /// The values of a key in the order of their columns: the place of each, and a vector with one row.
    pub(super) fn key_values(&self, key: &[u8]) -> Result<Vec<(usize, Rc<Vector>)>, DeltaError> {
        let mut keys = Keys::new(self, 1);
        keys.set(self, key)?;
        keys.push(key::split(key)?.1);
        let mut values =
            Vec::from_iter(self.keys.iter().copied().zip(keys.into_chunk(self)?.vectors));
        values.sort_by_key(|(column, _)| *column);
        Ok(values)
    }
}
