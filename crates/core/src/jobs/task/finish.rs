//! The coordinator's last task: the result files and the summaries of the batches become the receipt and the chunks
//! of the result.

use std::sync::Arc;

use cortado_engine::stages::Merged;
use cortado_engine::{Durability, Report, Run, SummaryFold, hash_of};
use cortado_protocol::client::Reject;
use cortado_protocol::entry::{Edge, EntryKey};
use cortado_protocol::job::{Manifest, ResultFile, TableTotal};
use cortado_protocol::limits::CHUNK_BYTES;
use cortado_protocol::{META_SLOT, frame};

use crate::jobs::log::BoundPlan;
use crate::storage::reading::{Records, Stop, for_each};
use crate::storage::record::Located;

/// What the receipt of a job is made of.
#[derive(Debug)]
pub struct Ending {
    /// The job.
    pub plan: Arc<BoundPlan>,
    /// Declared number of batches per table.
    pub ends: Vec<u64>,
    /// The durability of the acknowledged batches.
    pub durability: Durability,
    /// All entries of all tables that speak for the meta slot.
    pub summaries: Vec<Located>,
}

impl Ending {
    pub(super) fn results(
        &self,
        mut merged: Merged,
        records: &dyn Records,
    ) -> Result<(Manifest, Vec<(EntryKey, Run)>), Stop> {
        let Self { plan, ends, durability, summaries } = self;
        let summary = summarise(plan, summaries, records)?;
        summary.complete(&plan.spec, &mut merged)?;
        let Merged { mut reports, scanned, packed } = merged;
        let receipt = summary.receipt(&plan.spec, ends, *durability, &reports, &scanned)?;
        reports.push(receipt.to_file().into());
        let totals = |table| match plan.uploads() {
            true => (summary.total(table), summary.rejects(table, &plan.spec)),
            false => Default::default(),
        };
        let (manifest, chunks) = package(reports, (0..ends.len()).map(totals))?;
        let chunks = (0..).zip(chunks).map(|(number, run)| {
            (EntryKey { job: plan.spec.job, edge: Edge::RESULT, number }, run)
        });
        let blocks = plan.plan.written_blocks(packed).into_iter().flat_map(|(job, blocks)| {
            blocks.into_iter().map(move |(number, block)| {
                (EntryKey { job, edge: Edge::table(0), number }, Run::from_iter([block]))
            })
        });
        Ok((manifest, blocks.chain(chunks).collect()))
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
) -> Result<(Manifest, Vec<Run>), Stop> {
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
    Ok((Manifest::Done { files, chunks: of_files, hash, tables }, chunks))
}
