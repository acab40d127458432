//! Computes a whole job in one process, without replicas, with the same result. `cortado verify --recompute` uses it,
//! and so does `cortado sql` without a cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cortado_exec::chunk::VisitEvents;
use cortado_exec::error::FinalError;
use cortado_exec::report::{Report, ReportFile};
use cortado_exec::spill::{Block, Scratch, Space, Spool};
use cortado_formats::schema::Layout;
use cortado_protocol::job::{BatchHeader, JobSpec};
use cortado_protocol::{META_SLOT, Slot, client_key};
use cortado_types::Field;

use crate::blocks::{Blocks, CachedBlocks, in_memory};
use crate::map::{Mapped, map_batch};
use crate::plan::Plan;
use crate::receipt::{Durability, Receipt};
use crate::stages::{Batches, Held, Source, Stages, compute_watched};
use crate::summary::SummaryFold;
use crate::view::page;

/// What a job has made.
#[derive(Debug)]
pub struct Outcome {
    /// The result files, the receipt last.
    pub reports: Vec<Report>,
    /// The blocks of a load, or of a job that writes.
    pub blocks: Blocks,
    /// The rows that each stage has sent.
    pub rows_by_stage: Vec<u64>,
    /// What the last file says.
    pub receipt: Receipt,
}

/// Computes a job from its batches, in any order. It keeps what they are mapped to.
pub struct Recompute {
    plan: Plan,
    spec: JobSpec,
    layouts: Vec<Vec<Layout>>,
    summaries: SummaryFold,
    /// By table.
    batches: Vec<Vec<Block>>,
    /// By the name of their view.
    pages: BTreeMap<String, Vec<Block>>,
    bytes: usize,
    stored: Blocks,
    cached: CachedBlocks,
    partitions: u8,
    within: Option<(usize, Arc<dyn Scratch + Send + Sync>, Spool)>,
}

impl Recompute {
    /// The slots for which batches are mapped.
    pub const SLOTS: usize = 16;

    /// A job without batches.
    ///
    /// # Errors
    /// If the specification's tables or headers do not fit the plan.
    pub fn new(plan: &Plan, spec: &JobSpec) -> Result<Self, FinalError> {
        let tables = plan.tables();
        if spec.tables.len() != tables.len().max(1) {
            return Err(FinalError::Spec(format!("expected {} tables", tables.len())));
        }
        let mut layouts = Vec::with_capacity(tables.len());
        for (schema, table) in tables.iter().zip(&spec.tables) {
            let bind = |file: &cortado_protocol::job::FileSpec| {
                let bound = schema.bind_file(&file.name, &file.header);
                bound.map_err(|error| FinalError::Spec(format!("{}: {error}", file.name)))
            };
            layouts.push(table.files.iter().map(bind).collect::<Result<Vec<_>, _>>()?);
        }
        Ok(Self {
            plan: plan.clone(),
            spec: spec.clone(),
            layouts,
            summaries: SummaryFold::new(plan),
            batches: vec![Vec::new(); spec.tables.len()],
            pages: BTreeMap::new(),
            bytes: 0,
            stored: Blocks::default(),
            cached: CachedBlocks::default(),
            partitions: Self::SLOTS as u8,
            within: None,
        })
    }

    /// The same job in so many bytes of memory. The rest goes to scratch files.
    #[must_use]
    pub fn within(self, memory: usize, scratch: Arc<dyn Scratch + Send + Sync>) -> Self {
        Self { within: Some((memory, scratch, Spool::default())), ..self }
    }

    /// The same job with the batches of its stored tables.
    #[must_use]
    pub fn reading(self, stored: Blocks) -> Self {
        Self { stored, ..self }
    }

    /// The same job with further blocks of its stored tables.
    #[must_use]
    pub fn reading_cached(self, cached: CachedBlocks) -> Self {
        Self { cached, ..self }
    }

    /// The same job in one partition, unless it has files. That costs few rows less.
    #[must_use]
    pub fn unpartitioned(self) -> Self {
        Self { partitions: if self.layouts.is_empty() { 1 } else { self.partitions }, ..self }
    }

    /// Adds a batch.
    ///
    /// # Errors
    /// If the batch names a table or file that is not in the specification, or was added before.
    pub fn add(&mut self, header: &BatchHeader, payload: &[u8]) -> Result<(), FinalError> {
        let layout = self
            .layouts
            .get(usize::from(header.table))
            .and_then(|files| files.get(header.file as usize));
        let layout = layout.ok_or_else(|| FinalError::Spec("batch of an unknown file".into()))?;
        self.add_mapped(header, map_batch(&self.plan, Self::SLOTS, layout, header, payload)?)
    }

