//! The value of each window function for a row.

use cortado_logical::{Bound, Frame, FrameUnit, Window, WindowCall, WindowFunction};
use cortado_types::wire::{Cell, put_nullable};
use cortado_types::{Field, Type, float};

use super::current::Current;
use super::frame::Frames;
use super::pages::{Cursor, Pages};
use super::sliding::Sliding;
use crate::error::FinalError;

/// A call, and how far it has come.
pub(super) enum Function {
    RowNumber,
    Rank,
    DenseRank,
    PercentRank,
    /// The frames end with a row's last peer.
    CumeDist(Frames),
    Ntile(u64),
    Shift {
        value: Lookup,
        by: i64,
        default: Option<usize>,
    },
    Nth(Lookup, Frames, u64),
    Last(Lookup, Frames),
    Aggregate(Box<Sliding>, Frames),
}

impl Function {
    pub(super) fn new(call: &WindowCall, window: &Window, fields: &[Field]) -> Self {
        let frames = |frame| Frames::new(frame, &window.order);
        let lookup = |column| Lookup { column, cursor: Cursor::default() };
        match call.function {
            WindowFunction::RowNumber => Self::RowNumber,
            WindowFunction::Rank => Self::Rank,
            WindowFunction::DenseRank => Self::DenseRank,
            WindowFunction::PercentRank => Self::PercentRank,
            WindowFunction::CumeDist => Self::CumeDist(frames(Frame {
                unit: FrameUnit::Groups,
                start: Bound::Unbounded,
                end: Bound::Offset(0),
            })),
            WindowFunction::Ntile(buckets) => Self::Ntile(buckets),
            WindowFunction::Shift { value, by, default } => {
                Self::Shift { value: lookup(value), by, default }
            }
            WindowFunction::Nth(value, nth) => Self::Nth(lookup(value), frames(call.frame), nth),
            WindowFunction::Last(value) => Self::Last(lookup(value), frames(call.frame)),
            WindowFunction::Aggregate(kind, value) => {
                // `count(*)` counts the numbers of the peer groups, which follow the input's columns.
                let groups = (fields.len() - window.calls.len(), Type::Int);
                let (column, ty) = value.map_or(groups, |column| (column, fields[column].ty));
                Self::Aggregate(Box::new(Sliding::new(kind, column, ty)), frames(call.frame))
            }
        }
    }

    /// Appends its value for the next row, as [`put_nullable`] does.
    #[inline]
    pub(super) fn put(
        &mut self,
        current: &Current<'_>,
        pages: &Pages<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), FinalError> {
        let partition = &current.partition;
        let (rows, rows_before) = (partition.len(), current.number - partition.start);
        let before_peers = current.first_peer - partition.start;
        let count = |count: usize| Some(Cell::Number(count as i128));
        let value = match self {
            Self::RowNumber => count(rows_before + 1),
            Self::Rank => count(before_peers + 1),
            Self::DenseRank => Some(Cell::Number(current.group() + 1)),
            Self::PercentRank => share(before_peers, (rows - 1).max(1)),
            Self::CumeDist(frames) => share(frames.of(current, pages)?.len(), rows),
            Self::Ntile(buckets) => count(bucket(rows_before, rows, *buckets) + 1),
            Self::Shift { value, by, default } => {
                let row = usize::try_from(current.number as i128 + i128::from(*by)).ok();
                match row.filter(|row| partition.contains(row)) {
                    None => default.and_then(|column| current.cell(column)),
                    row => value.of(pages, row)?,
                }
            }
            Self::Nth(value, frames, nth) => {
                let skipped = usize::try_from(*nth).ok().and_then(|nth| nth.checked_sub(1));
                let mut frame = frames.of(current, pages)?;
                value.of(pages, skipped.and_then(|skipped| frame.nth(skipped)))?
            }
            Self::Last(value, frames) => value.of(pages, frames.of(current, pages)?.next_back())?,
            Self::Aggregate(sliding, frames) => {
                out.extend_from_slice(sliding.over(frames.of(current, pages)?, pages)?);
                return Ok(());
            }
        };
        put_nullable(out, value);
        Ok(())
    }
}

/// Reads a column of other rows.
pub(super) struct Lookup {
    column: usize,
    cursor: Cursor,
}

impl Lookup {
    /// Null without a row.
    fn of(
        &mut self,
        pages: &Pages<'_>,
        row: Option<usize>,
    ) -> Result<Option<Cell<'_>>, FinalError> {
        let Some(row) = row else { return Ok(None) };
        let (page, place) = self.cursor.seek(pages, row)?;
        Ok(page.vectors[self.column].cell(place))
    }
}

fn share(part: usize, whole: usize) -> Option<Cell<'static>> {
    float::pack(part as f64 / whole as f64).map(|share| Cell::Number(share.into()))
}

/// The bucket of a row, both counted from 0. If the rows can't be divided evenly, the first buckets have one more.
fn bucket(row: usize, rows: usize, buckets: u64) -> usize {
    let buckets = buckets.clamp(1, rows as u64) as usize;
    let (size, larger) = (rows / buckets, rows % buckets);
    if row < larger * (size + 1) { row / (size + 1) } else { (row - larger) / size }
}
