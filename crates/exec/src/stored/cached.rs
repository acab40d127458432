//! A block that many statements read. Each column is decoded once, and the rows of a sorted one are found by bisection.

use std::borrow::Cow;
use std::ops::{Deref, Range};
use std::sync::OnceLock;

use bytes::Bytes;
use cortado_logical::bound_of;
use cortado_protocol::part::{Bound, Span};
use cortado_types::Type;
use cortado_types::wire::Cell;

use super::{Head, in_memory};
use crate::chunk::Vector;
use crate::error::FinalError;

/// Most bytes of a decoded value, beside its text.
const VALUE_BYTES: usize = 17;

/// A whole block, or only its head.
pub struct CachedBlock {
    head: Head,
    bytes: Bytes,
    columns: Vec<OnceLock<Decoded>>,
}

#[derive(Clone)]
struct Decoded {
    /// A table reads its blocks with another type after a column has widened.
    ty: Type,
    vector: Vector,
    /// Only a column that is searched needs this.
    is_sorted: OnceLock<bool>,
}

impl Decoded {
    /// Whether its rows ascend, and have no null.
    fn is_sorted(&self, rows: usize) -> bool {
        let is_in_order = |a: &Option<Cell<'_>>, b: &Option<Cell<'_>>| match (a, b) {
            (Some(Cell::Number(a)), Some(Cell::Number(b))) => a <= b,
            (Some(Cell::Text(a)), Some(Cell::Text(b))) => a <= b,
            _ => false,
        };
        *self.is_sorted.get_or_init(|| {
            rows > 1 && (0..rows).map(|row| self.vector.cell(row)).is_sorted_by(is_in_order)
        })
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

    /// About how much memory it takes once all columns are decoded.
    pub fn memory(&self) -> usize {
        let (content, described) = (&self.head.content, 256 + 192 * self.width());
        let decoded = content
            .columns
            .iter()
            .map(|column| column.len as usize + VALUE_BYTES * content.rows as usize);
        self.bytes.len() + described + if self.is_whole() { decoded.sum() } else { 0 }
    }

    /// The rows outside of which none is within a span, given the type of its column.
    pub fn rows_within(
        &self,
        Span { column, from, to }: &Span,
        ty: Type,
    ) -> Result<Range<usize>, FinalError> {
        let (decoded, rows) = (self.decoded(*column, ty)?, self.rows()?);
        let is_comparable = |bound: &Bound| matches!(bound, Bound::Prefix(_)) == ty.is_bytes();
        if !(decoded.is_sorted(rows) && from.iter().chain(to).all(is_comparable)) {
            return Ok(0..rows);
        }
        let first = |is_reached: &dyn Fn(&Bound) -> bool| {
            bisect(rows, |row| {
                decoded.vector.cell(row).is_some_and(|value| is_reached(&bound_of(value)))
            })
        };
        let start = from.as_ref().map_or(0, |from| first(&|value| value >= from));
        Ok(start..to.as_ref().map_or(rows, |to| first(&|value| value > to)))
    }

    /// The rows that have these values, each with the place and the type of its column.
    pub fn rows_with(&self, values: &[(usize, Type, Cell<'_>)]) -> Result<Vec<usize>, FinalError> {
        let rows = self.rows()?;
        let Some(((column, ty, value), others)) = values.split_first() else {
            return Ok((0..rows).collect());
        };
        let decoded = self.decoded(*column, *ty)?;
        let vector = &decoded.vector;
        let is_equal = |row: &usize| vector.cell(*row) == Some(*value);
        let mut found: Vec<_> = match decoded.is_sorted(rows) {
            true => (bisect(rows, |row| vector.cell(row) >= Some(*value))..rows)
                .take_while(is_equal)
                .collect(),
            false => (0..rows).filter(is_equal).collect(),
        };
        for (column, ty, value) in others {
            let decoded = self.decoded(*column, *ty)?;
            found.retain(|row| decoded.vector.cell(*row) == Some(*value));
        }
        Ok(found)
    }

    /// All rows of a column.
    pub fn vector(&self, column: usize, ty: Type) -> Result<Cow<'_, Vector>, FinalError> {
        Ok(match self.decoded(column, ty)? {
            Cow::Borrowed(decoded) => Cow::Borrowed(&decoded.vector),
            Cow::Owned(decoded) => Cow::Owned(decoded.vector),
        })
    }

    /// Some rows of a column.
    pub fn column(
        &self,
        column: usize,
        ty: Type,
        rows: Range<usize>,
    ) -> Result<Vector, FinalError> {
        let decoded = self.decoded(column, ty)?;
        if rows.len() == self.rows()? {
            return Ok(decoded.vector.clone());
        }
        Ok(decoded.vector.gather(&Vec::from_iter(rows.map(|row| row as u32))))
    }

    fn decoded(&self, column: usize, ty: Type) -> Result<Cow<'_, Decoded>, FinalError> {
        let known = self.columns.get(column).ok_or(FinalError::Damaged)?;
        if let Some(decoded) = known.get().filter(|decoded| decoded.ty == ty) {
            return Ok(Cow::Borrowed(decoded));
        }
        let vector = self.head.decode(&in_memory(&self.bytes), column, ty)?;
        let new = Decoded { ty, vector, is_sorted: OnceLock::new() };
        match known.set(new) {
            Ok(()) => known.get().map(Cow::Borrowed).ok_or(FinalError::Damaged),
            Err(new) => Ok(Cow::Owned(new)),
        }
    }
}

/// The first of so many rows from which on a condition holds.
fn bisect(rows: usize, holds: impl Fn(usize) -> bool) -> usize {
    let (mut low, mut high) = (0, rows);
    while low < high {
        let middle = low.midpoint(high);
        if holds(middle) { high = middle } else { low = middle + 1 }
    }
    low
}

impl Deref for CachedBlock {
    type Target = Head;

    fn deref(&self) -> &Head {
        &self.head
    }
}
