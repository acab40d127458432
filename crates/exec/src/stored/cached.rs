//! A block that many statements read. Each column is checked once, and the rows of a sorted one are found by bisection.
//!
//! Long columns of numbers or of a few texts stay packed, since any row can be read where it lies. The others are decoded once.

use std::borrow::Cow;
use std::ops::{Deref, Range};
use std::rc::Rc;
use std::sync::OnceLock;

use bytes::Bytes;
use cortado_logical::bound_of;
use cortado_protocol::part::{Bound, Span};
use cortado_types::Type;
use cortado_types::packed::SomeRows;
use cortado_types::wire::Cell;

use super::lazy::LazyVector;
use super::{Head, in_memory};
use crate::chunk::{Encoded, Vector};
use crate::error::FinalError;

/// Most bytes of a decoded value, beside its text.
const VALUE_BYTES: usize = 17;
/// A block with at most so many rows is decoded.
const FEW_ROWS: u32 = 256;
/// Most entries of a dictionary that is read again for each row.
const FEW_TEXTS: i64 = 64;

/// A whole block, or only its head.
pub struct CachedBlock {
    head: Head,
    bytes: Bytes,
    columns: Vec<OnceLock<Checked>>,
}

#[derive(Clone)]
struct Checked {
    /// A table reads its blocks with another type after a column has widened.
    ty: Type,
    rows: usize,
    values: Held,
    /// Only a column that is searched needs this.
    is_sorted: OnceLock<bool>,
}

#[derive(Clone)]
enum Held {
    Packed(Bytes),
    Decoded(Vector),
}

