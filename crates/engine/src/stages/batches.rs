//! The batches that a task reads.

use std::ops::Range;

use bytes::Bytes;
use cortado_exec::chunk::VisitEvents;
use cortado_exec::dataflow::Source;
use cortado_exec::error::FinalError;
use cortado_exec::stored::cached::CachedBlock;
use cortado_protocol::Slot;
use cortado_types::Field;

/// The batches in a task's slots.
pub trait Batches {
    /// Visits each batch of a source once, in any order.
    ///
    /// # Errors
    /// Those of `visit`, or [`FinalError::Damaged`].
    fn for_each(
        &self,
        source: Source,
        visit: &mut dyn FnMut(Held<'_>) -> Result<(), FinalError>,
    ) -> Result<(), FinalError>;

    /// Visits each row of a stream or a view once, in any order, with at least these columns.
    ///
    /// # Errors
    /// Those of `visit`, or why the rows can't be read.
    fn rows(
        &self,
        _source: Source,
        _columns: &[Field],
        _visit: VisitEvents<'_>,
    ) -> Result<(), FinalError> {
        Err(FinalError::Spec("streams and views can't be read here".to_owned()))
    }
}

/// A stored batch.
pub enum Held<'a> {
    /// A delta of rules 0 or 1.
    Partition(Slot, Bytes),
    /// The home delta as it is stored.
    Whole(Bytes),
    /// The number of a part's block, and unchecked reads of it; `None` beyond its end. If they give
    /// [`FinalError::Damaged`], nothing of the batch was counted.
    Ranges(u64, &'a dyn Fn(Range<usize>) -> Option<Bytes>),
    /// The number of a part's block, and the block.
    Cached(u64, &'a CachedBlock),
}

/// Deltas in memory, each with its table and its partition.
#[derive(Clone, Debug, Default)]
pub struct Deltas(Vec<(usize, Slot, Bytes)>);

impl Deltas {
    /// Adds the delta that a batch of a table has for a partition.
    pub fn add(&mut self, table: usize, (partition, delta): (Slot, &Bytes)) {
        self.0.push((table, partition, delta.clone()));
    }
}

impl Batches for Deltas {
    fn for_each(
        &self,
        source: Source,
        visit: &mut dyn FnMut(Held<'_>) -> Result<(), FinalError>,
    ) -> Result<(), FinalError> {
        let mut deltas = self.0.iter().filter(|(table, ..)| Source::Upload(*table) == source);
        deltas
            .try_for_each(|(_, partition, delta)| visit(Held::Partition(*partition, delta.clone())))
    }
}
