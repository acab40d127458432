//! Folds the groups of one partition, by an operation that is commutative and associative.

mod keys;
mod output;
mod pipeline;
mod spilled;
mod states;

use self::pipeline::PipelineFold;
use self::states::Pending;
use crate::delta::UNKNOWN_SECTION;
use crate::error::FinalError;
use crate::operators::Relation;
use crate::plan::Plan;
use crate::spill::{ScratchError, Sorter, Space};
use crate::wire::{DeltaError, Reader};

/// Bytes after which a list of drained groups ends.
const LIST_BYTES: usize = 4 << 10;

/// Folds the groups of all pipelines, in any order.
pub(crate) struct Fold {
    plan: Plan,
    pipelines: Vec<PipelineFold>,
    /// The groups that did not fit in memory, by pipeline.
    spilled: Vec<Sorter>,
}

impl Fold {
    /// A fold without groups.
    pub(crate) fn new(plan: &Plan) -> Self {
        let pipelines =
            plan.pipelines().iter().map(|pipeline| PipelineFold::new(plan, pipeline)).collect();
        let spilled = plan.pipelines().iter().map(|_| Sorter::default()).collect();
        Self { plan: plan.clone(), pipelines, spilled }
    }

    pub(crate) fn plant_float_sums(&mut self) {
        self.pipelines.iter_mut().for_each(|pipeline| pipeline.states.plant_float_sums());
    }

    /// Adds lists of groups, each with its pipeline and its number of entries.
    pub(crate) fn merge(
        &mut self,
        lists: &[(usize, u64, impl AsRef<[u8]>)],
    ) -> Result<(), DeltaError> {
        let mut groups = vec![0; self.pipelines.len()];
        for (at, entries, content) in lists {
            // An entry has at least one byte, whatever number its section gives.
            *groups.get_mut(*at).ok_or(UNKNOWN_SECTION)? +=
                (*entries).min(content.as_ref().len() as u64) as usize;
        }
        self.pipelines
            .iter_mut()
            .zip(groups)
            .for_each(|(pipeline, groups)| pipeline.expect(groups));
        let mut run = Pending::default();
        for (at, entries, content) in lists {
            if !self.pipelines[*at].add(*entries, Reader(content.as_ref()), &mut run)?.is_empty() {
                return Err(DeltaError::Malformed("trailing bytes"));
            }
        }
        Ok(())
    }

    /// Visits the groups as lists for [`Fold::merge`], and forgets them.
    pub(crate) fn drain(
        &mut self,
        mut visit: impl FnMut(usize, u64, &[u8]) -> Result<(), ScratchError>,
    ) -> Result<(), ScratchError> {
        let mut list = Vec::new();
        for at in 0..self.pipelines.len() {
            let PipelineFold { keys, states, .. } = self.pipelines[at].take(&self.plan, at);
            let mut entries = 0;
            for group in 0..keys.len() {
                list.extend_from_slice(keys.encoded.get(group));
                states.all.iter().for_each(|state| state.encode(group, &mut list));
                entries += 1;
                if list.len() >= LIST_BYTES || group + 1 == keys.len() {
                    visit(at, std::mem::take(&mut entries), &list)?;
                    list.clear();
                }
            }
        }
        Ok(())
    }

    /// Bytes of memory that the fold takes.
    pub(crate) fn bytes(&self) -> usize {
        self.pipelines.iter().map(PipelineFold::bytes).sum()
    }

    /// Frees the memory of the largest pipeline: its groups go to a sorted run.
    pub(crate) fn spill(&mut self, space: &Space<'_>) -> Result<(), ScratchError> {
        let largest = (0..self.pipelines.len()).max_by_key(|at| self.pipelines[*at].bytes());
        largest.map_or(Ok(()), |at| self.spill_pipeline(at, space))
    }

    fn spill_pipeline(&mut self, at: usize, space: &Space<'_>) -> Result<(), ScratchError> {
        spilled::put_groups(&self.pipelines[at].take(&self.plan, at), &mut self.spilled[at], space)
    }

    /// The groups are complete: appends their rows to those of each query.
    pub(crate) fn finish(
        mut self,
        rows: &mut [Relation],
        space: &Space<'_>,
    ) -> Result<(), FinalError> {
        let plan = self.plan.clone();
        for at in 0..self.pipelines.len() {
            let mut put = |groups: &PipelineFold| {
                let queries = plan.queries().iter().enumerate().zip(&mut *rows);
                let mut queries = queries.filter(|((_, query), _)| query.pipeline == at);
                queries.try_for_each(|(query, rows)| output::put_rows(query, groups, rows, space))
            };
            if self.spilled[at].is_empty() {
                put(&self.pipelines[at].take(&plan, at))?;
                continue;
            }
            self.spill_pipeline(at, space)?;
            let mut records = std::mem::take(&mut self.spilled[at]).finish(space)?;
            while records.peek().is_some() {
                let mut groups = self.pipelines[at].take(&plan, at);
                spilled::merge_groups(&mut records, &mut groups, space)?;
                put(&groups)?;
            }
        }
        Ok(())
    }
}
