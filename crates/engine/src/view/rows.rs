//! Finishes the keys and states of a view as its rows.

use bytes::Bytes;
use cortado_exec::chunk::{Builder, Chunk, Emit, EventChunk, ROW_BYTES, VisitEvents, too_wide};
use cortado_exec::error::FinalError;
use cortado_exec::operators::filter::passing;
use cortado_exec::operators::project::project_some;
use cortado_protocol::{frame, wide_hash};
use cortado_types::wire::{DeltaError, Reader};
use cortado_types::{ColumnType, Diagnostic};

use super::aggregated::{Group, Keys};
use super::compiled::View;
use super::key;
use super::page::{Encoded, Page};
use super::planner::ViewPlan;

/// Tells by its place whether a column is computed. The others may be null.
pub type Wanted<'w> = &'w dyn Fn(usize) -> bool;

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
    pub fn page(&self, groups: &[(&[u8], &[u8])]) -> Result<Bytes, FinalError> {
        self.page_with(groups, Having::Applies, &|_| true)
    }

    /// The same, with a choice of rows and columns.
    ///
    /// # Errors
    /// Like [`View::page`].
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

    /// Visits the rows that a query sees of these keys and states. Without any, a view without keys still has its row.
    ///
    /// # Errors
    /// Like [`View::page`], and those of `visit`.
    pub fn visit_rows(
        &self,
        groups: &[(&[u8], &[u8])],
        wanted: Wanted<'_>,
        visit: VisitEvents<'_>,
    ) -> Result<(), FinalError> {
        if groups.is_empty() && self.plan.keys.is_empty() {
            let (key, nothing) = self.group_of_nothing();
            return self.visit_rows(&[(&key, &nothing)], wanted, visit);
        }
        let shown = self.has_having().then(|| self.shown(groups)).transpose()?;
        self.finish(shown.as_deref().unwrap_or(groups), wanted, &mut |chunk| {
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
        let shown = (having == Having::Applies && self.has_having())
            .then(|| self.shown(groups))
            .transpose()?;
        Ok(self
            .chunks(shown.as_deref().unwrap_or(groups), wanted)?
            .iter()
            .map(Encoded::of)
            .collect())
    }

    /// The rows of [`View::finish`]. Several groups fail if their texts together are too long, so fewer may succeed.
    pub(super) fn chunks(
        &self,
        groups: &[Group<'_>],
        wanted: Wanted<'_>,
    ) -> Result<Vec<Chunk>, FinalError> {
        let (mut chunks, mut bytes) = (Vec::new(), 0);
        self.finish(groups, wanted, &mut |chunk| {
            bytes += chunk.vectors.iter().map(|vector| vector.texts.len()).sum::<usize>();
            chunks.push(chunk);
            if bytes > ROW_BYTES { Err(too_wide("row")) } else { Ok(()) }
        })?;
        Ok(chunks)
    }

    /// The groups, with empty states for those that `HAVING` hides. It hides no row for which it is unknown.
    pub(super) fn shown<'g>(&self, groups: &[Group<'g>]) -> Result<Vec<Group<'g>>, FinalError> {
        let (having, mut shown) = (&self.plan.having, groups.to_vec());
        if having.roots.is_empty() {
            return Ok(shown);
        }
        let mut passes = Vec::new();
        self.plan.aggregated(groups, &self.plan.having_reads, &mut |chunk, inherited| {
            let first = passes.len();
            let is_known = inherited.unknown.is_disjoint(&self.plan.having_reads);
            passes.resize(first + chunk.rows, !is_known);
            if is_known {
                passing(having, &chunk)?
                    .into_iter()
                    .for_each(|row| passes[first + row as usize] = true);
            }
            Ok(())
        })?;
        let with_states = shown.iter_mut().filter(|(_, state)| !state.is_empty());
        with_states.zip(passes).filter(|(_, passes)| !passes).for_each(|(group, _)| group.1 = &[]);
        Ok(shown)
    }

    /// Emits a row for each group that has a state, in their order.
    pub(super) fn finish(
        &self,
        groups: &[Group<'_>],
        wanted: Wanted<'_>,
        emit: Emit<'_>,
    ) -> Result<(), FinalError> {
        let ViewPlan { results, columns, column_reads, .. } = &self.plan;
        let types = Vec::from_iter(
            columns.iter().map(|column| ColumnType { ty: column.ty, nullable: true }),
        );
        let mut inherited_rows = Builder::new(columns);
        let read = column_reads.iter().enumerate().filter(|(at, _)| wanted(*at));
        let read = read.flat_map(|(_, aggregates)| aggregates).copied().collect();
        self.plan.aggregated(groups, &read, &mut |chunk, inherited| {
            if inherited.is_empty() {
                inherited_rows.emit_rest(emit)?;
                return project_some((&[], results), wanted, &chunk, emit);
            }
            if let Some(values) = &inherited.row {
                inherited_rows.push_encoded(&types, &mut Reader(values))?;
            } else {
                let is_known = |at: usize| column_reads[at].is_disjoint(&inherited.unknown);
                project_some(
                    (&[], results),
                    &|at| wanted(at) && is_known(at),
                    &chunk,
                    &mut |row| {
                        inherited_rows.push(row.vectors.iter().map(|vector| vector.cell(0)));
                        Ok(())
                    },
                )?;
            }
            inherited_rows.emit_full(emit)
        })?;
        inherited_rows.emit_rest(emit)
    }

    /// The values of a key, as a chunk with one row.
    pub(super) fn key_values(&self, key: &[u8]) -> Result<Chunk, DeltaError> {
        let mut keys = Keys::new(&self.plan);
        keys.push(key)?;
        Ok(keys.take())
    }

    /// A hash of the values of a key, which [`View::hash_of_key_texts`] gives for their texts.
    ///
    /// # Errors
    /// If the bytes are no key of this view.
    pub fn hash_of_key(&self, key: &[u8]) -> Result<u128, DeltaError> {
        let mut values = Vec::from_iter(self.plan.keys.iter().zip(self.key_values(key)?.vectors));
        values.sort_by_key(|(column, _)| **column);
        let texts = Vec::from_iter(values.iter().map(|(column, vector)| {
            let mut text = Vec::new();
            vector.write(0, self.columns()[**column].ty, &mut text);
            vector.cell(0).map(|_| text)
        }));
        Ok(Self::hash_of_key_texts(texts.iter().map(Option::as_deref)))
    }

    /// The same for the key columns of a row, as a result has them.
    pub fn hash_of_key_texts<'t>(texts: impl Iterator<Item = Option<&'t [u8]>>) -> u128 {
        wide_hash(&cortado_protocol::frame::to_postcard(&Vec::from_iter(texts)))
    }
}
