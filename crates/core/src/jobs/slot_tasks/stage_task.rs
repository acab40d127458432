//! A task of a stage before it runs: what this node lacks for it, and its records.
//!
//! A task fetches the batches that its node does not own, such as those of the other table of a join. The node
//! hands these copies off only after the task has begun.

use std::sync::Arc;

use cortado_engine::Run;
use cortado_engine::stages::Source;
use cortado_protocol::{JobId, SlotSet};

use super::loan::Loan;
use crate::config::PlantedBug;
use crate::facts::Facts;
use crate::jobs::log::BoundPlan;
use crate::jobs::sources::{Lack, TableBatches, outrun};
use crate::jobs::stream_source::StreamBatches;
use crate::jobs::task::Task;

/// A task of a stage that waits for its input.
#[derive(Clone, Debug)]
pub(super) struct StageTask {
    pub(super) plan: Arc<BoundPlan>,
    /// Declared number of batches of each of the job's tables.
    pub(super) ends: Vec<u64>,
    pub(super) stage: u8,
    pub(super) partitions: SlotSet,
    /// The views that it scans.
    pub(super) loans: Vec<Loan>,
}

impl StageTask {
    fn sources(&self) -> Vec<(Source, TableBatches)> {
        let with_batches =
            |source: &Source| Some((*source, TableBatches::of(&self.plan, &self.ends, *source)?));
        self.plan.stages().reads(self.stage).iter().filter_map(with_batches).collect()
    }

    fn streams(&self) -> Vec<(Source, StreamBatches<'_>)> {
        let with_batches = |source: &Source| {
            Some((*source, StreamBatches::of(self.plan.stream_of(*source)?, self.partitions)?))
        };
        self.plan.stages().reads(self.stage).iter().filter_map(with_batches).collect()
    }

    pub(super) fn slots(&self) -> SlotSet {
        self.streams().iter().fold(self.partitions, |all, (_, batches)| all.or(batches.slots()))
    }

    /// Whether it reads batches of a job.
    pub(super) fn reads(&self, job: JobId) -> bool {
        let is_stream =
            |source: &Source| self.plan.stream_of(*source).is_some_and(|stream| stream.job == job);
        self.sources().iter().any(|(_, batches)| batches.job == job)
            || self.plan.stages().reads(self.stage).iter().any(is_stream)
            || self.loans.iter().any(|loan| loan.job() == job)
    }

    /// What this node lacks of the task's batches. Gaps are those of the first job that has any.
    pub(super) fn lack(&self, facts: &Facts) -> Option<Lack> {
        let sources: Vec<_> = self.sources().into_iter().map(|(_, batches)| batches).collect();
        if let Some(dropped) = sources.iter().find(|batches| facts.ledger.is_forgotten(batches.job))
        {
            return Some(Lack::Lost(outrun(self.plan.table_of(dropped.job))));
        }
        let of_streams = || self.streams().iter().find_map(|(_, batches)| batches.lack(facts));
        if let Some(lack) = self.loans.iter().find_map(|loan| loan.lack(facts)).or_else(of_streams)
        {
            return Some(lack);
        }
        let gaps = |of_job: &[TableBatches]| {
            let gaps = of_job.iter().flat_map(|batches| batches.missing(facts, self.partitions));
            let gaps: Vec<_> = gaps.collect();
            let counts = facts.config.planted != Some(PlantedBug::FinishWithGap);
            (counts && !gaps.is_empty()).then(|| Lack::Gaps(of_job[0].job, gaps))
        };
        sources.chunk_by(|a, b| a.job == b.job).find_map(gaps).or_else(|| {
            let pending = sources.iter().find(|batches| batches.is_pending(facts, self.partitions));
            pending.map(|batches| Lack::Pending(batches.job))
        })
    }

    /// The task, with the places that its records have now; `None` if some have gone since the gaps were closed.
    pub(super) fn with(&self, facts: &Facts, pieces: Vec<Run>, demand: &Arc<()>) -> Option<Task> {
        if self.lack(facts).is_some() {
            return None;
        }
        let locate = |(source, batches): (_, TableBatches)| {
            (source, batches.located(facts, self.partitions))
        };
        let streams =
            self.streams().into_iter().map(|(source, batches)| (source, batches.located(facts)));
        Some(Task::Stage {
            plan: Arc::clone(&self.plan),
            stage: self.stage,
            partitions: self.partitions,
            pieces,
            batches: self.sources().into_iter().map(locate).chain(streams).collect(),
            views: self.loans.iter().map(|loan| loan.scan(facts)).collect::<Option<_>>()?,
            memory: facts.config.memory.operators,
            demand: Arc::downgrade(demand),
            float_sums: facts.config.planted == Some(PlantedBug::FloatSums),
        })
    }
}
