//! Finds the texts of a result that a spreadsheet would run, and defuses them if that is wanted.

use cortado_engine::Plan;
use cortado_engine::csv::FormulaGuard;
use cortado_protocol::job::ResultFile;

use super::sink::Sink;
use crate::Error;

/// Passes a result on, and looks at the texts of its reports.
pub(crate) struct Formulas<'s> {
    sink: &'s mut (dyn Sink + Send),
    plan: Option<&'s Plan>,
    defuses: bool,
    files: Vec<(String, Option<FormulaGuard>)>,
    safe: Vec<u8>,
}

impl<'s> Formulas<'s> {
    /// Looks at the reports of a plan, if there is one. Unless it `defuses` them, they are passed on as they are.
    pub(crate) fn new(
        sink: &'s mut (dyn Sink + Send),
        plan: Option<&'s Plan>,
        defuses: bool,
    ) -> Self {
        Self { sink, plan, defuses, files: Vec::new(), safe: Vec::new() }
    }

    /// The reports that have such texts, and how many.
    pub(crate) fn found(self) -> Vec<(String, u64)> {
        let counts =
            self.files.into_iter().filter_map(|(name, guard)| Some((name, guard?.cells())));
        counts.filter(|(_, cells)| *cells > 0).collect()
    }
}

impl Sink for Formulas<'_> {
    fn begin(&mut self, file: &ResultFile) -> Result<(), Error> {
        let guard = self.plan.and_then(|plan| FormulaGuard::of_output(plan, &file.name));
        self.files.push((file.name.clone(), guard));
        self.sink.begin(file)
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        let Some((_, Some(guard))) = self.files.last_mut() else { return self.sink.write(bytes) };
        self.safe.clear();
        guard.push(bytes, &mut self.safe);
        self.sink.write(if self.defuses { &self.safe } else { bytes })
    }
}
