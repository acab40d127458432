//! The cutoff of a top: the `n`th best number so far in the column that decides first. No row with a worse one is in the top, so
//! the scans below skip those.

use std::cell::RefCell;
use std::collections::BinaryHeap;
use std::ops::RangeInclusive;

use cortado_logical::SortKey;
use cortado_types::Type;
use cortado_types::wire::Cell;

use crate::chunk::Chunk;

pub(super) struct Cutoff {
    pub(super) by: SortKey,
    n: u64,
    /// The best numbers, with all bits flipped in a descending order.
    best: RefCell<BinaryHeap<i128>>,
}

impl Cutoff {
    /// A scan can't skip by a range if nulls come first.
    pub(super) fn new(by: SortKey, ty: Type, n: u64) -> Option<Self> {
        let is_ranged = matches!(ty, Type::Int | Type::Date | Type::Timestamp) && !by.nulls_first;
        is_ranged.then(|| Self { by, n, best: RefCell::default() })
    }

    pub(super) fn offer(&self, chunk: &Chunk, row: usize) {
        let Some(Cell::Number(number)) = chunk.vectors[self.by.column].cell(row) else { return };
        let mut best = self.best.borrow_mut();
        best.push(if self.by.descending { !number } else { number });
        if best.len() as u64 > self.n {
            best.pop();
        }
    }

    /// The numbers that can still be in the top, once there are `n` rows with numbers.
    pub(super) fn range(&self) -> Option<RangeInclusive<i128>> {
        let best = self.best.borrow();
        let worst = *best.peek().filter(|_| best.len() as u64 >= self.n)?;
        Some(if self.by.descending { !worst..=i128::MAX } else { i128::MIN..=worst })
    }
}
