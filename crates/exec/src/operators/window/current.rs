//! The row at which the functions of a window stand.

use std::ops::Range;

use cortado_types::wire::Cell;

use crate::chunk::Chunk;

/// The row for which the functions are computed. Rows are numbered through all partitions.
pub(super) struct Current<'c> {
    pub(super) number: usize,
    pub(super) partition: Range<usize>,
    /// The number of its first peer.
    pub(super) first_peer: usize,
    pub(super) page: &'c Chunk,
    /// Its place in the page.
    pub(super) place: usize,
}

impl Current<'_> {
    pub(super) fn cell(&self, column: usize) -> Option<Cell<'_>> {
        self.page.vectors[column].cell(self.place)
    }

    pub(super) fn group(&self) -> i128 {
        group_of(self.page, self.place)
    }
}

/// The number of a row's group of peers, which is the last column of a page.
pub(super) fn group_of(page: &Chunk, place: usize) -> i128 {
    let groups = page.vectors.last().and_then(|groups| groups.plain());
    groups.map_or(0, |groups| groups[place].into())
}
