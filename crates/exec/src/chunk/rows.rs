//! A chunk, and the ways to take a part of it.

use std::rc::Rc;

use cortado_types::batch::Values;

use super::vector::Vector;
use crate::error::FinalError;

/// Rows that operators put into a chunk. A batch may have more.
pub const CHUNK_ROWS: usize = 8 << 10;

/// Most bytes of rows that are copied at once.
pub const COPY_BYTES: usize = 4 << 20;

/// Takes the chunks that an operator makes.
pub type Emit<'e> = &'e mut dyn FnMut(Chunk) -> Result<(), FinalError>;

/// Makes the chunks of an operator's input, once.
pub(crate) type Feed<'f> = &'f mut dyn FnMut(Emit<'_>) -> Result<(), FinalError>;

/// Some rows. Cloning is cheap.
#[derive(Clone, Debug, Default)]
pub struct Chunk {
    pub rows: usize,
    pub vectors: Vec<Rc<Vector>>,
}

impl Chunk {
    /// These of its columns.
    pub fn pick(&self, columns: &[usize]) -> Self {
        let vectors = columns.iter().map(|column| Rc::clone(&self.vectors[*column])).collect();
        Self { rows: self.rows, vectors }
    }

    /// These of its rows, in this order.
    pub fn gather(&self, rows: &[u32]) -> Self {
        let vectors = self.vectors.iter().map(|vector| Rc::new(vector.gather(rows))).collect();
        Self { rows: rows.len(), vectors }
    }

    /// How many of its rows can be copied into so many bytes, at least one. Rows that share a long text take far more
    /// memory then than now.
    pub fn rows_within(&self, bytes: usize) -> usize {
        let longest = |vector: &Rc<Vector>| match &vector.column.values {
            Values::Texts(spans) => spans.iter().map(|(start, end)| end - start).max().unwrap_or(0),
            Values::Numbers(_) | Values::Wide(_) => 0,
        };
        let row: usize = self.vectors.iter().map(|vector| 8 + longest(vector) as usize).sum();
        (bytes / (1 + row)).max(1)
    }

    /// Emits its rows in chunks of at most so many.
    pub fn emit_by(self, rows: usize, emit: Emit<'_>) -> Result<(), FinalError> {
        if self.rows <= rows {
            return if self.rows > 0 { emit(self) } else { Ok(()) };
        }
        let all: Vec<_> = (0..self.rows as u32).collect();
        all.chunks(rows).try_for_each(|rows| emit(self.gather(rows)))
    }

    /// These of its rows, which ascend.
    pub fn select(self, rows: &[u32]) -> Self {
        if rows.len() == self.rows { self } else { self.gather(rows) }
    }
}
