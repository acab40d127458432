//! What only the summaries of all batches can tell about a job of SQL: whether a row fails it, and what it has loaded.

use cortado_exec::error::FinalError;
use cortado_exec::report::ReportFile;
use cortado_logical::{Load, StoredTable};
use cortado_protocol::job::JobSpec;
use cortado_sql::TABLE_FILE;

use crate::stages::Merged;
use crate::summary::SummaryFold;

impl SummaryFold {
    /// Completes the result files with what the summaries say.
    ///
    /// # Errors
    /// If a row fails the job.
    pub fn complete(&self, spec: &JobSpec, merged: &mut Merged) -> Result<(), FinalError> {
        if let Some(failure) = self.plan.is_sql().then(|| self.failure(spec)).flatten() {
            return Err(FinalError::Query(failure));
        }
        let (Some(target), [report], [kept]) =
            (&self.plan.compiled().target, &mut merged.reports[..], &merged.scanned[..])
        else {
            return Ok(());
        };
        let mut columns = target.columns.clone();
        // The stages have written a line for each column: its place, and the ends of its range.
        for line in String::from_utf8_lossy(&report.content.read()?).lines() {
            let numbers: Vec<i64> =
                line.split(',').filter_map(|field| field.parse().ok()).collect();
            if let [place, least, most] = numbers[..]
                && let Some(column) = columns.get_mut(place as usize)
            {
                column.range = Some((least, most));
            }
        }
        let (batches, rows, hash) = (kept.sections, kept.entries, kept.hash.cast_signed());
        let loads = vec![Load {
            job: spec.job,
            slots: spec.slots,
            batches,
            rows,
            bytes: self.total(0).bytes,
            hash,
        }];
        let table =
            StoredTable { name: target.name.clone(), owner: spec.owner.clone(), columns, loads };
        let bytes =
            serde_json::to_vec(&table).map_err(|error| FinalError::Spec(error.to_string()))?;
        *report = ReportFile { name: TABLE_FILE.to_owned(), bytes: bytes.into(), rows }.into();
        Ok(())
    }
}
