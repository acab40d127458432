//! What only the summaries of all batches can tell about a job of SQL: whether a row fails it, and what it has loaded.

use cortado_exec::error::FinalError;
use cortado_exec::report::{Report, ReportFile};
use cortado_logical::{Load, Loaded, Misfit, StoredTable};
use cortado_protocol::job::JobSpec;
use cortado_sql::TABLE_FILE;
use cortado_sql::binder::Findings;

use crate::blocks::{Written, widen};
use crate::stages::Merged;
use crate::summary::SummaryFold;

impl SummaryFold {
    /// Completes the result files with what the summaries say.
    ///
    /// # Errors
    /// If a row fails the job.
    pub fn complete(&self, spec: &JobSpec, merged: &mut Merged) -> Result<(), FinalError> {
        if let Some(failure) = self.plan.is_sql().then(|| self.failure(spec)).flatten() {
            return Err(FinalError::Rows(failure));
        }
        if let Some(write) = self.plan.write() {
            let written = Written::of(write, &self.plan.compiled().found, &merged.packed);
            merged.reports.push(description(&written, written.rows.rows)?);
        }
        let (Some(target), [report], [kept]) =
            (&self.plan.compiled().target, &mut merged.reports[..], &merged.scanned[..])
        else {
            return Ok(());
        };
        let Findings { columns, checks, .. } = &self.plan.compiled().found;
        let (mut columns, mut misfits) = (columns.clone(), Vec::<(usize, Misfit)>::new());
        // The stages have written a line for each column: its place, and the ends of its range.
        for line in String::from_utf8_lossy(&report.content.read()?).lines() {
            let numbers: Vec<i64> =
                line.split(',').filter_map(|field| field.parse().ok()).collect();
            let [place, least, most] = numbers[..] else { continue };
            match (place as usize).checked_sub(columns.len()) {
                None => columns[place as usize].range = Some((least, most)),
                Some(check) => misfits.extend(checks.get(check).filter(|_| most > 0)),
            }
        }
        widen(&mut columns, &misfits);
        let (batches, rows, hash) = (kept.sections, kept.entries, kept.hash.cast_signed());
        let loads = vec![Load {
            job: spec.job,
            slots: spec.slots,
            batches,
            rows,
            bytes: self.total(0).bytes,
            hash,
            fit: None,
        }];
        let table = StoredTable {
            name: target.clone(),
            owner: spec.owner.clone(),
            columns,
            loads,
            ..StoredTable::default()
        };
        *report = description(&Loaded { table, misfits }, rows)?;
        Ok(())
    }
}

fn description(stored: &impl serde::Serialize, rows: u64) -> Result<Report, FinalError> {
    let bytes = serde_json::to_vec(stored).map_err(|error| FinalError::Spec(error.to_string()))?;
    Ok(ReportFile { name: TABLE_FILE.to_owned(), bytes: bytes.into(), rows }.into())
}
