//! The rows between two operators, encoded one after the other in a run.

use crate::error::FinalError;
use crate::plan::Query;
use crate::rows::Rows;
use crate::spill::{Cursor, Run, Space};
use crate::types::ColumnType;
use crate::wire::{DeltaError, Reader};

/// Memory of a value in [`Rows`] beside its text, and of a row while it is sorted.
const VALUE_BYTES: usize = 17;
const SORT_BYTES: usize = 32;

/// Rows of one type, in no order.
#[derive(Clone)]
pub(crate) struct Relation {
    pub(crate) types: Vec<ColumnType>,
    count: u64,
    rows: Run,
}

impl Relation {
    pub(crate) fn new(types: Vec<ColumnType>, count: u64, rows: Run) -> Self {
        Self { types, count, rows }
    }

    pub(crate) fn empty(types: Vec<ColumnType>) -> Self {
        Self::new(types, 0, Run::default())
    }

    /// The row of an aggregate over no rows, unless `having` excludes it. The query has this place in its plan.
    pub(crate) fn of_nothing(query: &Query, at: usize) -> Result<Self, DeltaError> {
        let (mut nothing, mut row) = (Rows::new(query.base_types()), Vec::new());
        nothing.push_nothing();
        let held = query.having.as_ref().map(|having| having.holds(&nothing));
        let held = held.transpose().map_err(|_| DeltaError::Having(at + 1))?;
        if held.is_some_and(|held| !held[0]) {
            return Ok(Self::empty(query.base_types()));
        }
        nothing.encode(0, &mut row);
        Ok(Self::new(query.base_types(), 1, row.into()))
    }

    pub(crate) fn len(&self) -> u64 {
        self.count
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.count == 0
    }

    pub(crate) fn append(&mut self, count: u64, rows: Run) {
        self.count = self.count.saturating_add(count);
        self.rows.append(rows);
    }

    /// Moves the rows out, so that their reader frees them.
    pub(crate) fn take(&mut self) -> Self {
        std::mem::replace(self, Self::empty(self.types.clone()))
    }

    pub(crate) fn scan(self) -> Scan {
        Scan { types: self.types, left: self.count, cursor: Cursor::new(self.rows) }
    }
}

/// Reads the rows of a relation, and checks their number.
pub(crate) struct Scan {
    types: Vec<ColumnType>,
    left: u64,
    cursor: Cursor,
}

impl Scan {
    pub(crate) fn is_over(&self) -> bool {
        self.left == 0
    }

    /// The next row, encoded. Its texts are not checked.
    #[inline]
    pub(crate) fn row(&mut self) -> Result<Option<&[u8]>, FinalError> {
        match (self.left, self.cursor.is_empty()) {
            (0, true) => return Ok(None),
            (0, false) => return Err(DeltaError::Malformed("trailing bytes").into()),
            (_, true) => return Err(DeltaError::Truncated.into()),
            (_, false) => self.left -= 1,
        }
        Ok(Some(self.cursor.record(|reader| reader.skip_values(&self.types).map(drop))?.0))
    }

    /// As many of the next rows as can be sorted in memory.
    pub(crate) fn rows(&mut self, space: &Space<'_>) -> Result<Rows, FinalError> {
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
pub(crate) fn value<'r>(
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
