//! The batches that a task reads.

use std::ops::Range;

use bytes::Bytes;
use cortado_protocol::job::JobSpec;
use cortado_protocol::{Slot, SlotSet};

use super::compute::{Computed, Merged, compute_pieces};
use super::graph::{Source, Stages};
use super::scan::Scan;
use crate::error::FinalError;
use crate::map::Mapped;
use crate::plan::Plan;
use crate::spill::{Run, Space};
use crate::sql::StoredTable;
use crate::summary::SummaryFold;
use crate::whole;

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
}

/// A stored batch.
pub enum Held<'a> {
    /// A delta of rules 0 or 1.
    Partition(Slot, Bytes),
    /// The home delta as it is stored.
    Whole(Bytes),
    /// Unchecked reads of a load's home delta; `None` beyond its end.
    Parts(&'a dyn Fn(Range<usize>) -> Option<Bytes>),
}

/// Computes some partitions of a stage from its pieces and batches.
///
/// # Errors
/// If these are not the task's input, the plan can't be computed for them, or scratch files fail.
pub fn compute(
    stages: &Stages,
    task: (u8, SlotSet),
    (pieces, batches): (Vec<Run>, &dyn Batches),
    space: &Space<'_>,
) -> Result<Computed, FinalError> {
    if task.0 != Stages::SCAN {
        return compute_pieces(stages, task, pieces, space);
    }
    let mut scan = Scan::new(stages);
    if stages.float_sums {
        scan.plant_float_sums();
    }
    for (table, source) in stages.reads(task.0).iter().enumerate() {
        batches.for_each(*source, &mut |held| {
            let deltas = match held {
                Held::Partition(slot, delta) => vec![(slot, delta)],
                Held::Whole(delta) => whole::unpack(&delta)?,
                Held::Parts(_) => return Err(FinalError::Damaged),
            };
            deltas.iter().try_for_each(|(slot, delta)| scan.add(table, (*slot, delta), space))
        })?;
    }
    Ok(Computed::Output(scan.finish(task.1, space)?))
}

impl Plan {
    /// The stored tables that it reads.
    #[must_use]
    pub fn stored(&self) -> &[StoredTable] {
        &[]
    }

    /// The table that it loads.
    #[must_use]
    pub fn target(&self) -> Option<&str> {
        None
    }
}

impl Mapped {
    /// The same batch as a load of this owner stores it.
    #[must_use]
    pub fn into_stored(self, home: Slot, _owner: u64) -> Self {
        self.into_whole(home)
    }
}

impl SummaryFold {
    /// Completes the result files with what the summaries say.
    ///
    /// # Errors
    /// If a row fails the job.
    pub fn complete(&self, _spec: &JobSpec, _merged: &mut Merged) -> Result<(), FinalError> {
        Ok(())
    }
}
