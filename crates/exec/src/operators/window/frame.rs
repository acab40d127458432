//! Finds the rows of a frame. Each end moves on from where it was for the row before.

use std::cmp::Ordering;
use std::ops::Range;

use cortado_logical::{Bound, Frame, FrameUnit, SortKey};
use cortado_types::wire::Cell;

use super::current::{Current, group_of};
use super::pages::{Cursor, Pages};
use crate::chunk::Chunk;
use crate::error::FinalError;

/// The frames of one call.
pub(super) struct Frames {
    start: Edge,
    end: Edge,
}

impl Frames {
    pub(super) fn new(frame: Frame, order: &[SortKey]) -> Self {
        let edge = |bound, is_end| Edge {
            bound,
            is_end,
            unit: frame.unit,
            key: order.first().copied(),
            row: 0,
            cursor: Cursor::default(),
        };
        Self { start: edge(frame.start, false), end: edge(frame.end, true) }
    }

    /// The numbers of the rows in a row's frame.
    #[inline]
    pub(super) fn of(
        &mut self,
        current: &Current<'_>,
        pages: &Pages<'_>,
    ) -> Result<Range<usize>, FinalError> {
        let start = self.start.of(current, pages)?;
        Ok(start..self.end.of(current, pages)?.max(start))
    }
}

/// The first row of a frame, or the first row behind it.
struct Edge {
    bound: Bound,
    is_end: bool,
    unit: FrameUnit,
    /// What [`Bound::Value`] is compared with.
    key: Option<SortKey>,
    /// Where the last search ended.
    row: usize,
    cursor: Cursor,
}

impl Edge {
    #[inline]
    fn of(&mut self, current: &Current<'_>, pages: &Pages<'_>) -> Result<usize, FinalError> {
        let Range { start, end } = current.partition;
        match (self.bound, self.unit, self.key) {
            (Bound::Unbounded, ..) | (Bound::Value(_), _, None) => {
                Ok(if self.is_end { end } else { start })
            }
            (Bound::Offset(by), FrameUnit::Rows, _) => {
                let row = current.number as i128 + i128::from(by) + i128::from(self.is_end);
                Ok(row.clamp(start as i128, end as i128) as usize)
            }
            (Bound::Offset(by), FrameUnit::Groups, _) => {
                let group = current.group() + i128::from(by);
                self.search(start..end, pages, |page, place| group_of(page, place).cmp(&group))
            }
            (Bound::Value(column), _, Some(key)) => {
                let value = current.cell(column);
                self.search(start..end, pages, |page, place| {
                    compare(key, page.vectors[key.column].cell(place), value)
                })
            }
        }
    }

    /// Walks to the bound. `to_bound` compares a row with it.
    fn search(
        &mut self,
        partition: Range<usize>,
        pages: &Pages<'_>,
        to_bound: impl Fn(&Chunk, usize) -> Ordering,
    ) -> Result<usize, FinalError> {
        let mut is_before = |row| {
            let (page, place) = self.cursor.seek(pages, row)?;
            let ordering = to_bound(page, place);
            Ok::<_, FinalError>(if self.is_end { ordering.is_le() } else { ordering.is_lt() })
        };
        let from = self.row.max(partition.start);
        let mut row = from;
        while row < partition.end && is_before(row)? {
            row += 1;
        }
        // A bound can move back: a month before 30 March, 01:00, is earlier than a month before 29 March, 23:00.
        while row <= from && row > partition.start && !is_before(row - 1)? {
            row -= 1;
        }
        self.row = row;
        Ok(row)
    }
}

/// Which of two values comes first in an order.
fn compare(key: SortKey, left: Option<Cell<'_>>, right: Option<Cell<'_>>) -> Ordering {
    match (left, right) {
        (Some(left), Some(right)) if key.descending => right.cmp(&left),
        (Some(left), Some(right)) => left.cmp(&right),
        _ if key.nulls_first => left.is_some().cmp(&right.is_some()),
        _ => left.is_none().cmp(&right.is_none()),
    }
}
