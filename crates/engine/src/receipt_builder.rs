//! Issues receipts from the fold of all batch summaries, once no batch is missing. The coordinator
//! and `verify --recompute` call it.

use cortado_exec::error::FinalError;
use cortado_exec::report::{Report, hash_of};
use cortado_logical::{Load, StoredTable};
use cortado_protocol::job::JobSpec;
use cortado_types::Tally;

use crate::receipt::{
    CutReceipt, Durability, FORMAT, PlanReceipt, QueryReceipt, ReasonReceipt, Receipt,
    ResultReceipt, TableReceipt, hex,
};
use crate::summary::{NO_DATA, ReasonCount, SummaryFold, TableSummary};

impl SummaryFold {
    /// The receipt of a result. `ends` are the declared numbers of batches by table; `folded` is
    /// what the result was made of ([`crate::stages::Merged::scanned`]).
    ///
    /// # Errors
    /// If a table's batches are not exactly `0..end`, if the slots did not fold exactly what was
    /// made of them, or if the specification does not fit the plan.
    pub fn receipt(
        &self,
        spec: &JobSpec,
        ends: &[u64],
        durability: Durability,
        results: &[Report],
        folded: &[Tally],
    ) -> Result<Receipt, FinalError> {
        let schemas = self.plan.tables();
        // A job without uploads has one table without files.
        if [spec.tables.len(), ends.len()] != [schemas.len().max(1); 2] {
            return Err(FinalError::Spec(format!("expected {} tables", schemas.len())));
        }
        let mut tables = Vec::with_capacity(schemas.len());
        for (at, summary) in self.tables.iter().enumerate() {
            let declared = ends[at];
            if !summary.coverage.is_complete(declared) || summary.coverage.count() != declared {
                let found = summary.coverage.intervals().to_vec();
                let table = schemas[at].name.clone();
                return Err(FinalError::Coverage { table, found, declared });
            }
            let files = spec.tables[at].files.len() as u64;
            tables.push(table_receipt(&schemas[at].name, files, declared, summary));
        }
        self.compare(folded)?;
        let stored = self.plan.stored();
        let is_mask = |table: &StoredTable| {
            !table.loads.is_empty() && stored.iter().any(|other| other.masks == table.loads)
        };
        tables.extend(stored.iter().filter(|table| !is_mask(table)).map(stored_receipt));
        let queries = self.plan.compiled().results.iter().flat_map(|result| {
            result.pipelines.iter().map(|at| self.query_receipt(&result.name, *at))
        });
        let result = |file: &Report| {
            let (bytes, hash) = (file.content.len(), hex(hash_of(&file.content)?));
            Ok(ResultReceipt { name: file.name.clone(), rows: file.rows, bytes, hash })
        };
        let mut receipt = Receipt {
            format: FORMAT,
            summary: String::new(),
            plan: PlanReceipt { name: self.plan.name().to_owned(), hash: hex(self.plan.hash()) },
            durability,
            // The checks above have ruled both out.
            batches_lost: 0,
            batches_twice: 0,
            tables,
            cuts: self.cuts(),
            now: self.plan.now(),
            queries: queries.collect(),
            results: results.iter().map(result).collect::<Result<_, FinalError>>()?,
        };
        receipt.summary = receipt.sentence();
        Ok(receipt)
    }

    fn cuts(&self) -> Vec<CutReceipt> {
        let streams = self.plan.streams().iter().map(|stream| {
            (&stream.name, &stream.cut, (!stream.has_windows).then_some(stream.cut.counted))
        });
        let views = self.plan.views().iter().map(|view| (&view.name, &view.cut, None));
        streams
            .chain(views)
            .map(|(name, cut, events)| CutReceipt {
                name: name.clone(),
                cut: cut.hash.clone(),
                events,
            })
            .collect()
    }

    /// Checks that the slots folded exactly what was made of the batches.
    fn compare(&self, folded: &[Tally]) -> Result<(), FinalError> {
        for count in self.tables.iter().flat_map(|table| &table.pipelines) {
            let pipeline = count.pipeline as usize;
            let (made, folded) = (count.made, folded.get(pipeline).copied().unwrap_or_default());
            if made != folded {
                let mut results = self.plan.compiled().results.iter();
                let query = results.find(|result| result.pipelines.contains(&pipeline));
                let query = query.map(|result| result.name.clone()).unwrap_or_default();
                let (made, folded) = (made.sections, folded.sections);
                return Err(FinalError::Tally { query, made, folded });
            }
        }
        Ok(())
    }

    fn query_receipt(&self, output: &str, pipeline: usize) -> QueryReceipt {
        let table = self.plan.pipelines()[pipeline].table;
        let summary = &self.tables[table];
        let count = summary.pipelines.iter().find(|count| count.pipeline as usize == pipeline);
        let count = count.copied().unwrap_or_default();
        QueryReceipt {
            output: output.to_owned(),
            table: self.plan.tables()[table].name.clone(),
            rows_in: summary.rows.saturating_sub(summary.rejected),
            rows_passed: count.passed,
            rows_filtered: count.filtered,
            rows_rejected: count.rejected,
            rejected: reasons(summary, Some(pipeline as u32)),
        }
    }
}

fn table_receipt(name: &str, files: u64, batches: u64, summary: &TableSummary) -> TableReceipt {
    TableReceipt {
        name: name.to_owned(),
        files,
        bytes: summary.bytes,
        batches,
        content_hash: hex(summary.content),
        rows_in: summary.rows,
        rows_accepted: summary.rows.saturating_sub(summary.rejected),
        rows_rejected: summary.rejected,
        rejected: reasons(summary, None),
        left_out: reasons(summary, Some(NO_DATA)),
    }
}

/// The merge has checked that each scan has read exactly these loads.
fn stored_receipt(table: &StoredTable) -> TableReceipt {
    let sum = |measure: fn(&Load) -> u64| {
        table.loads.iter().chain(&table.masks).map(measure).fold(0, u64::wrapping_add)
    };
    TableReceipt {
        name: table.name.clone(),
        files: table.loads.len() as u64,
        bytes: sum(|load| load.bytes),
        batches: sum(|load| load.batches),
        content_hash: hex(sum(|load| load.tally().hash)),
        rows_in: table.rows(),
        rows_accepted: table.rows(),
        rows_rejected: 0,
        rejected: Vec::new(),
        left_out: Vec::new(),
    }
}

fn reasons(summary: &TableSummary, pipeline: Option<u32>) -> Vec<ReasonReceipt> {
    let of_pipeline = summary.reasons.iter().filter(|reason| reason.pipeline == pipeline);
    of_pipeline
        .map(|ReasonCount { reason, rows, .. }| ReasonReceipt {
            reason: reason.clone(),
            rows: *rows,
        })
        .collect()
}
