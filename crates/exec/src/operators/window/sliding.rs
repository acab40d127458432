//! An aggregate over a frame that moves, with two stacks (Tangwongsan, Hirzel and Schneider, "Low-Latency
//! Sliding-Window Aggregation in Worst-Case Constant Time", DEBS 2017). No row is ever subtracted from a state.
//!
//! The frame is cut in two. The *back* is one state, to which new rows are added. The *front* is a stack with the state
//! of each of its suffixes, so a row leaves by a pop. When the front is used up, all rows of the frame become the front.
//! A long front keeps only one suffix for each block of rows, and makes the others when the frame reaches that block.
//! So a frame of `n` rows takes about `2 * sqrt(n)` states, and each row is added at most three times.

use std::ops::Range;

use cortado_expr::{Aggregate, AggregateKind};
use cortado_types::wire::Reader;
use cortado_types::{ColumnType, Type};

use super::pages::{Cursor, Pages};
use crate::accumulate::Accumulator;
use crate::error::FinalError;

/// Least rows of a block.
const BLOCK_ROWS: usize = 16;

/// The state of an aggregate over a moving frame, kept in two stacks.
pub(super) struct Sliding {
    output: ColumnType,
    /// Whether a state keeps all its rows. Suffixes would then take much memory, and save no time.
    keeps_rows: bool,
    /// The rows of `result`.
    frame: Range<usize>,
    /// The first row of the back.
    middle: usize,
    /// Rows in a block of the front.
    block: usize,
    front: Suffixes,
    back: State,
    /// Makes the front, and joins it with the back.
    spare: State,
    encoded: Vec<u8>,
    /// Empty before the first frame.
    result: Vec<u8>,
}

impl Sliding {
    /// An aggregate of a column of the pages.
    pub(super) fn new(kind: AggregateKind, column: usize, ty: Type) -> Self {
        let aggregate = Aggregate::new(kind, column, None, ColumnType { ty, nullable: true });
        let state = || {
            let mut accumulator = Accumulator::new(&aggregate);
            accumulator.resize(1);
            State { accumulator, column, cursor: Cursor::default() }
        };
        Self {
            output: ColumnType { nullable: true, ..aggregate.output },
            keeps_rows: kind == AggregateKind::List,
            frame: 0..0,
            middle: 0,
            block: BLOCK_ROWS,
            front: Suffixes::default(),
            back: state(),
            spare: state(),
            encoded: Vec::new(),
            result: Vec::new(),
        }
    }

    /// The encoded result for these rows. It is quick if neither end is before that of the last frame.
    pub(super) fn over(
        &mut self,
        frame: Range<usize>,
        pages: &Pages<'_>,
    ) -> Result<&[u8], FinalError> {
        if frame != self.frame || self.result.is_empty() {
            self.move_to(frame, pages)?;
            self.finish()?;
        }
        Ok(&self.result)
    }

    fn move_to(&mut self, frame: Range<usize>, pages: &Pages<'_>) -> Result<(), FinalError> {
        let last = std::mem::replace(&mut self.frame, frame.clone());
        let mut added = last.end;
        let follows = last.contains(&frame.start)
            && frame.end >= last.end
            && (!self.keeps_rows || frame.start == last.start);
        if !follows || frame.start > self.middle {
            self.middle = if follows { frame.end } else { frame.start };
            self.block = frame.len().isqrt().max(BLOCK_ROWS);
            added = self.middle;
            self.front.clear();
            self.back.accumulator.clear();
        }
        (added..frame.end).try_for_each(|row| self.back.add(pages, row))?;
        self.front.drop_before(frame.start);
        if self.front.first_row().unwrap_or(self.middle) > frame.start {
            self.extend_front(pages)?;
        }
        Ok(())
    }

    /// Pushes suffixes that begin before those of the front: all if they are few, and otherwise one for each block.
    fn extend_front(&mut self, pages: &Pages<'_>) -> Result<(), FinalError> {
        let rows = self.frame.start..self.front.first_row().unwrap_or(self.middle);
        let step = if rows.len() <= self.block { 1 } else { self.block };
        self.spare.accumulator.clear();
        if let Some(state) = self.front.top() {
            self.spare.accumulator.merge(0, &mut Reader(state))?;
        }
        for row in rows.clone().rev() {
            self.spare.add(pages, row)?;
            if (row - rows.start).is_multiple_of(step) {
                self.front.push(row, &self.spare.accumulator);
            }
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<(), FinalError> {
        let mut whole = &self.back.accumulator;
        if let Some(front) = self.front.top() {
            self.encoded.clear();
            whole.encode(0, &mut self.encoded);
            self.spare.accumulator.clear();
            self.spare.accumulator.merge(0, &mut Reader(front))?;
            self.spare.accumulator.merge(0, &mut Reader(&self.encoded))?;
            whole = &self.spare.accumulator;
        }
        whole.check(0)?;
        self.result.clear();
        whole.finish(0, self.output, &mut self.result);
        Ok(())
    }
}

/// The state of one group.
struct State {
    accumulator: Accumulator,
    column: usize,
    cursor: Cursor,
}

impl State {
    #[inline]
    fn add(&mut self, pages: &Pages<'_>, row: usize) -> Result<(), FinalError> {
        let (page, place) = self.cursor.seek(pages, row)?;
        let vector = &page.vectors[self.column];
        self.accumulator.update(&[place as u32], &[0], &vector.column, None, vector.texts());
        Ok(())
    }
}

/// A stack of encoded states, each of the rows from some row to the end of the front. The longest suffix is on top.
#[derive(Default)]
struct Suffixes {
    /// The first row of each, and where its bytes begin.
    entries: Vec<(usize, usize)>,
    bytes: Vec<u8>,
}

impl Suffixes {
    fn first_row(&self) -> Option<usize> {
        self.entries.last().map(|(row, _)| *row)
    }

    fn top(&self) -> Option<&[u8]> {
        self.entries.last().map(|(_, start)| &self.bytes[*start..])
    }

    fn push(&mut self, row: usize, state: &Accumulator) {
        self.entries.push((row, self.bytes.len()));
        state.encode(0, &mut self.bytes);
    }

    fn drop_before(&mut self, row: usize) {
        while let Some((_, start)) = self.entries.pop_if(|(first, _)| *first < row) {
            self.bytes.truncate(start);
        }
    }

    fn clear(&mut self) {
        self.entries.clear();
        self.bytes.clear();
    }
}