    /// Adds a batch that was mapped for [`Recompute::SLOTS`].
    ///
    /// # Errors
    /// If the batch was added before, or a scratch file can't be written.
    pub fn add_mapped(&mut self, header: &BatchHeader, mapped: Mapped) -> Result<(), FinalError> {
        let mapped = match self.plan.target() {
            Some(_) => mapped.into_stored(Slot(0), client_key(&self.spec.owner)),
            None => mapped.into_whole(Slot(0)),
        };
        // The summary comes last, and tells whether the table exists.
        for (slot, delta) in mapped.deltas.into_iter().rev() {
            if slot == META_SLOT {
                self.summaries.add(usize::from(header.table), header.number, &delta)?;
                continue;
            }
            let block = self.keep(delta)?;
            self.batches[usize::from(header.table)].push(block);
        }
        Ok(())
    }

    /// Adds a [page](crate::view::View::page_with) of the view with this name. A view that the plan reads has at least one.
    ///
    /// # Errors
    /// If a scratch file can't be written.
    pub fn add_page(&mut self, view: &str, page: Bytes) -> Result<(), FinalError> {
        let block = self.keep(page)?;
        self.pages.entry(view.to_owned()).or_default().push(block);
        Ok(())
    }

    fn keep(&mut self, bytes: Bytes) -> Result<Block, FinalError> {
        let block = Block::from(bytes);
        self.bytes += block.len();
        if let Some((memory, scratch, spool)) = &self.within
            && self.bytes > memory / 4
        {
            spool.evict(&**scratch, &block)?;
        }
        Ok(block)
    }

    /// Computes the stages. The files have the same bytes as those of a cluster with this durability.
    ///
    /// # Errors
    /// If a table's batches have a gap, the plan can't be computed for their rows, or scratch files fail.
    pub fn run(self, durability: Durability) -> Result<Outcome, FinalError> {
        let space = self
            .within
            .as_ref()
            .map_or_else(Space::unlimited, |(memory, scratch, _)| Space::new(*memory, &**scratch));
        let mut rows_by_stage = Vec::new();
        let mut merged =
            compute_watched(&Stages::new(&self.plan, self.partitions), &self, &space, |output| {
                rows_by_stage.push(output.sizes().iter().map(|size| size.rows).sum());
            })?;
        self.summaries.complete(&self.spec, &mut merged)?;
        rows_by_stage.push(merged.reports.iter().map(|report| report.rows).sum());
        let ends: Vec<_> = self.batches.iter().map(|batches| batches.len() as u64).collect();
        let receipt = self.summaries.receipt(
            &self.spec,
            &ends,
            durability,
            &merged.reports,
            &merged.scanned,
        )?;
        merged.reports.push(receipt.to_file().into());
        let mut blocks = self.plan.written_blocks(merged.packed);
        if self.plan.target().is_some() {
            blocks.insert(self.spec.job, (0..).zip(self.batches.concat()).collect());
        }
        Ok(Outcome { reports: merged.reports, blocks, rows_by_stage, receipt })
    }

    /// The result files of [`Recompute::run`], in memory.
    ///
    /// # Errors
    /// As `run`.
    pub fn finish(self, durability: Durability) -> Result<Vec<ReportFile>, FinalError> {
        Ok(self.run(durability)?.reports.iter().map(Report::load).collect::<Result<_, _>>()?)
    }
}

impl Batches for Recompute {
    fn for_each(
        &self,
        source: Source,
        visit: &mut dyn FnMut(Held<'_>) -> Result<(), FinalError>,
    ) -> Result<(), FinalError> {
        match source {
            Source::Upload(table) => {
                self.batches[table].iter().try_for_each(|batch| visit(Held::Whole(batch.read()?)))
            }
            Source::Load { load, .. } => {
                let mut cached = self.cached.get(&load.job).into_iter().flatten();
                cached.try_for_each(|(number, block)| visit(Held::Cached(*number, block)))?;
                let mut blocks = self.stored.get(&load.job).into_iter().flatten();
                blocks.try_for_each(|(number, block)| {
                    visit(Held::Ranges(*number, &in_memory(&block.read()?)))
                })
            }
            Source::Stream(_) | Source::View(_) => Ok(()),
        }
    }

    fn rows(&self, source: Source, _: &[Field], visit: VisitEvents<'_>) -> Result<(), FinalError> {
        let Source::View(at) = source else {
            return Err(FinalError::Spec("only a cluster can read a stream".to_owned()));
        };
        let view = &self.plan.views()[at];
        let missing =
            || FinalError::Spec(format!("the rows of the view '{}' are missing", view.name));
        page::read(self.pages.get(&view.name).ok_or_else(missing)?, &view.columns, visit)
    }
}
