//! The sentence with which a row fails a job.

use cortado_protocol::job::JobSpec;
use cortado_types::Diagnostic;

use super::SummaryFold;

impl SummaryFold {
    /// The sentence with which a job of SQL fails, if a value does not fit its column or an expression can't be
    /// computed. Malformed records do not fail a job.
    pub(crate) fn failure(&self, spec: &JobSpec) -> Option<Diagnostic> {
        let mut tables = self.tables.iter().zip(self.plan.tables()).zip(&spec.tables);
        tables.find_map(|((summary, table), files)| {
            let failure = summary.failure.as_ref()?;
            let file = files.files.get(failure.file as usize);
            Some(failure.message(
                table,
                file.map_or(&table.name, |file| &file.name),
                self.plan.target_columns(),
            ))
        })
    }
}