impl Checked {
    fn vector(&self, rows: SomeRows<'_>) -> Result<Cow<'_, Vector>, FinalError> {
        Ok(match (&self.values, rows) {
            (Held::Decoded(all), None) => Cow::Borrowed(all),
            (Held::Decoded(all), Some(rows)) => Cow::Owned(all.gather(rows)),
            (Held::Packed(bytes), rows) => {
                let packed = LazyVector::Encoded(bytes.clone(), self.ty, self.rows);
                Cow::Owned(Rc::unwrap_or_clone(packed.decode(rows)?))
            }
        })
    }

    /// Whether its rows ascend, and have no null.
    fn is_sorted(&self) -> Result<bool, FinalError> {
        if let Some(is_sorted) = self.is_sorted.get() {
            return Ok(*is_sorted);
        }
        let is_in_order = |a: &Option<Cell<'_>>, b: &Option<Cell<'_>>| match (a, b) {
            (Some(Cell::Number(a)), Some(Cell::Number(b))) => a <= b,
            (Some(Cell::Text(a)), Some(Cell::Text(b))) => a <= b,
            _ => false,
        };
        let all = self.vector(None)?;
        Ok(*self.is_sorted.get_or_init(|| {
            self.rows > 1 && (0..self.rows).map(|row| all.cell(row)).is_sorted_by(is_in_order)
        }))
    }

    /// The first row from which on the values of a sorted column pass a test.
    fn bisect(&self, test: impl Fn(Cell<'_>) -> bool) -> Result<usize, FinalError> {
        let numbers = match &self.values {
            Held::Packed(bytes) if !self.ty.is_bytes() => {
                Encoded::read(bytes, self.ty, self.rows)?.plain()
            }
            _ => None,
        };
        let (mut low, mut high) = (0, self.rows);
        while low < high {
            let middle = low.midpoint(high);
            let passes = match (&self.values, numbers.and_then(|numbers| numbers.get(middle))) {
                (_, Some(number)) => test(Cell::Number(number.into())),
                (Held::Decoded(all), None) => all.cell(middle).is_some_and(&test),
                (Held::Packed(_), None) => {
                    self.vector(Some(&[middle as u32]))?.cell(0).is_some_and(&test)
                }
            };
            if passes { high = middle } else { low = middle + 1 }
        }
        Ok(low)
    }

    fn rows_with(&self, value: Cell<'_>) -> Result<Vec<usize>, FinalError> {
        if !self.is_sorted()? {
            let all = self.vector(None)?;
            return Ok((0..self.rows).filter(|row| all.cell(*row) == Some(value)).collect());
        }
        Ok((self.bisect(|own| own >= value)?..self.bisect(|own| own > value)?).collect())
    }
}

impl CachedBlock {
    pub fn open(bytes: Bytes) -> Result<Self, FinalError> {
        let head = Head::read(&in_memory(&bytes))?;
        let mut block = Self { head, bytes, columns: Vec::new() };
        if block.is_whole() {
            block.columns.resize_with(block.width(), OnceLock::new);
        }
        Ok(block)
    }

    /// The length of the whole block.
    pub fn whole_bytes(&self) -> usize {
        self.head.places.last().map_or(self.bytes.len(), |place| place.end)
    }

    pub fn is_whole(&self) -> bool {
        self.bytes.len() >= self.whole_bytes()
    }

    /// About how much memory it takes once all columns are read.
    pub fn memory(&self) -> usize {
        let content = &self.head.content;
        let of_column = |column: usize| {
            let len = content.columns[column].len as usize;
            let unpacked = if self.head.places[column].len() == len { 0 } else { len };
            if self.stays_packed(column) {
                unpacked
            } else {
                len + VALUE_BYTES * content.rows as usize
            }
        };
        let read: usize = (0..self.columns.len()).map(of_column).sum();
        self.bytes.len() + 256 + 192 * self.width() + read
    }

    /// The rows outside of which none is within a span, given the type of its column.
    pub fn rows_within(
        &self,
        Span { column, from, to }: &Span,
        ty: Type,
    ) -> Result<Range<usize>, FinalError> {
        let column = self.checked(*column, ty)?;
        let is_comparable = |bound: &Bound| matches!(bound, Bound::Prefix(_)) == ty.is_bytes();
        if !(column.is_sorted()? && from.iter().chain(to).all(is_comparable)) {
            return Ok(0..column.rows);
        }
        let start = from.as_ref().map_or(Ok(0), |from| column.bisect(|own| bound_of(own) >= *from));
        let end =
            to.as_ref().map_or(Ok(column.rows), |to| column.bisect(|own| bound_of(own) > *to));
        Ok(start?..end?)
    }

    /// The rows that have these values, each with the place and the type of its column.
    pub fn rows_with(&self, values: &[(usize, Type, Cell<'_>)]) -> Result<Vec<usize>, FinalError> {
        let Some(((column, ty, value), others)) = values.split_first() else {
            return Ok((0..self.rows()?).collect());
        };
        let mut found = self.checked(*column, *ty)?.rows_with(*value)?;
        for (column, ty, value) in others {
            let (column, rows) =
                (self.checked(*column, *ty)?, Vec::from_iter(found.iter().map(|row| *row as u32)));
            let (values, mut places) = (column.vector(Some(&rows))?, 0..);
            found.retain(|_| places.next().and_then(|at| values.cell(at)) == Some(*value));
        }
        Ok(found)
    }

    /// A vector that has a row of a column, and the row's place in it.
    pub fn row(
        &self,
        column: usize,
        ty: Type,
        row: usize,
    ) -> Result<(Cow<'_, Vector>, usize), FinalError> {
        Ok(match self.checked(column, ty)? {
            Cow::Borrowed(Checked { values: Held::Decoded(all), .. }) => (Cow::Borrowed(all), row),
            column => (Cow::Owned(column.vector(Some(&[row as u32]))?.into_owned()), 0),
        })
    }

    /// Some rows of a column.
    pub fn column(
        &self,
        column: usize,
        ty: Type,
        rows: Range<usize>,
    ) -> Result<Vector, FinalError> {
        let column = self.checked(column, ty)?;
        let some = (rows.len() != column.rows).then(|| Vec::from_iter(rows.map(|row| row as u32)));
        Ok(column.vector(some.as_deref())?.into_owned())
    }

    fn stays_packed(&self, column: usize) -> bool {
        let (described, place) = (&self.head.content.columns[column], &self.head.places[column]);
        let is_plain = place.len() == described.len as usize;
        self.head.content.rows > FEW_ROWS
            && (is_plain && self.bytes.get(place.clone()).is_some_and(Vector::has_numbers)
                || matches!(described.range, Some((1, ..=FEW_TEXTS))))
    }

    fn checked(&self, column: usize, ty: Type) -> Result<Cow<'_, Checked>, FinalError> {
        let known = self.columns.get(column).ok_or(FinalError::Damaged)?;
        if let Some(checked) = known.get().filter(|checked| checked.ty == ty) {
            return Ok(Cow::Borrowed(checked));
        }
        let values = match self.head.load(&in_memory(&self.bytes), column, ty)? {
            LazyVector::Encoded(bytes, ..) if self.stays_packed(column) => Held::Packed(bytes),
            lazy => Held::Decoded(Rc::unwrap_or_clone(lazy.decode(None)?)),
        };
        let new = Checked { ty, rows: self.rows()?, values, is_sorted: OnceLock::new() };
        match known.set(new) {
            Ok(()) => known.get().map(Cow::Borrowed).ok_or(FinalError::Damaged),
            Err(new) => Ok(Cow::Owned(new)),
        }
    }
}

impl Deref for CachedBlock {
    type Target = Head;

    fn deref(&self) -> &Head {
        &self.head
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chunk::Builder;
    use crate::stored::{owned_by, pack};

    const TYPES: [Type; 4] = [Type::Int, Type::Decimal(2), Type::Text, Type::Text];

    /// Each key is in two rows. The amounts need more than 64 bits, and the names are all different.
    fn block_of(rows: usize) -> CachedBlock {
        let mut builder = Builder::of_types(TYPES);
        for row in 0..rows {
            let (kind, name) = (["tea", "coffee"][row % 2], format!("name {row}"));
            builder.push([
                Some(Cell::Number(row as i128 / 2 * 10)),
                (row % 5 > 0).then_some(Cell::Number(-(row as i128) << 70)),
                Some(Cell::Text(kind.as_bytes())),
                Some(Cell::Text(name.as_bytes())),
            ]);
        }
        let vectors = builder.take().vectors.into_iter().map(|vector| Vector::clone(&vector));
        let (_, bytes) = pack(rows, vectors.zip(TYPES).map(Some)).unwrap();
        CachedBlock::open(owned_by(bytes, 7)).unwrap()
    }

    #[test]
    fn packed_and_decoded_columns_find_the_same_rows() {
        for rows in [200, 2_000] {
            let block = block_of(rows);
            let packed = Vec::from_iter((0..4).map(|column| block.stays_packed(column)));
            assert_eq!(packed, [rows > 200, rows > 200, rows > 200, false]);
            let key = |key| (0, Type::Int, Cell::Number(key));
            let coffee = (2, Type::Text, Cell::Text(b"coffee"));
            assert_eq!(block.rows_with(&[key(310)]), Ok(vec![62, 63]));
            assert_eq!(block.rows_with(&[key(310), coffee]), Ok(vec![63]));
            assert_eq!(block.rows_with(&[coffee, key(0)]), Ok(vec![1]));
            assert_eq!(block.rows_with(&[key(311)]), Ok(vec![]));
            assert_eq!(
                block.rows_with(&[key(5 * rows as i128 - 10)]),
                Ok(vec![rows - 2, rows - 1])
            );
            assert_eq!(block.rows_with(&[(1, TYPES[1], Cell::Number(-63 << 70))]), Ok(vec![63]));
            let (from, to) = (Some(Bound::Number(15)), Some(Bound::Number(40)));
            assert_eq!(block.rows_within(&Span { column: 0, from, to }, Type::Int), Ok(4..10));
            let (amounts, at) = block.row(1, TYPES[1], 63).unwrap();
            assert_eq!(amounts.cell(at), Some(Cell::Number(-63 << 70)));
            let amounts = block.column(1, TYPES[1], 64..66).unwrap();
            assert_eq!([amounts.cell(0), amounts.cell(1)], [Some(Cell::Number(-64 << 70)), None]);
        }
    }
}
