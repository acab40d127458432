//! Finishes the keys and states of a view as its rows.

use std::collections::BTreeSet;

use bytes::Bytes;
use cortado_exec::chunk::{Chunk, Emit, EventChunk, ROW_BYTES, VisitEvents, too_wide};
use cortado_exec::error::FinalError;
use cortado_protocol::{frame, wide_hash};
use cortado_types::Diagnostic;
use cortado_types::wire::DeltaError;

use super::aggregated::Wanted;
use super::compiled::View;
use super::key;
use super::page::{Encoded, Page};
use super::state_columns::{Group, StateColumns};

/// Whether a page leaves out the rows that fail the view's `HAVING`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Having {
    /// It does, as for any query.
    Applies,
    /// It does not, so that `DELETE` finds all keys.
    Ignored,
}

impl View {
    /// The rows of these keys and states, for [`Recompute::add_page`](crate::Recompute::add_page). A key with an empty
    /// state has no row.
    ///
    /// # Errors
    /// [`FinalError::Rows`] if an expression over the aggregates fails; others if the bytes are not of this view.
    pub fn page_with(
        &self,
        groups: &[(&[u8], &[u8])],
        having: Having,
        wanted: Wanted<'_>,
    ) -> Result<Bytes, FinalError> {
        let chunks = self.encoded(groups, having, wanted)?;
        if !self.plan.keys.is_empty() || groups.iter().any(|(_, state)| !state.is_empty()) {
            return Ok(frame::to_postcard(&Page::Rows(chunks)));
        }
        let (key, nothing) = self.group_of_nothing();
        let row = self.encoded(&[(&key, &nothing)], having, wanted).map_err(Diagnostic::from);
        Ok(frame::to_postcard(&Page::Otherwise(row)))
    }

    /// Empty columns for [`View::visit_rows`]. They take so many rows, or a chunk if that has fewer.
    #[must_use]
    pub fn state_columns(&self, rows: usize) -> StateColumns<'_> {
        StateColumns::new(&self.plan, rows)
    }

    /// Visits the rows that a query sees of these keys and states. Without any, a view without keys still has its row.
    ///
    /// # Errors
    /// Like [`View::page_with`], and those of `visit`.
    pub fn visit_rows(
        &self,
        mut columns: StateColumns<'_>,
        wanted: Wanted<'_>,
        visit: VisitEvents<'_>,
    ) -> Result<(), FinalError> {
        if columns.is_empty() && self.plan.keys.is_empty() {
            let (key, nothing) = self.group_of_nothing();
            columns.push_group((&key, &nothing))?;
        }
        self.finish(columns, Having::Applies, wanted, &mut |chunk| {
            visit(&EventChunk::of(self.columns(), chunk))
        })
    }

    /// The key and the state of a view without keys and events.
    fn group_of_nothing(&self) -> (Vec<u8>, Vec<u8>) {
        let (mut key, mut nothing) = (Vec::new(), Vec::new());
        key::put_window(&mut key, None);
        self.merger().take(&mut nothing);
        (key, nothing)
    }

    fn encoded(
        &self,
        groups: &[Group<'_>],
        having: Having,
        wanted: Wanted<'_>,
    ) -> Result<Vec<Encoded>, FinalError> {
        Ok(self.chunks(groups, having, wanted)?.iter().map(Encoded::of).collect())
    }

    /// The rows of the groups that have a state, in their order. Several groups fail if their texts together are too long, so
    /// fewer may succeed.
    pub(super) fn chunks(
        &self,
        groups: &[Group<'_>],
        having: Having,
        wanted: Wanted<'_>,
    ) -> Result<Vec<Chunk>, FinalError> {
        let (mut chunks, mut bytes) = (Vec::new(), 0);
        let mut keep = |chunk: Chunk| {
            bytes += chunk.vectors.iter().map(|vector| vector.texts.len()).sum::<usize>();
            chunks.push(chunk);
            if bytes > ROW_BYTES { Err(too_wide("row")) } else { Ok(()) }
        };
        self.plan
            .in_columns(groups, &mut |columns| self.finish(columns, having, wanted, &mut keep))?;
        Ok(chunks)
    }

    /// The groups, with empty states for those that `HAVING` hides.
    pub(super) fn shown<'g>(&self, groups: &[Group<'g>]) -> Result<Vec<Group<'g>>, FinalError> {
        let mut all = groups.to_vec();
        if !self.has_having() {
            return Ok(all);
        }
        let mut states = all.iter_mut().map(|(_, state)| state).filter(|state| !state.is_empty());
        self.plan.in_columns(groups, &mut |columns| {
            let aggregated = columns.close(&BTreeSet::new())?;
            let mut shown = aggregated.shown_rows()?.into_iter().peekable();
            for (row, state) in aggregated.all_rows().into_iter().zip(&mut states) {
                if shown.next_if_eq(&row).is_none() {
                    *state = &[];
                }
            }
            Ok(())
        })?;
        Ok(all)
    }

    fn finish(
        &self,
        columns: StateColumns<'_>,
        having: Having,
        wanted: Wanted<'_>,
        emit: Emit<'_>,
    ) -> Result<(), FinalError> {
        let read = self.plan.column_reads.iter().enumerate().filter(|(at, _)| wanted(*at));
        let read = read.flat_map(|(_, aggregates)| aggregates).copied().collect();
        let aggregated = columns.close(&read)?;
        let rows = match having {
            Having::Applies => aggregated.shown_rows()?,
            Having::Ignored => aggregated.all_rows(),
        };
        aggregated.emit(&rows, wanted, &read, emit)
    }

    /// A hash of the values of a key, which [`View::hash_of_key_texts`] gives for their texts.
    ///
    /// # Errors
    /// If the bytes are no key of this view.
    pub fn hash_of_key(&self, key: &[u8]) -> Result<u128, DeltaError> {
        let values = self.plan.key_values(key)?;
        let texts = Vec::from_iter(values.iter().map(|(column, vector)| {
            let mut text = Vec::new();
            vector.write(0, self.columns()[*column].ty, &mut text);
            vector.cell(0).map(|_| text)
        }));
        Ok(Self::hash_of_key_texts(texts.iter().map(Option::as_deref)))
    }

    /// The same for the key columns of a row, as a result has them.
    pub fn hash_of_key_texts<'t>(texts: impl Iterator<Item = Option<&'t [u8]>>) -> u128 {
        wide_hash(&cortado_protocol::frame::to_postcard(&Vec::from_iter(texts)))
    }
}
