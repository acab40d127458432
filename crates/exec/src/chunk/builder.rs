//! Collects rows of any chunks into one.

use std::rc::Rc;

use cortado_types::batch::{Column, NULL, VALUE, Values};
use cortado_types::packed::extremes;
use cortado_types::wire::{Cell, DeltaError, Reader};
use cortado_types::{ColumnType, Field, Type, Value};

use super::{CHUNK_ROWS, Chunk, Emit, Vector};
use crate::error::FinalError;

/// Bytes after which [`Builder::emit_full`] ends a chunk.
pub const CHUNK_BYTES: usize = 1 << 20;

/// A chunk that grows row by row.
pub struct Builder {
    columns: Vec<Growing>,
    rows: usize,
}

/// A column whose states may end before its values.
struct Growing {
    ty: Type,
    column: Column,
    texts: Vec<u8>,
}

impl Builder {
    pub fn new(fields: &[Field]) -> Self {
        Self::of_types(fields.iter().map(|field| field.ty))
    }

    pub fn of_types(types: impl IntoIterator<Item = Type>) -> Self {
        Self { columns: types.into_iter().map(Growing::new).collect(), rows: 0 }
    }

    pub fn rows(&self) -> usize {
        self.rows
    }

    /// About the bytes of its rows.
    pub fn bytes(&self) -> usize {
        let bytes = |column: &Growing| 8 * self.rows + column.texts.len();
        self.rows + self.columns.iter().map(bytes).sum::<usize>()
    }

    /// Makes room for so many rows in all that are like its own, within so many bytes. Growing would copy them again and again.
    pub fn reserve(&mut self, rows: usize, bytes: usize) {
        let Some(row_bytes) = self.bytes().checked_div(self.rows) else { return };
        let more = rows.min(bytes / row_bytes).saturating_sub(self.rows);
        for Growing { column, texts, .. } in &mut self.columns {
            match &mut column.values {
                Values::Numbers(all) => all.reserve(more),
                Values::Wide(all) => all.reserve(more),
                Values::Texts(all) => all.reserve(more),
            }
            texts.reserve(more * texts.len().div_ceil(self.rows));
        }
    }

    /// Appends these rows of a chunk.
    pub fn append_rows(&mut self, chunk: &Chunk, rows: &[u32]) {
        self.extend(chunk, rows.iter().map(|row| *row as usize));
    }

    pub fn append(&mut self, chunk: &Chunk) {
        self.extend(chunk, 0..chunk.rows);
    }

    fn extend(&mut self, chunk: &Chunk, rows: impl ExactSizeIterator<Item = usize> + Clone) {
        for (to, from) in self.columns.iter_mut().zip(&chunk.vectors) {
            let Column { values, states } = &from.column;
            match (&mut to.column.values, values) {
                (Values::Numbers(all), Values::Numbers(values)) => {
                    all.extend(rows.clone().map(|row| values[row]));
                }
                (Values::Numbers(all), Values::Wide(values))
                    if rows.clone().all(|row| i64::try_from(values[row]).is_ok()) =>
                {
                    all.extend(rows.clone().map(|row| values[row] as i64));
                }
                (Values::Texts(all), Values::Texts(_)) => {
                    all.reserve(rows.len());
                    from.copy_texts(rows.clone(), &mut to.texts, |span| all.push(span));
                }
                _ => {
                    (self.rows..)
                        .zip(rows.clone())
                        .for_each(|(at, row)| to.push(at, from.cell(row)));
                    continue;
                }
            }
            if !states.is_empty() && rows.clone().any(|row| states[row] != VALUE) {
                to.column.states.resize(self.rows, VALUE);
                to.column.states.extend(rows.clone().map(|row| states[row]));
            }
        }
        self.rows += rows.len();
    }

