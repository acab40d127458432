//! The coordinator's tasks: the outputs of the slots and the summaries of the batches become the result.

use std::sync::Arc;

use cortado_engine::{
    Durability, Final, FinalStep, LookupRequest, Report, Run, Space, SummaryFold, hash_of,
};
use cortado_protocol::client::Reject;
use cortado_protocol::job::{Manifest, ResultFile, TableTotal};
use cortado_protocol::limits::CHUNK_BYTES;
use cortado_protocol::{JobId, META_SLOT, Slot, frame};

use crate::jobs::log::BoundPlan;
use crate::storage::reading::{Records, Stop, for_each};
use crate::storage::record::Located;

/// A finish that waits for rows of reference tables.
pub struct Finishing {
    plan: Arc<BoundPlan>,
    ends: Vec<u64>,
    durability: Durability,
    last: Final,
    summary: SummaryFold,
}

/// The outcome of a step.
pub(super) enum Finished {
    /// These rows are needed first.
    Not(Vec<LookupRequest>),
    /// The manifest, and the chunks of the result.
    With(Manifest, Vec<Run>),
}

impl Finishing {
    pub(super) fn new(
        plan: Arc<BoundPlan>,
        (ends, durability): (Vec<u64>, Durability),
        outputs: Vec<(Slot, Run)>,
        summaries: &[Located],
        records: &dyn Records,
    ) -> Result<Self, Stop> {
        let summary = summarise(&plan, summaries, records)?;
        let mut last = Final::new(&plan.plan, usize::from(plan.spec.slots));
        for (slot, output) in outputs {
            last.add(slot, output)?;
        }
        Ok(Self { plan, ends, durability, last, summary })
    }

    pub(super) fn job(&self) -> JobId {
        self.plan.spec.job
    }

    pub(super) fn add_rows(&mut self, rows: Vec<(usize, Slot, Run)>) -> Result<(), Stop> {
        Ok(rows
            .into_iter()
            .try_for_each(|(table, slot, rows)| self.last.add_rows(table, slot, rows))?)
    }

    pub(super) fn step(&mut self, space: &Space<'_>) -> Result<Finished, Stop> {
        let Self { plan, ends, durability, summary, last } = self;
        let mut files = match last.next(space)? {
            FinalStep::Lookup(requests) => return Ok(Finished::Not(requests)),
            FinalStep::Done(files) => files,
        };
        let receipt = summary.receipt(&plan.spec, ends, *durability, &files, last.folded())?;
        files.push(receipt.to_file().into());
        let tables =
            (0..ends.len()).map(|table| (summary.total(table), summary.rejects(table, &plan.spec)));
        package(files, tables)
    }
}

impl std::fmt::Debug for Finishing {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Finishing").field("job", &self.job()).finish_non_exhaustive()
    }
}

pub(super) fn summarise(
    plan: &BoundPlan,
    summaries: &[Located],
    records: &dyn Records,
) -> Result<SummaryFold, Stop> {
    let mut fold = SummaryFold::new(&plan.plan);
    for_each(summaries, records, |entry, _| {
        let (table, delta) = (entry.head.key.edge.as_table(), entry.delta(META_SLOT));
        if let (Some(table), Some(delta)) = (table, delta) {
            fold.add(table, entry.head.key.number, &delta)?;
        }
        Ok(())
    })?;
    Ok(fold)
}

/// Concatenates the result files and cuts them into chunks, followed by the rejected rows.
fn package(
    reports: Vec<Report>,
    tables: impl Iterator<Item = (TableTotal, Vec<Reject>)>,
) -> Result<Finished, Stop> {
    let (mut all, mut files) = (Run::default(), Vec::new());
    for Report { name, content, rows } in reports {
        files.push(ResultFile { name, bytes: content.len(), rows });
        all.append(content);
    }
    let hash = hash_of(&all)?;
    let mut chunks: Vec<_> = all.chunks(CHUNK_BYTES).collect();
    let of_files = chunks.len() as u64;
    let tables = tables.map(|(total, rejects)| {
        let encoded = (!rejects.is_empty()).then(|| frame::to_postcard(&rejects));
        let before = chunks.len();
        chunks.extend(Run::from(encoded.unwrap_or_default()).chunks(CHUNK_BYTES));
        TableTotal { rejects: (chunks.len() - before) as u64, ..total }
    });
    let tables = tables.collect();
    Ok(Finished::With(Manifest::Done { files, chunks: of_files, hash, tables }, chunks))
}
