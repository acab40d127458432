//! Finishes the keys and states of a view as its rows.

use bytes::Bytes;
use cortado_exec::chunk::{Builder, Chunk, Emit, ROW_BYTES, too_wide};
use cortado_exec::error::FinalError;
use cortado_exec::operators::filter::passing;
use cortado_exec::operators::project::project;
use cortado_protocol::frame;
use cortado_types::ColumnType;
use cortado_types::wire::{Cell, DeltaError, Reader};

use super::compiled::View;
use super::key::{self, NO_WINDOW};
use super::merger::Inherited;
use super::page::{Encoded, Page};
use super::planner::ViewPlan;

/// The key and the state of a row.
pub(super) type Group<'g> = (&'g [u8], &'g [u8]);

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
    /// [`FinalError::Query`] if an expression over the aggregates fails; others if the bytes are not of this view.
    pub fn page(&self, groups: &[(&[u8], &[u8])]) -> Result<Bytes, FinalError> {
        self.page_with(groups, Having::Applies)
    }

    /// The same, with a choice of rows.
    ///
    /// # Errors
    /// Like [`View::page`].
    pub fn page_with(
        &self,
        groups: &[(&[u8], &[u8])],
        having: Having,
    ) -> Result<Bytes, FinalError> {
        let chunks = self.encoded(groups, having)?;
        if !self.plan.keys.is_empty() || groups.iter().any(|(_, state)| !state.is_empty()) {
            return Ok(frame::to_postcard(&Page::Rows(chunks)));
        }
        let (mut key, mut nothing) = (Vec::new(), Vec::new());
        key::put_window(&mut key, None);
        self.merger().take(&mut nothing);
        let row = self.encoded(&[(&key, &nothing)], having).map_err(|error| error.to_string());
        Ok(frame::to_postcard(&Page::Otherwise(row)))
    }

    fn encoded(&self, groups: &[Group<'_>], having: Having) -> Result<Vec<Encoded>, FinalError> {
        let shown = (having == Having::Applies && self.has_having())
            .then(|| self.shown(groups))
            .transpose()?;
        Ok(self.chunks(shown.as_deref().unwrap_or(groups))?.iter().map(Encoded::of).collect())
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

    /// The groups, with empty states for those that `HAVING` hides. An unknown aggregate passes no condition.
    pub(super) fn shown<'g>(&self, groups: &[Group<'g>]) -> Result<Vec<Group<'g>>, FinalError> {
        let (having, mut shown) = (&self.plan.having, groups.to_vec());
        if having.roots.is_empty() {
            return Ok(shown);
        }
        let (read, mut passes) = (self.plan.aggregates_of(having, &having.roots), Vec::new());
        self.aggregated(groups, &mut |chunk, inherited| {
            let first = passes.len();
            passes.resize(first + chunk.rows, inherited.row.is_some());
            if inherited.row.is_none() && inherited.unknown.is_disjoint(&read) {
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
    pub(super) fn finish(&self, groups: &[Group<'_>], emit: Emit<'_>) -> Result<(), FinalError> {
        let ViewPlan { results, columns, .. } = &self.plan;
        let types =
            Vec::from_iter(columns.iter().map(|of| ColumnType { ty: of.ty, nullable: true }));
        let mut inherited_rows = Builder::new(columns);
        self.aggregated(groups, &mut |chunk, Inherited { unknown, row }| {
            if unknown.is_empty() && row.is_none() {
                inherited_rows.emit_rest(emit)?;
                return project((&[], results), &chunk, emit);
            }
            let mut values = row.clone().unwrap_or_default();
            if row.is_none() {
                project((&[], results), &chunk, &mut |chunk| {
                    for (vector, root) in chunk.vectors.iter().zip(&results.roots) {
                        let is_known =
                            self.plan.aggregates_of(results, &[*root]).is_disjoint(unknown);
                        key::put_value(&mut values, vector.cell(0).filter(|_| is_known));
                    }
                    Ok(())
                })?;
            }
            inherited_rows.push_encoded(&types, &mut Reader(&values))?;
            inherited_rows.emit_full(emit)
        })?;
        inherited_rows.emit_rest(emit)
    }

    /// Visits the keys and aggregates of the groups that have a state, in their order. A group that has inherited
    /// something comes alone.
    fn aggregated(
        &self,
        groups: &[Group<'_>],
        visit: &mut dyn FnMut(Chunk, &Inherited) -> Result<(), FinalError>,
    ) -> Result<(), FinalError> {
        let (grouping, nothing) = (&self.plan.grouping, Inherited::default());
        let types = grouping.row(&Vec::from_iter(0..grouping.aggregates.len()));
        let mut rows = Builder::of_types(types.iter().map(|column| column.ty));
        let (mut merger, mut row) = (self.merger(), Vec::new());
        for (key, state) in groups.iter().filter(|(_, state)| !state.is_empty()) {
            self.begin_row(key, &mut row)?;
            merger.add(state)?;
            merger.finish(&mut row);
            let inherited = std::mem::take(&mut merger.inherited);
            if inherited != nothing {
                rows.emit_rest(&mut |chunk| visit(chunk, &nothing))?;
            }
            rows.push_encoded(&types, &mut Reader(&row)).map_err(|error| match error {
                DeltaError::TooLarge => FinalError::Query(error.to_string()),
                other => other.into(),
            })?;
            if inherited != nothing || rows.is_full() {
                visit(rows.take(), &inherited)?;
            }
        }
        rows.emit_rest(&mut |chunk| visit(chunk, &nothing))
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
