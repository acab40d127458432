//! Computes a whole job in one process, without replicas, with the same result.
//! `cortado verify --recompute` uses it.

use cortado_protocol::META_SLOT;
use cortado_protocol::job::{BatchHeader, JobSpec};

use crate::error::FinalError;
use crate::map::map_batch;
use crate::plan::{Layout, Plan};
use crate::receipt::Durability;
use crate::report::{Report, ReportFile};
use crate::spill::Space;
use crate::stages::{Merged, Scan, Stages, compute_all};
use crate::summary::SummaryFold;

/// Computes a job from its batches, in any order. Its memory grows with the number of groups and
/// rows of the result, and with the needed columns of reference tables.
pub struct Recompute {
    plan: Plan,
    spec: JobSpec,
    layouts: Vec<Vec<Layout>>,
    stages: Stages,
    scan: Scan,
    summaries: SummaryFold,
    ends: Vec<u64>,
}

impl Recompute {
    /// A job without batches.
    ///
    /// # Errors
    /// If the specification's tables or headers do not fit the plan.
    pub fn new(plan: &Plan, spec: &JobSpec) -> Result<Self, FinalError> {
        let tables = plan.tables();
        if spec.tables.len() != tables.len() {
            return Err(FinalError::Spec(format!("expected {} tables", tables.len())));
        }
        let mut layouts = Vec::with_capacity(tables.len());
        for (at, table) in spec.tables.iter().enumerate() {
            let bind = |file: &cortado_protocol::job::FileSpec| {
                let bound = tables[at].bind_file(&file.name, &file.header);
                bound.map_err(|error| FinalError::Spec(format!("{}: {error}", file.name)))
            };
            layouts.push(table.files.iter().map(bind).collect::<Result<Vec<_>, _>>()?);
        }
        let stages = Stages::new(plan, 1);
        Ok(Self {
            plan: plan.clone(),
            spec: spec.clone(),
            layouts,
            scan: Scan::new(&stages),
            stages,
            summaries: SummaryFold::new(plan),
            ends: vec![0; tables.len()],
        })
    }

    /// Adds a batch.
    ///
    /// # Errors
    /// If the batch names a table or file that is not in the specification, or was added before.
    pub fn add(&mut self, header: &BatchHeader, payload: &[u8]) -> Result<(), FinalError> {
        let table = usize::from(header.table);
        let layout = self.layouts.get(table).and_then(|files| files.get(header.file as usize));
        let layout = layout.ok_or_else(|| FinalError::Spec("batch of an unknown file".into()))?;
        let mapped = map_batch(&self.plan, 1, layout, header, payload)?;
        for (slot, delta) in mapped.deltas {
            if slot == META_SLOT {
                self.summaries.add(table, header.number, &delta)?;
            } else {
                self.scan.add(table, (slot, &delta), &Space::unlimited())?;
            }
        }
        self.ends[table] += 1;
        Ok(())
    }

    /// The result files, the receipt last: the same bytes as those of a cluster with this
    /// durability.
    ///
    /// # Errors
    /// If a table's batches have a gap.
    pub fn finish(self, durability: Durability) -> Result<Vec<ReportFile>, FinalError> {
        let Merged { reports, scanned } =
            compute_all(&self.stages, self.scan, &Space::unlimited())?;
        let receipt =
            self.summaries.receipt(&self.spec, &self.ends, durability, &reports, &scanned)?;
        let mut files = reports.iter().map(Report::load).collect::<Result<Vec<_>, _>>()?;
        files.push(receipt.to_file());
        Ok(files)
    }
}
