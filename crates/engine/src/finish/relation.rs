//! The rows between two operators, encoded one after the other in a run.

use crate::error::FinalError;
use crate::rows::Rows;
use crate::spill::{Cursor, Run, Space};
use crate::types::ColumnType;
use crate::wire::{DeltaError, Reader};

/// Memory of a value in [`Rows`] beside its text, and of a row while it is sorted.
const VALUE_BYTES: usize = 17;
const SORT_BYTES: usize = 32;

/// Rows of one type, in no order.
#[derive(Clone)]
pub(super) struct Relation {
    pub(super) types: Vec<ColumnType>,
    count: u64,
    rows: Run,
}

impl Relation {
    pub(super) fn new(types: Vec<ColumnType>, count: u64, rows: Run) -> Self {
        Self { types, count, rows }
    }

    pub(super) fn empty(types: Vec<ColumnType>) -> Self {
        Self::new(types, 0, Run::default())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.count == 0
    }

    pub(super) fn append(&mut self, count: u64, rows: Run) {
        self.count = self.count.saturating_add(count);
        self.rows.append(rows);
    }

    /// Moves the rows out, so that their reader frees them.
    pub(super) fn take(&mut self) -> Self {
        std::mem::replace(self, Self::empty(self.types.clone()))
    }

    pub(super) fn scan(self) -> Scan {
        Scan { types: self.types, left: self.count, cursor: Cursor::new(self.rows) }
    }
}

/// Reads the rows of a relation, and checks their number.
pub(super) struct Scan {
    types: Vec<ColumnType>,
    left: u64,
    cursor: Cursor,
}

impl Scan {
    pub(super) fn is_over(&self) -> bool {
        self.left == 0
    }

    /// The next row, encoded. Its texts are not checked.
    #[inline]
    pub(super) fn row(&mut self) -> Result<Option<&[u8]>, FinalError> {
        match (self.left, self.cursor.is_empty()) {
            (0, true) => return Ok(None),
            (0, false) => return Err(DeltaError::Malformed("trailing bytes").into()),
            (_, true) => return Err(DeltaError::Truncated.into()),
            (_, false) => self.left -= 1,
        }
        Ok(Some(self.cursor.record(|reader| reader.skip_values(&self.types).map(drop))?.0))
    }

    /// As many of the next rows as can be sorted in memory.
    pub(super) fn rows(&mut self, space: &Space<'_>) -> Result<Rows, FinalError> {
        let (mut rows, mut bytes) = (Rows::new(self.types.clone()), 0);
        let beside = self.types.len() * VALUE_BYTES + SORT_BYTES;
        while let Some(row) = self.row()? {
            bytes += row.len() + beside;
            rows.push_encoded(&mut Reader(row))?;
            // Columns may have twice this capacity.
            if bytes > space.working() / 2 && !self.is_over() {
                break;
            }
        }
        space.between();
        Ok(rows)
    }
}

/// The encoded value of a column in an encoded row; `None` if it is null.
pub(super) fn value<'r>(
    row: &'r [u8],
    types: &[ColumnType],
    column: usize,
) -> Result<Option<&'r [u8]>, DeltaError> {
    let (mut reader, ty) = (Reader(row), types[column]);
    reader.skip_values(&types[..column])?;
    if ty.nullable && !reader.present()? {
        return Ok(None);
    }
    reader.skip_values(&[ColumnType { nullable: false, ..ty }]).map(Some)
}
