//! Turns the keys and states of a view into columns of its keys and aggregates, a chunk at a time.
//!
//! The windows of a key follow each other, so their rows share the key's values. Aggregates that nobody reads are not finished.

use std::collections::BTreeSet;
use std::rc::Rc;

use cortado_exec::chunk::{Builder, CHUNK_ROWS, Chunk, Vector};
use cortado_exec::error::FinalError;
use cortado_types::wire::{Cell, DeltaError, Reader, too_large};

use super::inherited::Inherited;
use super::key::{self, NO_WINDOW};
use super::merger::Merger;
use super::planner::ViewPlan;

/// The bytes of keys and states after which a chunk ends.
const CHUNK_BYTES: usize = 1 << 20;

/// The key and the state of a row.
pub(super) type Group<'g> = (&'g [u8], &'g [u8]);

/// Takes rows, and what they have inherited.
type Visit<'v> = &'v mut dyn FnMut(Chunk, &Inherited) -> Result<(), FinalError>;

/// Collects keys into columns.
pub(super) struct Keys<'k> {
    plan: &'k ViewPlan,
    /// A row for each key without its window, the bytes of the last one, and that row of each key.
    values: Builder,
    last: Option<&'k [u8]>,
    places: Vec<u32>,
    windows: Option<Builder>,
}

impl<'k> Keys<'k> {
    pub(super) fn new(plan: &'k ViewPlan) -> Self {
        let (plain, window) = plan.grouping.keys.split_at(plan.plain_keys());
        Self {
            plan,
            values: Builder::of_types(plain.iter().map(|column| column.ty)),
            last: None,
            places: Vec::new(),
            windows: window.first().map(|column| Builder::of_types([column.ty])),
        }
    }

    #[inline]
    pub(super) fn push(&mut self, key: &'k [u8]) -> Result<(), DeltaError> {
        let (values, window) = key::split(key)?;
        if self.last.replace(values) != Some(values) {
            self.values.push_encoded(&self.plan.grouping.keys, &mut Reader(values))?;
        }
        self.places.push(self.values.rows() as u32 - 1);
        let window = (window != NO_WINDOW).then_some(Cell::Number(window.into()));
        self.windows.as_mut().map_or(Ok(()), |windows| windows.push_checked(window))
    }

    /// Moves its rows out.
    pub(super) fn take(&mut self) -> Chunk {
        let mut chunk = self.values.take().select(&self.places);
        chunk.vectors.extend(self.windows.iter_mut().flat_map(|windows| windows.take().vectors));
        self.places.clear();
        self.last = None;
        chunk
    }
}

impl ViewPlan {
    /// Visits the keys and aggregates of the groups that have a state, in their order. A group that has inherited
    /// something comes alone. Aggregates are null unless they are `read`.
    pub(super) fn aggregated(
        &self,
        groups: &[Group<'_>],
        read: &BTreeSet<usize>,
        visit: Visit<'_>,
    ) -> Result<(), FinalError> {
        let mut rest = groups.iter().filter(|(_, state)| !state.is_empty()).peekable();
        let (most, mut keys) = (groups.len().min(CHUNK_ROWS), Keys::new(self));
        let mut emit = |keys: &mut Keys<'_>, merger: &Merger<'_>, end, inherited: &Inherited| {
            match keys.take() {
                keys if keys.rows == 0 => Ok(()),
                keys => visit(self.beside(keys, merger, end, read)?, inherited),
            }
        };
        while rest.peek().is_some() {
            let (mut merger, mut rows, mut bytes) = (Merger::new(self, most), 0, 0);
            while let Some((key, state)) = rest.next_if(|_| rows < most && bytes < CHUNK_BYTES) {
                merger.add(state)?;
                if let Some(inherited) = merger.end_row() {
                    emit(&mut keys, &merger, rows, &Inherited::default())?;
                    keys.push(key)?;
                    emit(&mut keys, &merger, rows + 1, &inherited)?;
                } else {
                    keys.push(key)?;
                }
                (rows, bytes) = (rows + 1, bytes + key.len() + state.len());
            }
            emit(&mut keys, &merger, rows, &Inherited::default())?;
        }
        Ok(())
    }

    /// Some keys, and the aggregates of as many rows before the row `end`.
    fn beside(
        &self,
        mut keys: Chunk,
        merger: &Merger<'_>,
        end: usize,
        read: &BTreeSet<usize>,
    ) -> Result<Chunk, FinalError> {
        for (at, aggregate) in self.grouping.aggregates.iter().enumerate() {
            if !read.contains(&at) {
                keys.vectors.push(Rc::new(Vector::nulls(aggregate.output.ty, keys.rows)));
                continue;
            }
            let results = merger.results(at, end - keys.rows..end).map_err(|error| match error {
                DeltaError::TooLarge => FinalError::Rows(too_large()),
                other => other.into(),
            });
            keys.vectors.extend(results?.vectors);
        }
        Ok(keys)
    }
}
