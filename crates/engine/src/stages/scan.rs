//! Reads the batches of a scan, and counts them.

use std::ops::Range;
use std::rc::Rc;

use bytes::Bytes;
use cortado_exec::chunk::{Builder, CHUNK_ROWS, Chunk, Emit};
use cortado_exec::dataflow::{Scan, Source};
use cortado_exec::error::FinalError;
use cortado_exec::spill::Space;
use cortado_exec::stored::StoredBatch;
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
                    Held::Parts(_) => return Err(FinalError::Damaged),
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

    /// Emits some columns of a stored table, but no batch that lacks a value in one of the ranges.
    pub(super) fn columns(
        &self,
        (columns, fields): (&[usize], &[Field]),
        ranges: &[(usize, (i64, i64))],
        emit: Emit<'_>,
    ) -> Result<Tally, FinalError> {
        let read = |batch: &StoredBatch<'_>| {
            let overlaps = |(column, (from, to)): &(usize, (i64, i64))| {
                batch.range(*column).is_some_and(|(least, most)| least <= *to && *from <= most)
            };
            if !ranges.iter().all(overlaps) {
                return Ok(Chunk::default());
            }
            let vectors = columns
                .iter()
                .zip(fields)
                .map(|(column, field)| batch.column(*column, field.ty).map(Rc::new));
            Ok(Chunk { rows: batch.rows()?, vectors: vectors.collect::<Result<_, _>>()? })
        };
        self.stored(&read, emit)
    }

    /// Emits a row for each batch and column of a load: the column's place, and the ends of its range.
    pub(super) fn ranges(&self, emit: Emit<'_>) -> Result<Tally, FinalError> {
        let read = |batch: &StoredBatch<'_>| {
            let mut rows = Builder::of_types([Type::Int; 3]);
            for (column, (least, most)) in
                (0..batch.width()).filter_map(|at| Some((at, batch.range(at)?)))
            {
                rows.push(
                    [column as i64, least, most].map(|number| Some(Cell::Number(number.into()))),
                );
            }
            Ok(rows.take())
        };
        self.stored(&read, emit)
    }

    fn stored(
        &self,
        read: &dyn Fn(&StoredBatch<'_>) -> Result<Chunk, FinalError>,
        emit: Emit<'_>,
    ) -> Result<Tally, FinalError> {
        let mut tally = Tally::default();
        for source in &self.scan.sources {
            self.batches.for_each(*source, &mut |held| {
                self.space.between()?;
                let whole =
                    if let Held::Whole(delta) = &held { delta.clone() } else { Bytes::new() };
                let in_memory =
                    |range: Range<usize>| whole.get(range).map(|part| whole.slice_ref(part));
                let batch = StoredBatch::open(if let Held::Parts(parts) = held {
                    parts
                } else {
                    &in_memory
                })?;
                if matches!(source, Source::Load { owner, .. } if *owner != batch.owner) {
                    return Err(FinalError::Spec(format!(
                        "the table '{}' has another owner",
                        self.scan.table
                    )));
                }
                let chunk = read(&batch)?;
                tally.merge(batch.tally);
                chunk.emit_by(4 * CHUNK_ROWS, emit)
            })?;
        }
        Ok(tally)
    }
}
