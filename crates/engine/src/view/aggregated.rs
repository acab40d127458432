//! Finishes a chunk of keys and states as rows of a view. Aggregates that nobody reads are not finished.

use std::collections::BTreeSet;
use std::rc::Rc;

use cortado_exec::chunk::{Builder, Chunk, Emit, Vector};
use cortado_exec::error::FinalError;
use cortado_exec::operators::filter::passing;
use cortado_exec::operators::project::project_some;
use cortado_expr::Op;
use cortado_types::ColumnType;
use cortado_types::wire::{DeltaError, Reader, too_large};

use super::inherited::Inherited;
use super::merger::Merger;
use super::planner::ViewPlan;

/// Tells by its place whether a column is computed. The others may be null.
pub type Wanted<'w> = &'w dyn Fn(usize) -> bool;

/// Takes the numbers of some rows, their keys and aggregates, and what they have inherited.
type Visit<'v> = &'v mut dyn FnMut(&[u32], Chunk, &Inherited) -> Result<(), FinalError>;

/// The keys of some rows, and the states of their aggregates.
pub(super) struct Aggregated<'v> {
    pub(super) plan: &'v ViewPlan,
    pub(super) keys: Chunk,
    pub(super) merger: Merger<'v>,
    /// The rows that have inherited something, in ascending order.
    pub(super) inherited: Vec<(u32, Inherited)>,
}

impl Aggregated<'_> {
    pub(super) fn all_rows(&self) -> Vec<u32> {
        (0..self.keys.rows as u32).collect()
    }

    /// The rows that `HAVING` does not hide. It hides no row for which it is unknown.
    pub(super) fn shown_rows(&self) -> Result<Vec<u32>, FinalError> {
        let (ViewPlan { having, having_reads, .. }, mut shown) = (self.plan, Vec::new());
        if having.roots.is_empty() {
            return Ok(self.all_rows());
        }
        self.visit(&self.all_rows(), having_reads, &mut |rows, chunk, inherited| {
            if inherited.unknown.is_disjoint(having_reads) {
                shown.extend(passing(having, &chunk)?.into_iter().map(|at| rows[at as usize]));
            } else {
                shown.extend(rows);
            }
            Ok(())
        })?;
        Ok(shown)
    }

    /// Emits some ascending rows with the view's columns. The `wanted` ones `read` these aggregates.
    pub(super) fn emit(
        &self,
        rows: &[u32],
        wanted: Wanted<'_>,
        read: &BTreeSet<usize>,
        emit: Emit<'_>,
    ) -> Result<(), FinalError> {
        let ViewPlan { results, columns, column_reads, .. } = self.plan;
        let types = Vec::from_iter(
            columns.iter().map(|column| ColumnType { ty: column.ty, nullable: true }),
        );
        let mut inherited_rows = Builder::new(columns);
        self.visit(rows, read, &mut |_, chunk, inherited| {
            if inherited.is_empty() {
                inherited_rows.emit_rest(emit)?;
                return match self.picked(&chunk, wanted) {
                    Some(picked) => emit(picked),
                    None => project_some((&[], results), wanted, &chunk, emit),
                };
            }
            if let Some(values) = &inherited.row {
                inherited_rows.push_encoded(&types, &mut Reader(values))?;
            } else {
                let is_known = |at| wanted(at) && column_reads[at].is_disjoint(&inherited.unknown);
                project_some((&[], results), &is_known, &chunk, &mut |row| {
                    inherited_rows.append(&row);
                    Ok(())
                })?;
            }
            inherited_rows.emit_full(emit)
        })?;
        inherited_rows.emit_rest(emit)
    }

    /// The view's columns of all rows, if each wanted one is just a key or an aggregate. Fewer rows would keep the texts of all.
    fn picked(&self, chunk: &Chunk, wanted: Wanted<'_>) -> Option<Chunk> {
        let (ViewPlan { results, columns, .. }, rows) = (self.plan, self.keys.rows);
        let vector = |at: usize| match results.program.nodes[results.roots[at]].op {
            _ if chunk.rows < rows => None,
            _ if !wanted(at) => Some(Rc::new(Vector::nulls(columns[at].ty, rows))),
            Op::Column(place) => Some(Rc::clone(&chunk.vectors[place])),
            _ => None,
        };
        Some(Chunk { rows, vectors: (0..columns.len()).map(vector).collect::<Option<_>>()? })
    }

    /// Visits some ascending rows. A row that has inherited something comes alone.
    fn visit(
        &self,
        mut rows: &[u32],
        read: &BTreeSet<usize>,
        visit: Visit<'_>,
    ) -> Result<(), FinalError> {
        let mut visit = |rows: &[u32], inherited: &Inherited| match rows {
            [] => Ok(()),
            _ => visit(rows, self.chunk(rows, read)?, inherited),
        };
        for (row, inherited) in &self.inherited {
            if let Ok(at) = rows.binary_search(row) {
                visit(&rows[..at], &Inherited::default())?;
                visit(&[*row], inherited)?;
                rows = &rows[at + 1..];
            }
        }
        visit(rows, &Inherited::default())
    }

    /// The keys and aggregates of some ascending rows. Aggregates are null unless they are `read`.
    fn chunk(&self, rows: &[u32], read: &BTreeSet<usize>) -> Result<Chunk, FinalError> {
        let mut chunk = self.keys.clone().select(rows);
        for (at, aggregate) in self.plan.grouping.aggregates.iter().enumerate() {
            if !read.contains(&at) {
                chunk.vectors.push(Rc::new(Vector::nulls(aggregate.output.ty, rows.len())));
                continue;
            }
            let results = self.merger.results(at, rows).map_err(|error| match error {
                DeltaError::TooLarge => FinalError::Rows(too_large()),
                other => other.into(),
            });
            chunk.vectors.extend(results?.vectors);
        }
        Ok(chunk)
    }
}
