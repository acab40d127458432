//! A column of a chunk, which owns its texts.

use bytes::Bytes;
use cortado_types::Type;
use cortado_types::batch::{Column, NULL, Span, Texts, VALUE, Values};
use cortado_types::wire::Cell;

/// A column with the texts that it refers to. Its states are values and nulls. A null has some value, which means nothing.
#[derive(Clone, Debug)]
pub struct Vector {
    pub column: Column,
    /// What the spans refer to. Rows may share bytes, and some bytes may belong to no row.
    pub texts: Bytes,
}

impl Vector {
    /// Numbers without nulls.
    pub fn numbers(values: Vec<i64>) -> Self {
        Self {
            column: Column { values: Values::Numbers(values), states: Vec::new() },
            texts: Bytes::new(),
        }
    }

    /// One text in all rows.
    pub fn repeated(text: String, rows: usize) -> Self {
        let values = Values::Texts(vec![(0, text.len() as u32); rows]);
        Self { column: Column { values, states: Vec::new() }, texts: text.into() }
    }

    pub fn nulls(ty: Type, rows: usize) -> Self {
        let values = if ty.is_bytes() {
            Values::Texts(vec![(0, 0); rows])
        } else {
            Values::repeated(0, rows)
        };
        Self { column: Column { values, states: vec![NULL; rows] }, texts: Bytes::new() }
    }

    /// Takes a column of a batch, with a copy of its texts.
    pub fn owning(mut column: Column, texts: Texts<'_>) -> Self {
        let mut own = Vec::new();
        if let Values::Texts(spans) = &mut column.values {
            // A literal is the same span in all rows.
            let mut last = ((0, 0), (0, 0));
            for span in spans {
                if *span != last.0 {
                    let start = own.len() as u32;
                    own.extend_from_slice(texts.get(*span));
                    last = (*span, (start, own.len() as u32));
                }
                *span = last.1;
            }
        }
        Self { column, texts: own.into() }
    }

    pub(crate) fn texts(&self) -> Texts<'_> {
        Texts { payload: &self.texts, side: &[] }
    }

    /// The value of a row; `None` if it is null.
    #[inline(always)]
    pub fn cell(&self, row: usize) -> Option<Cell<'_>> {
        (self.column.state(row) == VALUE).then(|| self.column.cell(row, self.texts()))
    }

    /// Its values, if all are numbers of 64 bits and none is null.
    pub fn plain(&self) -> Option<&[i64]> {
        match &self.column {
            Column { values: Values::Numbers(values), states } if states.is_empty() => Some(values),
            _ => None,
        }
    }

    /// Appends the texts of some rows, and visits their new spans. That of a null is empty. Texts that follow each
    /// other are copied together.
    #[inline]
    pub(super) fn copy_texts(
        &self,
        rows: impl Iterator<Item = usize>,
        out: &mut Vec<u8>,
        mut visit: impl FnMut(Span),
    ) {
        let Values::Texts(spans) = &self.column.values else { return };
        let (mut run, mut at) = ((0, 0), out.len() as u32);
        for row in rows {
            let (start, end) =
                if self.column.state(row) == VALUE { spans[row] } else { (run.1, run.1) };
            if start != run.1 {
                self.texts().append(run, out);
                run.0 = start;
            }
            run.1 = end;
            visit((at, at + (end - start)));
            at += end - start;
        }
        out.extend_from_slice(self.texts().get(run));
    }

    /// These of its rows, in this order.
    pub(crate) fn gather(&self, rows: &[u32]) -> Self {
        Self { column: self.column.gather(rows), texts: self.texts.clone() }
    }

    /// Appends the value of a row in the format of results, without quotes; nothing for null.
    pub fn write(&self, row: usize, ty: Type, out: &mut Vec<u8>) {
        if let Some(value) = self.cell(row) {
            ty.write_cell(value, out);
        }
    }
}
