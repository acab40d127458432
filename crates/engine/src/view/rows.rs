//! Finishes the keys and states of a view as its rows.

use bytes::Bytes;
use cortado_exec::chunk::{Builder, Chunk, Emit, ROW_BYTES, too_wide};
use cortado_exec::error::FinalError;
use cortado_exec::operators::project::project;
use cortado_protocol::frame;
use cortado_types::wire::{Cell, DeltaError, Reader};

use super::compiled::View;
use super::key::{self, NO_WINDOW};
use super::page::{Encoded, Page};

/// The key and the state of a row.
pub(super) type Group<'g> = (&'g [u8], &'g [u8]);

impl View {
    /// The rows of these keys and states, for [`Recompute::add_page`](crate::Recompute::add_page). A key with an empty
    /// state has no row.
    ///
    /// # Errors
    /// [`FinalError::Query`] if an expression over the aggregates fails; others if the bytes are not of this view.
    pub fn page(&self, groups: &[(&[u8], &[u8])]) -> Result<Bytes, FinalError> {
        let chunks = self.encoded(groups)?;
        if !chunks.is_empty() || !self.plan.keys.is_empty() {
            return Ok(frame::to_postcard(&Page::Rows(chunks)));
        }
        let (mut key, mut nothing) = (Vec::new(), Vec::new());
        key::put_window(&mut key, None);
        self.merger().take(&mut nothing);
        let row = self.encoded(&[(&key, &nothing)]).map_err(|error| error.to_string());
        Ok(frame::to_postcard(&Page::Otherwise(row)))
    }

    fn encoded(&self, groups: &[Group<'_>]) -> Result<Vec<Encoded>, FinalError> {
        Ok(self.chunks(groups)?.iter().map(Encoded::of).collect())
    }

    /// The rows of [`View::finish`]. Several groups fail if their texts together are too long, so fewer may succeed.
    pub(super) fn chunks(&self, groups: &[Group<'_>]) -> Result<Vec<Chunk>, FinalError> {
        let (mut chunks, mut bytes) = (Vec::new(), 0);
        self.finish(groups, &mut |chunk| {
            bytes += chunk.vectors.iter().map(|vector| vector.texts.len()).sum::<usize>();
            chunks.push(chunk);
            if bytes > ROW_BYTES { Err(too_wide("row")) } else { Ok(()) }
        })?;
        Ok(chunks)
    }

    /// Emits a row for each group that has a state, in their order.
    pub(super) fn finish(&self, groups: &[Group<'_>], emit: Emit<'_>) -> Result<(), FinalError> {
        let grouping = &self.plan.grouping;
        let types = grouping.row(&Vec::from_iter(0..grouping.aggregates.len()));
        let mut rows = Builder::of_types(types.iter().map(|column| column.ty));
        let (mut merger, mut row) = (self.merger(), Vec::new());
        let mut compute = |chunk| project((&[], &self.plan.results), &chunk, emit);
        for (key, state) in groups.iter().filter(|(_, state)| !state.is_empty()) {
            self.begin_row(key, &mut row)?;
            merger.add(state)?;
            merger.finish(&mut row);
            rows.push_encoded(&types, &mut Reader(&row)).map_err(|error| match error {
                DeltaError::TooLarge => FinalError::Query(error.to_string()),
                other => other.into(),
            })?;
            rows.emit_full(&mut compute)?;
        }
        rows.emit_rest(&mut compute)
    }

    /// The values of a key, as a chunk with one row.
    pub(super) fn key_values(&self, key: &[u8]) -> Result<Chunk, DeltaError> {
        let (types, mut row) = (&self.plan.grouping.keys, Vec::new());
        let mut values = Builder::of_types(types.iter().map(|column| column.ty));
        self.begin_row(key, &mut row)?;
        values.push_encoded(types, &mut Reader(&row))?;
        Ok(values.take())
    }

    /// Replaces `row` by the values of a key, in the encoding of deltas.
    fn begin_row(&self, key: &[u8], row: &mut Vec<u8>) -> Result<(), DeltaError> {
        let (values, window) = key::split(key)?;
        values.clone_into(row);
        if self.plan.window.is_some() {
            key::put_value(row, (window != NO_WINDOW).then_some(Cell::Number(window.into())));
        }
        Ok(())
    }
}
