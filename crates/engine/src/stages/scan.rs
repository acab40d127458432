//! Reads the batches of a scan, and counts them.

use std::cmp::Ordering;
use std::ops::Range;

use cortado_exec::chunk::{Builder, CHUNK_ROWS, Emit, Vector};
use cortado_exec::dataflow::{Scan, Source};
use cortado_exec::error::FinalError;
use cortado_exec::operators::pushdown::{LazyChunk, Predicate, Pushdown};
use cortado_exec::spill::Space;
use cortado_exec::stored::lazy::LazyVector;
use cortado_exec::stored::{Head, StoredBatch, in_memory};
use cortado_logical::Load;
use cortado_protocol::Slot;
use cortado_protocol::part::Span;
use cortado_types::wire::{Cell, DeltaError, Reader};
use cortado_types::{ColumnType, Field, Tally, Type};

use super::batches::{Batches, Held};
use crate::delta::{Section, check_table, section};
use crate::plan::Plan;
use crate::whole;

/// Reads the column that a block has in a place.
type ReadColumn<'r> = &'r dyn Fn(usize, Type) -> Result<LazyVector, FinalError>;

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
        mut visit: impl FnMut(Slot, u64, &[u8]) -> Result<(), FinalError>,
    ) -> Result<Tally, FinalError> {
        let mut tally = Tally::default();
        for source in &self.scan.sources {
            let Source::Upload(table) = *source else { continue };
            self.batches.for_each(*source, &mut |held| {
                self.space.between()?;
                let deltas = match held {
                    Held::Partition(partition, delta) => vec![(partition, delta)],
                    Held::Whole(delta) => whole::unpack(&delta)?,
                    Held::Ranges(..) | Held::Cached(..) => return Err(FinalError::Damaged),
                };
                for (partition, delta) in deltas {
                    let mut reader = Reader(&delta);
                    while !reader.is_empty() {
                        let Section { number, entries, content } = section(&mut reader)?;
                        check_table(self.plan, table, number)?;
                        if number == self.scan.section {
                            tally.add(entries, content);
                            visit(partition, entries, content)?;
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
        let tally = self.sections(|_, entries, content| {
            let mut reader = Reader(content);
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

    /// Emits the rows of a stored table that pass. It reads no batch that is outside of the scan's spans.
    pub(super) fn columns(
        &self,
        (columns, fields): (&[usize], &[Field]),
        mut pushdown: Pushdown<'_>,
        emit: Emit<'_>,
    ) -> Result<Tally, FinalError> {
        let mut tally = Tally::default();
        for source in &self.scan.sources {
            let Source::Load { load, owner } = source else { continue };
            let mut spans = self.scan.spans_in(load);
            let planned = spans.len();
            let placed = |at: usize| load.place(columns[at], self.scan.columns);
            let hints = Vec::from_iter(pushdown.predicates().filter_map(|hint| hint.moved(placed)));
            let mut passing = |number, head: &Head, rows: Range<usize>, read: ReadColumn<'_>| {
                let column = |at: usize| match self.place(load, head, columns[at]) {
                    Some(place) => read(place, fields[at].ty),
                    None => {
                        Ok(self.implied((load, number), &rows, columns[at], fields[at].ty).into())
                    }
                };
                let chunk = pushdown.apply(&LazyChunk::new(rows.len(), columns.len(), &column));
                chunk.inspect(|_| tally.merge(head.tally))
            };
            self.batches.for_each(*source, &mut |held| {
                self.space.between()?;
                spans.truncate(planned);
                spans.extend(hints.iter().filter_map(Predicate::span));
                let chunk = match held {
                    Held::Ranges(number, parts) => {
                        let batch = StoredBatch::open(parts)?;
                        let rows = self.rows_of(&batch, *owner, &spans)?;
                        passing(number, &batch, rows, &|place, ty| batch.lazy_column(place, ty))?
                    }
                    Held::Cached(number, block) => {
                        let mut rows = self.rows_of(block, *owner, &spans)?;
                        for (column, field) in columns.iter().zip(fields) {
                            let place = self.place(load, block, *column);
                            for span in spans.iter().filter(|span| Some(span.column) == place) {
                                if !rows.is_empty() {
                                    let within = block.rows_within(span, field.ty)?;
                                    rows = rows.start.max(within.start)..rows.end.min(within.end);
                                }
                            }
                        }
                        let read =
                            |place, ty| block.column(place, ty, rows.clone()).map(Into::into);
                        passing(number, block, rows.clone(), &read)?
                    }
                    Held::Partition(..) | Held::Whole(_) => return Err(FinalError::Damaged),
                };
                chunk.emit_by(4 * CHUNK_ROWS, emit)
            })?;
        }
        Ok(tally)
    }

    /// All rows of a block, or none if it is outside of the spans.
    fn rows_of(&self, head: &Head, owner: u64, spans: &[Span]) -> Result<Range<usize>, FinalError> {
        if head.owner != owner {
            return Err(FinalError::Spec(format!(
                "the table '{}' has another owner",
                self.scan.table
            )));
        }
        Ok(if head.overlaps(spans) { 0..head.rows()? } else { 0..0 })
    }

    /// Where a block has a column of the table, if it has it.
    fn place(&self, load: &Load, head: &Head, column: usize) -> Option<usize> {
        load.place(column, self.scan.columns).filter(|at| *at < head.width())
    }

    /// Some rows of a column that the block with a number does not store: a newer column, the load, or the ids.
    fn implied(
        &self,
        (load, number): (&Load, u64),
        rows: &Range<usize>,
        column: usize,
        ty: Type,
    ) -> Vector {
        match column.cmp(&self.scan.columns) {
            Ordering::Less => Vector::nulls(ty, rows.len()),
            Ordering::Equal => Vector::repeated(load.job.to_string(), rows.len()),
            Ordering::Greater => {
                row_ids(load.first_row(number).wrapping_add(rows.start as u64), rows.len())
            }
        }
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