    /// Appends a row. `None` is null.
    pub fn push<'c>(&mut self, cells: impl IntoIterator<Item = Option<Cell<'c>>>) {
        self.columns.iter_mut().zip(cells).for_each(|(to, cell)| to.push(self.rows, cell));
        self.rows += 1;
    }

    /// Appends a row of values that were read from texts.
    pub fn push_values<'v>(&mut self, values: impl IntoIterator<Item = Value<'v>>) {
        let mut buffer = Vec::new();
        for (to, value) in self.columns.iter_mut().zip(values) {
            to.push(self.rows, value.cell(&mut buffer));
        }
        self.rows += 1;
    }

    /// Appends a row in the encoding of deltas. After an error the builder can't be used any more.
    #[inline]
    pub fn push_encoded(
        &mut self,
        types: &[ColumnType],
        reader: &mut Reader<'_>,
    ) -> Result<(), DeltaError> {
        for (to, ty) in self.columns.iter_mut().zip(types) {
            let cell = match ty.ty {
                _ if ty.nullable && !reader.present()? => None,
                ty if ty.is_bytes() => Some(reader.cell(true)?),
                _ => Some(Cell::Number(reader.int().and_then(|number| checked(ty.ty, number))?)),
            };
            to.push(self.rows, cell);
        }
        self.rows += 1;
        Ok(())
    }

    /// Appends a row of one column, if the value fits its type.
    #[inline]
    pub fn push_checked(&mut self, cell: Option<Cell<'_>>) -> Result<(), DeltaError> {
        self.rows += 1;
        self.complete_row(0, cell)
    }

    /// Gives the last row its value in a column that it has left out.
    #[inline]
    pub(crate) fn complete_row(
        &mut self,
        column: usize,
        cell: Option<Cell<'_>>,
    ) -> Result<(), DeltaError> {
        let to = &mut self.columns[column];
        if let Some(Cell::Number(number)) = cell {
            checked(to.ty, number)?;
        }
        to.push(self.rows - 1, cell);
        Ok(())
    }

    /// Appends a row that [`Chunk::put_row`] wrote.
    pub(crate) fn push_row(&mut self, reader: &mut Reader<'_>) -> Result<(), DeltaError> {
        for to in &mut self.columns {
            let cell = match to.column.values {
                _ if !reader.present()? => None,
                Values::Texts(_) => Some(reader.cell(true)?),
                _ => Some(Cell::Number(reader.int()?)),
            };
            to.push(self.rows, cell);
        }
        self.rows += 1;
        Ok(())
    }

    /// Moves its rows out.
    pub fn take(&mut self) -> Chunk {
        let rows = std::mem::take(&mut self.rows);
        let take = |growing: &mut Growing| {
            let Growing { mut column, texts, .. } =
                std::mem::replace(growing, Growing::new(growing.ty));
            if !column.states.is_empty() {
                column.states.resize(rows, VALUE);
            }
            Rc::new(Vector { column, texts: texts.into() })
        };
        Chunk { rows, vectors: self.columns.iter_mut().map(take).collect() }
    }

    /// Whether its rows fill a chunk.
    #[inline]
    pub fn is_full(&self) -> bool {
        self.rows >= CHUNK_ROWS || self.bytes() >= CHUNK_BYTES
    }

    /// Emits its rows if they fill a chunk.
    #[inline]
    pub fn emit_full(&mut self, emit: Emit<'_>) -> Result<(), FinalError> {
        if self.is_full() { emit(self.take()) } else { Ok(()) }
    }

    /// Emits its rows if it has any.
    pub fn emit_rest(&mut self, emit: Emit<'_>) -> Result<(), FinalError> {
        if self.rows > 0 { emit(self.take()) } else { Ok(()) }
    }
}

/// Functions of dates and times rely on their ranges. A sum of whole numbers may have any size.
#[inline]
pub(super) fn checked(ty: Type, number: i128) -> Result<i128, DeltaError> {
    if ty == Type::Int || ty.has(number) {
        Ok(number)
    } else {
        Err(DeltaError::Malformed("value beyond its type"))
    }
}

impl Vector {
    /// Numbers without nulls, if all fit a type.
    pub fn checked_numbers(ty: Type, values: Vec<i64>) -> Result<Self, DeltaError> {
        // The values of a type have no gap.
        for end in extremes(&values).into_iter().flat_map(<[_; 2]>::from) {
            checked(ty, end.into())?;
        }
        Ok(Self::numbers(values))
    }
}

impl Growing {
    fn new(ty: Type) -> Self {
        Self { ty, column: Column::new(ColumnType { ty, nullable: true }), texts: Vec::new() }
    }

    #[inline(always)]
    fn push(&mut self, at: usize, cell: Option<Cell<'_>>) {
        if cell.is_none() {
            self.column.states.resize(at, VALUE);
            self.column.states.push(NULL);
        }
        let number = if let Some(Cell::Number(number)) = cell { number } else { 0 };
        match &mut self.column.values {
            Values::Texts(spans) => {
                let start = self.texts.len() as u32;
                if let Some(Cell::Text(text)) = cell {
                    self.texts.extend_from_slice(text);
                }
                spans.push((start, self.texts.len() as u32));
            }
            Values::Wide(values) => values.push(number),
            Values::Numbers(values) => match i64::try_from(number) {
                Ok(number) => values.push(number),
                Err(_) => self.column.values = widened(values, number),
            },
        }
    }
}

#[cold]
fn widened(values: &[i64], last: i128) -> Values {
    Values::Wide(values.iter().copied().map(i128::from).chain([last]).collect())
}
