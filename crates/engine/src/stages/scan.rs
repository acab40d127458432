//! Reads the batches of a scan, and counts them.

use std::rc::Rc;

use bytes::Bytes;
use cortado_exec::chunk::{Builder, CHUNK_ROWS, Chunk, Emit, Vector};
use cortado_exec::dataflow::{Scan, Source};
use cortado_exec::error::FinalError;
use cortado_exec::spill::Space;
use cortado_exec::stored::{StoredBatch, in_memory};
use cortado_protocol::Slot;
use cortado_types::wire::{Cell, DeltaError, Reader};
use cortado_types::{ColumnType, Field, Tally, Type};

use super::batches::{Batches, Held};
use crate::delta::{Section, check_table, section};
use crate::plan::Plan;
use crate::whole;

/// A scan in one task. Each of its functions returns what it has read.
pub(super) struct Scanner<'s> {
    pub(super) plan: &'s Plan,
    pub(super) scan: &'s Scan,
    pub(super) batches: &'s dyn Batches,
    pub(super) space: &'s Space<'s>,
}

impl Scanner<'_> {
    /// Visits its sections of an upload, each with its partition and its number of entries.
    pub(super) fn sections(
        &self,
        visit: &mut dyn FnMut(Slot, u64, Bytes) -> Result<(), FinalError>,
    ) -> Result<Tally, FinalError> {
        let mut tally = Tally::default();
        for source in &self.scan.sources {
            let Source::Upload(table) = *source else { continue };
            self.batches.for_each(*source, &mut |held| {
                self.space.between()?;
                let deltas = match held {
                    Held::Partition(partition, delta) => vec![(partition, delta)],
                    Held::Whole(delta) => whole::unpack(&delta)?,
                    Held::Parts(..) => return Err(FinalError::Damaged),
                };
                for (partition, delta) in deltas {
                    let mut reader = Reader(&delta);
                    while !reader.is_empty() {
                        let Section { number, entries, content } = section(&mut reader)?;
                        check_table(self.plan, table, number)?;
                        if number == self.scan.section {
                            tally.add(entries, content);
                            // A small part must not keep its whole batch in memory.
                            visit(partition, entries, Bytes::copy_from_slice(content))?;
                        }
                    }
                }
                Ok(())
            })?;
        }
        Ok(tally)
    }

    /// Emits the rows to which an upload was mapped.
    pub(super) fn rows(&self, types: &[ColumnType], emit: Emit<'_>) -> Result<Tally, FinalError> {
        let mut rows = Builder::of_types(types.iter().map(|column| column.ty));
        let tally = self.sections(&mut |_, entries, content| {
            let mut reader = Reader(&content);
            if entries > content.len() as u64 {
                return Err(DeltaError::Truncated.into());
            }
            (0..entries).try_for_each(|_| rows.push_encoded(types, &mut reader))?;
            if !reader.is_empty() {
                return Err(DeltaError::Malformed("trailing bytes").into());
            }
            rows.emit_full(emit)
        })?;
        rows.emit_rest(emit).map(|()| tally)
    }

    /// Emits some columns of a stream or a view. It counts only the rows, since their chunks depend on the task.
    pub(super) fn named(&self, fields: &[Field], emit: Emit<'_>) -> Result<Tally, FinalError> {
        let mut tally = Tally::default();
        for source in &self.scan.sources {
            self.batches.rows(*source, fields, &mut |rows| {
                self.space.between()?;
                tally.entries += rows.len() as u64;
                rows.pick(fields)?.emit_by(4 * CHUNK_ROWS, emit)
            })?;
        }
        Ok(tally)
    }

    /// Emits some columns of a stored table, but no batch that is outside of the scan's spans.
    pub(super) fn columns(
        &self,
        columns: &[usize],
        fields: &[Field],
        emit: Emit<'_>,
    ) -> Result<Tally, FinalError> {
        let mut tally = Tally::default();
        for source in &self.scan.sources {
            let Source::Load { load, owner } = source else { continue };
            let spans = self.scan.spans_in(load);
            self.batches.for_each(*source, &mut |held| {
                self.space.between()?;
                let Held::Parts(number, parts) = held else { return Err(FinalError::Damaged) };
                let batch = StoredBatch::open(parts)?;
                if batch.owner != *owner {
                    return Err(FinalError::Spec(format!(
                        "the table '{}' has another owner",
                        self.scan.table
                    )));
                }
                let mut chunk = Chunk::default();
                if batch.overlaps(&spans) {
                    chunk.rows = batch.rows()?;
                    for (column, field) in columns.iter().zip(fields) {
                        let vector = match load
                            .place(*column, self.scan.columns)
                            .filter(|at| *at < batch.width())
                        {
                            Some(place) => batch.column(place, field.ty)?,
                            None if *column < self.scan.columns => {
                                Vector::nulls(field.ty, chunk.rows)
                            }
                            None if *column == self.scan.columns => {
                                Vector::repeated(load.job.to_string(), chunk.rows)
                            }
                            None => row_ids(load.first_row(number), chunk.rows),
                        };
                        chunk.vectors.push(Rc::new(vector));
                    }
                }
                tally.merge(batch.tally);
                chunk.emit_by(4 * CHUNK_ROWS, emit)
            })?;
        }
        Ok(tally)
    }

    /// Emits a row for each batch and column of a load: the column's place, and the ends of its range.
    pub(super) fn ranges(&self, emit: Emit<'_>) -> Result<Tally, FinalError> {
        let mut tally = Tally::default();
        for source in &self.scan.sources {
            self.batches.for_each(*source, &mut |held| {
                self.space.between()?;
                let Held::Whole(delta) = held else { return Err(FinalError::Damaged) };
                let (parts, mut rows) = (in_memory(&delta), Builder::of_types([Type::Int; 3]));
                let batch = StoredBatch::open(&parts)?;
                for (column, (least, most)) in
                    (0..batch.width()).filter_map(|at| Some((at, batch.range(at)?)))
                {
                    rows.push(
                        [column as i64, least, most]
                            .map(|number| Some(Cell::Number(number.into()))),
                    );
                }
                tally.merge(batch.tally);
                rows.emit_rest(emit)
            })?;
        }
        Ok(tally)
    }
}

fn row_ids(first: u64, rows: usize) -> Vector {
    Vector::numbers((0..rows as u64).map(|row| first.wrapping_add(row).cast_signed()).collect())
}
