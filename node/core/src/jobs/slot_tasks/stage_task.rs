//! A task of a stage before it runs: what this node lacks for it, and its records.

use std::sync::Arc;

use cortado_engine::Run;
use cortado_engine::stages::Source;
use cortado_protocol::peer::EdgeCoverage;
use cortado_protocol::{JobId, SlotSet};

use crate::config::PlantedBug;
use crate::facts::Facts;
use crate::jobs::log::BoundPlan;
use crate::jobs::sources::TableBatches;
use crate::jobs::task::Task;

/// Why work can't run yet. Each kind names the job whose entries it is about.
#[derive(Debug)]
pub(super) enum Lack {
    /// These entries have to be fetched.
    Gaps(JobId, Vec<EdgeCoverage>),
    /// Entries are on their way into the log.
    Pending(JobId),
    /// The load was dropped.
    Dropped(JobId),
}

/// See the module's description.
#[derive(Clone, Debug)]
pub(super) struct StageTask {
    pub(super) plan: Arc<BoundPlan>,
    /// Declared number of batches of each of the job's tables.
    pub(super) ends: Vec<u64>,
    pub(super) stage: u8,
    pub(super) partitions: SlotSet,
}

impl StageTask {
    fn sources(&self) -> Vec<(Source, TableBatches)> {
        let of = |source: &Source| (*source, TableBatches::of(&self.plan, &self.ends, *source));
        self.plan.stages().reads(self.stage).iter().map(of).collect()
    }

    /// What this node lacks of the task's batches. Gaps are those of the first job that has any.
    pub(super) fn lack(&self, facts: &Facts) -> Option<Lack> {
        let sources: Vec<_> = self.sources().into_iter().map(|(_, batches)| batches).collect();
        if let Some(dropped) = sources.iter().find(|of| facts.ledger.is_forgotten(of.job)) {
            return Some(Lack::Dropped(dropped.job));
        }
        let gaps = |of_job: &[TableBatches]| {
            let gaps = of_job.iter().flat_map(|of| of.missing(facts, self.partitions));
            let gaps: Vec<_> = gaps.collect();
            let counts = facts.config.planted != Some(PlantedBug::FinishWithGap);
            (counts && !gaps.is_empty()).then(|| Lack::Gaps(of_job[0].job, gaps))
        };
        sources.chunk_by(|a, b| a.job == b.job).find_map(gaps).or_else(|| {
            let pending = sources.iter().find(|of| of.is_pending(facts, self.partitions));
            pending.map(|of| Lack::Pending(of.job))
        })
    }

    /// The task, with the places that its records have now; `None` if some have gone since the gaps were closed.
    pub(super) fn with(&self, facts: &Facts, pieces: Vec<Run>, demand: &Arc<()>) -> Option<Task> {
        if self.lack(facts).is_some() {
            return None;
        }
        let locate = |(source, of): (_, TableBatches)| (source, of.located(facts, self.partitions));
        Some(Task::Stage {
            plan: Arc::clone(&self.plan),
            stage: self.stage,
            partitions: self.partitions,
            pieces,
            batches: self.sources().into_iter().map(locate).collect(),
            memory: facts.config.memory.operators,
            demand: Arc::downgrade(demand),
            float_sums: facts.config.planted == Some(PlantedBug::FloatSums),
        })
    }
}
