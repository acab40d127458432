//! Computes a view's rows a second time, as an ordinary query: without its keys, panes and stored states.

use cortado_exec::chunk::VisitEvents;
use cortado_exec::error::FinalError;
use cortado_exec::report::Report;
use cortado_exec::spill::Space;
use cortado_logical::ViewTable;
use cortado_sql::{Catalog, Query, Work};
use cortado_types::Field;

use super::compiled::View;
use crate::sql::prepare;
use crate::stages::{Batches, Held, Source, Stages, compute_all};

/// Visits some events.
pub type Events<'e> = &'e dyn Fn(VisitEvents<'_>) -> Result<(), FinalError>;

impl View {
    /// The result file of its query over these events, without those that a folder leaves out.
    ///
    /// # Errors
    /// Those of `events`, of an expression over the aggregates, or of scratch files.
    pub fn recompute(&self, events: Events<'_>, space: &Space<'_>) -> Result<Report, FinalError> {
        // The rows of all tables come from this process, like those of views.
        let table = |(name, columns): (&String, &Vec<Field>)| {
            (
                name.clone(),
                ViewTable { name: name.clone(), columns: columns.clone(), ..ViewTable::default() },
            )
        };
        let frozen = self.definition.tables.iter().map(|table| (&table.name, &table.columns));
        let views = frozen
            .chain([(&self.definition.stream, &self.definition.columns)])
            .map(table)
            .collect();
        let work = Work::Reports(vec![("view.csv".to_owned(), Query::new(self.query()))]);
        let prepared = prepare("view", &work, &Catalog { views, ..Catalog::default() });
        let plan = prepared.map_err(|error| FinalError::Rows(error.to_string().into()))?.plan;
        let given = Given { view: self, tables: plan.views(), events };
        compute_all(&Stages::new(&plan, 1), &given, space)?.reports.pop().ok_or(FinalError::Damaged)
    }
}

struct Given<'g> {
    view: &'g View,
    tables: &'g [ViewTable],
    events: Events<'g>,
}

impl Batches for Given<'_> {
    fn for_each(
        &self,
        _: Source,
        _: &mut dyn FnMut(Held<'_>) -> Result<(), FinalError>,
    ) -> Result<(), FinalError> {
        Ok(())
    }

    fn rows(&self, source: Source, _: &[Field], visit: VisitEvents<'_>) -> Result<(), FinalError> {
        match source {
            Source::View(at) if self.tables[at].name != self.view.stream() => {
                visit(&self.view.definition.rows_of(&self.tables[at].name)?)
            }
            _ => {
                let mut folder = self.view.folder()?;
                (self.events)(&mut |events| visit(&folder.without_failing(events)?))
            }
        }
    }
}
