//! A result that stays in typed columns until a writer of its format takes its values.

use std::rc::Rc;

use cortado_types::wire::Cell;
use cortado_types::{Element, Type, Value, ValueReader};

use crate::chunk::{Chunk, Vector};

/// The rows of a result, in their order. Unlike a chunk, they can go to another thread.
#[derive(Debug)]
pub struct TypedRows {
    columns: Vec<(Type, Vector)>,
    rows: usize,
    bytes: usize,
    has_offsets: bool,
}

impl TypedRows {
    /// The rows of a chunk, which take about so many bytes.
    pub(crate) fn new(
        types: impl Iterator<Item = Type>,
        chunk: Chunk,
        bytes: usize,
        has_offsets: bool,
    ) -> Self {
        let vectors = chunk.vectors.into_iter().map(Rc::unwrap_or_clone);
        Self { columns: types.zip(vectors).collect(), rows: chunk.rows, bytes, has_offsets }
    }

    pub const fn rows(&self) -> usize {
        self.rows
    }

    pub const fn width(&self) -> usize {
        self.columns.len()
    }

    /// About how much memory they take.
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    /// `None` if it is null, or if there is no such column.
    #[inline]
    pub fn value(&self, row: usize, column: usize) -> Option<ResultValue<'_>> {
        let (ty, vector) = self.columns.get(column)?;
        Some(ResultValue::of(*ty, vector.cell(row)?, self.has_offsets))
    }
}

/// A value of a result that is not null. A writer asks for the form that it needs, so nothing is converted in vain.
#[derive(Clone, Copy, Debug)]
pub enum ResultValue<'v> {
    /// As the operators have made it.
    Typed(Type, Cell<'v>),
    /// The same for an instant or an array of instants, whose text has offsets.
    Instants(Type, Cell<'v>),
    /// As a result file has it, without quotes.
    Spelled(&'v [u8]),
}

impl<'v> ResultValue<'v> {
    /// A value of a result whose instants may have offsets.
    #[inline]
    pub fn of(ty: Type, cell: Cell<'v>, has_offsets: bool) -> Self {
        match ty {
            Type::Timestamp | Type::Array(Element::Timestamp) if has_offsets => {
                Self::Instants(ty, cell)
            }
            _ => Self::Typed(ty, cell),
        }
    }

    /// Appends its text in the format of results.
    #[inline]
    pub fn write(self, out: &mut Vec<u8>) {
        match self {
            Self::Typed(ty, cell) => ty.write_cell(cell, out),
            Self::Instants(ty, cell) => ty.write_with_offsets(cell, out),
            Self::Spelled(text) => out.extend_from_slice(text),
        }
    }

    /// That text, which may replace the bytes of the buffer.
    #[inline]
    pub fn text<'t>(self, buffer: &'t mut Vec<u8>) -> &'t [u8]
    where
        'v: 't,
    {
        match self {
            Self::Spelled(text) | Self::Typed(Type::Text, Cell::Text(text)) => text,
            Self::Typed(..) | Self::Instants(..) => {
                buffer.clear();
                self.write(buffer);
                buffer
            }
        }
    }

    /// The number that stands for it in a column of this type; `None` if there is none.
    #[inline]
    pub fn number(self, ty: Type) -> Option<i128> {
        match self {
            Self::Typed(own, Cell::Number(number)) | Self::Instants(own, Cell::Number(number))
                if own == ty =>
            {
                Some(number)
            }
            _ => match ValueReader::of_results(ty).read(self.text(&mut Vec::new()))? {
                Value::Number(number) => Some(number),
                _ => None,
            },
        }
    }
}
