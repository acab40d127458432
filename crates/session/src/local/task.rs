//! Computes the stages of a plan whose inputs this process has.

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_engine::blocks::{Blocks, CachedBlocks};
use cortado_engine::sql::Prepared;
use cortado_engine::{Durability, Outcome, Plan, Recompute};
use cortado_protocol::job::JobSpec;
use cortado_sdk::{Error, blocking};

use super::compute::failed;
use super::outcome::{DURABILITY, SLOTS, done};
use crate::files::Options;
use crate::files::scratch::{GiveUp, TemporaryFiles};
use crate::job::{Done, Job};
use crate::port::Port;
use crate::results::csv::Csv;
use crate::terms;
use crate::views::pages::Pages;

/// Bytes that the operators of a brief plan may hold.
pub(crate) const BRIEF_MEMORY: usize = 8 << 20;

/// A plan without files, and all that it reads.
pub(crate) struct Task {
    plan: Plan,
    spec: JobSpec,
    /// What the receipt names.
    durability: Durability,
    /// By the names of their views.
    pages: BTreeMap<String, Pages>,
    pub(crate) blocks: Blocks,
    pub(crate) cached: CachedBlocks,
}

impl Task {
    /// A task without blocks, whose result nobody keeps.
    pub(crate) fn of(prepared: &Prepared, owner: String, pages: BTreeMap<String, Pages>) -> Self {
        let job = Job { owner, ..Job::without_files(prepared.clone()) };
        let spec = job.spec(terms::new_query_id(false), SLOTS);
        let (plan, blocks, cached) = (job.prepared.plan, Blocks::new(), CachedBlocks::new());
        Self { plan, spec, durability: DURABILITY, pages, blocks, cached }
    }

    /// Makes it a query whose result a cluster with these terms keeps. Returns its specification.
    pub(crate) fn keep(&mut self, slots: u8, durability: Durability) -> JobSpec {
        self.spec.job = terms::new_query_id(true);
        self.spec.slots = terms::slots_for(&self.plan, slots);
        self.durability = durability;
        self.spec.clone()
    }

    /// Tries it on this thread, in one partition and without a file. `None` if it is not brief.
    pub(crate) fn try_briefly(&self) -> Result<Option<Done>, Error> {
        let scratch = TemporaryFiles::brief();
        let outcome = self.compute(BRIEF_MEMORY, &scratch, Recompute::unpartitioned);
        if scratch.is_given_up() {
            return Ok(None);
        }
        let outcome = outcome?;
        let is_small = outcome.reports.iter().all(|file| file.content.len() <= Csv::MEMORY_BYTES);
        is_small.then(|| done(outcome, &scratch)).transpose()
    }

    /// Computes it on a thread that may block. Dropping the future soon ends the work.
    pub(crate) async fn run(self, port: Arc<dyn Port>, options: &Options) -> Result<Done, Error> {
        let allowance = port.allowance(self.bytes()).await?;
        let memory = allowance.as_ref().map_or(options.memory, |allowance| allowance.memory);
        let time = allowance.as_ref().map(|allowance| allowance.time);
        let scratch = TemporaryFiles::new(&options.temporary, Some(port));
        let _give_up = GiveUp(scratch.clone());
        let computing = blocking(move || {
            let _turn = allowance;
            done(self.compute(memory, &scratch, |computed| computed)?, &scratch)
        });
        let Some(time) = time else { return computing.await };
        tokio::time::timeout(time, computing).await.map_err(|_| {
            Error::ended(format!(
                "a node computes such a query for at most {} s; ask for fewer rows, or use `cortado sql`",
                time.as_secs()
            ))
        })?
    }

    fn bytes(&self) -> u64 {
        let blocks = self.blocks.values().flat_map(BTreeMap::values).map(|block| block.len());
        let cached = self.cached.values().flatten().filter(|(_, block)| block.is_whole());
        let cached = cached.map(|(_, block)| block.whole_bytes());
        let of_views: u64 = self.pages.values().map(|view| view.bytes).sum();
        of_views + blocks.chain(cached).sum::<usize>() as u64
    }

    fn compute(
        &self,
        memory: usize,
        scratch: &TemporaryFiles,
        partitioned: fn(Recompute) -> Recompute,
    ) -> Result<Outcome, Error> {
        let mut computed = partitioned(Recompute::new(&self.plan, &self.spec).map_err(failed)?)
            .within(memory, Arc::new(scratch.clone()))
            .reading(self.blocks.clone())
            .reading_cached(self.cached.clone());
        for (view, pages) in &self.pages {
            for page in &pages.blocks {
                scratch.check_wanted()?;
                let page = page.read().map_err(|error| failed(error.into()))?;
                computed.add_page(view, page).map_err(failed)?;
            }
        }
        scratch.watched(|| computed.run(self.durability))?.map_err(failed)
    }
}
